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
    /** Null for a claim that was obtained elsewhere. */
    private final Hold hold;
    private final Ending ending;
    /** The thread that may re-enter the hold. Null if this fence can outlive the lock. */
    private final Thread owner;
    /** Kept so that another thread can close this fence. */
    private final List<Fence> siblings = CURRENT.get();
    private final AtomicBoolean closed = new AtomicBoolean();

    Fence(String claim, Hold hold, Ending ending) {
        this(claim, hold, ending, Thread.currentThread());
    }

    private Fence(String claim, Hold hold, Ending ending, Thread owner) {
        this.owner = owner;
        this.claim = claim;
        this.hold = hold;
        this.ending = ending;
        siblings.add(this);
    }

    /** Uses a claim that was obtained elsewhere, such as from a {@link LeaseGrant}. */
    public static Fence of(String claim) {
        if (!claim.contains("=")) {
            throw new IllegalArgumentException("\"" + claim + "\" is not a claim: expected namespace/lock=epoch@holder");
        }
        return new Fence(claim, null, hasFailed -> {});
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

    /** Returns {@code namespace/lock=epoch@holder}, or "" if fencing is off. */
    public String claim() {
        return claim;
    }

    /** Restarts the key's {@code keyRetention}, or throws {@link LostOwnershipException}. It does not extend the application's lock. */
    public void extend() throws SQLException {
        if (hold == null) {
            throw new IllegalStateException("only a fence from Fences.hold has a key to extend");
        }
        Hold.refuseIfLost(Collections.singleton(hold));
        hold.extend();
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
        if (hold == null) {
            throw new IllegalStateException("only a fence from Fences.hold knows its database, and can check a transaction");
        }
        Scope scope = scopeOf(hold).plus(scopeOf(siblings));
        Hold.refuseIfLost(scope.holds);
        return new ForeignTransaction(hold.server, scope, sql);
    }

    /**
     * Keeps the claim, but not the lock, on this thread until the result is closed. Use it for writes that follow the hold, such as an ORM's flush.
     * Until then, {@link #close} takes the hold's work for uncommitted.
     */
    public Fence retain() {
        if (hold == null) {
            return new Fence(claim, null, hasFailed -> {}, null);
        }
        Object transaction = new Object();
        hold.openTransactions.add(transaction);
        hold.keepFor(transaction);
        Fence retained = new Fence(claim, hold, hasFailed -> {
            hold.openTransactions.remove(transaction);
            hold.stopKeepingFor(transaction);
        }, null);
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

    /** A second fence with the same claim, if this thread already holds the target. */
    static Optional<Fence> reenter(Target target) {
        return CURRENT.get().stream()
            .filter(outer -> outer.isFor(target) && outer.owner == Thread.currentThread() && !outer.closed.get())
            .findFirst()
            .map(outer -> new Fence(outer.claim, outer.hold, hasFailed -> {}));
    }

    /** This thread's claims and holds. */
    static Scope scope() {
        List<Fence> fences = CURRENT.get();
        return fences.isEmpty() && PROCESS_CLAIM.isEmpty() ? Scope.NONE : scopeOf(fences);
    }

    /** Only this hold, in this thread's context. */
    static Scope scopeOf(Hold hold) {
        return new Scope(CURRENT.get(), hold.claim.isEmpty() ? Collections.emptySet() : Collections.singleton(hold.claim), Collections.singleton(hold));
    }

    private static Scope scopeOf(List<Fence> fences) {
        Set<String> claims = new LinkedHashSet<>();
        Set<Hold> holds = new LinkedHashSet<>();
        claims.add(PROCESS_CLAIM);
        for (Fence fence : active(fences)) {
            claims.add(fence.claim);
            holds.add(fence.hold);
        }
        claims.remove("");
        holds.remove(null);
        return new Scope(fences.isEmpty() ? null : fences, claims, holds);
    }

    private boolean isFor(Target target) {
        return hold != null && hold.target.equals(target);
    }

    /** A new hold replaces a propagated one for the same key only if that has ended. */
    private static List<Fence> active(List<Fence> fences) {
        List<Fence> active = new ArrayList<>();
        for (Fence fence : fences) {
            active.removeIf(other -> other.closed.get() && fence.hold != null && other.isFor(fence.hold.target));
            active.add(fence);
        }
        return active;
    }
}
