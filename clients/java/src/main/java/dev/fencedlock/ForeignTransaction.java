package dev.fencedlock;

import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.SQLNonTransientException;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;

/** A transaction of any driver, which the library reaches only through a {@link SqlRunner}. It keeps the claims that it already has. */
final class ForeignTransaction {
    private static final String NO_SUCH_SAVEPOINT = "42000";
    /** A nested check must not replace the savepoint of a surrounding one. */
    private static final AtomicLong CHECKS = new AtomicLong();

    private final Server server;
    private final Scope scope;
    private final SqlRunner sql;
    private final String savepoint = "savepoint fencedlock_" + CHECKS.incrementAndGet();

    ForeignTransaction(Server server, Scope scope, SqlRunner sql) {
        this.server = scope.claims.isEmpty() ? Server.OTHER : server;
        this.scope = scope;
        this.sql = sql;
    }

    void check() throws SQLException {
        if (server == Server.MYSQL && !scope.claims.stream().allMatch(Claims::isChecked)) {
            throw new SQLFeatureNotSupportedException("on MySQL this claim would stay on the connection: pass the transaction's work to check(sql, task)");
        }
        check(() -> null, false);
    }

    <T, E extends Exception> T check(Task<T, E> task) throws E, SQLException {
        return check(task, true);
    }

    private <T, E extends Exception> T check(Task<T, E> task, boolean mayEndTransaction) throws E, SQLException {
        if (server == Server.OTHER) {
            return task.run();
        }
        Set<String> checked = new LinkedHashSet<>(scope.claims);
        checked.removeIf(claim -> !Claims.isChecked(claim));
        // There, enter cannot tell whether the snapshot is older than the take, and many statements end a transaction.
        boolean entersMySql = server == Server.MYSQL && !checked.isEmpty();
        if (entersMySql) {
            sql.run(MySqlSnapshot.before(checked));
        }
        requireTransaction(entersMySql);
        sql.run(server == Server.MYSQL ? MySql.addClaim(scope.claims) : Postgres.addClaim(scope.claims));
        boolean hasEntered = false;
        T result;
        try {
            scope.markChecked();
            if (entersMySql) {
                runOrExplain(MySqlSnapshot.after(checked), MySqlSnapshot.MAY_BE_OLDER, MySql::staleSnapshot);
                sql.run(MySql.ENTER_ADDED);
            } else if (!checked.isEmpty()) {
                sql.run(Postgres.ENTER_ADDED);
            }
            hasEntered = true;
            result = task.run();
            if (entersMySql) {
                runOrExplain("release " + savepoint, NO_SUCH_SAVEPOINT, ForeignTransaction::endedEarly);
            } else if (mayEndTransaction && server == Server.POSTGRES) {
                runOrExplain(Postgres.requireClaim(scope.claims), Postgres.NO_TRANSACTION, ForeignTransaction::endedEarly);
            }
        } catch (Exception | Error error) {
            LostOwnershipException found = LostOwnershipException.find(error);
            LostOwnershipException refusal = found == null ? null : MySqlConflict.explain(found, scope.claims, sql, false);
            cleanUpAfter(refusal == null ? error : refusal, refusal != null || !hasEntered);
            if (refusal != null) {
                throw refusal;
            }
            throw error;
        }
        removeClaim();
        return result;
    }

    /** Otherwise the claim would have no effect, or stay on an unknown connection. PostgreSQL rejects the savepoint, and MySQL its use. */
    private void requireTransaction(boolean keepsSavepoint) throws SQLException {
        try {
            sql.run(savepoint);
            sql.run((keepsSavepoint ? "rollback to " : "release ") + savepoint);
        } catch (SQLException | RuntimeException error) {
            throw new SQLNonTransientException("check needs a function that runs SQL in one open transaction: " + error.getMessage(), error);
        }
    }

    private void runOrExplain(String statement, String sqlState, Supplier<SQLException> explanation) throws SQLException {
        try {
            sql.run(statement);
        } catch (SQLException | RuntimeException error) {
            for (Throwable cause = error; cause != null; cause = cause.getCause()) {
                if (sqlState.equals(LostOwnershipException.sqlState(cause))) {
                    throw explanation.get();
                }
            }
            throw error;
        }
    }

    private static SQLException endedEarly() {
        return new SQLNonTransientException("the transaction ended inside check, so its later statements were not fenced: "
            + "commit after check. On MySQL, also remove DDL and LOCK TABLES from the task, and let a deadlock's error leave it");
    }

    private void removeClaim() throws SQLException {
        if (server == Server.MYSQL) {
            sql.run(MySql.removeClaim(scope.claims));
        }
    }

    private void cleanUpAfter(Throwable failure, boolean mustAbort) {
        try {
            removeClaim();
            if (mustAbort && server == Server.MYSQL) {
                // As on PostgreSQL, a caller that catches the error can commit neither its earlier writes nor later ones.
                sql.run("rollback");
                sql.run("start transaction read only");
            }
        } catch (SQLException | RuntimeException broken) {
            failure.addSuppressed(broken);
        }
    }
}
