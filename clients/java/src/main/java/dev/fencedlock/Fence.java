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
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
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

    /** The fences of a task that has inherited some from the thread that submitted it. */
    @SuppressWarnings("serial")
    private static final class Inheritance extends CopyOnWriteArrayList<Fence> {
        private final List<Fence> inherited;

        Inheritance(List<Fence> inherited) {
            super(inherited);
            this.inherited = inherited;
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
    /** True for the result of {@link #retainUnlessEndedCleanly}. */
    private volatile boolean endsWithCleanHold;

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

    /**
     * Like {@link #of}, for text from another process.
     *
     * @param lock the FencedLock's namespace/name
     * @param claim null if the request has none
     * @throws InvalidClaimException unless it is one whole checked claim of that lock
     */
    public static Fence forwarded(String lock, String claim) {
        return of(Claims.requireForwarded(lock, claim, false));
    }

    /** Like {@link #forwarded}, but accepts any claim of the lock. Use it only if triggers guard the tables, because they refuse a truncated one. */
    public static Fence forwardedToTriggers(String lock, String claim) {
        return of(Claims.requireForwarded(lock, claim, true));
    }

    /** This thread's innermost fence, for code such as a ShedLock task that did not open it. */
    public static Optional<Fence> current() {
        return inUse(CURRENT.get()).stream().reduce((outer, inner) -> inner);
    }

    /** Binds this thread's claims to a task for another thread. Its writes are checked even after the hold has ended cleanly. */
    public static <T> Callable<T> propagate(Callable<T> task) {
        List<Fence> captured = inUse(CURRENT.get());
        return () -> callWith(new CopyOnWriteArrayList<>(captured), task);
    }

    /** Like {@link #propagate(Callable)}. */
    public static Runnable propagate(Runnable task) {
        List<Fence> captured = inUse(CURRENT.get());
        return () -> runWith(new CopyOnWriteArrayList<>(captured), task);
    }

    /** Lets a task for another thread inherit this thread's holds. It writes without a hold's claim once that has ended without being lost. */
    public static Runnable inherit(Runnable task) {
        List<Fence> captured = inUse(CURRENT.get());
        return captured.isEmpty() ? task : () -> runWith(new Inheritance(captured), task);
    }

    /**
     * Like {@link #inherit(Runnable)}, but only where that cannot make a healthy task fail: for a hold with checked transactions, whose claim no
     * trigger demands. It is for integrations that pass holds on by default.
     */
    public static Runnable inheritIfHarmless(Runnable task) {
        List<Fence> captured = inUse(CURRENT.get());
        captured.removeIf(fence -> !fence.isEach(hold -> hold.defersReads || hold.claim.isEmpty()));
        return captured.isEmpty() ? task : () -> runWith(new Inheritance(captured), task);
    }

    /** Returns a view of an executor whose tasks {@linkplain #inherit(Runnable) inherit} the holds in which they are submitted. */
    public static ExecutorService inheriting(ExecutorService executor) {
        return new InheritingExecutor(executor);
    }

    /** Like {@link #inheriting(ExecutorService)}. */
    public static Executor inheriting(Executor executor) {
        return task -> executor.execute(inherit(task));
    }

    private static <T> T callWith(List<Fence> fences, Callable<T> task) throws Exception {
        List<Fence> previous = CURRENT.get();
        CURRENT.set(fences);
        try {
            return task.call();
        } finally {
            CURRENT.set(previous);
        }
    }

    private static void runWith(List<Fence> fences, Runnable task) {
        List<Fence> previous = CURRENT.get();
        CURRENT.set(fences);
        try {
            task.run();
        } finally {
            CURRENT.set(previous);
        }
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
        holds.forEach(hold -> hold.isRetained = true);
        return keep();
    }

    /** Like {@link #retain}, but after a clean end the claim stays only with a transaction that has work from the hold. It is for integrations. */
    public Fence retainUnlessEndedCleanly() {
        Fence retained = keep();
        retained.endsWithCleanHold = true;
        return retained;
    }

    private Fence keep() {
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

    /** The lock may have expired, so the hold's leftover work stays checked. */
    void noteFailedRelease() {
        holds.forEach(hold -> hold.stateAtEnd = ClaimState.UNKNOWN);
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
        List<Fence> all = inUse(fences);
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

    /** Leaves out the fences that this context has only for as long as their holds may turn out to be lost. */
    private static List<Fence> inUse(List<Fence> fences) {
        List<Fence> kept = new ArrayList<>(fences);
        kept.removeIf(fence -> fence.endsWithCleanHold && fence.isEach(Hold::hasEndedCleanly));
        if (fences instanceof Inheritance) {
            kept.removeIf(fence -> ((Inheritance) fences).inherited.contains(fence) && fence.isEach(hold -> hold.stateAtEnd.isCurrent()));
        }
        return kept;
    }

    private boolean isEach(Predicate<Hold> condition) {
        return !holds.isEmpty() && holds.stream().allMatch(condition);
    }

    private boolean isFor(Target target) {
        return holds.stream().anyMatch(hold -> hold.target.equals(target));
    }
}
