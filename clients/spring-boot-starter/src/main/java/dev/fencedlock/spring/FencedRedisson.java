package dev.fencedlock.spring;

import dev.fencedlock.Fence;
import dev.fencedlock.RedissonLocks;
import java.time.Duration;
import java.util.Collection;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;

/**
 * Holds the locks of the application's {@code RedissonClient}, with their fences. A lock's name is its key in the FencedLock.
 *
 * <pre>{@code
 * try (var fence = locks.hold("report:" + id)) {
 *     rebuild(id);
 * }
 * }</pre>
 *
 * <p>A busy lock throws {@link dev.fencedlock.NotAcquiredException}, and a failed take a {@link org.springframework.dao.DataAccessException}.
 */
public class FencedRedisson {
    private final Holds holds;
    private final RedissonClient redisson;

    FencedRedisson(Holds holds, RedissonClient redisson) {
        this.holds = holds;
        this.redisson = redisson;
    }

    /** Waits for the lock without a limit. Redisson's watchdog renews it. */
    public Fence hold(String name) {
        return holds.hold(name, RedissonLocks.of(redisson.getLock(name)));
    }

    /** Waits at most {@code wait}. Redisson's watchdog renews the lock. */
    public Fence hold(String name, Duration wait) {
        return holds.hold(name, RedissonLocks.of(redisson.getLock(name), wait));
    }

    /** Waits at most {@code wait}. The lock expires after {@code lease}. */
    public Fence hold(String name, Duration wait, Duration lease) {
        return holds.hold(name, RedissonLocks.of(redisson.getLock(name), wait, lease));
    }

    /** Like {@link #hold(String)}, for the multi-lock of these names. */
    public Fence hold(Collection<String> names) {
        return holds.hold(names, RedissonLocks.of(multiLock(names)));
    }

    /** Like {@link #hold(String, Duration)}, for the multi-lock of these names. */
    public Fence hold(Collection<String> names, Duration wait) {
        return holds.hold(names, RedissonLocks.of(multiLock(names), wait));
    }

    /** Like {@link #hold(String, Duration, Duration)}, for the multi-lock of these names. */
    public Fence hold(Collection<String> names, Duration wait, Duration lease) {
        return holds.hold(names, RedissonLocks.of(multiLock(names), wait, lease));
    }

    private RLock multiLock(Collection<String> names) {
        return redisson.getMultiLock(names.stream().distinct().sorted().map(redisson::getLock).toArray(RLock[]::new));
    }
}
