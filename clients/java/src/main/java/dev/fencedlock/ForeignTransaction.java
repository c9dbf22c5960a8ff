package dev.fencedlock;

import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.SQLNonTransientException;

/** A transaction of any driver, which the library reaches only through a {@link SqlRunner}. It keeps the claims that it already has. */
final class ForeignTransaction {
    private static final String SAVEPOINT = "savepoint fencedlock_check";

    private final Server server;
    private final Scope scope;
    private final SqlRunner sql;

    ForeignTransaction(Server server, Scope scope, SqlRunner sql) {
        this.server = scope.claims.isEmpty() ? Server.OTHER : server;
        this.scope = scope;
        this.sql = sql;
    }

    void check() throws SQLException {
        if (server == Server.MYSQL && !scope.claims.stream().allMatch(Claims::isChecked)) {
            throw new SQLFeatureNotSupportedException("on MySQL this claim would stay on the connection: pass the transaction's work to check(sql, task)");
        }
        check(() -> null);
    }

    <T, E extends Exception> T check(Task<T, E> task) throws E, SQLException {
        if (server == Server.OTHER) {
            return task.run();
        }
        requireTransaction();
        sql.run(server == Server.MYSQL ? MySql.addClaim(scope.claims) : Postgres.addClaim(scope.claims));
        boolean hasEntered = false;
        T result;
        try {
            scope.markChecked();
            if (scope.hasCheckedClaim()) {
                sql.run(server == Server.MYSQL ? MySql.ENTER_ADDED : Postgres.ENTER_ADDED);
            }
            hasEntered = true;
            result = task.run();
        } catch (Exception | Error error) {
            LostOwnershipException refusal = LostOwnershipException.find(error);
            cleanUpAfter(refusal == null ? error : refusal, refusal != null || !hasEntered);
            if (refusal != null) {
                throw refusal;
            }
            throw error;
        }
        removeClaim();
        return result;
    }

    /** Otherwise the claim would have no effect, or stay on an unknown connection. PostgreSQL rejects the savepoint, and MySQL its release. */
    private void requireTransaction() throws SQLException {
        try {
            sql.run(SAVEPOINT);
            sql.run("release " + SAVEPOINT);
        } catch (SQLException | RuntimeException error) {
            throw new SQLNonTransientException("check needs a function that runs SQL in one open transaction: " + error.getMessage(), error);
        }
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
