package dev.fencedlock.spring;

import dev.fencedlock.Fence;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** A transaction that began before a hold, as with {@code @Transactional} and {@code @SchedulerLock} on one method. JPA flushes it after the hold. */
final class OuterTransaction {
    private OuterTransaction() {}

    /** Keeps the fence's claim on this thread until its transaction, if it has one, has ended, unless the hold ends cleanly. */
    static void keepClaimOf(Fence fence) {
        if (!TransactionSynchronizationManager.isActualTransactionActive() || !TransactionSynchronizationManager.isSynchronizationActive()) {
            return;
        }
        var retained = fence.retainUnlessEndedCleanly();
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void afterCompletion(int status) {
                retained.close();
            }
        });
    }
}
