package dev.fencedlock;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Optional;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/** Keeps the connections that takes have opened outside a HikariCP pool for the next takes. They are closed when they are idle, or their pool is closed. */
final class SpareConnections {
    /** The shortest idleTimeout that HikariCP accepts. */
    private static final long MAX_IDLE_NANOS = TimeUnit.SECONDS.toNanos(10);
    private static final ScheduledExecutorService SWEEPER = TimeLimit.newTimer();

    /** One connection, with the pool whose settings it has. */
    static final class Spare {
        private final Connection connection;
        private final Hikari pool;
        private final long openedAt = System.nanoTime();
        private long usedAt = openedAt;

        Spare(Hikari pool, Connection connection) {
            this.pool = pool;
            this.connection = connection;
        }

        private boolean hasExpired() {
            long now = System.nanoTime();
            return now - usedAt > MAX_IDLE_NANOS || !pool.wouldKeep(TimeUnit.NANOSECONDS.toMillis(now - openedAt));
        }

        private boolean isUsable() {
            return !hasExpired() && pool.isValid(connection);
        }

        private void close() {
            try {
                connection.close();
            } catch (SQLException | RuntimeException broken) {
                // Its work is committed or has failed already.
            }
        }
    }

    /** The most recently used is first, so that surplus ones expire. */
    private final Deque<Spare> idle = new ArrayDeque<>();
    private boolean isSweepScheduled;

    /** Empty if no working connection of that pool is idle. */
    Optional<Spare> borrow(Hikari pool) {
        for (Spare spare; (spare = removeFirst(other -> other.pool.isSamePool(pool))) != null; spare.close()) {
            if (spare.isUsable()) {
                return Optional.of(spare);
            }
        }
        return Optional.empty();
    }

    /** Keeps the connection, unless an error has left it in an unknown state. */
    <T> T run(Spare spare, TakeConnections.Use<T> use) throws SQLException {
        T result;
        try {
            result = use.on(JdbcProxy.withoutProxy(spare.connection));
        } catch (SQLException | RuntimeException | Error failure) {
            spare.close();
            throw failure;
        }
        keep(spare);
        return result;
    }

    void closeIdle() {
        close(spare -> true);
    }

    private synchronized void keep(Spare spare) {
        spare.usedAt = System.nanoTime();
        idle.addFirst(spare);
        scheduleSweep();
    }

    private synchronized void scheduleSweep() {
        if (!isSweepScheduled && !idle.isEmpty()) {
            SWEEPER.schedule(this::sweep, 1, TimeUnit.SECONDS);
            isSweepScheduled = true;
        }
    }

    private void sweep() {
        close(Spare::hasExpired);
        synchronized (this) {
            isSweepScheduled = false;
            scheduleSweep();
        }
    }

    private void close(Predicate<Spare> condition) {
        for (Spare spare; (spare = removeFirst(condition)) != null; ) {
            spare.close();
        }
    }

    private synchronized Spare removeFirst(Predicate<Spare> condition) {
        Spare found = idle.stream().filter(condition).findFirst().orElse(null);
        idle.remove(found);
        return found;
    }
}
