package dev.fencedlock;

import java.util.Set;

/**
 * A transaction manager that commits without {@code Connection.commit}, as JTA's does. With it, a {@link FencedDataSource} keeps a transaction's claims
 * after its connection was closed. {@link JtaTransactions} is the implementation for Jakarta Transactions.
 */
public interface ManagedTransactions {
    /** Stands for any number of changed rows in {@link #unflushedChanges}. */
    Object CHANGED_DATA = new Object();

    /** Returns a key that is equal only for the same transaction, or null if the calling thread has none that can still commit. */
    Object current();

    /**
     * Runs the action once the calling thread's transaction has ended.
     *
     * @throws IllegalStateException if it is too late for that
     */
    void afterCompletion(Runnable action);

    /** Prevents the commit of the calling thread's transaction. */
    void setRollbackOnly(LostOwnershipException cause);

    /**
     * Returns keys for the changes that an ORM may flush later in the calling thread's transaction. If a key appears during a hold, the transaction
     * stays checked after it. By default, {@link #CHANGED_DATA} is assumed whenever the application has JPA, JDO, Exposed's DAO or Ebean.
     */
    default Set<Object> unflushedChanges() {
        return ManagedClaims.ASSUMED_CHANGES;
    }

    /** True if a test framework has put a transaction around the calling thread's test. Code that must change then only logs a warning. */
    default boolean isInTest() {
        return false;
    }
}
