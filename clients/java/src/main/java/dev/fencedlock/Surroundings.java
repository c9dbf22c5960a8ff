package dev.fencedlock;

import java.sql.SQLException;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** The transactions of a hold's thread that are still open when the hold ends. An ORM may flush the hold's work at their commit. */
final class Surroundings {
    private final Scope scope;
    private final ManagedClaims managed;
    private final Object managedAtStart;
    private final Set<Object> changesAtStart;
    /** True if the ORM has a change at the end of the hold that it did not have when the hold began. */
    private boolean hasNewChanges;
    private final Thread thread = Thread.currentThread();
    private final BorrowedConnections connections = BorrowedConnections.ofThisThread();

    /** Call it when the hold begins. */
    Surroundings(List<Hold> holds, ManagedClaims managed) {
        scope = Fence.scopeOfHolds(holds);
        this.managed = managed;
        managedAtStart = managed.key();
        changesAtStart = scope.claims.isEmpty() ? Set.of() : managed.unflushedChanges();
    }

    /**
     * Hands the claim to a transaction that began in the hold, or whose ORM got changes in it. If the hold has sent nothing, those around it get the
     * claim too. A hold that has worked in another transaction leaves them alone: a loop over many keys would otherwise make them depend on every key.
     */
    void keepClaim(boolean isIdle) {
        if (scope.claims.isEmpty()) {
            return;
        }
        boolean isOwnThread = thread == Thread.currentThread();
        Object key = isOwnThread ? managed.key() : null;
        Set<Object> changes = key == null ? Set.of() : managed.unflushedChanges();
        // A hold that has sent nothing may have worked through an ORM that the library does not know.
        boolean hasChanges = key == null ? isIdle || ClassPath.HAS_ORM : !changes.isEmpty();
        hasNewChanges = !changesAtStart.containsAll(changes);

        if (isIdle || hasNewChanges) {
            connections.all().forEach(connection -> connection.openTransaction().ifPresent(transaction -> transaction.surround(scope)));
        }
        boolean hasWorkOfHold = isIdle || hasNewChanges || key != null && !key.equals(managedAtStart);
        OpenTransaction transaction = key != null && hasWorkOfHold ? managed.track() : null;
        if (transaction != null) {
            transaction.surround(scope);
        }

        if (hasChanges || scope.holds.stream().anyMatch(hold -> hold.isRetained)) {
            connections.all().forEach(connection -> connection.noteChanges(scope));
            Optional.ofNullable(key == null ? null : managed.find()).ifPresent(current -> current.noteChanges(scope.holds));
        }
    }

    /** The hold may have been lost. Whatever its thread's open transactions still write may rest on its work, so all their statements carry the claim. */
    void keepLostClaim() {
        if (scope.claims.isEmpty()) {
            return;
        }

        connections.all().forEach(connection -> connection.openTransaction().ifPresent(transaction -> transaction.bind(scope)));
        if (thread == Thread.currentThread()) {
            Optional.ofNullable(managed.track()).ifPresent(transaction -> transaction.bind(scope));
        }
    }

    /** Work that was not sent yet stays checked. A successor must wait for it, or it would make that work fail. Call it before the lock is released. */
    void lockKeysOfUnsentWork() throws SQLException {
        for (FencedConnection connection : connections.all()) {
            connection.checkUnsentWork(scope, hasNewChanges);
        }
    }
}
