package dev.fencedlock;

/**
 * A transaction manager that commits without {@code Connection.commit}, as JTA's does. With it, a {@link FencedDataSource} keeps a transaction's claims
 * after its connection was closed. {@link JtaTransactions} is the implementation for Jakarta Transactions.
 */
public interface ManagedTransactions {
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
     * Counts the changes that an ORM may flush later in the calling thread's transaction. Several changes may count as one. If the count rises
     * during a hold, the transaction stays checked after it. By default, it is 1 whenever the application has JPA, JDO, Exposed's DAO or Ebean.
     */
    default int countUnflushedChanges() {
        return ClassPath.HAS_ORM ? 1 : 0;
    }
}
