import dev.fencedlock.Fence;
import dev.fencedlock.RedissonLocks;
import dev.fencedlock.Waiting;
import java.sql.SQLException;
import java.util.concurrent.Callable;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinWorkerThread;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;

/** Holds on virtual threads, and on the threads of a ForkJoinPool. */
public final class ThreadCases extends Cases {
    private static final int DEADLINE_SECONDS = 30;

    public void aVirtualThreadKeepsItsClaimAndItsLock() throws Exception {
        var lock = Worker.Redis.CLIENT.getLock(key);

        onVirtualThread(() -> {
            var fence = fences.hold(LOCK, key, RedissonLocks.of(lock));
            execute(dataSource, insert("owner"));
            takeOver(key);
            assertLost(() -> execute(dataSource, insert("stale")));
            assertLost(fence::close);

            execute(dataSource, insert("web"));
            assertRows("owner " + fence.claim(), "web");
        });
        assertEquals(false, lock.isLocked());
    }

    public void aVirtualThreadInheritsAHoldOnlyThroughTheLibrary() throws Exception {
        var threads = closeLater(Fence.inheriting(Executors.newVirtualThreadPerTaskExecutor()));
        var fence = hold(key);
        threads.submit(() -> execute(dataSource, insert("inherited"))).get();
        onVirtualThread(() -> execute(dataSource, insert("plain")));

        takeOver(key);
        assertLost(threads.submit(() -> execute(dataSource, insert("stale")))::get);
        assertRows("inherited " + fence.claim(), "plain");
    }

    public void virtualThreadsThatShareCarriersAndAPoolSendOnlyTheirOwnClaims() throws Exception {
        Callable<Boolean> writesItsOwnClaim = () -> {
            var own = key + Thread.currentThread().threadId();
            try (var fence = fences.hold(LOCK, own, FREE)) {
                execute(dataSource, insert(own));
                return fence.claim().equals(execute(dataSource, "select claim from items where note = '" + own + "'"));
            }
        };

        try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            for (var result : IntStream.range(0, 40).mapToObj(_ -> threads.submit(writesItsOwnClaim)).toList()) {
                assertEquals(true, result.get());
            }
        }
    }

    /** Unlike a platform thread, a virtual one closes the socket on which it waits when it is interrupted. */
    public void anInterruptedVirtualThreadCommitsNothingAndFreesItsKey() throws Exception {
        var wait = isPostgres() ? "select pg_advisory_lock(hashtext('" + key + "'))" : "select get_lock('" + key + "', 600)";

        try (var blocker = unpooled().getConnection()) {
            execute(blocker, wait);
            onVirtualThread(() -> {
                var fence = hold(key);
                var connection = begin(dataSource);
                execute(connection, insert("interrupted"));

                Thread.currentThread().interrupt();
                assertThrows(SQLException.class, () -> execute(connection, wait));
                assertThrows(SQLException.class, connection::commit);
                connection.close();
                fence.close();
                assertEquals(true, Thread.interrupted());
            });
        }

        // The server ends the transaction only when its statement has ended.
        takeOver(key);
        try (var next = fences.hold(LOCK, key, Waiting.of(FREE))) {
            execute(dataSource, insert("next"));
            assertRows("next " + next.claim());
        }
    }

    /** The common pool, which is the default of CompletableFuture, clears them too. */
    public void aLostHoldFindsItsTransactionAfterThePoolHasClearedItsThreadLocals() throws Exception {
        var thread = closeLater(new ForkJoinPool(1, owner -> new ForkJoinWorkerThread(null, owner, false) {}, null, false));
        var marker = new ThreadLocal<Boolean>();
        var around = callOn(thread, () -> {
            marker.set(true);
            return begin(dataSource);
        });
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(DEADLINE_SECONDS);
        while (callOn(thread, marker::get) != null) {
            assertEquals(true, System.nanoTime() - deadline < 0);
        }

        callOn(thread, () -> {
            execute(around, "select 1");
            var fence = hold(key);
            takeOver(key);
            assertLost(fence::close);
            assertLost(() -> execute(around, insert("stale")));
            return null;
        });
    }

    /** That pool never terminates, so its own {@code close} does not wait. */
    public void closingAViewOfTheCommonPoolReturns() throws Exception {
        var view = Fence.inheriting(ForkJoinPool.commonPool());
        onVirtualThread(view::close);
        assertEquals("still running", callOn(view, () -> "still running"));
    }

    private static void onVirtualThread(Step step) throws Exception {
        callOn(Thread::startVirtualThread, () -> {
            step.run();
            return null;
        });
    }

    /** A ForkJoinTask could run on the thread that waits for it. */
    private static <T> T callOn(Executor executor, Callable<T> work) throws Exception {
        var task = new FutureTask<>(work);
        executor.execute(task);
        return task.get(DEADLINE_SECONDS, TimeUnit.SECONDS);
    }
}
