package dev.fencedlock;

import java.sql.SQLException;

/**
 * A lock that runs a callback while it is held, such as Spring Integration's {@code executeLocked}.
 *
 * @param <E> the lock's own checked exception, which reaches the caller of {@link Fences#hold} unchanged
 */
@FunctionalInterface
public interface CallbackLock<E extends Exception> {
    /**
     * Acquires the lock, runs {@code work} to its end on any thread, and releases the lock. If the lock is busy, it throws or returns without running
     * {@code work}. It is called again if another worker's take comes first.
     */
    void run(Runnable work) throws E, SQLException, InterruptedException;
}
