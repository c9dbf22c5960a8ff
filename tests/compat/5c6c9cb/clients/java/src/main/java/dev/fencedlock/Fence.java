package dev.fencedlock;

import java.sql.SQLException;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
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

    record Target(String name, String key) {}

    private final String claim;
    /** This and {@link #target} are null for a claim that was obtained elsewhere. */
    private final Fences fences;
    private final Target target;
    private final Runnable release;
    private final Thread owner = Thread.currentThread();
    /** Kept so that another thread can close this fence. */
    private final List<Fence> siblings = CURRENT.get();
    private final AtomicBoolean closed = new AtomicBoolean();

    Fence(String claim, Fences fences, Target target, Runnable release) {
        this.claim = claim;
        this.fences = fences;
        this.target = target;
        this.release = release;
        siblings.add(this);
    }

    /** Uses a claim that was obtained elsewhere, such as from a {@link LeaseGrant}. */
    public static Fence of(String claim) {
        if (!claim.contains("=")) {
            throw new IllegalArgumentException("\"" + claim + "\" is not a claim: expected namespace/lock=epoch@holder");
        }
        return new Fence(claim, null, null, () -> {});
    }

    /** This thread's innermost fence, for code such as a ShedLock task that did not open it. */
    public static Optional<Fence> current() {
        return CURRENT.get().stream().reduce((outer, inner) -> inner);
    }

    /** Binds this thread's claims to a task for another thread. It keeps them after the hold has ended, so its late writes are checked too. */
    public static <T> Callable<T> propagate(Callable<T> task) {
        var captured = List.copyOf(CURRENT.get());
        return () -> {
            var previous = CURRENT.get();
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
        var captured = List.copyOf(CURRENT.get());
        return () -> {
            var previous = CURRENT.get();
            CURRENT.set(new CopyOnWriteArrayList<>(captured));
            try {
                task.run();
            } finally {
                CURRENT.set(previous);
            }
        };
    }

    /** Returns {@code namespace/lock=epoch@holder}. */
    public String claim() {
        return claim;
    }

    /** Restarts the key's {@code keyRetention}, or throws {@link LostOwnershipException}. It does not extend the application's lock. */
    public void extend() throws SQLException {
        if (fences == null) {
            throw new IllegalStateException("only a fence from Fences.hold has a key to extend");
        }
        fences.query(Postgres.EXTEND_KEY, target.name(), claim);
    }

    /** Removes the claim from its thread, then releases the application's lock. */
    @Override
    public void close() {
        if (!closed.getAndSet(true)) {
            siblings.remove(this);
            release.run();
        }
    }

    /** A second fence with the same claim, if this thread already holds the target. */
    static Optional<Fence> reenter(Target target) {
        return CURRENT.get().stream()
            .filter(outer -> target.equals(outer.target) && outer.owner == Thread.currentThread() && !outer.closed.get())
            .findFirst()
            .map(outer -> new Fence(outer.claim, outer.fences, target, () -> {}));
    }

    /** This thread's claims. A new hold replaces a propagated one for the same key only if that has ended. */
    static Set<String> claims() {
        var active = new ArrayList<Fence>();
        for (var fence : CURRENT.get()) {
            active.removeIf(other -> other.closed.get() && other.target != null && other.target.equals(fence.target));
            active.add(fence);
        }
        var claims = new LinkedHashSet<String>();
        if (!PROCESS_CLAIM.isEmpty()) {
            claims.add(PROCESS_CLAIM);
        }
        active.forEach(fence -> claims.add(fence.claim));
        return claims;
    }
}
