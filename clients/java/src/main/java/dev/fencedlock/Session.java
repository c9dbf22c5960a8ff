package dev.fencedlock;

import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.Set;
import java.util.function.BooleanSupplier;

/** Sends claims to one kind of server, on one borrowed connection. The defaults are for a server that cannot have a guard. */
interface Session {
    Session UNFENCED = new Session() {};

    /**
     * Runs the application's statements under the claims of {@code scope}, which may have none.
     *
     * @param isInFence false if the claims come only from the transaction
     */
    default Object execute(Scope scope, boolean isInFence, List<String> sql, Statement statement, Pipeline pipeline, Transactions.Work<Object> call)
            throws SQLException {
        for (Hold hold : scope.holds) {
            if (hold.isForwarded) {
                throw Guard.missing(hold.lock, null);
            }
        }
        return call.run();
    }

    /** Whether the text shows that a statement only reads. */
    default boolean isRead(String sql) throws SQLException {
        return false;
    }

    /** Runs such a statement in the open transaction, without a check. */
    default Object read(Scope scope, String sql, Transactions.Work<Object> call) throws SQLException {
        return call.run();
    }

    /** Checks the open transaction, unless that has happened. */
    default void check(Scope scope) throws SQLException {}

    /**
     * Called before each statement.
     *
     * @param managed the transaction manager's transaction that the connection may belong to, or null
     * @param isSameTransaction false if the last statement's transaction may have ended unseen
     */
    default void follow(OpenTransaction managed, boolean isSameTransaction) {}

    /** Sets the claims for statements that bypass the proxies. */
    default void claimForDriver(Scope scope) throws SQLException {}

    /** Called before a commit, with the claims that the server may no longer have. */
    default void prepareCommit(Set<String> claims) throws SQLException {}

    /** Called after a commit. It throws if that has committed nothing because of a refusal. */
    default void confirmCommit() throws SQLException {}

    default Object rollbackToSavepoint(Transactions.Work<Object> call) throws SQLException {
        return call.run();
    }

    default void endTransaction() {}

    /** Called after any error of the driver, also from a call that sends no statement of the application. */
    default void noteError() {}

    /** Returns a more exact error for the last statement's refusal, if the server can tell. */
    default LostOwnershipException explain(LostOwnershipException refusal) {
        return refusal;
    }

    /** Makes sure that a refused transaction cannot commit. {@code setRollbackOnly} returns true if a transaction manager will roll it back. */
    default void abortAfter(LostOwnershipException refusal, BooleanSupplier setRollbackOnly) throws SQLException {}

    /** True if a claim would reach the connection's next borrower. */
    default boolean hasClaimOnSession() {
        return false;
    }

    default void removeClaim() throws SQLException {}
}
