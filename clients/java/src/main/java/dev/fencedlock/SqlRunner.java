package dev.fencedlock;

import java.sql.SQLException;

/** Runs one statement without parameters in an open transaction, and waits for its end. The statement returns no rows. */
@FunctionalInterface
public interface SqlRunner {
    void run(String sql) throws SQLException;
}
