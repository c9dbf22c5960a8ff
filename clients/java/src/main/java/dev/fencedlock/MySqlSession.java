package dev.fencedlock;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.BooleanSupplier;

/**
 * Makes the claim and a refusal last as long as the transaction of a borrowed connection. In MySQL the claim outlives the transaction, and a refusal
 * undoes only the statement.
 */
final class MySqlSession implements Session {
    private final Connection connection;
    private volatile boolean mayHaveClaim;
    /** These two describe the open transaction. */
    private Set<String> markedClaims = Collections.emptySet();
    private volatile LostOwnershipException refusal;

    MySqlSession(Connection connection) {
        this.connection = connection;
    }

    @Override
    public Object execute(Scope scope, boolean isInFence, List<String> sql, Statement statement, Transactions.Work<Object> call) throws SQLException {
        claimForDriver(scope);
        return call.run();
    }

    @Override
    public void claimForDriver(Scope scope) throws SQLException {
        throwIfAborted();
        setClaim(scope.claims);
        scope.markChecked();
    }

    @Override
    public void confirmCommit() throws SQLException {
        throwIfAborted();
    }

    @Override
    public Object rollbackToSavepoint(Transactions.Work<Object> call) throws SQLException {
        // The savepoint ended with the refusal.
        throwIfAborted();
        return call.run();
    }

    @Override
    public void endTransaction() {
        markedClaims = Collections.emptySet();
        refusal = null;
    }

    /** Rolls back at once, so that nothing can commit the transaction's earlier writes. */
    @Override
    public void abortAfter(LostOwnershipException refused, BooleanSupplier setRollbackOnly) throws SQLException {
        if (!connection.getAutoCommit()) {
            refusal = refused;
        }
        if (!setRollbackOnly.getAsBoolean()) {
            executeOrAbort("rollback");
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
        executeOrAbort(MySql.setClaim(Collections.emptySet()));
        mayHaveClaim = false;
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
        markedClaims = connection.getAutoCommit() ? Collections.emptySet() : new LinkedHashSet<>(current);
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

    /** Ending the session also rolls back and removes the claim. */
    private void executeOrAbort(String sql) throws SQLException {
        try {
            execute(sql);
        } catch (SQLException failed) {
            if (!connection.isClosed()) {
                connection.abort(Runnable::run);
            }
            try {
                execute(sql);
            } catch (SQLException expected) {
                // HikariCP discards a connection only once it has seen it fail. Otherwise the next borrower would get this error.
            }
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
