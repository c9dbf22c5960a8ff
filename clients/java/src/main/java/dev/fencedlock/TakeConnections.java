package dev.fencedlock;

import dev.fencedlock.SpareConnections.Spare;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.sql.SQLTransientConnectionException;
import java.util.Collections;
import java.util.Optional;
import java.util.concurrent.Semaphore;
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
    /** A burst of holds must not use up the server's connections. */
    private static final int MAX_OUTSIDE_POOL = 8;
    /** How long a take may wait for the pool while its thread occupies a connection. Several pools wait forever by default. */
    private static final int POOL_WAIT_SECONDS = 5;

    private final FencedDataSource application;
    /** Null unless the application has provided one. */
    private final DataSource dedicated;
    private final boolean hasTimeLimit;

    TakeConnections(FencedDataSource application, DataSource dedicated) {
        this(application, dedicated, true);
    }

    private TakeConnections(FencedDataSource application, DataSource dedicated, boolean hasTimeLimit) {
        this.application = application;
        this.dedicated = dedicated;
        this.hasTimeLimit = hasTimeLimit;
    }

    /** Returns a copy that waits for a full pool as long as the pool's own settings allow. */
    TakeConnections withoutTimeLimit() {
        return new TakeConnections(application, dedicated, false);
    }

    /** The limit for one pool's connections outside it. */
    static Semaphore newLimit() {
        return new Semaphore(MAX_OUTSIDE_POOL, true);
    }

    <T> T run(Use<T> use) throws SQLException {
        if (dedicated != null) {
            return runOn(dedicated.getConnection(), use);
        }
        Optional<Hikari> hikari = ClassPath.HAS_HIKARI ? Hikari.behind(application.pool()) : Optional.empty();
        if (!hikari.isPresent()) {
            return runInOtherPool(use);
        }
        Optional<Connection> idle = hikari.get().borrowIdle();
        return idle.isPresent() ? runOn(idle.get(), use) : runOutside(hikari.get(), use);
    }

    private <T> T runOutside(Hikari hikari, Use<T> use) throws SQLException {
        try {
            application.connectionsOutsidePool.acquire();
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
            throw new SQLException("the thread was interrupted while it waited for a connection for a take", error);
        }
        try {
            Optional<Spare> spare = application.spares.borrow(hikari);
            if (!spare.isPresent()) {
                spare = tryConnect(hikari);
            }
            if (spare.isPresent()) {
                return application.spares.run(spare.get(), use);
            }
        } finally {
            application.connectionsOutsidePool.release();
        }
        return runOn(borrow(), use);
    }

    private static Optional<Spare> tryConnect(Hikari hikari) {
        try {
            return Optional.of(new Spare(hikari, hikari.connect()));
        } catch (SQLException error) {
            // The driver's message may contain the URL, with a password.
            Log.warnOnce("a take could not connect outside the full pool (SQLSTATE " + error.getSQLState() + "), and waits for the pool: "
                + "allow the database user " + MAX_OUTSIDE_POOL + " more connections, or " + REMEDY);
            return Optional.empty();
        }
    }

    /** The settings of other pools cannot be read completely, and a copy could lack those for TLS. */
    private <T> T runInOtherPool(Use<T> use) throws SQLException {
        boolean isManaged = application.managed.key() != null;
        if (isInsideTransaction()) {
            Log.warnOnce("a hold inside a transaction takes a second connection from the application's DataSource. "
                + "If that is a full pool, the hold fails: " + REMEDY);
        }
        return runOn(borrow(), connection -> {
            if (isManaged && Server.of(connection) != Server.OTHER) {
                rejectEnlisted(connection);
            }
            return use.on(connection);
        });
    }

    private boolean isInsideTransaction() {
        return application.managed.key() != null || BorrowedConnections.ofThisThread().any();
    }

    /** Outside a transaction it waits like the hold's own statements, because no other thread can be waiting for this one's connection. */
    private Connection borrow() throws SQLException {
        if (!hasTimeLimit || !isInsideTransaction()) {
            return application.pool().getConnection();
        }
        TimeLimit limit = new TimeLimit(POOL_WAIT_SECONDS);
        try {
            return application.pool().getConnection();
        } catch (SQLException | RuntimeException error) {
            if (limit.end()) {
                throw new SQLTransientConnectionException("a hold inside a transaction needs a second connection for its take, and the pool had none for "
                    + POOL_WAIT_SECONDS + " s: " + REMEDY, error);
            }
            throw error;
        } finally {
            limit.end();
        }
    }

    /** A JTA pool returns the connection of the caller's transaction. That cannot commit, and on MySQL it may report autocommit mode. */
    private static void rejectEnlisted(Connection connection) throws SQLException {
        boolean isEnlisted;
        try {
            isEnlisted = Server.of(connection) == Server.MYSQL && MySql.isInTransaction(connection, Collections.emptySet());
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
