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

    private static final class Adapter implements DistributedLock {
        private final RLock lock;
        private final Duration timeout;
        private final Duration lease;

        Adapter(RLock lock, Duration timeout, Duration lease) {
            JdkLocks.rejectShared(lock);
            this.lock = lock;
            this.timeout = timeout;
            this.lease = lease;
        }

        @Override
        public boolean acquire() throws InterruptedException {
            if (timeout != null) {
                return lock.tryLock(timeout.toMillis(), lease.toMillis(), TimeUnit.MILLISECONDS);
            }
            lock.lockInterruptibly();
            return true;
        }

        @Override
        public boolean waits() {
            return timeout == null || timeout.toMillis() > 0;
        }

        @Override
        public boolean isOwned() {
            try {
                return lock.isHeldByCurrentThread();
            } catch (UnsupportedOperationException olderMultiLock) {
                return false;
            }
        }

        @Override
        public void release() {
            lock.unlock();
        }
    }
}
