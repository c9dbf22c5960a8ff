package dev.fencedlock;

import java.sql.SQLException;

/** A lock without a fencing token, such as a Redis key or a lock row. */
public interface DistributedLock {
    /** Returns false if the lock is busy. */
    boolean acquire() throws SQLException, InterruptedException;

    /** True if {@link #acquire} waits for its turn. See {@link Waiting} for the effect. */
    default boolean waits() {
        return false;
    }

    /** Asks the lock service whether this acquisition still holds the lock. If so, a contended take is repeated without releasing it. */
    default boolean isOwned() throws SQLException {
        return false;
    }

    void release() throws SQLException;
}
