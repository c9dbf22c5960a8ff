package dev.fencedlock;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/** Sets or checks the claim for the transaction. In autocommit mode a statement gets one, because a claim on the session would reach the next borrower. */
final class PostgresSession implements Session {
    private final Connection connection;
    /** The claims that the open transaction has set, and put to their guards. */
    private Set<String> entered = Set.of();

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
    public Object execute(Scope scope, boolean isInFence, List<String> sql, Statement statement, Pipeline pipeline, Transactions.Work<Object> call)
            throws SQLException {
        if (scope.claims.isEmpty()) {
            return call.run();
        }

        // A batch must not end its transaction in the middle either.
        String text = String.join("\n;", sql);
        boolean isAutoCommit = connection.getAutoCommit();
        // After its holds, SQL text may end the transaction.
        boolean mayEnd = !isInFence && !isAutoCommit && (!scope.hasCheckedClaim() || SqlText.endsTransaction(text));
        if (!mayEnd && !Postgres.needsClaim(text)) {
            return call.run();
        }

        String code = SqlText.code(text);
        if (!isAutoCommit) {
            return executeInTransaction(scope, code, call);
        }
        try {
            if (pipeline != null && pipeline.canSend(code)) {
                List<Hold> guarded = guardedHolds(scope);
                return entering(guarded, () -> pipeline.send(connection, quote -> Postgres.enter(scope.claims, guarded, quote), text));
            }
            return Transactions.around(connection, statement, () -> executeInTransaction(scope, code, call));
        } finally {
            endTransaction();
        }
    }

    @Override
    public boolean isRead(String sql) {
        return Reads.isRead(SqlText.code(sql));
    }

    @Override
    public Object read(Scope scope, String sql, Transactions.Work<Object> call) throws SQLException {
        // Looking for the function takes the snapshot, which SET TRANSACTION must precede.
        if (Postgres.needsEntry(SqlText.code(sql))) {
            unlessFailed(() -> guardedHolds(scope));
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
        enter(scope);
    }

    @Override
    public Object rollbackToSavepoint(Transactions.Work<Object> call) throws SQLException {
        endTransaction();
        return call.run();
    }

    @Override
    public void endTransaction() {
        entered = Set.of();
    }

    /** Deferred triggers run during the commit. */
    @Override
    public void prepareCommit(Set<String> claims) throws SQLException {
        if (!claims.isEmpty()) {
            setClaim(claims);
        }
    }

    private Object executeInTransaction(Scope scope, String code, Transactions.Work<Object> call) throws SQLException {
        boolean staysEntered = false;
        try {
            if (Postgres.needsEntry(code)) {
                enter(scope);
            } else if (!entered.equals(scope.claims)) {
                setClaim(scope.claims);
            }

            Object result = call.run();
            staysEntered = !Postgres.mayEndEntry(code);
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
            List<Hold> guarded = guardedHolds(scope);
            String sql = guarded.isEmpty() ? Postgres.setClaim(scope.claims) : Postgres.enter(scope.claims, guarded, Postgres::literal);
            entering(guarded, () -> Transactions.execute(connection, sql));
            entered = scope.claims;
            return null;
        });
    }

    /** After a guard was purged, only one transaction fails. */
    private Object entering(List<Hold> guarded, Transactions.Work<Object> work) throws SQLException {
        try {
            return work.run();
        } catch (SQLException error) {
            if (Postgres.NO_GUARD.contains(error.getSQLState())) {
                for (Hold hold : guarded) {
                    KnownGuards.remove(connection, hold.lock);
                }
            }
            throw error;
        }
    }

    /** Returns the holds whose claims a function of this database must check, and records which are checked. A refusal is a check too. */
    private List<Hold> guardedHolds(Scope scope) throws SQLException {
        List<Hold> guarded = new ArrayList<>();
        for (Hold hold : scope.holds) {
            boolean isChecked = Claims.isChecked(hold.claim);
            // A claim from elsewhere may have lost its suffix.
            if ((isChecked || hold.target == null) && hasEnter(hold.lock)) {
                guarded.add(hold);
            } else if (hold.isForwarded && (isChecked || !ask(Postgres.HAS_TRIGGERS, hold.lock))) {
                throw Guard.missing(hold.lock, null);
            } else if (isChecked) {
                Log.warnOnce("a hold of " + hold.lock + " uses a database that has no guard for it, so those statements are not checked");
                continue;
            }
            hold.markChecked();
        }
        return guarded;
    }

    private boolean hasEnter(String lock) throws SQLException {
        return KnownGuards.contains(connection, lock, () -> ask(Postgres.HAS_FUNCTION, Postgres.functionName(lock, "enter")));
    }

    private boolean ask(String sql, String parameter) throws SQLException {
        return Boolean.parseBoolean(Guard.value(connection, sql, 0, parameter));
    }

    /** The next statement enters again. */
    private void setClaim(Set<String> claims) throws SQLException {
        endTransaction();
        unlessFailed(() -> Transactions.execute(connection, Postgres.setClaim(claims)));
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
