package dev.fencedlock;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.sql.Statement;
import java.util.List;
import java.util.Set;

/** Sets the claim for the transaction. In autocommit mode a statement gets one, because a claim on the session would reach the next borrower. */
final class PostgresSession implements Session {
    private final Connection connection;

    PostgresSession(Connection connection) {
        this.connection = connection;
    }

    @Override
    public Object execute(Scope scope, boolean isInFence, List<String> sql, Statement statement, Transactions.Work<Object> call) throws SQLException {
        if (scope.claims.isEmpty()) {
            return call.run();
        }
        boolean isAutoCommit = connection.getAutoCommit();
        // After its holds, SQL text may end the transaction.
        if ((isInFence || isAutoCommit) && !needsClaim(sql)) {
            return call.run();
        }
        Transactions.Work<Object> claimed = () -> {
            setClaim(scope.claims);
            scope.markChecked();
            return call.run();
        };
        return isAutoCommit ? Transactions.around(connection, statement, claimed) : claimed.run();
    }

    @Override
    public void claimForDriver(Scope scope) throws SQLException {
        if (scope.claims.isEmpty()) {
            return;
        }
        if (connection.getAutoCommit()) {
            throw new SQLNonTransientException("the unwrapped driver would write without the claim: call setAutoCommit(false) first");
        }
        setClaim(scope.claims);
        scope.markChecked();
    }

    /** Deferred triggers run during the commit. */
    @Override
    public void prepareCommit(Set<String> claims) throws SQLException {
        if (!claims.isEmpty()) {
            setClaim(claims);
        }
    }

    private static boolean needsClaim(List<String> statements) throws SQLException {
        boolean needsClaim = false;
        for (String sql : statements) {
            needsClaim |= Postgres.needsClaim(sql);
        }
        return needsClaim;
    }

    /** Repeated for each statement, because a rollback to a savepoint can undo it. */
    private void setClaim(Set<String> claims) throws SQLException {
        try {
            Transactions.execute(connection, Postgres.setClaim(claims));
        } catch (SQLException error) {
            // A failed transaction accepts only a rollback.
            if (!Postgres.FAILED_TRANSACTION.equals(error.getSQLState())) {
                throw error;
            }
        }
    }
}
