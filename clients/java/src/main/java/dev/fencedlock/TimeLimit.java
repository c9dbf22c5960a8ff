package dev.fencedlock;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLTransientConnectionException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * The time that one call of the guard has if it ends a hold, or its caller may be inside a transaction. Behind a pooler, all of the server's
 * connections may belong to transactions that wait for such a call.
 */
final class TimeLimit {
    static final TimeLimit NONE = new TimeLimit(null);
    /** Its thread ends when it is idle, so it does not outlive an application in a container. */
    static final ScheduledThreadPoolExecutor TIMER = new ScheduledThreadPoolExecutor(0, TimeLimit::newDaemon);

    private static final int SECONDS = 2;
    private static final ExecutorService HELPERS = Executors.newCachedThreadPool(TimeLimit::newDaemon);

    static {
        TIMER.setKeepAliveTime(10, TimeUnit.SECONDS);
        TIMER.setRemoveOnCancelPolicy(true);
    }

    /** Interrupts the thread that created it, unless that ends it in time. */
    private static final class Alarm {
        private final Thread thread = Thread.currentThread();
        private boolean hasEnded;
        private boolean hasRung;

        synchronized void ring() {
            if (!hasEnded) {
                hasRung = true;
                thread.interrupt();
            }
        }

        synchronized void end() {
            hasEnded = true;
            if (hasRung) {
                Thread.interrupted();
            }
        }
    }

    /** Null if there is no limit. */
    private final String lock;
    private final long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(SECONDS);

    TimeLimit(String lock) {
        this.lock = lock;
    }

    boolean isSet() {
        return lock != null;
    }

    boolean hasExpired() {
        return isSet() && System.nanoTime() - deadline >= 0;
    }

    /** Limits a wait that an interrupt ends. It stays on this thread, whose state may select a pool's target. */
    <T> T forWait(Transactions.Work<T> wait) throws SQLException {
        if (!isSet()) {
            return wait.run();
        }

        Alarm alarm = new Alarm();
        Future<?> scheduled = TIMER.schedule(alarm::ring, remainingMillis(), TimeUnit.MILLISECONDS);
        try {
            return wait.run();
        } catch (SQLException | RuntimeException error) {
            throwIfExpired(error);
            throw error;
        } finally {
            scheduled.cancel(false);
            alarm.end();
        }
    }

    /** Limits a login or a pool's check of a connection, which no interrupt ends. {@code connect} may return null. */
    Connection forConnection(Transactions.Work<Connection> connect) throws SQLException {
        if (!isSet()) {
            return connect.run();
        }

        CompletableFuture<Connection> pending = new CompletableFuture<>();
        HELPERS.execute(() -> handOver(connect, pending));
        try {
            return pending.get(remainingMillis(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException failed) {
            throw Unchecked.<SQLException>rethrow(failed.getCause());
        } catch (TimeoutException | InterruptedException abandoned) {
            pending.thenAccept(SpareConnections::closeQuietly);
            throw abandoned instanceof InterruptedException ? interrupted(abandoned) : expired(abandoned);
        }
    }

    /** Limits the wait for the server. The driver closes a connection whose answer is late. */
    <T> T forAnswer(Connection connection, Transactions.Work<T> call) throws SQLException {
        if (!isSet() || Server.of(connection) == Server.OTHER) {
            return call.run();
        }

        int ownTimeout = connection.getNetworkTimeout();
        connection.setNetworkTimeout(Runnable::run, remainingMillis());
        try {
            return call.run();
        } catch (SQLException error) {
            throwIfExpired(error);
            throw error;
        } finally {
            restoreTimeout(connection, ownTimeout);
        }
    }

    static SQLException interrupted(Exception cause) {
        Thread.currentThread().interrupt();
        return new SQLException("the thread was interrupted while it waited for a connection for a take", cause);
    }

    private static void handOver(Transactions.Work<Connection> connect, CompletableFuture<Connection> pending) {
        try {
            pending.complete(connect.run());
        } catch (SQLException | RuntimeException | Error error) {
            pending.completeExceptionally(error);
        }
    }

    private static void restoreTimeout(Connection connection, int millis) {
        try {
            connection.setNetworkTimeout(Runnable::run, millis);
        } catch (SQLException closed) {
            // The call's own error reports that.
        }
    }

    /** Rounded up, because 0 means no limit, and the deadline must have passed when a wait ends. */
    private int remainingMillis() {
        return (int) Math.max(0, TimeUnit.NANOSECONDS.toMillis(deadline - System.nanoTime())) + 2;
    }

    private void throwIfExpired(Exception error) throws SQLException {
        if (hasExpired()) {
            throw expired(error);
        }
    }

    private SQLException expired(Exception cause) {
        return new SQLTransientConnectionException("the hold of " + lock + " got no database connection within " + SECONDS + " s. Behind a pooler, "
            + "give its calls a separate address with Fences.takeWith, or fencedlock.take-data-source in Spring Boot", cause);
    }

    private static Thread newDaemon(Runnable task) {
        Thread daemon = new Thread(task, "fencedlock");
        daemon.setDaemon(true);
        return daemon;
    }
}
