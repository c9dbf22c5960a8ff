package dev.fencedlock;

import dev.fencedlock.SpareConnections.Spare;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.regex.Pattern;
import javax.sql.DataSource;

/**
 * The connections for tickets, takes and extensions. They must not wait for the application's pool: each of its connections may be in a transaction
 * that is waiting for a take.
 */
final class TakeConnections {
    interface Use<T> {
        T on(Connection connection) throws SQLException;
    }

    static final String REMEDY = "pass another DataSource for the same database to Fences.takeWith, or set fencedlock.take-data-source in Spring Boot";
    private static final String IN_TRANSACTION = "25001";
    /** The SQLSTATEs of a connection that is closed, or whose session the server has ended. */
    private static final Pattern BROKEN = Pattern.compile("08...|57P0.");
    /** A burst of holds must not use up the server's connections. */
    private static final int MAX_OUTSIDE_POOL = 8;

    private final FencedDataSource application;
    /** Null unless the application has provided one. */
    private final DataSource dedicated;

    TakeConnections(FencedDataSource application, DataSource dedicated) {
        this.application = application;
        this.dedicated = dedicated;
    }

    /** The limit for one pool's connections outside it. */
    static Semaphore newQuota() {
        return new Semaphore(MAX_OUTSIDE_POOL, true);
    }

    /** Outside a transaction a call waits like the hold's own statements, because no other thread can be waiting for this one's connection. */
    TimeLimit newLimit(String lock) {
        return mayBeInTransaction() ? new TimeLimit(lock) : TimeLimit.NONE;
    }

    private boolean mayBeInTransaction() {
        return application.managed.key() != null || BorrowedConnections.ofThisThread().any();
    }

    /** {@code isRepeatable} is true if the use may be repeated on another connection after a broken one. That saves the check of an idle connection. */
    <T> T run(TimeLimit limit, boolean isRepeatable, Use<T> use) throws SQLException {
        if (dedicated != null) {
            return runOn(limit.forWait(dedicated::getConnection), use);
        }
        Optional<Hikari> hikari = ClassPath.HAS_HIKARI ? Hikari.behind(application.pool()) : Optional.empty();
        if (hikari.isEmpty()) {
            return runInOtherPool(limit, use);
        }

        Connection idle = hikari.get().borrowIdle(limit);
        return idle != null ? runOn(idle, use) : runOutside(hikari.get(), limit, isRepeatable, use);
    }

    private <T> T runOutside(Hikari hikari, TimeLimit limit, boolean isRepeatable, Use<T> use) throws SQLException {
        limit.forWait(this::acquireQuota);
        try {
            for (Spare spare; (spare = application.spares.borrow(hikari)) != null; ) {
                if (!isRepeatable && !SpareConnections.isAlive(spare, limit)) {
                    continue;
                }
                try {
                    return application.spares.run(spare, use);
                } catch (SQLException error) {
                    if (!isRepeatable || limit.hasExpired() || !BROKEN.matcher(String.valueOf(error.getSQLState())).matches()) {
                        throw error;
                    }
                }
            }

            Connection opened = tryConnect(hikari, limit);
            if (opened != null) {
                return application.spares.run(new Spare(hikari, opened), use);
            }
        } finally {
            application.connectionsOutsidePool.release();
        }
        return runOn(limit.forWait(application.pool()::getConnection), use);
    }

    private Object acquireQuota() throws SQLException {
        try {
            application.connectionsOutsidePool.acquire();
            return null;
        } catch (InterruptedException error) {
            throw TimeLimit.interrupted(error);
        }
    }

    /** Null if the server refuses the connection. */
    private static Connection tryConnect(Hikari hikari, TimeLimit limit) throws SQLException {
        try {
            return limit.forConnection(hikari::connect);
        } catch (SQLException error) {
            if (limit.hasExpired() || Thread.currentThread().isInterrupted()) {
                throw error;
            }
            // The driver's message may contain the URL, with a password.
            Log.warnOnce("a take could not connect outside the full pool (SQLSTATE " + error.getSQLState() + "), and waits for the pool: "
                + "allow the database user " + MAX_OUTSIDE_POOL + " more connections, or " + REMEDY);
            return null;
        }
    }

    /** The settings of other pools cannot be read completely, and a copy could lack those for TLS. */
    private <T> T runInOtherPool(TimeLimit limit, Use<T> use) throws SQLException {
        boolean isManaged = application.managed.key() != null;
        if (mayBeInTransaction()) {
            Log.warnOnce("a hold inside a transaction takes a second connection from the application's DataSource. "
                + "If that is a full pool, the hold fails: " + REMEDY);
        }
        return runOn(limit.forWait(application.pool()::getConnection), connection -> {
            if (isManaged && Server.of(connection) != Server.OTHER) {
                rejectEnlisted(connection);
            }
            return use.on(connection);
        });
    }

    /** A JTA pool returns the connection of the caller's transaction. That cannot commit, and on MySQL it may report autocommit mode. */
    private static void rejectEnlisted(Connection connection) throws SQLException {
        boolean isEnlisted;
        try {
            isEnlisted = Server.of(connection) == Server.MYSQL && MySql.isInTransaction(connection, Set.of());
            if (!isEnlisted && !connection.getAutoCommit()) {
                connection.commit();
            }
        } catch (SQLException error) {
            throw enlisted(error);
        }
        if (isEnlisted) {
            throw enlisted(null);
        }
    }

    private static SQLException enlisted(SQLException cause) {
        return new SQLNonTransientException("a take cannot commit inside the caller's JTA transaction: " + REMEDY, IN_TRANSACTION, cause);
    }

    private static <T> T runOn(Connection borrowed, Use<T> use) throws SQLException {
        try (Connection connection = borrowed) {
            // A routing DataSource may return the connection of a wrapped pool. A take must not carry the claims of an outer hold.
            return use.on(JdbcProxy.withoutProxy(connection));
        }
    }
}
