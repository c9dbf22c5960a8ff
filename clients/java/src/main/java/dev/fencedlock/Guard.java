package dev.fencedlock;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;

/** The guard's routines that issue and extend claims. Each call commits on a connection of its own. */
final class Guard {
    private static final String OFF_HINT = "For tests and development, set FENCEDLOCK_FENCING=off";
    /** What a guard says about itself. One from {@code fencedlock guard install-for-tests} refuses former owners, but no code that must change. */
    private static final String ENFORCED = "enforced";
    private static final String OBSERVED = "observed";
    private static final String TESTING = "testing";

    private final TakeConnections connections;
    /** For each lock, whether its last claim that was not lost was optional. */
    private final Map<String, Boolean> isOptional = new ConcurrentHashMap<>();

    Guard(TakeConnections connections) {
        this.connections = connections;
    }

    /** Throws unless the lock has no enforcing guard. Returns the holds that stand for an acquisition then. */
    List<Hold> skipFences(Keys keys) throws SQLException {
        return connections.withoutTimeLimit().run(connection -> {
            FencingOff.permit(connection, keys.name);
            Server server = Server.of(connection);
            return keys.missing.stream().map(target -> new Hold(target, "", server, () -> null, () -> false)).collect(Collectors.toList());
        });
    }

    /** For a hold whose claim an open transaction has sent. MySQL does not show whether a trigger has locked the key. */
    boolean isKeyLocked(Hold hold) throws SQLException {
        if (hold.server == Server.MYSQL) {
            return Claims.isChecked(hold.claim);
        }
        return Boolean.parseBoolean(run(hold.target.name, connection -> call(connection, Postgres.IS_KEY_LOCKED, hold.claim)));
    }

    String ticket(String name) throws SQLException {
        return query(Postgres.TICKET, name);
    }

    String floor(String name) throws SQLException {
        return query(Postgres.FLOOR, name);
    }

    /**
     * Empty if the ticket is outdated for one of the keys. Each take commits before the next begins, so takes cannot deadlock.
     *
     * @param earlier the holds whose keys the caller's open transactions have locked
     */
    Optional<List<Hold>> takeKeys(Keys keys, String ticket, List<Hold> earlier) throws SQLException {
        List<Hold> holds = new ArrayList<>();
        for (Fence.Target target : keys.missing) {
            Optional<Hold> hold = continueInTest(target, earlier);
            if (!hold.isPresent()) {
                hold = takeKey(target, ticket, KeyOrder.pairs(earlier, target));
            }
            if (!hold.isPresent()) {
                return Optional.empty();
            }
            holds.add(hold.get());
        }

        holds.forEach(hold -> hold.defersReads = defersReads(hold));
        return Optional.of(holds);
    }

    /** A test may run in one transaction, for which a take would wait. With a guard for tests, its next hold of the key keeps the claim. */
    private Optional<Hold> continueInTest(Fence.Target target, List<Hold> earlier) throws SQLException {
        Hold own = earlier.stream().filter(hold -> hold.target.equals(target)).reduce((first, second) -> second).orElse(null);
        if (own == null || !run(target.name, connection -> !isCallers(connection) && TESTING.equals(modeOf(connection, target.name)))) {
            return Optional.empty();
        }
        return stateOf(own) == ClaimState.OPTIONAL ? Optional.of(own.again()) : Optional.empty();
    }

    /** Where triggers demand the claim, a transaction that has read must keep its key, because it may still write after the hold. */
    private boolean defersReads(Hold hold) {
        if (!Claims.isChecked(hold.claim)) {
            return false;
        }
        Boolean known = isOptional.get(hold.target.name);
        return known != null ? known : stateOf(hold) == ClaimState.OPTIONAL;
    }

    /** The worst state of the claims. Call it before the lock is released, because a healthy successor makes them stale too. It logs a lost hold. */
    ClaimState stateAtEnd(List<Hold> holds) {
        ClaimState worst = ClaimState.OPTIONAL;
        for (Hold hold : holds) {
            ClaimState state = hold.isLost() ? ClaimState.UNKNOWN : hold.claim.isEmpty() ? ClaimState.OPTIONAL : stateOf(hold);
            worst = state.compareTo(worst) > 0 ? state : worst;
        }

        if (worst == ClaimState.LOST) {
            Log.warn("the hold of " + holds.get(0).target.name + " was lost before it ended. "
                + "If a write bypassed the library, as from a thread pool, it was not fenced");
        }
        return worst;
    }

    /** It throws nothing, because the work may be committed. */
    private ClaimState stateOf(Hold hold) {
        ClaimState state;
        try {
            state = run(hold.target.name, connection -> ask(connection, hold));
        } catch (LostOwnershipException refused) {
            state = ClaimState.LOST;
        } catch (SQLException | RuntimeException unanswered) {
            state = ClaimState.UNKNOWN;
        }

        if (state != ClaimState.LOST) {
            isOptional.put(hold.target.name, state == ClaimState.OPTIONAL);
        }
        return state;
    }

    /** True unless the guard says that it only observes, or serves tests. */
    private boolean isEnforced(String name) {
        try {
            String mode = run(name, connection -> isCallers(connection) ? ENFORCED : modeOf(connection, name));
            return !OBSERVED.equals(mode) && !TESTING.equals(mode);
        } catch (SQLException | RuntimeException unanswered) {
            return true;
        }
    }

    private static String modeOf(Connection connection, String name) {
        try {
            return call(connection, Postgres.CLAIM_STATE, name, name + "=mode");
        } catch (SQLException unanswered) {
            return ENFORCED;
        }
    }

    /** A DataSource with a single connection returns that of the caller's transaction, which a question must not commit. */
    private static boolean isCallers(Connection connection) {
        return BorrowedConnections.ofThisThread().all().stream().anyMatch(borrowed -> borrowed.hasTransactionOn(connection));
    }

    private static ClaimState ask(Connection connection, Hold hold) throws SQLException {
        if (isCallers(connection)) {
            return ClaimState.UNKNOWN;
        }
        try {
            return ClaimState.of(call(connection, Postgres.CLAIM_STATE, hold.target.name, hold.claim), hold.server);
        } catch (SQLException error) {
            if (!isMissing(error)) {
                throw error;
            }
            // An earlier guard of MySQL.
            call(connection, Postgres.EXTEND_KEY, hold.target.name, hold.claim);
            return ClaimState.CURRENT;
        }
    }

    private Optional<Hold> takeKey(Fence.Target target, String ticket, List<String> pairs) throws SQLException {
        return tryTake(target, connection -> {
            try {
                return takeChecked(connection, target, ticket, pairs);
            } catch (SQLException error) {
                if (!isMissing(error)) {
                    throw error;
                }
                // The same guard has issued the ticket, so it exists.
                throw new SQLNonTransientException("the guard for " + target.name + " is outdated: upgrade the operator, or apply the output of "
                    + "`fencedlock guard print`. On MySQL, the database user needs EXECUTE on fencedlock.*", error);
            }
        });
    }

    private static String takeChecked(Connection connection, Fence.Target target, String ticket, List<String> pairs) throws SQLException {
        if (!pairs.isEmpty()) {
            String claim = takeUnlessCrossed(connection, target, ticket, pairs);
            if (claim != null) {
                return claim;
            }
            // In mode Observe, no take waits.
            if (!OBSERVED.equals(modeOf(connection, target.name))) {
                throw KeyOrder.crossed(target.name);
            }
        }
        return call(connection, Postgres.TAKE_CHECKED, target.name, ticket, target.key);
    }

    /** Returns null if another take has one of the named locks. */
    private static String takeUnlessCrossed(Connection connection, Fence.Target target, String ticket, List<String> pairs) throws SQLException {
        if (Server.of(connection) != Server.MYSQL) {
            return call(connection, Postgres.TAKE_UNLESS_CROSSED, target.name, ticket, target.key, String.join(",", pairs));
        }

        try {
            for (String pair : pairs) {
                if (!"1".equals(value(connection, "select get_lock(?, 0)", pair))) {
                    return null;
                }
            }
            return call(connection, Postgres.TAKE_CHECKED, target.name, ticket, target.key);
        } finally {
            for (String pair : pairs) {
                value(connection, "do release_lock(?)", pair);
            }
        }
    }

    /** Empty if the floor or the token is outdated. */
    Optional<Hold> take(Fence.Target target, String floor, long token, String holder) throws SQLException {
        return tryTake(target, connection -> call(connection, Postgres.TAKE, target.name, floor, Long.toString(token), holder));
    }

    private Optional<Hold> tryTake(Fence.Target target, TakeConnections.Use<String> take) throws SQLException {
        try {
            return run(target.name, connection -> {
                String claim = take.on(connection);
                if (Claims.isChecked(claim)) {
                    CheckingDatabases.add(connection);
                }
                Transactions.Work<?> extension = () -> query(Postgres.EXTEND_KEY, target.name, claim);
                return Optional.of(new Hold(target, claim, Server.of(connection), extension, () -> isEnforced(target.name)));
            });
        } catch (SQLException error) {
            if (Postgres.FENCE_MOVED.equals(error.getSQLState())) {
                return Optional.empty();
            }
            throw error;
        }
    }

    /** Runs a step of a {@link Ledger} in a transaction of its own at READ COMMITTED. */
    <T> T commitAlone(TakeConnections.Use<T> step) throws SQLException {
        return connections.run(connection -> {
            if (Server.of(connection) != Server.POSTGRES) {
                throw new SQLNonTransientException("the ledger needs PostgreSQL");
            }
            if (isCallers(connection)) {
                throw new SQLNonTransientException("a step of the ledger would commit the caller's open transaction: " + TakeConnections.REMEDY);
            }
            return Transactions.run(connection, () -> {
                Transactions.execute(connection, Postgres.READ_COMMITTED);
                return step.on(connection);
            });
        });
    }

    /** The first parameter is the lock's name. */
    private String query(String sql, String... parameters) throws SQLException {
        return run(parameters[0], connection -> call(connection, sql, parameters));
    }

    private <T> T run(String name, TakeConnections.Use<T> use) throws SQLException {
        try {
            return connections.run(use);
        } catch (SQLException error) {
            if (isMissing(error)) {
                throw new SQLNonTransientException(
                    "this database has no guard for " + name + ": apply its WriteBoundary, and wait for GuardInstalled. " + OFF_HINT, error);
            }
            if (Postgres.READ_ONLY.equals(error.getSQLState()) || MySql.READ_ONLY.contains(error.getErrorCode())) {
                throw new SQLException("a fence must be taken on the primary, but this connection is read-only. If your DataSource routes to replicas, "
                    + TakeConnections.REMEDY + ": " + error.getMessage(), error.getSQLState(), error.getErrorCode(), error);
            }
            throw LostOwnershipException.classify(error);
        }
    }

    private static boolean isMissing(SQLException error) {
        return Postgres.NO_GUARD.contains(String.valueOf(error.getSQLState())) || MySql.NO_GUARD.contains(error.getErrorCode());
    }

    /** Runs a statement of {@link Postgres}, or its equivalent, in a transaction of its own at READ COMMITTED. */
    private static String call(Connection connection, String sql, String... parameters) throws SQLException {
        switch (Server.of(connection)) {
            case MYSQL:
                return value(connection, MySql.procedure(sql), parameters);
            case POSTGRES:
                return Transactions.run(connection, () -> {
                    Transactions.execute(connection, Postgres.READ_COMMITTED);
                    return value(connection, sql, parameters);
                });
            default:
                throw new SQLNonTransientException(
                    connection.getMetaData().getDatabaseProductName() + " cannot be fenced: use PostgreSQL, MySQL or MariaDB. " + OFF_HINT);
        }
    }

    private static String value(Connection connection, String sql, String... parameters) throws SQLException {
        try (PreparedStatement statement = connection.prepareStatement(sql)) {
            for (int index = 0; index < parameters.length; index++) {
                statement.setString(index + 1, parameters[index]);
            }
            ResultSet row = statement.execute() ? statement.getResultSet() : null;
            return row != null && row.next() ? row.getString(1) : null;
        }
    }
}
