package dev.fencedlock;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;

/** Adapts a distributed {@link Lock}, such as one from Spring Integration's {@code LockRegistry}, for {@link Fences#hold}. It rejects a read lock. */
public final class JdkLocks {
    private static final List<String> SHARED_LOCKS = List.of(
        "java.util.concurrent.locks.ReentrantReadWriteLock$ReadLock", "java.util.concurrent.locks.StampedLock$ReadLockView", "org.redisson.RedissonReadLock");

    private JdkLocks() {}

    /** Waits for the lock without a limit. */
    public static DistributedLock of(Lock lock) {
        return new Adapter(lock, null);
    }

    /** Waits at most {@code wait}. */
    public static DistributedLock of(Lock lock, Duration wait) {
        return new Adapter(lock, wait);
    }

    private static void rejectShared(Lock lock) {
        for (Class<?> type = lock.getClass(); type != null; type = type.getSuperclass()) {
            if (SHARED_LOCKS.contains(type.getName())) {
                throw new IllegalArgumentException("a shared lock has several owners at once, so it cannot be fenced: use it without a hold");
            }
        }
    }

    static class Adapter implements DistributedLock {
        private final Lock lock;
        private final Duration timeout;

        Adapter(Lock lock, Duration timeout) {
            rejectShared(lock);
            this.lock = lock;
            this.timeout = timeout;
        }

        @Override
        public boolean acquire() throws InterruptedException {
            if (timeout != null) {
                return tryLock(timeout.toMillis());
            }
            lock.lockInterruptibly();
            return true;
        }

        boolean tryLock(long waitMillis) throws InterruptedException {
            return lock.tryLock(waitMillis, TimeUnit.MILLISECONDS);
        }

        @Override
        public boolean waits() {
            return timeout == null || timeout.toMillis() > 0;
        }

        @Override
        public void release() {
            lock.unlock();
        }
    }
}
