package dev.fencedlock;

import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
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
     * application's pool. That is not needed with HikariCP.
     *
     * @param takes connects to the same database as the same user, and takes no part in the application's transactions
     */
    public Fences takeWith(DataSource takes) {
        return new Fences(this, new Guard(new TakeConnections(dataSource, Objects.requireNonNull(takes, "takes"))), requiresCheck);
    }

    /**
     * Holds a lock, and the fence of {@code key} under the FencedLock {@code name} (namespace/name). The key of a lock without keys is "".
     * A thread that already holds the key keeps its claim, even one that is no longer current.
     *
     * @throws NotAcquiredException if the lock is busy
     */
    public Fence hold(String name, String key, DistributedLock lock) throws SQLException, InterruptedException {
        return hold(name, one(key), lock);
    }

    /** Like {@link #hold(String, String, DistributedLock)}, for a lock that locks several keys at once, such as Redisson's multi-lock. */
    public Fence hold(String name, Collection<String> keys, DistributedLock lock) throws SQLException, InterruptedException {
        return acquire(new Keys(name, keys), () -> lock.acquire() ? lock::release : null, lock::isOwned);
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
        return acquire(new Keys(name, keys), lock, () -> false);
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
        Keys wanted = new Keys(name, keys);
        Optional<Fence> reentered = wanted.reenter();
        if (reentered.isPresent()) {
            return reentered.get().closeAfter(task);
        }
        while (true) {
            Transactions.Work<Optional<List<Hold>>> take = prepareTake(wanted);
            LockCallback<T> callback = new LockCallback<>(() -> take.run().map(holds -> open(wanted, holds, () -> {}, guard::stateAtEnd)), task);
            if (callback.runUnder(lock, name)) {
                return callback.result();
            }
        }
    }

    /** Like {@link #hold(String, String, DistributedLock)}, and presents the lock's own token to the fence. */
    public Fence holdOrdered(String name, OrderedLock lock) throws SQLException, InterruptedException {
        Keys keys = new Keys(name, one(""));
        if (fencing == Fencing.OFF) {
            return acquire(keys, () -> lock.acquire().isPresent() ? lock::release : null, () -> false);
        }
        Optional<Fence> fence = keys.reenter();
        while (!fence.isPresent()) {
            String floor = guard.floor(name);
            long token = lock.acquire().orElseThrow(() -> new NotAcquiredException(name));
            try {
                // The guard of an ordered token does not tell how a hold has ended.
                fence = guard.take(keys.missing.get(0), floor, token, holder)
                    .map(hold -> open(keys, Collections.singletonList(hold), lock::release, holds -> ClaimState.UNKNOWN));
            } finally {
                if (!fence.isPresent()) {
                    releaseQuietly(lock::release);
                }
            }
        }
        return fence.get();
    }

    /** Returns the operation ledger that {@code fencedlock ledger print} has created in this database. It uses the same connections as takes. */
    public Ledger ledger(String schema, String table) {
        return new Ledger(guard, schema, table);
    }

    private static List<String> one(String key) {
        return Collections.singletonList(Objects.requireNonNull(key, "key"));
    }

    private <E extends Exception> Fence acquire(Keys keys, CloseableLock<E> lock, Transactions.Work<Boolean> isOwned)
            throws E, SQLException, InterruptedException {
        Optional<Fence> fence = keys.reenter();
        if (fence.isPresent()) {
            return fence.get();
        }
        Transactions.Work<Optional<List<Hold>>> take = prepareTake(keys);
        for (AutoCloseable acquired; (acquired = lock.acquire()) != null; ) {
            AutoCloseable unlock = acquired;
            try {
                do {
                    fence = take.run().map(holds -> open(keys, holds, unlock, guard::stateAtEnd));
                    if (fence.isPresent()) {
                        return fence.get();
                    }
                    take = prepareTake(keys);
                } while (isOwned.run());
            } finally {
                if (!fence.isPresent()) {
                    releaseQuietly(unlock);
                }
            }
        }
        throw new NotAcquiredException(keys.name);
    }

    /** Reads a ticket, and returns its takes. Call it before the lock is acquired or checked. Otherwise a former owner could displace its successor. */
    private Transactions.Work<Optional<List<Hold>>> prepareTake(Keys keys) throws SQLException {
        List<Hold> earlier = holdsOfOpenTransactions();
        checkEarlierHolds(keys, earlier);

        if (fencing == Fencing.OFF) {
            List<Hold> unfenced = guard.skipFences(keys);
            return () -> Optional.of(unfenced);
        }
        String ticket = guard.ticket(keys.name);
        return () -> guard.takeKeys(keys, ticket, earlier);
    }

    /** This thread's earlier holds whose keys its open transactions may have locked. Keys that it holds now are left out. */
    private List<Hold> holdsOfOpenTransactions() {
        Set<Hold> used = new LinkedHashSet<>();
        BorrowedConnections.ofThisThread().all().forEach(connection -> used.addAll(connection.sentHolds()));
        Optional.ofNullable(dataSource.managed.find()).ifPresent(transaction -> used.addAll(transaction.sentHolds()));

        used.removeIf(hold -> Fence.running(hold.target).isPresent());
        return new ArrayList<>(used);
    }

    private void checkEarlierHolds(Keys keys, List<Hold> earlier) throws SQLException {
        for (Hold hold : earlier) {
            if (keys.missing.contains(hold.target)) {
                rejectSecondHold(hold);
            }
        }

        if (KeyOrder.reversesAnOrder(earlier, keys.missing) && !earlier.get(earlier.size() - 1).isEnforced.getAsBoolean()) {
            MustChange.report(KeyOrder.opposite(keys.name), false);
        }
    }

    /** A take would wait for the caller's own transaction, and then terminate it. */
    private void rejectSecondHold(Hold earlier) throws SQLException {
        SQLException error = new SQLNonTransientException(MustChange.PREFIX + "this open transaction has used an earlier hold of the same key of "
            + earlier.target.name + ", so a take would wait for it: commit before you hold the key again, or put one hold around the whole transaction");

        if (earlier.claim.isEmpty() || Claims.isChecked(earlier.claim) && !earlier.isEnforced.getAsBoolean()) {
            MustChange.report(error, false);
        } else if (guard.isKeyLocked(earlier)) {
            throw error;
        }
    }

    private Fence open(Keys keys, List<Hold> taken, AutoCloseable unlock, Function<List<Hold>, ClaimState> askState) {
        Surroundings surroundings = new Surroundings(taken, dataSource.managed);
        List<Hold> all = new ArrayList<>(keys.running);
        all.addAll(taken);
        // Each statement carries the claims of all keys.
        Hold hold = taken.get(0);
        return new Fence(all, hasFailed -> {
            boolean isIdle = hold.isIdle();
            try {
                surroundings.keepClaim(isIdle);
                end(taken, askState.apply(taken), hasFailed ? null : surroundings);
            } finally {
                release(hold, notingFailure(taken, unlock));
            }
            if (isIdle && !hasFailed) {
                if (requiresCheck) {
                    throw new NothingCheckedException(hold.target.name);
                }
                hold.warnIfIdle();
            }
        });
    }

    /** {@code surroundings} is null if the work has failed. */
    private static void end(List<Hold> holds, ClaimState state, Surroundings surroundings) {
        boolean hasDeferredReads = holds.get(0).defersReads;
        for (Hold hold : holds) {
            hold.stateAtEnd = state;
            hold.defersReads = false;
        }

        if (hasDeferredReads && state.isCurrent() && surroundings != null) {
            try {
                surroundings.lockKeysOfUnsentWork();
            } catch (SQLException error) {
                throw new IllegalStateException("the check of the open transaction has failed, so roll it back: " + error.getMessage(), error);
            }
        }
    }

    /** A lock that cannot be released may have expired, so the hold's leftover work stays checked. */
    private static AutoCloseable notingFailure(List<Hold> holds, AutoCloseable unlock) {
        return () -> {
            try {
                unlock.close();
            } catch (Exception error) {
                holds.forEach(hold -> hold.stateAtEnd = ClaimState.UNKNOWN);
                throw error;
            }
        };
    }

    private static void release(Hold hold, AutoCloseable unlock) {
        if (hold.openTransactions.isEmpty()) {
            releaseQuietly(unlock);
            return;
        }
        // The lock's error rolls the transaction back. The guard cannot replace that if it only observes, or if the successor takes no fence.
        try {
            unlock.close();
        } catch (RuntimeException error) {
            throw error;
        } catch (Exception error) {
            keepInterrupt(error);
            throw new IllegalStateException("the lock of " + hold.target.name + " was not released: roll back the open transaction", error);
        }
    }

    /** An expired lock cannot be released. That must not fail work that has been committed. */
    private static void releaseQuietly(AutoCloseable unlock) {
        try {
            unlock.close();
        } catch (Exception error) {
            keepInterrupt(error);
            Log.warn("the lock was not released: " + error);
        }
    }

    private static void keepInterrupt(Exception error) {
        if (error instanceof InterruptedException) {
            Thread.currentThread().interrupt();
        }
    }
}
