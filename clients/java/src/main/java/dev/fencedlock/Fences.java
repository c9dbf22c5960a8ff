package dev.fencedlock;

import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import javax.sql.DataSource;

/** Acquires the application's locks and takes their fences in one database. It is safe for concurrent use. */
public final class Fences {
    private final FencedDataSource dataSource;
    private final Guard guard;
    private final Fencing fencing;
    private final boolean requiresCheck;
    private final String holder = System.getenv().getOrDefault("HOSTNAME", "local") + "_" + UUID.randomUUID();

    /** Takes a {@link FencedDataSource}, or a wrapper around one. The system property {@code fencedlock.fencing} can turn {@link Fencing} off. */
    public Fences(DataSource dataSource) {
        this(dataSource, Fencing.parse(System.getProperty("fencedlock.fencing")));
    }

    /** Takes the setting from the application's own configuration. */
    public Fences(DataSource dataSource, Fencing fencing) {
        this.fencing = fencing.unlessOverridden();
        try {
            // Below any wrapper that could return the connection of the caller's transaction.
            this.dataSource = dataSource.unwrap(FencedDataSource.class);
        } catch (SQLException error) {
            throw new IllegalArgumentException("this DataSource would write without the claim: wrap it in a FencedDataSource", error);
        }
        guard = new Guard(new TakeConnections(this.dataSource, null));
        requiresCheck = false;
    }

    private Fences(Fences original, Guard guard, boolean requiresCheck) {
        dataSource = original.dataSource;
        fencing = original.fencing;
        this.guard = guard;
        this.requiresCheck = requiresCheck;
    }

    /** Returns a copy whose holds fail with {@link NothingCheckedException}, instead of logging a warning, if no statement was checked in them. */
    public Fences requireCheck() {
        return new Fences(this, guard, true);
    }

    /**
     * Returns a copy that takes its fences through another DataSource, so that a hold inside a transaction needs no second connection from the
     * application's pool, or from a pooler such as PgBouncer.
     *
     * @param takes connects to the same database as the same user, and takes no part in the application's transactions
     */
    public Fences takeWith(DataSource takes) {
        return new Fences(this, new Guard(new TakeConnections(dataSource, Objects.requireNonNull(takes, "takes"))), requiresCheck);
    }

    /**
     * Holds a lock, and the fence of {@code key} under the FencedLock {@code name} (namespace/name). The key of a lock without keys is "".
     * A thread that already holds the key acquires the lock again, and then keeps its claim, even one that is no longer current.
     *
     * @throws NotAcquiredException if the lock or the key is busy
     */
    public Fence hold(String name, String key, DistributedLock lock) throws SQLException, InterruptedException {
        return hold(name, one(key), lock);
    }

    /** Like {@link #hold(String, String, DistributedLock)}, for a lock that locks several keys at once, such as Redisson's multi-lock. */
    public Fence hold(String name, Collection<String> keys, DistributedLock lock) throws SQLException, InterruptedException {
        return acquire(newTake(name, keys).prepare(lock.waits()), () -> lock.acquire() ? lock::release : null, lock::isOwned);
    }

    /**
     * Like {@link #hold(String, String, DistributedLock)}, for a function that returns an {@link AutoCloseable} or an unlock function.
     *
     * <pre>{@code
     * try (Fence fence = fences.hold("prod/report", id, () -> locks.open(id))) {
     *     rebuild(id);
     * }
     * }</pre>
     */
    public <E extends Exception> Fence hold(String name, String key, CloseableLock<E> lock) throws E, SQLException, InterruptedException {
        return hold(name, one(key), lock);
    }

    /** Like {@link #hold(String, String, CloseableLock)}, for a lock that locks several keys at once. */
    public <E extends Exception> Fence hold(String name, Collection<String> keys, CloseableLock<E> lock) throws E, SQLException, InterruptedException {
        return acquire(newTake(name, keys).prepare(lock instanceof Waiting.Declared), lock, () -> false);
    }

    /**
     * Runs {@code task} at most once, in a hold of a lock that takes a callback, and returns its result.
     *
     * <pre>{@code
     * fences.hold("prod/report", id, work -> registry.executeLocked(id, work::run), () -> rebuild(id));
     * }</pre>
     *
     * @throws NotAcquiredException if the lock returns without running its callback
     */
    public <T, E extends Exception, X extends Exception> T hold(String name, String key, CallbackLock<E> lock, Task<T, X> task)
            throws E, X, SQLException, InterruptedException {
        return hold(name, one(key), lock, task);
    }

    /** Like {@link #hold(String, String, CallbackLock, Task)}, for a lock that locks several keys at once. */
    public <T, E extends Exception, X extends Exception> T hold(String name, Collection<String> keys, CallbackLock<E> lock, Task<T, X> task)
            throws E, X, SQLException, InterruptedException {
        Take take = newTake(name, keys).prepare(lock instanceof Waiting.Declared);
        while (true) {
            LockCallback<T> callback = new LockCallback<>(() -> take.attempt().map(holds -> open(take, holds, null)), task);
            if (callback.runUnder(lock, name)) {
                return callback.result();
            }
        }
    }

    /** Like {@link #hold(String, String, DistributedLock)}, and presents the lock's own token to the fence. */
    public Fence holdOrdered(String name, OrderedLock lock) throws SQLException, InterruptedException {
        Take take = newTake(name, one(""));
        if (fencing == Fencing.OFF || take.missing.isEmpty()) {
            return acquire(take.prepare(false), () -> lock.acquire().isPresent() ? lock::release : null, () -> false);
        }

        Optional<Fence> fence = Optional.empty();
        while (fence.isEmpty()) {
            String floor = guard.floor(name);
            long token = lock.acquire().orElseThrow(() -> NotAcquiredException.ofLock(name));
            try {
                fence = guard.takeOrdered(name, floor, token, holder)
                    .map(claim -> open(take, List.of(Hold.ordered(take.missing.getFirst(), claim, guard)), lock::release));
            } finally {
                if (fence.isEmpty()) {
                    releaseUnused(lock::release);
                }
            }
        }
        return fence.get();
    }

    /**
     * Voids the claims of {@code key} without any lock, as when its job is cancelled. With fencing off, it does nothing.
     *
     * @throws NotAcquiredException if a transaction of a hold that has ended is still open
     */
    public void revoke(String name, String key) throws SQLException {
        if (fencing == Fencing.OFF) {
            return;
        }

        Take take = newTake(name, one(key)).withoutReentry().prepare(false);
        Optional<List<Hold>> taken = Optional.empty();
        while (taken.isEmpty()) {
            taken = take.attempt();
        }
        guard.endHold(taken.get(), false);
    }

    /** Installs or upgrades the guard of the FencedLock {@code name} in a transaction of its own. See {@link GuardMigration}. */
    public void install(String name) throws SQLException {
        install(name, "");
    }

    /** Like {@link #install(String)}. {@code workerRole} is a further role that may take keys, or "". */
    public void install(String name, String workerRole) throws SQLException {
        guard.commitAlone(name, connection -> {
            GuardMigration.install(connection, name, workerRole);
            return null;
        });
    }

    /** Returns the operation ledger that {@code fencedlock ledger print} has created in this database. It uses the same connections as takes. */
    public Ledger ledger(String schema, String table) {
        return new Ledger(guard, schema, table);
    }

    private static List<String> one(String key) {
        return List.of(Objects.requireNonNull(key, "key"));
    }

    private Take newTake(String name, Collection<String> keys) {
        return new Take(guard, fencing, dataSource.managed, name, keys);
    }

    private <E extends Exception> Fence acquire(Take take, CloseableLock<E> lock, Transactions.Work<Boolean> isOwned)
            throws E, SQLException, InterruptedException {
        for (AutoCloseable acquired; (acquired = lock.acquire()) != null; ) {
            AutoCloseable unlock = acquired;
            Optional<Fence> fence = Optional.empty();
            try {
                do {
                    fence = take.attempt().map(holds -> open(take, holds, unlock));
                } while (fence.isEmpty() && isOwned.run());
            } finally {
                if (fence.isEmpty()) {
                    releaseUnused(unlock);
                }
            }

            if (fence.isPresent()) {
                return fence.get();
            }
        }
        throw NotAcquiredException.ofLock(take.name);
    }

    private Fence open(Take take, List<Hold> taken, AutoCloseable unlock) {
        if (requiresCheck && taken.stream().anyMatch(Hold::isOfRemovedGuard)) {
            throw new NothingCheckedException(Hold.removedGuard(take.name));
        }

        List<Hold> all = new ArrayList<>(take.running);
        all.addAll(taken);
        return new Fence(all, new HoldEnd(take.name, taken, dataSource.managed, requiresCheck, unlock));
    }

    /** No work has run under this acquisition, so it does not matter if it has expired. */
    private static void releaseUnused(AutoCloseable unlock) {
        Exception error = HoldEnd.release(unlock);
        if (error != null) {
            Log.warn("the lock was not released: " + error);
        }
    }
}
