package dev.fencedlock;

import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** The claims of one data source in the open transactions of a {@link ManagedTransactions}. */
final class ManagedClaims {
    /** The changes of an ORM that cannot be asked. */
    static final Set<Object> ASSUMED_CHANGES = ClassPath.HAS_ORM ? Set.of(ManagedTransactions.CHANGED_DATA) : Set.of();

    /** Null if the data source has none. */
    private final ManagedTransactions manager;
    private final Map<Object, OpenTransaction> open = new ConcurrentHashMap<>();

    ManagedClaims(ManagedTransactions manager) {
        this.manager = manager;
    }

    /** The key of this thread's transaction, or null. */
    Object key() {
        return manager == null ? null : manager.current();
    }

    /** This thread's transaction, or null if it has none or no claim has reached it. */
    OpenTransaction find() {
        Object key = open.isEmpty() ? null : key();
        return key == null ? null : open.get(key);
    }

    /** This thread's transaction, or null if it has none. */
    OpenTransaction track() {
        Object key = key();
        if (key == null) {
            return null;
        }
        OpenTransaction created = new OpenTransaction();
        OpenTransaction known = open.putIfAbsent(key, created);
        if (known != null) {
            return known;
        }
        try {
            manager.afterCompletion(() -> {
                open.remove(key);
                created.end();
            });
            return created;
        } catch (IllegalStateException completing) {
            open.remove(key);
            return null;
        }
    }

    /** The changes that an ORM may flush later in one of this thread's transactions. */
    Set<Object> unflushedChanges() {
        return key() == null ? ASSUMED_CHANGES : manager.unflushedChanges();
    }

    boolean isInTest() {
        return manager != null && manager.isInTest();
    }

    boolean isOpen(OpenTransaction transaction) {
        return open.containsValue(transaction);
    }

    /** Returns false if this thread has no transaction. */
    boolean setRollbackOnly(LostOwnershipException cause) {
        if (key() == null) {
            return false;
        }
        manager.setRollbackOnly(cause);
        return true;
    }
}
