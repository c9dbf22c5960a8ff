package dev.fencedlock;

import java.sql.SQLException;
import java.time.Duration;
import java.util.Collection;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import javax.sql.DataSource;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;

/** Fences the tasks of a ShedLock provider. The name of each ShedLock lock is a key of one FencedLock. Make this the outermost provider. */
public final class FencedLockProvider implements LockProvider {
    /** The key whose lock this thread is acquiring. */
    private static final ThreadLocal<Fence.Target> ACQUIRING = new ThreadLocal<>();

    private final String name;
    private final Fences fences;
    private final LockProvider provider;
    private final Set<String> unfencedTasks;

    /** {@code name} is the FencedLock's namespace/name, and {@code dataSource} the {@link FencedDataSource} that the tasks write to. */
    public FencedLockProvider(String name, DataSource dataSource, LockProvider provider) {
        this(name, new Fences(dataSource), provider);
    }

    /** Uses the database and the {@link Fencing} of {@code fences}. */
    public FencedLockProvider(String name, Fences fences, LockProvider provider) {
        this(name, fences, provider, Set.of());
    }

    private FencedLockProvider(String name, Fences fences, LockProvider provider, Set<String> unfencedTasks) {
        this.name = name;
        this.fences = fences;
        this.provider = provider;
        this.unfencedTasks = unfencedTasks;
    }

    /** Returns a copy under which the tasks with these ShedLock names get only their lock, and no fence. A task that runs DDL on MySQL needs that. */
    public FencedLockProvider except(Collection<String> tasks) {
        return new FencedLockProvider(name, fences, provider, new HashSet<>(tasks));
    }

    @Override
    public Optional<SimpleLock> lock(LockConfiguration configuration) {
        if (unfencedTasks.contains(configuration.getName())) {
            return provider.lock(configuration);
        }

        Fence.Target target = new Fence.Target(name, configuration.getName());
        if (target.equals(ACQUIRING.get())) {
            // An outer provider takes this fence. A take here would outdate its ticket on every attempt.
            return provider.lock(configuration);
        }

        Acquisition acquisition = new Acquisition(configuration);
        try {
            acquisition.fence = fences.hold(name, configuration.getName(), acquisition);
            return Optional.of(acquisition);
        } catch (NotAcquiredException busy) {
            return Optional.empty();
        } catch (SQLException error) {
            throw new LockException("the fence of " + name + " was not taken: " + error.getMessage(), error);
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
            throw new LockException(error);
        }
    }

    private final class Acquisition implements DistributedLock, SimpleLock {
        private final LockConfiguration configuration;
        private volatile SimpleLock held;
        private Fence fence;

        Acquisition(LockConfiguration configuration) {
            this.configuration = configuration;
        }

        @Override
        public boolean acquire() {
            Fence.Target outer = ACQUIRING.get();
            ACQUIRING.set(new Fence.Target(name, configuration.getName()));
            try {
                held = provider.lock(configuration).orElse(null);
            } finally {
                ACQUIRING.set(outer);
            }
            return held != null;
        }

        @Override
        public void release() {
            held.unlock();
        }

        /** ShedLock calls this in a finally block, where an exception would replace that of the task. */
        @Override
        public void unlock() {
            try {
                fence.close();
            } catch (UncheckedLostOwnershipException lost) {
                // With a further cause, the provider's own unlock has thrown too.
                if (fence.isComplete() || lost.getCause().getCause() != null) {
                    throw lost;
                }
                Log.warn(lost.getMessage());
            }
        }

        /** The task keeps its claim. */
        @Override
        public Optional<SimpleLock> extend(Duration lockAtMostFor, Duration lockAtLeastFor) {
            return held.extend(lockAtMostFor, lockAtLeastFor).map(extended -> {
                held = extended;
                return this;
            });
        }
    }
}
