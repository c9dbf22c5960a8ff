package dev.fencedlock;

import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** Interrupts the thread that created it, unless that ends it in time. The wait stays on that thread, whose state may select a pool's target. */
final class TimeLimit {
    private static final ScheduledThreadPoolExecutor TIMER = newTimer();

    private final Thread thread = Thread.currentThread();
    private final Future<?> alarm;
    private boolean hasEnded;
    private boolean hasExpired;

    TimeLimit(int seconds) {
        alarm = TIMER.schedule(this::expire, seconds, TimeUnit.SECONDS);
    }

    /** Returns true if the time was up, and then clears the interrupt. It may be repeated. */
    synchronized boolean end() {
        if (!hasEnded && hasExpired) {
            Thread.interrupted();
        }
        hasEnded = true;
        alarm.cancel(false);
        return hasExpired;
    }

    private synchronized void expire() {
        if (!hasEnded) {
            hasExpired = true;
            thread.interrupt();
        }
    }

    /** Its thread ends when it is idle, so it does not outlive an application in a container. */
    static ScheduledThreadPoolExecutor newTimer() {
        ScheduledThreadPoolExecutor timer = new ScheduledThreadPoolExecutor(0, task -> {
            Thread daemon = new Thread(task, "fencedlock-timer");
            daemon.setDaemon(true);
            return daemon;
        });
        timer.setKeepAliveTime(10, TimeUnit.SECONDS);
        timer.setRemoveOnCancelPolicy(true);
        return timer;
    }
}
