package dev.fencedlock;

import dev.fencedlock.internal.PendingLoss;
import java.sql.SQLException;
import java.util.Collection;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;

/** One acquisition of a key. A thread that re-enters it gets another {@link Fence} for the same hold. */
final class Hold {
    final Fence.Target target;
    /** Empty if fencing is off. */
    final String claim;
    /** Where the fence was taken. */
    final Server server;
    /** Asks the guard for its mode. */
    final BooleanSupplier isEnforced;
    /** The transactions that have used this hold, and have not ended. */
    final Set<Object> openTransactions = ConcurrentHashMap.newKeySet();
    /** True if a transaction need not be checked until it writes or commits. It is false again once the hold has ended. */
    volatile boolean defersReads;
    /** What the guard said at the end of the hold. */
    volatile ClaimState stateAtEnd = ClaimState.UNKNOWN;
    /** True if the application has retained the claim for writes that follow the hold. */
    volatile boolean isRetained;
    /** The transactions that can still send a statement with the claim after the hold. */
    private final Set<Object> keepers = ConcurrentHashMap.newKeySet();
    private final Transactions.Work<?> extension;
    private volatile boolean wasChecked;
    private volatile boolean isWarningDue;
    /** Only a test sets this. A real loss is known to the database alone. */
    private volatile boolean isLost;

    Hold(Fence.Target target, String claim, Server server, Transactions.Work<?> extension, BooleanSupplier isEnforced) {
        this.target = target;
        this.claim = claim;
        this.server = server;
        this.extension = extension;
        this.isEnforced = isEnforced;
    }

    /** A new hold with the same claim, which its transaction has checked already. */
    Hold again() {
        Hold again = new Hold(target, claim, server, extension, isEnforced);
        again.markChecked();
        return again;
    }

    /** True if the database has confirmed the claim at the end of the hold, and no trigger demands it. */
    boolean hasEndedCleanly() {
        return stateAtEnd == ClaimState.OPTIONAL;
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
            Log.warnOnce(NothingCheckedException.message(target.name));
        }
    }

    void extend() throws SQLException {
        extension.run();
    }

    /** Refuses a write under these holds if a test has made one of them lose ownership, or is waiting to do so. */
    static void refuseIfLost(Collection<Hold> holds) throws LostOwnershipException {
        for (Hold hold : holds) {
            hold.throwIfLost();
        }
        for (Hold hold : holds) {
            if (PendingLoss.consume(hold.target.name, hold.target.key)) {
                hold.isLost = true;
                hold.throwIfLost();
            }
        }
    }

    private void throwIfLost() throws LostOwnershipException {
        if (isLost) {
            throw new LostOwnershipException("a test made this hold of " + target.name + " lose ownership", null);
        }
    }
}
