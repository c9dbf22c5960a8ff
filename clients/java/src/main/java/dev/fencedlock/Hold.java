package dev.fencedlock;

import dev.fencedlock.internal.PendingLoss;
import java.sql.SQLException;
import java.util.Collection;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** One claim: the acquisition of a key, or a claim that was obtained elsewhere. A thread that re-enters it gets another {@link Fence} for the same hold. */
final class Hold {
    /** The FencedLock's namespace/name. */
    final String lock;
    /** Null for a claim that was obtained elsewhere. */
    final Fence.Target target;
    /** Empty if fencing is off. */
    final String claim;
    /** True if a database without the lock's guard must not run its statements. */
    final boolean isForwarded;
    /** Where the fence was taken. */
    final Server server;
    /** Null unless this process has taken the fence. */
    final Guard guard;
    /** The guard's mode at the take. Null unless it has issued the claim for a key. */
    private final String mode;
    private final boolean isInTest;

    /** True if a transaction need not be checked until it writes or commits. It is false again once the hold has ended. */
    volatile boolean defersReads;
    /** The outcome of the work, once the database has confirmed a claim that no trigger demands, and the lock was released. */
    volatile Fence.Outcome cleanOutcome;
    /** True if the application has retained the claim for writes that follow the hold. */
    volatile boolean isRetained;
    volatile boolean allowsProcedures;

    /** The transactions that can still send a statement with the claim after the hold. */
    private final Set<Object> keepers = ConcurrentHashMap.newKeySet();
    private volatile boolean wasChecked;
    private volatile boolean isWarningDue;
    /** Only a test sets this. A real loss is known to the database alone. */
    private volatile boolean isLost;

    private Hold(Fence.Target target, String claim, boolean isForwarded, Server server, Guard guard, String mode, boolean isInTest) {
        lock = target == null ? claim.substring(0, claim.indexOf('=')) : target.name();
        this.target = target;
        this.claim = claim;
        this.isForwarded = isForwarded;
        this.server = server;
        this.guard = guard;
        this.mode = mode;
        this.isInTest = isInTest;
    }

    static Hold taken(Fence.Target target, String claim, Server server, Guard guard, String mode, boolean isInTest) {
        warnIfRemoved(target.name(), mode);
        return new Hold(target, claim, false, server, guard, mode, isInTest);
    }

    static Hold ordered(Fence.Target target, String claim, Guard guard) {
        return new Hold(target, claim, false, Server.POSTGRES, guard, null, false);
    }

    static Hold unfenced(Fence.Target target, Server server) {
        return new Hold(target, "", false, server, null, null, false);
    }

    static Hold fromElsewhere(String claim, boolean isForwarded) {
        return new Hold(null, claim, isForwarded, null, null, null, false);
    }

    /** A new hold with the same claim, which its transaction has checked already. */
    Hold again() {
        Hold again = taken(target, claim, server, guard, mode, isInTest);
        again.markChecked();
        return again;
    }

    static void warnIfRemoved(String lock, String mode) {
        if (Guard.REMOVED.equals(mode)) {
            Log.warnOnce(removedGuard(lock));
        }
    }

    static String removedGuard(String lock) {
        return "the guard of " + lock + " was removed, so its holds are not fenced";
    }

    boolean hasKey() {
        return mode != null;
    }

    boolean isOfRemovedGuard() {
        return Guard.REMOVED.equals(mode);
    }

    boolean servesTest() {
        return isInTest || Guard.TESTING.equals(mode);
    }

    /** Whether code that must change is rejected. A guard that did not enforce at the take is asked again, because it can begin to at any time. */
    boolean isEnforced() {
        if (guard == null) {
            return !claim.isEmpty();
        }
        return !isInTest && (Guard.ENFORCED.equals(mode) || guard.isEnforced(lock));
    }

    /** True if a task that has inherited the hold may go on without its claim. */
    boolean hasEndedCleanly() {
        return cleanOutcome == Fence.Outcome.SUCCEEDED;
    }

    /** True if a transaction without work of the hold may go on without its claim. A failure that the hold has not seen reaches that transaction. */
    boolean hasReleasedTransactions() {
        return hasEndedCleanly() || cleanOutcome == Fence.Outcome.UNKNOWN;
    }

    /** True if a test has made it lose ownership. */
    boolean isLost() {
        return isLost;
    }

    void markChecked() {
        wasChecked = true;
    }

    /** True if it has a claim, and no statement has carried it. */
    boolean isIdle() {
        return !claim.isEmpty() && !wasChecked;
    }

    void keepFor(Object transaction) {
        keepers.add(transaction);
    }

    void stopKeepingFor(Object transaction) {
        keepers.remove(transaction);
        warnIfDue();
    }

    /** Logs the warning once no transaction can send a statement with the claim any more, unless one has. */
    void warnIfIdle() {
        isWarningDue = true;
        warnIfDue();
    }

    private void warnIfDue() {
        if (isWarningDue && isIdle() && keepers.isEmpty()) {
            Log.warnOnce(NothingCheckedException.message(lock));
        }
    }

    void extend() throws SQLException {
        if (guard != null) {
            guard.extend(this);
        }
    }

    /** Refuses a write under these holds if a test has made one of them lose ownership, or is waiting to do so. */
    static void refuseIfLost(Collection<Hold> holds) throws LostOwnershipException {
        for (Hold hold : holds) {
            hold.throwIfLost();
        }
        for (Hold hold : holds) {
            if (hold.target != null && PendingLoss.consume(hold.lock, hold.target.key())) {
                hold.isLost = true;
                hold.throwIfLost();
            }
        }
    }

    private void throwIfLost() throws LostOwnershipException {
        if (isLost) {
            throw new LostOwnershipException("a test made this hold of " + lock + " lose ownership", null);
        }
    }
}
