package dev.fencedlock;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;

/** The guard's routines that issue and extend claims. Each call commits on a connection of its own. */
final class Guard {
    private static final String OFF_HINT = "For tests and development, set FENCEDLOCK_FENCING=off";

    private final TakeConnections connections;

    Guard(TakeConnections connections) {
        this.connections = connections;
    }

    /** Throws unless the lock has no enforcing guard. Returns the holds that stand for an acquisition then. */
    List<Hold> skipFences(Keys keys) throws SQLException {
        return connections.withoutTimeLimit().run(connection -> {
            FencingOff.permit(connection, keys.name);
            Server server = Server.of(connection);
            return keys.missing.stream().map(target -> new Hold(target, "", server, () -> null)).collect(Collectors.toList());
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

    /** Empty if the ticket is outdated for one of the keys. Each take commits before the next begins, so takes cannot deadlock. */
    Optional<List<Hold>> takeKeys(Keys keys, String ticket) throws SQLException {
        List<Hold> holds = new ArrayList<>();
        for (Fence.Target target : keys.missing) {
            Optional<Hold> hold = takeKey(target, ticket);
            if (!hold.isPresent()) {
                return Optional.empty();
            }
            holds.add(hold.get());
        }
        return Optional.of(holds);
    }

    private Optional<Hold> takeKey(Fence.Target target, String ticket) throws SQLException {
        return tryTake(target, connection -> {
            try {
                return call(connection, Postgres.TAKE_CHECKED, target.name, ticket, target.key);
            } catch (SQLException error) {
                if (!isMissing(error)) {
                    throw error;
                }
                // A guard from before checked transactions.
                return call(connection, Postgres.TAKE_KEY, target.name, ticket, target.key);
            }
        });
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
                return Optional.of(new Hold(target, claim, Server.of(connection), () -> query(Postgres.EXTEND_KEY, target.name, claim)));
            });
        } catch (SQLException error) {
            if (Postgres.FENCE_MOVED.equals(error.getSQLState())) {
                return Optional.empty();
            }
            throw error;
        }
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
