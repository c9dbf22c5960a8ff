package dev.fencedlock;

import java.sql.SQLException;

/**
 * A function that acquires a lock, and returns what releases it: an {@link AutoCloseable}, or an unlock function such as {@code lock::unlock}.
 *
 * @param <E> the lock's own checked exception, which reaches the caller of {@link Fences#hold} unchanged
 */
@FunctionalInterface
public interface CloseableLock<E extends Exception> {
    /** Returns null, or throws, if the lock is busy. It is called again if another worker's take comes first. */
    AutoCloseable acquire() throws E, SQLException, InterruptedException;
}
