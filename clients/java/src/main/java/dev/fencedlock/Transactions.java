package dev.fencedlock;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;

/** Short transactions on a connection that has none open. */
final class Transactions {
    interface Work<T> {
        T run() throws SQLException;
    }

    private Transactions() {}

    static boolean execute(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            return statement.execute(sql);
        }
    }

    /** Ends a failed transaction that SQL text has begun, of which the pool does not know. Returns the failure. */
    static SQLException rollBackText(Connection connection, SQLException failure) {
        try {
            execute(connection, "rollback");
        } catch (SQLException broken) {
            failure.addSuppressed(broken);
        }
        return failure;
    }

    /** Gives a transaction to a statement in autocommit mode. */
    static <T> T around(Connection connection, Statement statement, Work<T> work) throws SQLException {
        return withoutCursor(statement, () -> run(connection, work));
    }

    /** With a fetch size, the statement would open a cursor that the commit closes. */
    static <T> T withoutCursor(Statement statement, Work<T> work) throws SQLException {
        if (statement == null || statement.getFetchSize() == 0) {
            return work.run();
        }
        int fetchSize = statement.getFetchSize();
        statement.setFetchSize(0);
        try {
            return work.run();
        } finally {
            if (!statement.isClosed()) {
                statement.setFetchSize(fetchSize);
            }
        }
    }

    /** Commits the work or rolls it back, and restores the connection's autocommit mode. */
    static <T> T run(Connection connection, Work<T> work) throws SQLException {
        boolean autoCommit = connection.getAutoCommit();
        connection.setAutoCommit(false);
        T result;
        try {
            result = work.run();
            connection.commit();
        } catch (SQLException | RuntimeException | Error failure) {
            try {
                connection.rollback();
                connection.setAutoCommit(autoCommit);
            } catch (SQLException broken) {
                failure.addSuppressed(broken);
            }
            throw failure;
        }
        connection.setAutoCommit(autoCommit);
        return result;
    }
}
