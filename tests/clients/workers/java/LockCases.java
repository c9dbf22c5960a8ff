import dev.fencedlock.CallbackLock;
import dev.fencedlock.Fence;
import dev.fencedlock.FencedDataSource;
import dev.fencedlock.Fences;
import dev.fencedlock.LostOwnershipException;
import dev.fencedlock.NotAcquiredException;
import dev.fencedlock.NothingCheckedException;
import dev.fencedlock.UncheckedLostOwnershipException;
import java.io.IOException;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.ReentrantLock;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import javax.sql.DataSource;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

/** The forms of lock that a hold accepts, and holds in which no statement is checked. */
public final class LockCases extends Cases {
    private final List<String> events = new CopyOnWriteArrayList<>();

    public void anUnlockFunctionIsALock() throws Exception {
        ReentrantLock lock = new ReentrantLock();
        String claim;
        try (Fence fence = fences.hold(LOCK, key, () -> lock.tryLock() ? lock::unlock : null)) {
            claim = fence.claim();
            assertThrows(NotAcquiredException.class, () -> onAnotherThread(() -> fences.hold(LOCK, key, () -> lock.tryLock() ? lock::unlock : null)));
            execute(dataSource, insert("held"));
            takeOver(key);
            assertLost(() -> execute(dataSource, insert("stale")));
            assertThrows(UncheckedLostOwnershipException.class, fence::close);
        }
        assertEquals(false, lock.isLocked());
        assertRows("held " + claim);
    }

    public void aCallbackMayLockSeveralKeys() throws Exception {
        assertLost(() -> fences.hold(LOCK, List.of("0" + key, key), Runnable::run, () -> {
            takeOver(key);
            return execute(dataSource, insert("stale"));
        }));
        assertThrows(IllegalArgumentException.class, () -> fences.hold(LOCK, new ArrayList<>(), FREE));
        assertRows();
    }

    /** The pool waits forever, as several do by default. */
    public void aHoldInsideATransactionFailsIfAnotherPoolStaysFull() throws Exception {
        Semaphore free = new Semaphore(1);
        DataSource other = new FencedDataSource(new DriverManagerDataSource(url) {
            @Override
            public Connection getConnection() throws SQLException {
                try {
                    free.acquire();
                } catch (InterruptedException error) {
                    Thread.currentThread().interrupt();
                    throw new SQLException(error);
                }
                return super.getConnection();
            }
        });
        Connection connection = begin(other);
        fences = new Fences(other);
        assertContains("Fences.takeWith", assertThrows(SQLException.class, () -> hold(key)));
        assertEquals(false, Thread.currentThread().isInterrupted());
        free.release(2);
        Fence fence = hold(key);
        execute(connection, insert("held"));
        connection.commit();
        assertRows("held " + fence.claim());
    }

    public void aCloseableLockIsAcquiredAgainAfterALateTake() throws Exception {
        Fence fence = fences.hold(LOCK, key, () -> {
            if (events.isEmpty()) {
                takeOver(key);
            }
            events.add("acquired");
            return () -> events.add("released");
        });
        execute(dataSource, insert("held"));
        fence.close();
        assertEquals(List.of("acquired", "released", "acquired", "released"), events);
        assertRows("held " + fence.claim());
    }

    public void aCallbackRunsItsTaskOnceAfterALateTake() throws Exception {
        CallbackLock<Exception> lock = work -> {
            if (events.isEmpty()) {
                takeOver(key);
            }
            events.add("locked");
            onAnotherThread(work::run);
        };
        String outer = hold(key + "2").claim();
        String claim = fences.hold(LOCK, key, lock, () -> {
            events.add("task");
            fences.hold(LOCK, key, lock, () -> execute(dataSource, insert("re-entered")));
            return Fence.current().get().claim();
        });
        assertEquals(List.of("locked", "locked", "task", "locked"), events);
        assertRows("re-entered " + outer + "\n" + claim);
    }

    /** The catch clauses compile only if the holds declare the lock's own exception. */
    public void theLocksOwnExceptionsReachTheCaller() throws Exception {
        try {
            fences.hold(LOCK, key, this::timeOut);
        } catch (TimeoutException busy) {
            events.add("closeable");
        }
        try {
            fences.hold(LOCK, key, work -> timeOut(), () -> events.add("task"));
        } catch (TimeoutException busy) {
            events.add("callback");
        }
        assertEquals(List.of("closeable", "callback"), events);
        assertThrows(IllegalMonitorStateException.class, () -> fences.hold(LOCK, key, work -> {
            work.run();
            throw new IllegalMonitorStateException("expired");
        }, () -> execute(dataSource, "select 1")));
    }

    public void aCallbackThatIsNotRunMeansABusyLock() throws Exception {
        List<Runnable> queued = new ArrayList<>();
        assertThrows(NotAcquiredException.class, () -> fences.hold(LOCK, key, queued::add, () -> events.add("task")));
        assertThrows(IllegalStateException.class, queued.get(0)::run);
        assertEquals(0, events.size());
    }

    public void aCallbackLockCannotHideOrRepeatAFailedTask() throws Exception {
        CallbackLock<RuntimeException> retrying = work -> {
            for (int attempt = 0; attempt < 2; attempt++) {
                assertThrows(Exception.class, work::run);
            }
        };
        CallbackLock<RuntimeException> wrapping = work -> {
            throw new UnsupportedOperationException(assertThrows(Exception.class, work::run));
        };
        for (CallbackLock<RuntimeException> lock : List.of(retrying, wrapping)) {
            assertThrows(LostOwnershipException.class, () -> fences.hold(LOCK, key, lock, () -> {
                events.add("task");
                takeOver(key);
                return execute(dataSource, insert("stale"));
            }));
        }
        assertEquals(List.of("task", "task"), events);
        assertRows();
    }

    public void requireCheckFailsAHoldThatUsedAnotherPool() throws Exception {
        fences = fences.requireCheck();
        Fence idle = fences.hold(LOCK, key, () -> () -> events.add("released"));
        execute(pool, "select 1");
        assertContains("no statement was checked in the hold of " + LOCK, assertThrows(NothingCheckedException.class, idle::close));
        assertEquals(List.of("released"), events);
        assertThrows(NothingCheckedException.class, () -> fences.hold(LOCK, key, Runnable::run, () -> null));
        assertThrows(IOException.class, () -> fences.hold(LOCK, key, Runnable::run, LockCases::fail));

        Fence used = hold(key);
        onAnotherThread(Fence.propagate(() -> execute(dataSource, "select 1"))::call);
        used.close();
    }

    /** The warning appears once per process, so only the last hold may cause it. */
    public void inANewProcessTheWarningWaitsForTheFlush() throws Exception {
        Logger.getLogger("dev.fencedlock").addHandler(new Handler() {
            @Override
            public void publish(LogRecord entry) {
                events.add(entry.getMessage());
            }

            @Override
            public void flush() {}

            @Override
            public void close() {}
        });
        assertThrows(IOException.class, () -> fences.hold(LOCK, key, Runnable::run, LockCases::fail));
        Connection flushing = begin(dataSource);
        hold(key).close();
        execute(flushing, insert("flushed late"));
        flushing.commit();

        Connection empty = begin(dataSource);
        hold(key).close();
        assertEquals(0, events.size());
        empty.commit();
        assertContains("no statement was checked in the hold of " + LOCK, events);
    }

    private AutoCloseable timeOut() throws TimeoutException {
        throw new TimeoutException("busy");
    }

    private static Object fail() throws IOException {
        throw new IOException("the task's own");
    }
}
