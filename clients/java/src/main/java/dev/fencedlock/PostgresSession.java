package dev.fencedlock;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.sql.Statement;
import java.util.Collections;
import java.util.List;
import java.util.Set;

/** Sets or checks the claim for the transaction. In autocommit mode a statement gets one, because a claim on the session would reach the next borrower. */
final class PostgresSession implements Session {
    private final Connection connection;
    /** The claims whose keys the open transaction has locked. */
    private Set<String> entered = Collections.emptySet();
    /** Null until a checked claim needs it. */
    private Boolean hasEnter;

    PostgresSession(Connection connection) {
        this.connection = connection;
    }

    @Override
    public void follow(OpenTransaction managed, boolean isSameTransaction) {
        if (!isSameTransaction) {
            endTransaction();
        }
    }

    @Override
    public Object execute(Scope scope, boolean isInFence, List<String> sql, Statement statement, Transactions.Work<Object> call) throws SQLException {
        if (scope.claims.isEmpty()) {
            return call.run();
        }
        boolean isAutoCommit = connection.getAutoCommit();
        if (scope.hasCheckedClaim()) {
            // A batch must not end its transaction in the middle either.
            String text = String.join("\n;", sql);
            if ((isInFence || isAutoCommit || !SqlText.endsTransaction(text)) && !Postgres.needsClaim(text)) {
                return call.run();
            }
            return executeChecked(scope, SqlText.code(text), statement, call);
        }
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
    public boolean isRead(String sql) {
        return Reads.isRead(SqlText.code(sql));
    }

    @Override
    public Object read(Scope scope, String sql, Transactions.Work<Object> call) throws SQLException {
        // Looking for the function takes the snapshot, which SET TRANSACTION must precede.
        if (Postgres.needsEntry(SqlText.code(sql))) {
            unlessFailed(() -> markIfGuarded(scope));
        }
        return call.run();
    }

    @Override
    public void check(Scope scope) throws SQLException {
        enter(scope);
    }

    @Override
    public void claimForDriver(Scope scope) throws SQLException {
        if (scope.claims.isEmpty()) {
            return;
        }
        if (connection.getAutoCommit()) {
            throw new SQLNonTransientException("the unwrapped driver would write without the claim: call setAutoCommit(false) first");
        }
        if (scope.hasCheckedClaim()) {
            enter(scope);
        } else {
            setClaim(scope.claims);
            scope.markChecked();
        }
    }

    @Override
    public Object rollbackToSavepoint(Transactions.Work<Object> call) throws SQLException {
        endTransaction();
        return call.run();
    }

    @Override
    public void endTransaction() {
        entered = Collections.emptySet();
    }

    /** Deferred triggers run during the commit. */
    @Override
    public void prepareCommit(Set<String> claims) throws SQLException {
        if (!claims.isEmpty()) {
            setClaim(claims);
        }
    }

    private Object executeChecked(Scope scope, String code, Statement statement, Transactions.Work<Object> call) throws SQLException {
        boolean isAutoCommit = connection.getAutoCommit();
        Transactions.Work<Object> checked = () -> {
            if (Postgres.needsEntry(code)) {
                enter(scope);
            } else if (!entered.equals(scope.claims)) {
                setClaim(scope.claims);
            }
            return call.run();
        };
        boolean staysEntered = false;
        try {
            Object result = isAutoCommit ? Transactions.around(connection, statement, checked) : checked.run();
            staysEntered = !isAutoCommit && !Postgres.mayEndEntry(code);
            return result;
        } finally {
            if (!staysEntered) {
                endTransaction();
            }
        }
    }

    private void enter(Scope scope) throws SQLException {
        if (entered.equals(scope.claims)) {
            return;
        }
        unlessFailed(() -> {
            // A refusal is a check too.
            if (markIfGuarded(scope)) {
                LockFunctions.enter(connection, scope.claims);
            } else {
                Transactions.execute(connection, Postgres.setClaim(scope.claims));
            }
            entered = scope.claims;
            return null;
        });
    }

    /** Records that the holds are checked, and returns true, unless this database has no guard. */
    private boolean markIfGuarded(Scope scope) throws SQLException {
        if (hasEnter == null) {
            hasEnter = CheckingDatabases.contains(connection, this::findEnter);
        }
        if (hasEnter) {
            scope.markChecked();
        }
        return hasEnter;
    }

    private boolean findEnter() throws SQLException {
        try (Statement statement = connection.createStatement()) {
            return statement.executeQuery(Postgres.HAS_ENTER).next();
        }
    }

    private static boolean needsClaim(List<String> statements) throws SQLException {
        if (statements.size() > 1) {
            // A batch must not end its transaction in the middle either.
            Postgres.needsClaim(String.join("\n;", statements));
        }
        boolean needsClaim = false;
        for (String sql : statements) {
            needsClaim |= Postgres.needsClaim(sql);
        }
        return needsClaim;
    }

    /** Repeated for each statement, because a rollback to a savepoint can undo it. */
    private void setClaim(Set<String> claims) throws SQLException {
        unlessFailed(() -> {
            Transactions.execute(connection, Postgres.setClaim(claims));
            return null;
        });
    }

    private static void unlessFailed(Transactions.Work<?> work) throws SQLException {
        try {
            work.run();
        } catch (SQLException error) {
            // A failed transaction accepts only a rollback.
            if (!Postgres.FAILED_TRANSACTION.equals(error.getSQLState())) {
                throw error;
            }
        }
    }
}
