package dev.fencedlock;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.WeakHashMap;

/** The open connections that one thread has used last. A hold on that thread may be inside their transactions. */
final class BorrowedConnections {
    /** Only classes of the JDK stay on a container's threads, and a connection that is never closed can still be collected. */
    private static final ThreadLocal<Set<FencedConnection>> OF_THREAD =
        ThreadLocal.withInitial(() -> Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>())));

    private final Set<FencedConnection> connections = OF_THREAD.get();

    private BorrowedConnections() {}

    static BorrowedConnections ofThisThread() {
        return new BorrowedConnections();
    }

    BorrowedConnections add(FencedConnection connection) {
        connections.add(connection);
        return this;
    }

    void remove(FencedConnection connection) {
        connections.remove(connection);
    }

    /** Returns the set that has the connection now. */
    BorrowedConnections moveToThisThread(FencedConnection connection) {
        // Comparing threads would not do, because the common pool clears the thread locals of its threads.
        if (connections == OF_THREAD.get()) {
            return this;
        }
        remove(connection);
        return ofThisThread().add(connection);
    }

    boolean any() {
        return !connections.isEmpty();
    }

    List<FencedConnection> all() {
        return new ArrayList<>(connections);
    }
}
