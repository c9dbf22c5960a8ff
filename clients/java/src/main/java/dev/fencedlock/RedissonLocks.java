package dev.fencedlock;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.redisson.api.RLock;

/** Adapts Redisson's locks for {@link Fences#hold}. It rejects a read lock. */
public final class RedissonLocks {
    /** The lease that asks Redisson's watchdog to renew a lock. */
    private static final Duration RENEWED = Duration.ofMillis(-1);

    private RedissonLocks() {}

    /** Waits for the lock without a limit. Redisson's watchdog renews it. */
    public static DistributedLock of(RLock lock) {
        return new Adapter(lock, null, null);
    }

    /** Waits at most {@code wait}. Redisson's watchdog renews the lock. */
    public static DistributedLock of(RLock lock, Duration wait) {
        return new Adapter(lock, wait, RENEWED);
    }

    /** Waits at most {@code wait}. The lock expires after {@code lease}. */
    public static DistributedLock of(RLock lock, Duration wait, Duration lease) {
        return new Adapter(lock, wait, lease);
    }

    private static final class Adapter extends JdkLocks.Adapter {
        private final RLock lock;
        private final Duration lease;

        Adapter(RLock lock, Duration timeout, Duration lease) {
            super(lock, timeout);
            this.lock = lock;
            this.lease = lease;
        }

        @Override
        boolean tryLock(long waitMillis) throws InterruptedException {
            return lock.tryLock(waitMillis, lease.toMillis(), TimeUnit.MILLISECONDS);
        }

        @Override
        public boolean isOwned() {
            try {
                return lock.isHeldByCurrentThread();
            } catch (UnsupportedOperationException olderMultiLock) {
                return false;
            }
        }
    }
}
