package dev.fencedlock;

import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;

/** A claim in use. Until it is closed, the statements that its thread runs through a {@link FencedDataSource} carry the claim. */
public final class Fence implements AutoCloseable {
    /** Under {@code fencedlock run}, the whole process is inside the lock. */
    private static final String PROCESS_CLAIM = System.getenv().getOrDefault("FENCEDLOCK_CLAIM", "");
    /** Not inheritable: a pool's thread that is created inside a hold would keep the claim for all its later tasks. */
    private static final ThreadLocal<List<Fence>> CURRENT = ThreadLocal.withInitial(CopyOnWriteArrayList::new);

    /** A key of a FencedLock. */
    static final class Target {
        final String name;
        final String key;

        Target(String name, String key) {
            this.name = name;
            this.key = Objects.requireNonNull(key, "key");
        }

        @Override
        public boolean equals(Object other) {
            return other instanceof Target && Objects.equals(name, ((Target) other).name) && key.equals(((Target) other).key);
        }

        @Override
        public int hashCode() {
            return Objects.hash(name, key);
        }
    }

    /** What closing a fence does, apart from removing its claim from the thread. */
    interface Ending {
        void run(boolean hasFailed);
    }

    private final String claim;
    /** One for each key. Empty for a claim that was obtained elsewhere. */
    private final List<Hold> holds;
    private final Ending ending;
    /** The thread that may re-enter the hold. Null if this fence can outlive the lock. */
    private final Thread owner;
    /** Kept so that another thread can close this fence. */
    private final List<Fence> siblings = CURRENT.get();
    private final AtomicBoolean closed = new AtomicBoolean();

    Fence(List<Hold> holds, Ending ending) {
        this(String.join("\n", claimsOf(holds)), holds, ending, Thread.currentThread());
    }

    private Fence(String claim, List<Hold> holds, Ending ending, Thread owner) {
        this.owner = owner;
        this.claim = claim;
        this.holds = holds;
        this.ending = ending;
        siblings.add(this);
    }

    /** Uses a claim that was obtained elsewhere, such as from a {@link LeaseGrant}. */
    public static Fence of(String claim) {
        if (!claim.contains("=")) {
            throw new IllegalArgumentException("\"" + claim + "\" is not a claim: expected namespace/lock=epoch@holder");
        }
        return new Fence(claim, Collections.emptyList(), hasFailed -> {}, null);
    }

    /** This thread's innermost fence, for code such as a ShedLock task that did not open it. */
    public static Optional<Fence> current() {
        return CURRENT.get().stream().reduce((outer, inner) -> inner);
    }

    /** Binds this thread's claims to a task for another thread. It keeps them after the hold has ended, so its late writes are checked too. */
    public static <T> Callable<T> propagate(Callable<T> task) {
        List<Fence> captured = new ArrayList<>(CURRENT.get());
        return () -> {
            List<Fence> previous = CURRENT.get();
            CURRENT.set(new CopyOnWriteArrayList<>(captured));
            try {
                return task.call();
            } finally {
                CURRENT.set(previous);
            }
        };
    }

    /** Like {@link #propagate(Callable)}. */
    public static Runnable propagate(Runnable task) {
        List<Fence> captured = new ArrayList<>(CURRENT.get());
        return () -> {
            List<Fence> previous = CURRENT.get();
            CURRENT.set(new CopyOnWriteArrayList<>(captured));
            try {
                task.run();
            } finally {
                CURRENT.set(previous);
            }
        };
    }

    /** Returns {@code namespace/lock=epoch@holder}, on one line for each key, or "" if fencing is off. */
    public String claim() {
        return claim;
    }

    /** Restarts each key's {@code keyRetention}, or throws {@link LostOwnershipException}. It does not extend the application's lock. */
    public void extend() throws SQLException {
        if (holds.isEmpty()) {
            throw new IllegalStateException("only a fence from Fences.hold has a key to extend");
        }
        Hold.refuseIfLost(holds);
        for (Hold hold : holds) {
            hold.extend();
        }
    }

    /**
     * Checks the open transaction of a driver that does not use a {@link FencedDataSource}. Call it before the transaction's first
     * statement, and again after a rollback to an earlier savepoint. Any thread may call it, also after the hold. MySQL's triggers need
     * {@link #check(SqlRunner, Task)} instead.
     *
     * @param sql runs one statement in that transaction
     * @throws LostOwnershipException if the guard refuses the transaction
     */
    public void check(SqlRunner sql) throws SQLException {
        transactionOf(sql).check();
    }

    /**
     * Like {@link #check(SqlRunner)} for the statements of {@code task}, with any guard. On MySQL the claim belongs to the session, so it is
     * removed when the task ends: flush inside the task, and commit after it.
     *
     * @throws LostOwnershipException if the guard refuses the transaction, or a write of the task
     */
    public <T, E extends Exception> T check(SqlRunner sql, Task<T, E> task) throws E, SQLException {
        return transactionOf(sql).check(task);
    }

    private ForeignTransaction transactionOf(SqlRunner sql) throws SQLException {
        if (holds.isEmpty()) {
            throw new IllegalStateException("only a fence from Fences.hold knows its database, and can check a transaction");
        }
        Scope scope = scopeOfHolds(holds).plus(scopeOf(siblings));
        Hold.refuseIfLost(scope.holds);
        return new ForeignTransaction(holds.get(0).server, scope, sql);
    }

    /**
     * Keeps the claim, but not the lock, on this thread until the result is closed. Use it for writes that follow the hold, such as an ORM's flush.
     * Until then, {@link #close} takes the hold's work for uncommitted.
     */
    public Fence retain() {
        Object transaction = new Object();
        for (Hold hold : holds) {
            hold.openTransactions.add(transaction);
            hold.keepFor(transaction);
        }
        Fence retained = new Fence(claim, holds, hasFailed -> holds.forEach(hold -> {
            hold.openTransactions.remove(transaction);
            hold.stopKeepingFor(transaction);
        }), null);
        if (claim.isEmpty()) {
            // With fencing off there is no claim to keep, and a simulated loss must end with its hold.
            retained.siblings.remove(retained);
        }
        return retained;
    }

    /**
     * Removes the claim from its thread, then releases the application's lock. If that fails while a transaction that the hold has used is still open,
     * it throws the lock's exception, so that the transaction is rolled back. Otherwise it logs the failure.
     *
     * @throws NothingCheckedException with {@link Fences#requireCheck}, if no statement was checked in the hold
     */
    @Override
    public void close() {
        close(false);
    }

    /** Runs a task and closes this fence. Unlike try-with-resources, it lets the hold know whether the task has failed. */
    <T, E extends Exception> T closeAfter(Task<T, E> task) throws E, SQLException {
        boolean hasFailed = true;
        try {
            T result = task.run();
            hasFailed = false;
            return result;
        } finally {
            close(hasFailed);
        }
    }

    private void close(boolean hasFailed) {
        if (!closed.getAndSet(true)) {
            siblings.remove(this);
            ending.run(hasFailed);
        }
    }

    /** The running hold of the target that this thread may re-enter. */
    static Optional<Hold> running(Target target) {
        return CURRENT.get().stream()
            .filter(outer -> outer.owner == Thread.currentThread() && !outer.closed.get())
            .flatMap(outer -> outer.holds.stream())
            .filter(hold -> hold.target.equals(target))
            .findFirst();
    }

    /** This thread's claims and holds. */
    static Scope scope() {
        List<Fence> fences = CURRENT.get();
        return fences.isEmpty() && PROCESS_CLAIM.isEmpty() ? Scope.NONE : scopeOf(fences);
    }

    /** Only these holds, in this thread's context. */
    static Scope scopeOfHolds(List<Hold> holds) {
        return new Scope(CURRENT.get(), claimsOf(holds), new LinkedHashSet<>(holds));
    }

    private static Set<String> claimsOf(List<Hold> holds) {
        return holds.stream().map(hold -> hold.claim).filter(claim -> !claim.isEmpty()).collect(Collectors.toCollection(LinkedHashSet::new));
    }

    private static Scope scopeOf(List<Fence> fences) {
        Set<String> claims = new LinkedHashSet<>();
        Set<Hold> holds = new LinkedHashSet<>();
        claims.add(PROCESS_CLAIM);
        List<Fence> all = new ArrayList<>(fences);
        for (int index = 0; index < all.size(); index++) {
            Fence fence = all.get(index);
            if (fence.holds.isEmpty()) {
                claims.add(fence.claim);
            }
            for (Hold hold : fence.holds) {
                // A new hold replaces a propagated one for the same key only if that has ended.
                if (!fence.closed.get() || all.subList(index + 1, all.size()).stream().noneMatch(later -> later.isFor(hold.target))) {
                    claims.add(hold.claim);
                    holds.add(hold);
                }
            }
        }
        claims.remove("");
        return new Scope(all.isEmpty() ? null : fences, claims, holds);
    }

    private boolean isFor(Target target) {
        return holds.stream().anyMatch(hold -> hold.target.equals(target));
    }
}
