package dev.fencedlock;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/** Keeps the connections that takes have opened outside a HikariCP pool for the next takes. They are closed when they are idle, or their pool is closed. */
final class SpareConnections {
    /** The shortest idleTimeout that HikariCP accepts. */
    private static final long MAX_IDLE_NANOS = TimeUnit.SECONDS.toNanos(10);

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
    }

    /** The most recently used is first, so that surplus ones expire. */
    private final Deque<Spare> idle = new ArrayDeque<>();
    private boolean isSweepScheduled;

    /** Null if no connection of that pool is idle. The server may have closed it. */
    Spare borrow(Hikari pool) {
        return removeFirst(spare -> spare.pool.isSamePool(pool) && !spare.hasExpired());
    }

    /** Closes the connection unless the server answers on it. */
    static boolean isAlive(Spare spare, TimeLimit limit) {
        try {
            return limit.forAnswer(spare.connection, () -> Transactions.execute(spare.connection, "select 1"));
        } catch (SQLException broken) {
            closeQuietly(spare.connection);
            return false;
        }
    }

    /** Keeps the connection, unless an error has left it in an unknown state. */
    <T> T run(Spare spare, TakeConnections.Use<T> use) throws SQLException {
        T result;
        try {
            result = use.on(JdbcProxy.withoutProxy(spare.connection));
        } catch (SQLException | RuntimeException | Error failure) {
            closeQuietly(spare.connection);
            throw failure;
        }
        keep(spare);
        return result;
    }

    void closeIdle() {
        close(_ -> true);
    }

    /** Accepts null. */
    static void closeQuietly(Connection connection) {
        try {
            if (connection != null) {
                connection.close();
            }
        } catch (SQLException | RuntimeException broken) {
            // Its work is committed or has failed already.
        }
    }

    private synchronized void keep(Spare spare) {
        spare.usedAt = System.nanoTime();
        idle.addFirst(spare);
        scheduleSweep();
    }

    private synchronized void scheduleSweep() {
        if (!isSweepScheduled && !idle.isEmpty()) {
            TimeLimit.TIMER.schedule(this::sweep, 1, TimeUnit.SECONDS);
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
            closeQuietly(spare.connection);
        }
    }

    private synchronized Spare removeFirst(Predicate<Spare> condition) {
        Spare found = idle.stream().filter(condition).findFirst().orElse(null);
        idle.remove(found);
        return found;
    }
}
