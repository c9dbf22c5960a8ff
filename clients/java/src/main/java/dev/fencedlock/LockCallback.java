package dev.fencedlock;

import java.sql.SQLException;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;

/** One call of a {@link CallbackLock}. Its callback takes the fence, and runs the task at most once. */
final class LockCallback<T> {
    /** Empty if another worker's take came first. */
    private final Transactions.Work<Optional<Fence>> take;
    private final Task<T, ?> task;
    private final AtomicBoolean isSpent = new AtomicBoolean();
    private volatile boolean hasEnded;
    private volatile boolean wasOvertaken;
    private volatile Throwable failure;
    private volatile T result;
    private volatile Fence opened;

    LockCallback(Transactions.Work<Optional<Fence>> take, Task<T, ?> task) {
        this.take = take;
        this.task = task;
    }

    /** Returns false if the task has not run because the ticket was outdated. */
    <E extends Exception> boolean runUnder(CallbackLock<E> lock, String name) throws E, SQLException, InterruptedException {
        Thread caller = Thread.currentThread();
        Runnable here = this::runOnce;
        Runnable elsewhere = Fence.inherit(here);
        boolean wasCalled;
        boolean isReleased = false;
        try {
            lock.run(() -> (Thread.currentThread() == caller ? here : elsewhere).run());
            isReleased = true;
        } catch (Exception error) {
            if (wasOvertaken) {
                // No work has run, and the take is often refused because the lock has expired.
                if (error instanceof InterruptedException) {
                    Thread.currentThread().interrupt();
                }
                Log.warn("the lock was not released: " + error);
                return false;
            }

            isReleased = error == failure;
            // The lock may translate an unchecked exception, as it does without a hold. It must not hide a refusal, and expects no checked exception.
            if (failure == null || failure == error || failure instanceof RuntimeException && !LostOwnershipException.isCauseOf(failure)) {
                throw error;
            }
            if (error.getCause() != failure) {
                failure.addSuppressed(error);
            }
        } finally {
            wasCalled = isSpent.getAndSet(true);
            if (opened != null) {
                opened.ending.settle(isReleased);
            }
        }

        if (!wasCalled) {
            throw NotAcquiredException.ofLock(name);
        }
        if (!hasEnded) {
            throw new IllegalStateException("the lock of " + name + " returned while its callback was running: make it wait for the callback");
        }
        if (failure != null) {
            throw Unchecked.rethrow(failure);
        }
        return !wasOvertaken;
    }

    T result() {
        return result;
    }

    private void runOnce() {
        if (isSpent.getAndSet(true)) {
            throw Unchecked.rethrow(failure != null ? failure : new IllegalStateException("a lock must run its callback once, before it returns"));
        }
        try {
            Optional<Fence> fence = take.run();
            wasOvertaken = fence.isEmpty();
            opened = fence.orElse(null);
            result = wasOvertaken ? null : opened.closeAfter(task);
        } catch (Exception | Error error) {
            failure = error;
            throw Unchecked.rethrow(error);
        } finally {
            hasEnded = true;
        }
    }
}
