package dev.fencedlock;

import jakarta.transaction.Status;
import jakarta.transaction.Synchronization;
import jakarta.transaction.TransactionSynchronizationRegistry;
import java.util.Objects;

/** Adapts a JTA transaction manager for {@link FencedDataSource}. */
public final class JtaTransactions implements ManagedTransactions {
    private final TransactionSynchronizationRegistry registry;

    private JtaTransactions(TransactionSynchronizationRegistry registry) {
        this.registry = Objects.requireNonNull(registry, "registry");
    }

    /** A container injects the registry, and also has it under {@code java:comp/TransactionSynchronizationRegistry}. */
    public static ManagedTransactions of(TransactionSynchronizationRegistry registry) {
        return new JtaTransactions(registry);
    }

    @Override
    public Object current() {
        // Hibernate flushes just before the commit, which some managers already report as preparing.
        int status = registry.getTransactionStatus();
        return status == Status.STATUS_ACTIVE || status == Status.STATUS_PREPARING ? registry.getTransactionKey() : null;
    }

    @Override
    public void afterCompletion(Runnable action) {
        registry.registerInterposedSynchronization(new Synchronization() {
            @Override
            public void beforeCompletion() {}

            @Override
            public void afterCompletion(int status) {
                action.run();
            }
        });
    }

    @Override
    public void setRollbackOnly(LostOwnershipException cause) {
        registry.setRollbackOnly();
    }
}
