package dev.fencedlock;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.sql.Statement;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.regex.Pattern;

/**
 * Makes the claim and a refusal last as long as the transaction of a borrowed connection. In MySQL the claim outlives the transaction, and a refusal
 * undoes only the statement.
 */
final class MySqlSession implements Session {
    /** The start of a claim that MySQL's guard has issued for a key. */
    private static final Pattern OF_KEY = Pattern.compile("[^=]+=[0-9]+@[0-9]+(-.*)?");

    private final Connection connection;
    private final MySqlEntry entry;
    private volatile boolean mayHaveClaim;
    private volatile Set<String> lastClaims = Set.of();
    /** Null until a checked claim needs it. */
    private Boolean hasEnter;
    /** The claims from elsewhere that {@link #examine} has accepted. */
    private final Set<String> examined = new HashSet<>();
    /** These two describe the open transaction. */
    private Set<String> markedClaims = Set.of();
    private volatile LostOwnershipException refusal;

    MySqlSession(Connection connection) {
        this.connection = connection;
        entry = new MySqlEntry(connection, () -> mayHaveClaim = false);
    }

    @Override
    public void follow(OpenTransaction managed, boolean isSameTransaction) {
        entry.follow(managed, isSameTransaction);
    }

    @Override
    public Object execute(Scope scope, boolean isInFence, List<String> sql, Statement statement, Pipeline pipeline, Transactions.Work<Object> call)
            throws SQLException {
        return setClaimUnlessChecked(scope) ? call.run() : entry.execute(scope, sql, statement, call);
    }

    @Override
    public boolean isRead(String sql) throws SQLException {
        return entry.isRead(sql);
    }

    @Override
    public Object read(Scope scope, String sql, Transactions.Work<Object> call) throws SQLException {
        throwIfAborted();
        // The session may have the claim of an earlier transaction.
        setClaim(Set.of());
        if (isGuarded()) {
            entry.noteRead(scope, sql);
        }
        return call.run();
    }

    @Override
    public void check(Scope scope) throws SQLException {
        if (refusal == null && !entry.hasFailed() && !setClaimUnlessChecked(scope)) {
            entry.enterTransaction(scope);
        }
    }

    @Override
    public void claimForDriver(Scope scope) throws SQLException {
        if (!setClaimUnlessChecked(scope) && !entry.enterTransaction(scope)) {
            throw new SQLNonTransientException("the unwrapped driver would write without the claim: call setAutoCommit(false) first");
        }
    }

    @Override
    public void prepareCommit(Set<String> claims) throws SQLException {
        if (entry.hasFailed()) {
            MySql.executeOrAbort(connection, "rollback");
        }
    }

    @Override
    public void confirmCommit() throws SQLException {
        throwIfAborted();
        entry.throwIfFailed();
    }

    @Override
    public Object rollbackToSavepoint(Transactions.Work<Object> call) throws SQLException {
        // The savepoint ended with the refusal.
        throwIfAborted();
        entry.forget();
        return call.run();
    }

    @Override
    public void endTransaction() {
        markedClaims = Set.of();
        refusal = null;
        entry.endTransaction();
    }

    /** A deadlock ends the transaction, also while a statement is prepared or its rows are streamed. */
    @Override
    public void noteError() {
        entry.forget();
    }

    /** The server has already rolled back after the only error that needs this. */
    @Override
    public LostOwnershipException explain(LostOwnershipException refused) {
        return MySqlConflict.explain(refused, lastClaims, this::execute, true);
    }

    /** Rolls back at once, so that nothing can commit the transaction's earlier writes. */
    @Override
    public void abortAfter(LostOwnershipException refused, BooleanSupplier setRollbackOnly) throws SQLException {
        if (!connection.getAutoCommit()) {
            refusal = refused;
        }
        if (!setRollbackOnly.getAsBoolean()) {
            MySql.executeOrAbort(connection, "rollback");
            return;
        }
        try {
            execute("rollback");
        } catch (SQLException inXaTransaction) {
            // Only its transaction manager can roll it back.
        }
    }

    @Override
    public boolean hasClaimOnSession() {
        return mayHaveClaim;
    }

    /** The next borrower may bypass the proxies, so the claim must be gone before the connection returns to the pool. */
    @Override
    public void removeClaim() throws SQLException {
        String sql = MySql.setClaim(Set.of());
        try {
            // HikariCP would send a ROLLBACK after a statement that it has seen, although this one begins no transaction.
            Transactions.execute(Drivers.isOfHikari(connection) ? connection.unwrap(Connection.class) : connection, sql);
        } catch (SQLException failed) {
            MySql.executeOrAbort(connection, sql);
        }
        mayHaveClaim = false;
    }

    /** Returns false if the claims must go to {@code enter} instead. */
    private boolean setClaimUnlessChecked(Scope scope) throws SQLException {
        throwIfAborted();
        lastClaims = scope.claims;
        for (Hold hold : scope.holds) {
            if (hold.target == null && !examined.contains(hold.claim)) {
                examine(hold, scope);
                examined.add(hold.claim);
            }
        }

        boolean isChecked = scope.hasCheckedClaim();
        if (isChecked && isGuarded()) {
            mayHaveClaim = true;
            return false;
        }
        entry.forget();
        setClaim(scope.claims);
        if (!isChecked) {
            scope.markChecked();
        }
        return true;
    }

    /** {@code enter} skips a claim that has lost its suffix, and one of a lock that it does not know. */
    private void examine(Hold hold, Scope scope) throws SQLException {
        boolean isChecked = Claims.isChecked(hold.claim);
        boolean isOfKey = OF_KEY.matcher(hold.claim).matches();
        if (hold.isForwarded && (isChecked || isOfKey) && !hasGuard(hold, scope)) {
            throw Guard.missing(hold.lock, null);
        }

        if (!isChecked && (isOfKey || hold.isForwarded) && checksTransactions(hold.lock, scope)) {
            throw new SQLException("transaction refused: it is not from the owner of lock " + hold.lock + ", because its claim is incomplete",
                Postgres.NOT_OWNER);
        }
    }

    private boolean hasGuard(Hold hold, Scope scope) throws SQLException {
        try {
            return !"unknown".equals(Guard.value(connection, MySql.CLAIM_STATE, 0, hold.lock, hold.lock + "=mode"));
        } catch (SQLException error) {
            // Inside a transaction, only a guard that enforces checked transactions can answer.
            return !MySql.isRoutineMissing(error) && (!Claims.isChecked(hold.claim) || checksTransactions(hold.lock, scope));
        }
    }

    /** The question begins a transaction and replaces the session's claim, so the claims are marked as fresh before it. */
    private boolean checksTransactions(String lock, Scope scope) throws SQLException {
        entry.forget();
        setClaim(scope.claims);
        return MySql.checksTransactions(connection, lock);
    }

    private boolean isGuarded() throws SQLException {
        if (hasEnter == null) {
            hasEnter = KnownGuards.contains(connection, "", () -> MySql.tryEnter(connection, Set.of()));
        }
        if (!hasEnter) {
            Log.warnOnce("a hold uses a database in which its user cannot call fencedlock.enter, so those statements are not checked. "
                + "If it has the lock's guard, grant that user EXECUTE on fencedlock.*");
        }
        return hasEnter;
    }

    /** Repeated for each statement, because the driver may have reconnected. */
    private void setClaim(Set<String> current) throws SQLException {
        if (mayHaveClaim || !current.isEmpty()) {
            mayHaveClaim = true;
            if (!trySetFreshClaim(current)) {
                execute(MySql.setClaim(current));
            }
            mayHaveClaim = !current.isEmpty();
        }
    }

    /** Offers the claims as fresh, once in each transaction. Returns whether that has set them. */
    private boolean trySetFreshClaim(Set<String> current) throws SQLException {
        if (current.isEmpty() || current.equals(markedClaims)) {
            return false;
        }
        markedClaims = connection.getAutoCommit() ? Set.of() : new LinkedHashSet<>(current);
        try {
            execute(MySql.setFreshClaim(current));
            return true;
        } catch (SQLException error) {
            if (error.getErrorCode() != MySql.IN_TRANSACTION) {
                throw error;
            }
            return false;
        }
    }

    private void execute(String sql) throws SQLException {
        Transactions.execute(connection, sql);
    }

    private void throwIfAborted() throws LostOwnershipException {
        if (refusal != null) {
            throw refusal.repeat("this transaction was refused, and accepts only rollback(): ");
        }
    }
}
