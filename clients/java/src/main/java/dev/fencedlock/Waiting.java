package dev.fencedlock;

import java.sql.SQLException;

/**
 * Declares that a lock waits for its turn. Its holds then read no ticket, and acquire it once, so it stays fair.
 *
 * <p>A worker that stalls before its take may still run after its successor has finished. That is right if every caller gets a turn. Never declare
 * a lock that decides which one worker runs a job.
 */
public final class Waiting {
    private Waiting() {}

    public static DistributedLock of(DistributedLock lock) {
        return new DistributedLock() {
            @Override
            public boolean acquire() throws SQLException, InterruptedException {
                return lock.acquire();
            }

            @Override
            public boolean waits() {
                return true;
            }

            @Override
            public boolean isOwned() throws SQLException {
                return lock.isOwned();
            }

            @Override
            public void release() throws SQLException {
                lock.release();
            }
        };
    }

    public static <E extends Exception> CloseableLock<E> of(CloseableLock<E> lock) {
        return (CloseableLock<E> & Declared) lock::acquire;
    }

    public static <E extends Exception> CallbackLock<E> of(CallbackLock<E> lock) {
        return (CallbackLock<E> & Declared) lock::run;
    }

    /** Marks a function as a waiting lock. */
    interface Declared {}
}
