package dev.fencedlock;

import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.sql.Statement;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;

/** The statements and error codes of MySQL and MariaDB. The guard's own SQLSTATEs are those of {@link Postgres}. */
final class MySql {
    /** A user without privileges on a missing procedure gets 1370. */
    static final List<Integer> NO_GUARD = List.of(1049, 1305, 1370);
    /** The server, and not only the transaction, is read-only. */
    static final List<Integer> READ_ONLY = List.of(1290, 1836);
    /** These commit themselves, and fail inside a transaction. */
    static final String TICKET = "call fencedlock.ticket(?)";
    static final String BEGIN_HOLD = "call fencedlock.begin_hold(?, ?, ?, ?, ?)";
    static final String END_HOLD = "call fencedlock.end_hold(?, ?, ?)";
    static final String EXTEND_KEY = "call fencedlock.extend_key(?, ?)";
    static final String CLAIM_STATE = "call fencedlock.claim_state(?, ?)";
    /** Follows {@link #addClaim}. */
    static final String ENTER_ADDED = "call fencedlock.enter(@fencedlock_claim)";

    /** MySQL's answer to {@link #setFreshClaim} inside a transaction. */
    static final int IN_TRANSACTION = 1766;

    /** These end the transaction of {@link #beginChecked}. The commit also removes the claim. */
    static final String COMMIT_CHECKED = "call fencedlock.commit_checked()";
    static final String ROLLBACK_CHECKED = "rollback and no chain no release";

    /** For a caller that examines the snapshot itself. MariaDB's snapshot isolation would roll the transaction back, even where nothing is enforced. */
    private static final String WITHOUT_CONFLICT = "/*M!110402 set statement innodb_snapshot_isolation = 0 for */ ";
    private static final int WRONG_VALUE = 1231;
    /** The URL of a driver that keeps one session, whatever its autocommit mode. */
    private static final Pattern ONE_SESSION = Pattern.compile("(?is)(?!.*autoReconnect)jdbc:(mysql|mariadb)://[^,/?]*([/?].*)?");
    private static final int ROW_CHANGED = 1020;
    private static final int NO_ACCESS_TO_SCHEMA = 1044;
    private static final int NOT_OWNER = 30002;
    private static final Pattern FENCES = Pattern.compile("'(key_)?fences'");

    private MySql() {}

    static String setClaim(Set<String> claims) {
        return "set @fencedlock_claim = " + literal(claims);
    }

    /** A multiplexing proxy does not see that {@code enter} sets the claim. After a SET, it lends the server connection to no other client. */
    static void pin(Connection connection) throws SQLException {
        Transactions.execute(connection, setClaim(Set.of()));
    }

    private static String enter(Set<String> claims) {
        return "call fencedlock.enter(" + literal(claims) + ")";
    }

    static String enterWithoutConflict(Set<String> claims) {
        return WITHOUT_CONFLICT + enter(claims);
    }

    /** Begins a transaction and enters. It would commit an open one. */
    static String beginChecked(Set<String> claims) {
        return WITHOUT_CONFLICT + "call fencedlock.begin_checked(" + literal(claims) + ")";
    }

    /** Calls {@code enter}, which sets the session's claim. Returns false if this user has no such routine. */
    static boolean tryEnter(Connection connection, Set<String> claims) throws SQLException {
        try {
            Transactions.execute(connection, enter(claims));
            return true;
        } catch (SQLException error) {
            if (!isRoutineMissing(error)) {
                throw error;
            }
            return false;
        }
    }

    static boolean isRoutineMissing(SQLException error) {
        return NO_GUARD.contains(error.getErrorCode()) || error.getErrorCode() == NO_ACCESS_TO_SCHEMA;
    }

    /** True if the lock's guard enforces checked transactions. It then refuses a claim with the epoch 0, and does not count that. It sets the claim. */
    static boolean checksTransactions(Connection connection, String lock) throws SQLException {
        try {
            tryEnter(connection, Set.of(lock + "=0@0-0000000000000000-checked"));
            return false;
        } catch (SQLException error) {
            if (!LostOwnershipException.isCauseOf(error)) {
                throw error;
            }
            return true;
        }
    }

    static SQLException callsProcedure() {
        return new SQLNonTransientException(MustChange.PREFIX + "a procedure could commit, which would end the transaction that checks the claim: "
            + "run CALL outside the hold, or call fence.allowProcedures() if no procedure of the hold commits");
    }

    /** The refusal that a trigger raises in this case. {@code enter} starts no snapshot, so it cannot tell. */
    static SQLException staleSnapshot() {
        return new SQLException("transaction refused: its snapshot is older than the hold, or may be", Postgres.NOT_OWNER, NOT_OWNER);
    }

    static SQLException endsCheck() {
        return new SQLNonTransientException(MustChange.PREFIX + "MySQL would end the transaction that checks the claim: run DDL, TRUNCATE and LOCK TABLES "
            + "outside the hold, and use the driver's transaction API instead of BEGIN, or of COMMIT in the middle of SQL text");
    }

    /** Keeps the claims that the session already has. */
    static String addClaim(Set<String> claims) {
        return "set @fencedlock_claim = concat_ws(x'0a', cast(@fencedlock_claim as binary), " + literal(claims) + ")";
    }

    /** Undoes {@link #addClaim}. */
    static String removeClaim(Set<String> claims) {
        int added = String.join("\n", claims).getBytes(StandardCharsets.UTF_8).length + 1;
        return "set @fencedlock_claim = nullif(left(cast(@fencedlock_claim as binary), length(@fencedlock_claim) - " + added + "), '')";
    }

    /**
     * Asks the server, because a driver reports autocommit mode in an XA transaction and after a BEGIN in SQL text. Outside a transaction, it also marks
     * the claims as fresh, as {@link #setFreshClaim} does.
     */
    static boolean isInTransaction(Connection connection, Set<String> claims) throws SQLException {
        String sql = isMariaDb(connection)
            ? "select @@in_transaction, @fencedlock_fresh_claim := if(@@in_transaction, @fencedlock_fresh_claim, " + literal(claims) + ")"
            : "set @fencedlock_fresh_claim = " + literal(claims) + ", session_track_gtids = @@session.session_track_gtids";
        try (Statement statement = connection.createStatement()) {
            ResultSet row = statement.execute(sql) ? statement.getResultSet() : null;
            return row != null && row.next() && row.getBoolean(1);
        } catch (SQLException error) {
            if (error.getErrorCode() != IN_TRANSACTION) {
                throw error;
            }
            return true;
        }
    }

    /**
     * On MariaDB, does the work of {@link #isInTransaction} and {@link #pin} in one statement. It changes nothing and returns false if the open
     * transaction may have a snapshot: 2 is no value of sql_notes.
     */
    static boolean pinUnlessSnapshot(Connection connection, Set<String> claims) throws SQLException {
        try {
            Transactions.execute(connection, "set @fencedlock_fresh_claim = if(@@in_transaction, @fencedlock_fresh_claim, " + literal(claims) + "), "
                + "sql_notes = if(@@in_transaction and not (" + MySqlSnapshot.READS_COMMITTED + "), 2, @@sql_notes)");
            return true;
        } catch (SQLException error) {
            if (error.getErrorCode() != WRONG_VALUE) {
                throw error;
            }
            return false;
        }
    }

    static boolean isMariaDb(Connection connection) throws SQLException {
        DatabaseMetaData server = connection.getMetaData();
        return (server.getDatabaseProductName() + server.getDatabaseProductVersion()).contains("MariaDB");
    }

    /** False if the driver may change to another session between two statements, unless it knows of their transaction. */
    static boolean keepsSession(Connection connection) throws SQLException {
        return ONE_SESSION.matcher(String.valueOf(connection.getMetaData().getURL())).matches();
    }

    /** Ending the session also rolls back and removes the claim. */
    static void executeOrAbort(Connection connection, String sql) throws SQLException {
        try {
            Transactions.execute(connection, sql);
        } catch (SQLException failed) {
            if (!connection.isClosed()) {
                connection.abort(Runnable::run);
            }
            try {
                Transactions.execute(connection, sql);
            } catch (SQLException expected) {
                // HikariCP discards a connection only once it has seen it fail. Otherwise the next borrower would get this error.
            }
        }
    }

    /**
     * Also marks the claims as fresh, unless a transaction is open and may have an older snapshot. The guard must check any other claim with a read,
     * which starts the snapshot. MariaDB tells whether a transaction is open. In an open one, MySQL rejects the whole statement because of its last
     * assignment, which changes nothing.
     */
    static String setFreshClaim(Set<String> claims) {
        return setClaim(claims) + ", @fencedlock_fresh_claim = if(false /*M! or not @@in_transaction */ /*!80000 or true */, " + literal(claims)
            + ", @fencedlock_fresh_claim) /*!80000 , session_track_gtids = @@session.session_track_gtids */";
    }

    /** Hexadecimal depends on neither the character set nor the SQL mode. */
    static String literal(Set<String> claims) {
        return claims.isEmpty() ? "null" : "x'" + Hex.ofText(String.join("\n", claims)) + "'";
    }

    /** Only the message tells this refusal from the others with its SQLSTATE. */
    static boolean isSnapshotStale(SQLException error) {
        return Postgres.NOT_OWNER.equals(error.getSQLState()) && String.valueOf(error.getMessage()).contains("snapshot is older");
    }

    /** MariaDB's snapshot isolation: the fence has moved since the transaction began. */
    static boolean isFenceChanged(SQLException error) {
        return error.getErrorCode() == ROW_CHANGED && FENCES.matcher(String.valueOf(error.getMessage())).find();
    }
}
