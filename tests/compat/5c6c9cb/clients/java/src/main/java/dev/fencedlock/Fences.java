package dev.fencedlock;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import javax.sql.DataSource;

/** Acquires the application's locks and takes their fences in one database. It is safe for concurrent use. */
public final class Fences {
    private static final System.Logger LOG = System.getLogger(Fences.class.getName());

    private final DataSource pool;
    private final String holder = System.getenv().getOrDefault("HOSTNAME", "local") + "_" + UUID.randomUUID();

    /** Takes a {@link FencedDataSource}, or a wrapper around one. */
    public Fences(DataSource dataSource) {
        try {
            // Below any wrapper that could return the connection of the caller's transaction.
            pool = dataSource.unwrap(FencedDataSource.class).pool();
        } catch (SQLException error) {
            throw new IllegalArgumentException("this DataSource would write without the claim: wrap it in a FencedDataSource", error);
        }
    }

    /**
     * Holds a lock, and the fence of {@code key} under the FencedLock {@code name} (namespace/name). The key of a lock without keys is "".
     * A thread that already holds the key keeps its claim, even one that is no longer current.
     *
     * @throws NotAcquiredException if the lock is busy
     */
    public Fence hold(String name, String key, DistributedLock lock) throws SQLException, InterruptedException {
        var target = new Fence.Target(name, Objects.requireNonNull(key, "key"));
        var reentered = Fence.reenter(target);
        if (reentered.isPresent()) {
            return reentered.get();
        }
        // Each ticket is read before the lock is acquired or checked. Otherwise a former owner could displace its successor.
        var ticket = query(Postgres.TICKET, name);
        while (lock.acquire()) {
            Optional<String> claim = Optional.empty();
            try {
                do {
                    claim = tryTake(Postgres.TAKE_KEY, name, ticket, key);
                    if (claim.isPresent()) {
                        return new Fence(claim.get(), this, target, () -> release(lock::release));
                    }
                    ticket = query(Postgres.TICKET, name);
                } while (lock.isOwned());
            } finally {
                if (claim.isEmpty()) {
                    release(lock::release);
                }
            }
        }
        throw new NotAcquiredException(name);
    }

    /** Like {@link #hold}, and presents the lock's own token to the fence. */
    public Fence holdOrdered(String name, OrderedLock lock) throws SQLException, InterruptedException {
        var target = new Fence.Target(name, "");
        var reentered = Fence.reenter(target);
        if (reentered.isPresent()) {
            return reentered.get();
        }
        while (true) {
            var floor = query(Postgres.FLOOR, name);
            long token = lock.acquire().orElseThrow(() -> new NotAcquiredException(name));
            Optional<String> claim = Optional.empty();
            try {
                claim = tryTake(Postgres.TAKE, name, floor, Long.toString(token), holder);
                if (claim.isPresent()) {
                    return new Fence(claim.get(), this, target, () -> release(lock::release));
                }
            } finally {
                if (claim.isEmpty()) {
                    release(lock::release);
                }
            }
        }
    }

    private Optional<String> tryTake(String sql, String... parameters) throws SQLException {
        try {
            return Optional.of(query(sql, parameters));
        } catch (SQLException error) {
            if (Postgres.FENCE_MOVED.equals(error.getSQLState())) {
                return Optional.empty();
            }
            throw error;
        }
    }

    /** Runs a statement of {@link Postgres}, or its equivalent, in a transaction of its own at READ COMMITTED. The first parameter is the lock's name. */
    String query(String sql, String... parameters) throws SQLException {
        try (Connection connection = pool.getConnection()) {
            if (MySql.isServerOf(connection)) {
                return value(connection, MySql.procedure(sql), parameters);
            }
            return Transactions.run(connection, () -> {
                try (var isolation = connection.createStatement()) {
                    isolation.execute(Postgres.READ_COMMITTED);
                }
                return value(connection, sql, parameters);
            });
        } catch (SQLException error) {
            if (Postgres.NO_GUARD.contains(String.valueOf(error.getSQLState())) || MySql.NO_GUARD.contains(error.getErrorCode())) {
                throw new SQLNonTransientException(
                    "this database has no guard for " + parameters[0] + ": apply its WriteBoundary, and wait for GuardInstalled", error);
            }
            throw LostOwnershipException.classify(error);
        }
    }

    private static String value(Connection connection, String sql, String... parameters) throws SQLException {
        try (var statement = connection.prepareStatement(sql)) {
            for (int index = 0; index < parameters.length; index++) {
                statement.setString(index + 1, parameters[index]);
            }
            var row = statement.execute() ? statement.getResultSet() : null;
            return row != null && row.next() ? row.getString(1) : null;
        }
    }

    private interface Release {
        void run() throws SQLException;
    }

    /** An expired lock cannot be released. That must not fail work whose writes were all accepted. */
    private static void release(Release release) {
        try {
            release.run();
        } catch (SQLException | RuntimeException error) {
            LOG.log(System.Logger.Level.WARNING, "the lock was not released: {0}", error.toString());
        }
    }
}
