package dev.fencedlock.spring;

import dev.fencedlock.LostOwnershipException;
import dev.fencedlock.ManagedTransactions;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Collectors;
import org.springframework.transaction.TransactionSystemException;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** The transactions of any Spring transaction manager. JTA's commits without the connection, and JPA may get one only for its flush. */
final class SpringTransactions implements ManagedTransactions {
    static final SpringTransactions INSTANCE = new SpringTransactions();

    /** Searching the synchronizations for each statement would be slow in a transaction that has many. */
    private static final ThreadLocal<Marker> CURRENT = new ThreadLocal<>();
    private static final String TEST_TRANSACTION = "org.springframework.test.context.transaction.TestTransaction";
    /** Null outside tests. */
    private static final Method IS_TEST_ACTIVE = ClassUtils.isPresent(TEST_TRANSACTION, SpringTransactions.class.getClassLoader())
        ? ClassUtils.getMethod(ClassUtils.resolveClassName(TEST_TRANSACTION, SpringTransactions.class.getClassLoader()), "isActive")
        : null;

    private SpringTransactions() {}

    @Override
    public Object current() {
        return marker();
    }

    private static Marker marker() {
        if (!TransactionSynchronizationManager.isActualTransactionActive() || !TransactionSynchronizationManager.isSynchronizationActive()) {
            return null;
        }
        var marker = CURRENT.get();
        // A JTA transaction may complete on another thread, which cannot remove its marker from this one.
        if (marker == null || marker.isCompleting && !TransactionSynchronizationManager.getSynchronizations().contains(marker)) {
            marker = new Marker();
            TransactionSynchronizationManager.registerSynchronization(marker);
            CURRENT.set(marker);
        }
        return marker;
    }

    @Override
    public void afterCompletion(Runnable action) {
        marker().actions.add(action);
    }

    @Override
    public void setRollbackOnly(LostOwnershipException cause) {
        marker().refusal = cause;
    }

    @Override
    public Set<Object> unflushedChanges() {
        var resources = TransactionSynchronizationManager.getResourceMap().values();
        return resources.stream().flatMap(resource -> PersistenceContexts.changes(resource).stream()).collect(Collectors.toSet());
    }

    @Override
    public boolean isInTest() {
        return IS_TEST_ACTIVE != null && (Boolean) ReflectionUtils.invokeMethod(IS_TEST_ACTIVE, null);
    }

    /** Stands for one transaction, for which Spring has no key. */
    private static final class Marker implements TransactionSynchronization {
        final List<Runnable> actions = new CopyOnWriteArrayList<>();
        volatile boolean isCompleting;
        volatile LostOwnershipException refusal;

        @Override
        public void suspend() {
            CURRENT.remove();
        }

        @Override
        public void resume() {
            CURRENT.set(this);
        }

        @Override
        public void beforeCommit(boolean readOnly) {
            if (refusal != null) {
                throw new TransactionSystemException("this transaction was refused, and cannot commit", refusal);
            }
        }

        @Override
        public void beforeCompletion() {
            isCompleting = true;
        }

        @Override
        public void afterCompletion(int status) {
            isCompleting = true;
            if (CURRENT.get() == this) {
                CURRENT.remove();
            }
            actions.forEach(Runnable::run);
        }
    }
}
