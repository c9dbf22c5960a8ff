import dev.fencedlock.CallbackLock;
import dev.fencedlock.CloseableLock;
import dev.fencedlock.Fence;
import dev.fencedlock.FencedDataSource;
import dev.fencedlock.FencedLockProvider;
import dev.fencedlock.Fences;
import dev.fencedlock.JdkLocks;
import dev.fencedlock.LostOwnershipException;
import dev.fencedlock.RedissonLocks;
import dev.fencedlock.UncheckedLostOwnershipException;
import dev.fencedlock.Waiting;
import java.io.IOException;
import java.sql.Connection;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.concurrent.locks.StampedLock;
import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockingTaskExecutor;
import org.redisson.api.RReadWriteLock;
import org.springframework.jdbc.datasource.DelegatingDataSource;

/** How each of Java's forms of a hold ends, and which locks wait or are shared. */
public final class EndingCases extends Cases {
    private final List<String> events = new ArrayList<>();

    public void onlyACompletedBlockReleasesItsTasks() throws Exception {
        Fence completed = hold(key);
        Step followUp = inheritedWrite("follow-up");
        completed.complete();
        completed.close();

        Fence unknown = hold(key);
        Step abandoned = inheritedWrite("abandoned");
        unknown.close();

        takeOver(key);
        followUp.run();
        assertLost(abandoned);
        assertRows("follow-up");
    }

    public void aBlockThatIsNotCompletedReleasesTheTransactionAroundIt() throws Exception {
        Connection around = begin(dataSource);
        Fence fence = hold(key);
        execute(around, "select 1");
        fence.close();

        takeOver(key);
        execute(around, insert("after"));
        around.commit();
        assertRows("after");
    }

    public void aCallbackReleasesItsTasksOnlyIfTheWorkAndTheReleaseSucceed() throws Exception {
        List<Step> tasks = new ArrayList<>();
        fences.hold(LOCK, key, Runnable::run, () -> tasks.add(inheritedWrite("follow-up")));
        assertThrows(IOException.class, () -> fences.hold(LOCK, key, Runnable::run, () -> {
            tasks.add(inheritedWrite("of failed work"));
            throw new IOException("the work's own");
        }));
        assertThrows(IllegalMonitorStateException.class, () -> fences.hold(LOCK, key, work -> {
            work.run();
            throw new IllegalMonitorStateException("expired");
        }, () -> tasks.add(inheritedWrite("of an expired lock"))));

        takeOver(key);
        tasks.get(0).run();
        assertLost(tasks.get(1));
        assertLost(tasks.get(2));
        assertRows("follow-up");
    }

    public void aLossHasTheLocksErrorAsItsCauseAndHidesNoErrorOfTheWork() throws Exception {
        RuntimeException expired = new IllegalMonitorStateException("expired");
        Fence fence = fences.hold(LOCK, key, () -> () -> {
            throw expired;
        });
        takeOver(key);
        Throwable lost = assertThrows(UncheckedLostOwnershipException.class, fence::close).getCause();
        assertEquals(LostOwnershipException.class, lost.getClass());
        assertEquals(expired, lost.getCause());

        IOException own = assertThrows(IOException.class, () -> fences.hold(LOCK, key, Runnable::run, () -> {
            takeOver(key);
            throw new IOException("the work's own");
        }));
        assertEquals(true, LostOwnershipException.isCauseOf(own.getSuppressed()[0]));
    }

    public void underShedLockALossHidesNoErrorOfTheTask() throws Exception {
        LockingTaskExecutor executor = new DefaultLockingTaskExecutor(new FencedLockProvider(LOCK, fences, configuration -> Optional.of(() -> {})));
        LockConfiguration configuration = new LockConfiguration(Instant.now(), key, Worker.LEASE, Duration.ZERO);

        assertThrows(ArithmeticException.class, () -> executor.executeWithLock(unchecked(() -> {
            takeOver(key);
            throw new ArithmeticException("the task's own");
        }), configuration));
        assertLost(() -> executor.executeWithLock(unchecked(() -> {
            takeOver(key);
            Fence.current().get().complete();
        }), configuration));
    }

    public void anInterruptedHoldFreesItsKeyAndKeepsTheInterrupt() throws Exception {
        Fence fence = hold(key);
        Thread.currentThread().interrupt();
        fence.close();
        assertEquals(true, Thread.interrupted());

        fences.hold(LOCK, key, Waiting.of(this::acquire)).close();
        assertEquals(List.of("acquired"), events);
    }

    public void anEndOutsideATransactionReleasesTheLockAlthoughThePoolIsFull() throws Exception {
        pool.setConnectionTimeout(0);
        Fences ofOtherPool = new Fences(new FencedDataSource(new DelegatingDataSource(pool) {
            @Override
            public boolean isWrapperFor(Class<?> type) {
                return false;
            }
        }));

        start(() -> {
            Fence fence = ofOtherPool.hold(LOCK, key, () -> () -> events.add("released"));
            for (int count = 0; count < pool.getMaximumPoolSize(); count++) {
                closeLater(pool.getConnection());
            }
            fence.close();
            return null;
        }).get(30, TimeUnit.SECONDS);
        assertEquals(List.of("released"), events);
    }

    public void aCallbackLockThatHasExpiredBeforeItsTakeIsAcquiredAgain() throws Exception {
        CallbackLock<Exception> lock = work -> {
            boolean hasExpired = events.isEmpty();
            events.add("locked");
            if (hasExpired) {
                takeOver(key);
            }
            work.run();
            if (hasExpired) {
                throw new IllegalMonitorStateException("expired");
            }
        };

        fences.hold(LOCK, key, lock, () -> events.add("task"));
        assertEquals(List.of("locked", "locked", "task"), events);
    }

    public void aFutureInheritsTheHoldAndItsPoolsThreadDoesNot() throws Exception {
        ExecutorService threads = closeLater(Fence.inheriting(Executors.newSingleThreadExecutor()));
        Fence fence = hold(key);
        CompletableFuture.runAsync(write("first stage"), threads).thenRunAsync(write("second stage"), threads).join();
        takeOver(key);
        assertLost(CompletableFuture.runAsync(write("stale"), threads)::join);
        assertLost(fence::close);

        CompletableFuture.runAsync(write("web"), threads).join();
        assertRows("first stage " + fence.claim(), "second stage " + fence.claim(), "web");
    }

    public void aDeclaredFunctionIsAcquiredOnceAfterASuccessorsHold() throws Exception {
        CloseableLock<Exception> closeable = () -> {
            takeOver(key);
            return acquire();
        };
        CallbackLock<Exception> callback = work -> {
            closeable.acquire();
            work.run();
        };

        fences.hold(LOCK, key, Waiting.of(closeable)).close();
        fences.hold(LOCK, key, Waiting.of(callback), () -> events.add("task"));
        assertEquals(List.of("acquired", "acquired", "task"), events);
    }

    public void anAdapterWaitsUnlessItOnlyTries() throws Exception {
        Lock lock = new ReentrantLock();
        assertEquals(true, JdkLocks.of(lock).waits());
        assertEquals(true, JdkLocks.of(lock, Duration.ofSeconds(1)).waits());
        assertEquals(false, JdkLocks.of(lock, Duration.ZERO).waits());

        assertEquals(true, RedissonLocks.of(Worker.Redis.CLIENT.getFairLock(key)).waits());
        assertEquals(true, RedissonLocks.of(Worker.Redis.CLIENT.getLock(key), Duration.ofSeconds(1), Worker.LEASE).waits());
        assertEquals(false, RedissonLocks.of(Worker.Redis.CLIENT.getLock(key), Duration.ZERO, Worker.LEASE).waits());
    }

    public void aReadLockIsRejectedAndItsWriteLockIsNot() throws Exception {
        RReadWriteLock redisson = Worker.Redis.CLIENT.getReadWriteLock(key);
        for (Lock shared : List.of(new ReentrantReadWriteLock().readLock(), new StampedLock().asReadLock(), redisson.readLock())) {
            assertContains("a shared lock has several owners", assertThrows(IllegalArgumentException.class, () -> JdkLocks.of(shared)));
        }
        assertContains("a shared lock has several owners", assertThrows(IllegalArgumentException.class, () -> RedissonLocks.of(redisson.readLock())));

        for (Lock exclusive : List.of(new ReentrantReadWriteLock().writeLock(), new StampedLock().asWriteLock(), redisson.writeLock())) {
            fences.hold(LOCK, key, JdkLocks.of(exclusive)).close();
        }
    }

    private AutoCloseable acquire() {
        events.add("acquired");
        return () -> {};
    }

    private Runnable write(String note) {
        return unchecked(() -> execute(dataSource, insert(note)));
    }

    /** The result runs a task that inherits the current holds. */
    private Step inheritedWrite(String note) {
        FutureTask<String> task = new FutureTask<>(() -> execute(dataSource, insert(note)));
        Runnable inheriting = Fence.inherit(task);
        return () -> {
            onAnotherThread(inheriting::run);
            task.get();
        };
    }
}
