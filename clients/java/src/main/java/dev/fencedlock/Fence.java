package dev.fencedlock;

import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.atomic.AtomicBoolean;

/** A claim in use. Until it is closed, the statements that its thread runs through a {@link FencedDataSource} carry the claim. */
public final class Fence implements AutoCloseable {
    /** Under {@code fencedlock run}, the whole process is inside the lock. */
    private static final String PROCESS_CLAIM = System.getenv().getOrDefault("FENCEDLOCK_CLAIM", "");
    /** Not inheritable: a pool's thread that is created inside a hold would keep the claim for all its later tasks. */
    private static final ThreadLocal<List<Fence>> CURRENT = ThreadLocal.withInitial(CopyOnWriteArrayList::new);

    /** A key of a FencedLock. */
    record Target(String name, String key) {
        Target {
            Objects.requireNonNull(key, "key");
        }
    }

    /** How the work of a hold has ended. {@link #close} cannot tell unless {@link #complete} has preceded it. */
    enum Outcome { SUCCEEDED, FAILED, UNKNOWN }

    /** The fences of a task that has inherited some from the thread that submitted it. */
    @SuppressWarnings("serial")
    private static final class Inheritance extends CopyOnWriteArrayList<Fence> {
        /** Those that the task drops once their holds have ended cleanly. */
        private final List<Fence> untilCleanEnd;

        Inheritance(List<Fence> inherited, List<Fence> untilCleanEnd) {
            super(inherited);
            this.untilCleanEnd = new CopyOnWriteArrayList<>(untilCleanEnd);
        }
    }

    /** What closing a fence does, apart from removing its claim from the thread. */
    interface Ending {
        void run(Outcome outcome);

        /** Follows the release of a lock that has run the hold as its callback. */
        default void settle(boolean isReleased) {}
    }

    /** One for each key, or for each line of a claim that was obtained elsewhere. */
    private final List<Hold> holds;
    final Ending ending;
    /** The thread that may re-enter the hold. Null if this fence can outlive the lock. */
    private final Thread owner;
    /** Kept so that another thread can close this fence. */
    private final List<Fence> siblings = CURRENT.get();
    private final AtomicBoolean closed = new AtomicBoolean();
    /** Shared with the fences that retain this one. */
    private final AtomicBoolean isComplete;
    /** True for the result of {@link #retainUnlessEndedCleanly}. */
    private volatile boolean endsWithCleanHold;

    Fence(List<Hold> holds, Ending ending) {
        this(holds, ending, Thread.currentThread(), new AtomicBoolean());
    }

    private Fence(List<Hold> holds, Ending ending, Thread owner, AtomicBoolean isComplete) {
        this.holds = holds;
        this.ending = ending;
        this.owner = owner;
        this.isComplete = isComplete;
        siblings.add(this);
    }

    /**
     * Uses a claim that was obtained elsewhere, such as from a {@link LeaseGrant}.
     *
     * @throws InvalidClaimException unless each line has the form {@code namespace/lock=epoch@holder}
     */
    public static Fence of(String claim) {
        return fromElsewhere(Claims.parse(claim));
    }

    /**
     * Like {@link #of}, for text from another process. A statement fails unless its database has the guard of that lock.
     *
     * @param lock the FencedLock's namespace/name
     * @param claim null if the request has none
     * @throws InvalidClaimException unless it is one whole checked claim of that lock
     */
    public static Fence forwarded(String lock, String claim) {
        return fromElsewhere(List.of(Hold.fromElsewhere(Claims.requireForwarded(lock, claim, false), true)));
    }

    /** Like {@link #forwarded}, but accepts any claim of the lock. Use it only if triggers guard the tables, because they refuse a truncated one. */
    public static Fence forwardedToTriggers(String lock, String claim) {
        return fromElsewhere(List.of(Hold.fromElsewhere(Claims.requireForwarded(lock, claim, true), true)));
    }

    private static Fence fromElsewhere(List<Hold> holds) {
        return new Fence(holds, _ -> {}, null, new AtomicBoolean());
    }

    /** This thread's innermost fence, for code such as a ShedLock task that did not open it. */
    public static Optional<Fence> current() {
        return inUse(CURRENT.get()).stream().reduce((_, inner) -> inner);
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

    /**
     * Lets a task for another thread inherit this thread's holds. It writes without a hold's claim once that has {@linkplain #complete ended cleanly},
     * unless it has run a statement before.
     */
    public static Runnable inherit(Runnable task) {
        List<Fence> captured = inUse(CURRENT.get());
        List<Fence> untilCleanEnd = new ArrayList<>(captured);
        // This thread is still checked under these, and so is its task.
        untilCleanEnd.removeIf(Fence::hasEndedCleanly);
        return captured.isEmpty() ? task : () -> runWith(new Inheritance(captured, untilCleanEnd), task);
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
        return String.join("\n", new Scope(null, holds).claims);
    }

    /**
     * Reports that the work has succeeded. Call it as the last statement of the block, because {@link #close} cannot see a failure. Without it, the
     * tasks that have inherited the hold stay checked after its end.
     */
    public void complete() {
        isComplete.set(true);
    }

    /** Allows CALL with checked transactions on MySQL, and returns this fence. What a procedure writes after a commit of its own is not fenced. */
    public Fence allowProcedures() {
        holds.forEach(hold -> hold.allowsProcedures = true);
        return this;
    }

    /** Restarts each key's {@code keyRetention}, or throws {@link LostOwnershipException}. It does not extend the application's lock. */
    public void extend() throws SQLException {
        if (holds.getFirst().target == null) {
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
        if (holds.getFirst().target == null) {
            throw new IllegalStateException("only a fence from Fences.hold knows its database, and can check a transaction");
        }
        Scope scope = scopeOfHolds(holds).plus(scopeOf(siblings));
        Hold.refuseIfLost(scope.holds);
        return new ForeignTransaction(holds.getFirst().server, scope, sql);
    }

    /** Keeps the claim, but not the lock, on this thread until the result is closed. Use it for writes that follow the hold, such as an ORM's flush. */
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
        holds.forEach(hold -> hold.keepFor(transaction));
        Fence retained = new Fence(holds, _ -> holds.forEach(hold -> hold.stopKeepingFor(transaction)), null, isComplete);
        if (claim().isEmpty()) {
            // With fencing off there is no claim to keep, and a simulated loss must end with its hold.
            retained.siblings.remove(retained);
        }
        return retained;
    }

    /**
     * Removes the claim from its thread, and releases the application's lock. It passes on the lock's exception, and wraps a checked one in an
     * {@link IllegalStateException}.
     *
     * @throws UncheckedLostOwnershipException if another worker has taken the key during the hold
     * @throws NothingCheckedException with {@link Fences#requireCheck}, if no statement was checked in the hold
     */
    @Override
    public void close() {
        close(isComplete() ? Outcome.SUCCEEDED : Outcome.UNKNOWN);
    }

    boolean isComplete() {
        return isComplete.get();
    }

    /** Runs a task and closes this fence. Unlike try-with-resources, it lets the hold know whether the task has failed. */
    <T, E extends Exception> T closeAfter(Task<T, E> task) throws E, SQLException {
        T result;
        try {
            result = task.run();
        } catch (Exception | Error failure) {
            try {
                close(Outcome.FAILED);
            } catch (RuntimeException atEnd) {
                failure.addSuppressed(atEnd);
            }
            throw failure;
        }

        close(Outcome.SUCCEEDED);
        return result;
    }

    private void close(Outcome outcome) {
        if (!closed.getAndSet(true)) {
            siblings.remove(this);
            ending.run(outcome);
        }
    }

    /** The running hold of the target that this thread may re-enter. */
    static Optional<Hold> running(Target target) {
        return CURRENT.get().stream()
            .filter(outer -> outer.owner == Thread.currentThread() && !outer.closed.get())
            .flatMap(outer -> outer.holds.stream())
            .filter(hold -> target.equals(hold.target))
            .findFirst();
    }

    /** This thread's holds. */
    static Scope scope() {
        List<Fence> fences = CURRENT.get();
        return fences.isEmpty() && PROCESS_CLAIM.isEmpty() ? Scope.NONE : scopeOf(fences);
    }

    /** Like {@link #scope}, for a statement. A task that runs one during a hold may be abandoned work of it, so it stays checked. */
    static Scope scopeOfStatement() {
        List<Fence> fences = CURRENT.get();
        if (fences instanceof Inheritance inheritance) {
            inheritance.untilCleanEnd.removeIf(fence -> !fence.hasEndedCleanly());
        }
        return scope();
    }

    /** Only these holds, in this thread's context. */
    static Scope scopeOfHolds(List<Hold> holds) {
        return new Scope(CURRENT.get(), holds);
    }

    private static Scope scopeOf(List<Fence> fences) {
        List<Hold> holds = PROCESS_CLAIM.isEmpty() ? new ArrayList<>() : Claims.parse(PROCESS_CLAIM);
        List<Fence> all = inUse(fences);
        for (int index = 0; index < all.size(); index++) {
            Fence fence = all.get(index);
            for (Hold hold : fence.holds) {
                // A new hold replaces a propagated one for the same key only if that has ended.
                if (!fence.closed.get() || all.subList(index + 1, all.size()).stream().noneMatch(later -> later.isFor(hold.target))) {
                    holds.add(hold);
                }
            }
        }
        return new Scope(all.isEmpty() ? null : fences, holds);
    }

    /** Leaves out the fences that this context has only until their holds have ended cleanly. */
    private static List<Fence> inUse(List<Fence> fences) {
        List<Fence> kept = new ArrayList<>(fences);
        if (fences instanceof Inheritance inheritance) {
            kept.removeIf(fence -> inheritance.untilCleanEnd.contains(fence) && fence.hasEndedCleanly());
        }
        kept.removeIf(fence -> fence.endsWithCleanHold && fence.holds.stream().allMatch(Hold::hasReleasedTransactions));
        return kept;
    }

    private boolean hasEndedCleanly() {
        return holds.stream().allMatch(Hold::hasEndedCleanly);
    }

    private boolean isFor(Target target) {
        return target != null && holds.stream().anyMatch(hold -> target.equals(hold.target));
    }
}
