package dev.fencedlock;

import java.sql.SQLException;

/**
 * The application's work under a claim.
 *
 * @param <T> its result
 * @param <E> any other checked exception that it throws
 */
@FunctionalInterface
public interface Task<T, E extends Exception> {
    T run() throws E, SQLException;
}
