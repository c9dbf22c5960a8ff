package dev.fencedlock;

import java.util.List;

/** The transactions of a hold's thread that are still open when the hold ends. An ORM may flush the hold's work at their commit. */
final class Surroundings {
    private final Scope scope;
    private final ManagedClaims managed;
    private final Object managedAtStart;
    private final Thread thread = Thread.currentThread();
    private final BorrowedConnections connections = BorrowedConnections.ofThisThread();

    /** Call it when the hold begins. */
    Surroundings(List<Hold> holds, ManagedClaims managed) {
        scope = Fence.scopeOfHolds(holds);
        this.managed = managed;
        managedAtStart = managed.key();
    }

    /**
     * Hands the claim to a transaction that began in the hold and, if the hold has sent nothing, to those around it. A hold that has worked in another
     * transaction leaves those alone: a loop over many keys would otherwise make them depend on every key.
     */
    void keepClaim(boolean isIdle) {
        if (scope.claims.isEmpty()) {
            return;
        }
        if (isIdle) {
            connections.all().forEach(connection -> connection.surround(scope));
        }
        Object key = thread == Thread.currentThread() ? managed.key() : null;
        OpenTransaction transaction = key != null && (isIdle || !key.equals(managedAtStart)) ? managed.track() : null;
        if (transaction != null) {
            transaction.surround(scope);
        }
    }
}
