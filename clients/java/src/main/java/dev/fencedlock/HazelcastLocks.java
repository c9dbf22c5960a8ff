package dev.fencedlock;

import com.hazelcast.cp.lock.FencedLock;
import java.time.Duration;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/** Adapts the locks of Hazelcast's CP Subsystem for {@link Fences#holdOrdered}. */
public final class HazelcastLocks {
    private HazelcastLocks() {}

    /** Waits for the lock without a limit. */
    public static OrderedLock of(FencedLock lock) {
        return new Adapter(lock, lock::lockAndGetFence);
    }

    /** Waits at most {@code wait}. */
    public static OrderedLock of(FencedLock lock, Duration wait) {
        return new Adapter(lock, () -> lock.tryLockAndGetFence(wait.toMillis(), TimeUnit.MILLISECONDS));
    }

    private record Adapter(FencedLock lock, LongSupplier lockAndGetFence) implements OrderedLock {
        @Override
        public OptionalLong acquire() {
            long token = lockAndGetFence.getAsLong();
            return token == FencedLock.INVALID_FENCE ? OptionalLong.empty() : OptionalLong.of(token);
        }

        @Override
        public void release() {
            lock.unlock();
        }
    }
}
