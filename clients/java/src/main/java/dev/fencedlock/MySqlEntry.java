package dev.fencedlock;

import dev.fencedlock.MySqlText.Effect;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.sql.Statement;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.regex.Pattern;

/** Keeps each statement under a checked claim in a transaction that has called {@code fencedlock.enter}, on one borrowed connection. */
final class MySqlEntry {
    /** It precedes a procedure, and ends with the transaction. */
    private static final String CALL_SAVEPOINT = "savepoint fencedlock_call";
    private static final int NO_SUCH_SAVEPOINT = 1305;
    private static final Pattern LOCK_TABLES = Pattern.compile("(?i)\\block\\s+tables?\\b");
    private static final Pattern UNLOCK_TABLES = Pattern.compile("(?i)\\bunlock\\s+tables?\\b");
    /** The drivers' connections that are pinned for all their borrowers. */
    private static final Set<Connection> PINNED = Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));

    private final Connection connection;
    private final Runnable noteClaimRemoved;
    /** Null unless the connection may belong to a transaction manager's transaction. */
    private OpenTransaction managed;
    /** The claims whose keys the open transaction has locked. */
    private volatile Set<String> entered = Set.of();
    /** The claims that are known to be no younger than its snapshot. */
    private Set<String> fresh = Set.of();
    /** The error of its last call of {@code enter}, which has not ended it. */
    private SQLException failure;
    /** The claims under which LOCK TABLES is in effect. A guard that enforces does not allow that. */
    private Set<String> tablesLockedUnder = Set.of();
    /** True once a SET has done what {@link MySql#pin} does. */
    private boolean isPinned;

    MySqlEntry(Connection connection, Runnable noteClaimRemoved) {
        this.connection = connection;
        this.noteClaimRemoved = noteClaimRemoved;
    }

    void follow(OpenTransaction current, boolean isSameTransaction) {
        managed = current;
        if (!isSameTransaction) {
            forget();
        }
    }

    Object execute(Scope scope, List<String> sql, Statement statement, Transactions.Work<Object> call) throws SQLException {
        Effect effect = effectOf(String.join("\n;", sql));
        if (effect == Effect.ESCAPES) {
            MustChange.report(MySql.endsCheck(), scope.isEnforced());
            if (sql.stream().anyMatch(text -> LOCK_TABLES.matcher(text).find())) {
                tablesLockedUnder = scope.claims;
            }
        }
        if (effect == Effect.CALLS && scope.holds.stream().anyMatch(hold -> Claims.isChecked(hold.claim) && !hold.allowsProcedures)) {
            MustChange.report(MySql.callsProcedure(), scope.isEnforced());
        }
        if (effect == Effect.COMMITS) {
            throwIfFailed();
        }
        boolean staysEntered = false;
        try {
            boolean mayEnd = effect == Effect.MAY_END || effect == Effect.CALLS;
            Transactions.Work<Object> work = mayEnd && !isStreamed(statement) ? () -> callProcedure(scope, call) : call;
            if (effect.needsEntry() && !enterTransaction(scope)) {
                return executeAlone(scope, statement, effect == Effect.NONE && sql.size() == 1, work);
            }
            Object result = work.run();
            // After an error, such as a deadlock, the server may have rolled back.
            staysEntered = effect == Effect.NONE;
            return result;
        } finally {
            if (!staysEntered) {
                forget();
            }
            if (!tablesLockedUnder.isEmpty() && sql.stream().anyMatch(text -> UNLOCK_TABLES.matcher(text).find())) {
                tablesLockedUnder = Set.of();
            }
        }
    }

    boolean isRead(String sql) throws SQLException {
        return MySqlText.isRead(sql, sqlModeFor(sql));
    }

    /** Precedes a read that is checked later. By then the transaction has a snapshot, so this finds out whether that is newer than the takes. */
    void noteRead(Scope scope, String sql) throws SQLException {
        if (effectOf(sql) == Effect.CONFIGURES) {
            return;
        }
        scope.markChecked();
        if (!fresh.containsAll(scope.claims) && (MySql.isMariaDb(connection) ? pinUnlessSnapshot(scope) : !isInTransaction(scope))) {
            fresh = scope.claims;
        }
    }

    /** Returns false if the next statement would commit by itself. */
    boolean enterTransaction(Scope scope) throws SQLException {
        if (entered.equals(scope.claims)) {
            return true;
        }
        // After LOCK TABLES, `enter` would fail, and a transaction of the library would release the tables.
        if (tablesLockedUnder.equals(scope.claims) && !scope.isEnforced()) {
            scope.markChecked();
            Transactions.execute(connection, MySql.setClaim(scope.claims));
            return true;
        }

        boolean isAutoCommit = connection.getAutoCommit();
        if (isAutoCommit && managed == null && Drivers.isOutsideTransaction(connection)) {
            return false;
        }
        if (!isAutoCommit && !fresh.containsAll(scope.claims) && (MySql.isMariaDb(connection) ? pinUnlessSnapshot(scope) : seemsOpenWithoutSnapshot())) {
            fresh = scope.claims;
        }
        if (isAutoCommit || !fresh.containsAll(scope.claims)) {
            if (isInTransaction(scope)) {
                if (isAutoCommit && managed == null) {
                    throw new SQLNonTransientException("this transaction was begun with SQL text or by JTA, so the claim cannot follow it: "
                        + "use the driver's transaction API, or pass JtaTransactions.of(registry) to the FencedDataSource");
                }
                rejectOlderSnapshot(scope);
            } else if (isAutoCommit) {
                return false;
            }
            fresh = scope.claims;
        }
        enter(scope);
        return true;
    }

    /** The next statement enters again. */
    void forget() {
        entered = Set.of();
    }

    void endTransaction() {
        forget();
        fresh = Set.of();
        failure = null;
    }

    boolean hasFailed() {
        return failure != null;
    }

    void throwIfFailed() throws SQLException {
        if (failure != null) {
            throw new SQLException("this transaction cannot commit, because its check failed: " + failure.getMessage(),
                failure.getSQLState(), failure.getErrorCode(), failure);
        }
    }

    /** Checks the claims again if the procedure has ended the transaction. No take has preceded its writes if they are still current. */
    private Object callProcedure(Scope scope, Transactions.Work<Object> call) throws SQLException {
        Transactions.execute(connection, CALL_SAVEPOINT);
        Object result = call.run();
        try {
            Transactions.execute(connection, "release " + CALL_SAVEPOINT);
        } catch (SQLException error) {
            if (error.getErrorCode() != NO_SUCH_SAVEPOINT) {
                throw error;
            }
            // Its work is committed, so an error could make the application repeat it.
            Log.warnOnce("a procedure has ended the transaction that checked its hold, so only triggers can fence its later writes: "
                + "remove COMMIT, START TRANSACTION and DDL from it");
            enter(scope);
        }
        return result;
    }

    /** Connector/J streams rows with this value, and can send nothing before the last one. */
    private static boolean isStreamed(Statement statement) throws SQLException {
        return statement != null && statement.getFetchSize() < 0;
    }

    /** Gives a transaction to a statement in autocommit mode. {@code isPlain} is true for one statement that cannot end it. */
    private Object executeAlone(Scope scope, Statement statement, boolean isPlain, Transactions.Work<Object> call) throws SQLException {
        if (isStreamed(statement)) {
            throw new SQLNonTransientException("a streamed result needs a transaction in this hold: call setAutoCommit(false) first");
        }
        try {
            if (isPlain && managed == null && MySql.keepsSession(connection)) {
                return Transactions.withoutCursor(statement, () -> betweenProcedures(scope, call));
            }
            return Transactions.around(connection, statement, () -> {
                enter(scope);
                return call.run();
            });
        } finally {
            endTransaction();
        }
    }

    /** It is cheaper than the driver's API. The pool does not know of this transaction, so it must end here, if necessary with the session. */
    private Object betweenProcedures(Scope scope, Transactions.Work<Object> call) throws SQLException {
        try {
            enterWith(scope, MySql.beginChecked(scope.claims));
            Object result = call.run();
            Transactions.execute(connection, MySql.COMMIT_CHECKED);
            noteClaimRemoved.run();
            return result;
        } catch (SQLException | RuntimeException | Error error) {
            try {
                MySql.executeOrAbort(connection, MySql.ROLLBACK_CHECKED);
            } catch (SQLException broken) {
                error.addSuppressed(broken);
            }
            throw error;
        }
    }

    private void enter(Scope scope) throws SQLException {
        enterWith(scope, MySql.enterWithoutConflict(scope.claims));
    }

    private void enterWith(Scope scope, String sql) throws SQLException {
        scope.markChecked();
        try {
            pin();
            Transactions.execute(connection, sql);
        } catch (SQLException error) {
            failure = error;
            throw error;
        }
        failure = null;
        entered = scope.claims;
    }

    /** Another pool than HikariCP may reset the session between two borrowers, which undoes the pin. */
    private void pin() throws SQLException {
        Connection lasting = Drivers.isOfHikari(connection) && MySql.keepsSession(connection) ? connection.unwrap(Connection.class) : null;
        if (!isPinned && !PINNED.contains(lasting)) {
            MySql.pin(connection);
        }
        isPinned = true;
        if (lasting != null) {
            PINNED.add(lasting);
        }
    }

    /** Below REPEATABLE READ it does not matter whether a transaction is open, so the hint only decides which question comes first. */
    private boolean seemsOpenWithoutSnapshot() throws SQLException {
        return managed == null && Drivers.seemsInTransaction(connection) && connection.getTransactionIsolation() < Connection.TRANSACTION_REPEATABLE_READ;
    }

    private boolean pinUnlessSnapshot(Scope scope) throws SQLException {
        boolean isFresh = MySql.pinUnlessSnapshot(connection, scope.claims);
        isPinned |= isFresh;
        return isFresh;
    }

    private boolean isInTransaction(Scope scope) throws SQLException {
        boolean isOpen = MySql.isInTransaction(connection, scope.claims);
        // On MySQL, the question is a SET that succeeds outside a transaction.
        isPinned |= !isOpen && !MySql.isMariaDb(connection);
        return isOpen;
    }

    private void rejectOlderSnapshot(Scope scope) throws SQLException {
        boolean hasLaterClaim = scope.claims.stream()
            .anyMatch(claim -> Claims.isChecked(claim) && !fresh.contains(claim) && (managed == null || !managed.startedUnder(claim)));
        if (hasLaterClaim && connection.getTransactionIsolation() >= Connection.TRANSACTION_REPEATABLE_READ) {
            scope.markChecked();
            MustChange.report(MySql.staleSnapshot(), scope.isEnforced());
        }
    }

    private Effect effectOf(String sql) throws SQLException {
        return MySqlText.effectOf(sql, sqlModeFor(sql));
    }

    /** Asks the server only if the meaning of the text depends on it. */
    private String sqlModeFor(String sql) throws SQLException {
        if (!MySqlText.hasEscapedQuote(sql)) {
            return "";
        }
        try (Statement statement = connection.createStatement(); ResultSet row = statement.executeQuery("select @@session.sql_mode")) {
            return row.next() ? row.getString(1) : "";
        }
    }
}
