package dev.fencedlock;

import java.sql.SQLException;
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
        return hold(new Fence.Target(name, key), () -> lock.acquire() ? lock::release : null, lock::isOwned);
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
        return hold(new Fence.Target(name, key), lock, () -> false);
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
        Fence.Target target = new Fence.Target(name, key);
        Optional<Fence> reentered = Fence.reenter(target);
        if (reentered.isPresent()) {
            return reentered.get().closeAfter(task);
        }
        while (true) {
            Transactions.Work<Optional<Hold>> take = prepareTake(target);
            LockCallback<T> callback = new LockCallback<>(() -> take.run().map(hold -> open(hold, () -> {})), task);
            if (callback.runUnder(lock, name)) {
                return callback.result();
            }
        }
    }

    /** Like {@link #hold(String, String, DistributedLock)}, and presents the lock's own token to the fence. */
    public Fence holdOrdered(String name, OrderedLock lock) throws SQLException, InterruptedException {
        Fence.Target target = new Fence.Target(name, "");
        if (fencing == Fencing.OFF) {
            return hold(target, () -> lock.acquire().isPresent() ? lock::release : null, () -> false);
        }
        Optional<Fence> fence = Fence.reenter(target);
        while (!fence.isPresent()) {
            String floor = guard.floor(name);
            long token = lock.acquire().orElseThrow(() -> new NotAcquiredException(name));
            try {
                fence = guard.take(target, floor, token, holder).map(hold -> open(hold, lock::release));
            } finally {
                if (!fence.isPresent()) {
                    releaseQuietly(lock::release);
                }
            }
        }
        return fence.get();
    }

    private <E extends Exception> Fence hold(Fence.Target target, CloseableLock<E> lock, Transactions.Work<Boolean> isOwned)
            throws E, SQLException, InterruptedException {
        Optional<Fence> fence = Fence.reenter(target);
        if (fence.isPresent()) {
            return fence.get();
        }
        Transactions.Work<Optional<Hold>> take = prepareTake(target);
        for (AutoCloseable acquired; (acquired = lock.acquire()) != null; ) {
            AutoCloseable unlock = acquired;
            try {
                do {
                    fence = take.run().map(hold -> open(hold, unlock));
                    if (fence.isPresent()) {
                        return fence.get();
                    }
                    take = prepareTake(target);
                } while (isOwned.run());
            } finally {
                if (!fence.isPresent()) {
                    releaseQuietly(unlock);
                }
            }
        }
        throw new NotAcquiredException(target.name);
    }

    /** Reads a ticket, and returns its take. Call it before the lock is acquired or checked. Otherwise a former owner could displace its successor. */
    private Transactions.Work<Optional<Hold>> prepareTake(Fence.Target target) throws SQLException {
        if (fencing == Fencing.OFF) {
            Hold unfenced = guard.skipFence(target);
            return () -> Optional.of(unfenced);
        }
        String ticket = guard.ticket(target.name);
        return () -> guard.takeKey(target, ticket);
    }

    private Fence open(Hold hold, AutoCloseable unlock) {
        Surroundings surroundings = new Surroundings(hold, dataSource.managed);
        return new Fence(hold.claim, hold, hasFailed -> {
            boolean isIdle = hold.isIdle();
            try {
                release(hold, unlock);
            } finally {
                surroundings.keepClaim(isIdle);
            }
            if (isIdle && !hasFailed) {
                if (requiresCheck) {
                    throw new NothingCheckedException(hold.target.name);
                }
                hold.warnIfIdle();
            }
        });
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
