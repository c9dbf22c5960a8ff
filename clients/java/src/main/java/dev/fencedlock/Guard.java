package dev.fencedlock;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.SQLNonTransientException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;

/** The calls of the guard's routines. Each is one message, and commits on a connection of its own. */
final class Guard {
    /** The guard's modes. One from {@code fencedlock guard install-for-tests} refuses former owners, but no code that must change. */
    static final String ENFORCED = "enforced";
    static final String OBSERVED = "observed";
    static final String TESTING = "testing";
    static final String REMOVED = "removed";

    private static final String OFF_HINT = "For tests and development, set FENCEDLOCK_FENCING=off";

    /** The words with which a routine has answered, and the kind of its server. */
    record Answer(String[] words, Server server) {
        Answer(String text, Server server) {
            this(String.valueOf(text).split(" "), server);
        }
    }

    private final TakeConnections connections;

    Guard(TakeConnections connections) {
        this.connections = connections;
    }

    String ticket(String name) throws SQLException {
        return ask(name, Postgres.ticket(name), MySql.TICKET).words[0];
    }

    /** {@code ticket} may be null for a waiting lock. The answer is "taken MODE NEED CLAIM", "refused TICKET", "busy" or "crossed". */
    Answer beginHold(Fence.Target target, String ticket, boolean isWaiting, List<String> pairs) throws SQLException {
        String[] arguments = {target.key(), ticket, isWaiting ? "1" : "0", String.join(",", pairs)};
        Answer answer = beginHold(target.name(), connections.newLimit(target.name()), arguments);

        // The take must wait for a transaction, which is no wait for a connection.
        return answer.words[0].equals("blocked") ? beginHold(target.name(), TimeLimit.NONE, arguments) : answer;
    }

    private Answer beginHold(String name, TimeLimit limit, String[] arguments) throws SQLException {
        return run(name, limit, connection -> {
            // MySQL's guard cannot tell in advance that the take will wait.
            TimeLimit ofTake = Server.of(connection) == Server.MYSQL ? TimeLimit.NONE : unlessDirect(limit, connection);
            String postgres = Postgres.beginHold(name, !ofTake.isSet());
            Answer answer = ofTake.forAnswer(connection, () -> call(connection, name, postgres, MySql.BEGIN_HOLD, arguments));

            if (Claims.isChecked(answer.words[answer.words.length - 1])) {
                KnownGuards.add(connection, name);
            }
            return answer;
        });
    }

    /** Frees the keys for waiting locks, and answers "MODE STATE". It throws nothing, because the work may be committed. */
    Answer endHold(List<Hold> holds, boolean hasSucceeded) {
        String name = holds.getFirst().lock;
        String claims = holds.stream().map(hold -> hold.claim).collect(Collectors.joining("\n"));
        try {
            // Transactions that wait for the lock may have all connections, so this call has a limit outside a transaction too.
            return ask(name, new TimeLimit(name), Postgres.endHold(name), MySql.END_HOLD, claims, hasSucceeded ? "1" : "0");
        } catch (SQLException | RuntimeException unanswered) {
            Log.warnOnce("the end of a hold of " + name + " did not reach the guard, so its leftover work stays checked");
            return new Answer(ENFORCED + " unknown", holds.getFirst().server);
        }
    }

    void extend(Hold hold) throws SQLException {
        ask(hold.lock, Postgres.extendKey(hold.lock), MySql.EXTEND_KEY, hold.claim);
    }

    /** True unless the guard says that it only observes, or serves tests. */
    boolean isEnforced(String name) {
        try {
            String mode = ask(name, Postgres.claimState(name), MySql.CLAIM_STATE, name + "=mode").words[0];
            return !OBSERVED.equals(mode) && !TESTING.equals(mode);
        } catch (SQLException | RuntimeException unanswered) {
            return true;
        }
    }

    /** For a hold whose claim an open transaction has sent. MySQL does not show whether a trigger has locked the key. */
    boolean isKeyLocked(Hold hold) throws SQLException {
        if (hold.server == Server.MYSQL) {
            return Claims.isChecked(hold.claim);
        }
        return Boolean.parseBoolean(ask(hold.lock, Postgres.IS_KEY_LOCKED, null, hold.claim).words[0]);
    }

    String floor(String name) throws SQLException {
        return ask(name, Postgres.floor(name), null).words[0];
    }

    /** Returns the claim of an ordered token, or nothing if the floor or the token is outdated. */
    Optional<String> takeOrdered(String name, String floor, long token, String holder) throws SQLException {
        try {
            return Optional.of(run(name, connections.newLimit(name),
                connection -> callPostgres(connection, Postgres.take(name), floor, Long.toString(token), holder)));
        } catch (SQLException error) {
            if (Postgres.FENCE_MOVED.equals(error.getSQLState())) {
                return Optional.empty();
            }
            throw error;
        }
    }

    /** Throws unless the lock has no enforcing guard. Returns the kind of the server. */
    Server permitFencingOff(String name) throws SQLException {
        TimeLimit limit = connections.newLimit(name);
        return connections.run(limit, true, connection -> {
            if (Server.of(connection) != Server.OTHER) {
                rejectCallersTransaction(connection);
            }
            return FencingOff.permit(connection, name, unlessDirect(limit, connection));
        });
    }

    /** Runs work that must not be repeated in a transaction of its own, at READ COMMITTED on PostgreSQL. */
    <T> T commitAlone(String name, TakeConnections.Use<T> work) throws SQLException {
        TimeLimit limit = connections.newLimit(name);
        return connections.run(limit, false, connection -> {
            rejectCallersTransaction(connection);
            TimeLimit ofStart = unlessDirect(limit, connection);
            return Transactions.run(connection, () -> {
                if (Server.of(connection) == Server.POSTGRES) {
                    // A pooler assigns its connection for the first statement.
                    ofStart.forAnswer(connection, () -> Transactions.execute(connection, Postgres.READ_COMMITTED));
                }
                return work.on(connection);
            });
        });
    }

    static SQLException missing(String name, Throwable cause) {
        return new SQLNonTransientException("this database has no guard for " + name + ", or an outdated one: on PostgreSQL, install it with "
            + "Fences.install or GuardMigration, or upgrade its operator. On MySQL, apply its WriteBoundary, and grant the database user EXECUTE on "
            + "fencedlock.*. " + OFF_HINT, cause);
    }

    private Answer ask(String name, String postgres, String mySql, String... arguments) throws SQLException {
        return ask(name, connections.newLimit(name), postgres, mySql, arguments);
    }

    private Answer ask(String name, TimeLimit limit, String postgres, String mySql, String... arguments) throws SQLException {
        return run(name, limit, connection -> unlessDirect(limit, connection).forAnswer(connection, () -> call(connection, name, postgres, mySql, arguments)));
    }

    /** Without a pooler, a late answer means only that the server is slow, which the plain lock would tolerate. */
    private static TimeLimit unlessDirect(TimeLimit limit, Connection connection) throws SQLException {
        boolean isDirect = limit.isSet()
            && Drivers.isDirect(connection, () -> limit.forAnswer(connection, () -> callPostgres(connection, Postgres.PROCESS_ID)));
        return isDirect ? TimeLimit.NONE : limit;
    }

    private <T> T run(String name, TimeLimit limit, TakeConnections.Use<T> use) throws SQLException {
        try {
            return connections.run(limit, true, use);
        } catch (SQLException error) {
            if (Postgres.NO_GUARD.contains(String.valueOf(error.getSQLState())) || MySql.NO_GUARD.contains(error.getErrorCode())) {
                throw missing(name, error);
            }
            if (Postgres.READ_ONLY.equals(error.getSQLState()) || MySql.READ_ONLY.contains(error.getErrorCode())) {
                throw new SQLException("a fence must be taken on the primary, but this connection is read-only. If your DataSource routes to replicas, "
                    + TakeConnections.REMEDY + ": " + error.getMessage(), error.getSQLState(), error.getErrorCode(), error);
            }
            throw LostOwnershipException.classify(error);
        }
    }

    /** MySQL's procedures get the lock's name before the arguments, and commit themselves. {@code mySql} is null for an ordered token. */
    private static Answer call(Connection connection, String name, String postgres, String mySql, String... arguments) throws SQLException {
        Server server = Server.of(connection);
        if (server == Server.OTHER) {
            throw new SQLNonTransientException(
                connection.getMetaData().getDatabaseProductName() + " cannot be fenced: use PostgreSQL, MySQL or MariaDB. " + OFF_HINT);
        }
        if (server == Server.POSTGRES) {
            return new Answer(callPostgres(connection, postgres, arguments), server);
        }

        if (mySql == null) {
            throw new SQLFeatureNotSupportedException("MySQL does not support ordered tokens: use hold with `epochs: Database`");
        }
        List<String> all = new ArrayList<>(Arrays.asList(arguments));
        all.addFirst(name);
        return new Answer(value(connection, mySql, 0, all.toArray(String[]::new)), server);
    }

    /** The driver sends the three statements in one message. */
    private static String callPostgres(Connection connection, String sql, String... arguments) throws SQLException {
        rejectCallersTransaction(connection);
        boolean autoCommit = connection.getAutoCommit();
        connection.setAutoCommit(true);

        try {
            return value(connection, "begin isolation level read committed; " + sql + "; commit", 1, arguments);
        } catch (SQLException error) {
            throw Transactions.rollBackText(connection, error);
        } finally {
            if (!autoCommit && !connection.isClosed()) {
                connection.setAutoCommit(false);
            }
        }
    }

    /** A DataSource with a single connection returns that of the caller's transaction. */
    private static void rejectCallersTransaction(Connection connection) throws SQLException {
        if (BorrowedConnections.ofThisThread().all().stream().anyMatch(borrowed -> borrowed.hasTransactionOn(connection))) {
            throw new SQLNonTransientException("this call would commit the caller's open transaction: " + TakeConnections.REMEDY);
        }
    }

    /** The first value of the result that follows {@code skipped} others, or null. */
    static String value(Connection connection, String sql, int skipped, String... parameters) throws SQLException {
        try (PreparedStatement statement = connection.prepareStatement(sql)) {
            for (int index = 0; index < parameters.length; index++) {
                statement.setString(index + 1, parameters[index]);
            }

            statement.execute();
            for (int index = 0; index < skipped; index++) {
                statement.getMoreResults();
            }
            ResultSet row = statement.getResultSet();
            return row != null && row.next() ? row.getString(1) : null;
        }
    }
}
