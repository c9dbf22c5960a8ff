package dev.fencedlock;

import java.sql.SQLException;
import java.util.List;
import java.util.Locale;

/** Ends one hold: it tells the guard, releases the lock, and decides which leftover work stays checked. */
final class HoldEnd implements Fence.Ending {
    private final String name;
    /** Empty for a re-entry. */
    private final List<Hold> holds;
    private final Surroundings surroundings;
    private final boolean requiresCheck;
    /** Null if the lock releases itself after its callback. Its caller then calls {@link #settle}. */
    private final AutoCloseable unlock;

    private volatile Fence.Outcome outcome = Fence.Outcome.FAILED;
    private volatile ClaimState state = ClaimState.UNKNOWN;
    private boolean refusesFormerOwners;

    HoldEnd(String name, List<Hold> holds, ManagedClaims managed, boolean requiresCheck, AutoCloseable unlock) {
        this.name = name;
        this.holds = holds;
        this.requiresCheck = requiresCheck;
        this.unlock = unlock;
        surroundings = new Surroundings(holds, managed);
    }

    @Override
    public void run(Fence.Outcome ofWork) {
        outcome = ofWork;
        // Each statement carries the claims of all keys.
        boolean isIdle = !holds.isEmpty() && holds.getFirst().isIdle();

        Exception unreleased = null;
        RuntimeException unchecked = null;
        try {
            finishWork(isIdle);
        } catch (RuntimeException error) {
            unchecked = error;
        } finally {
            if (unlock != null) {
                unreleased = release(unlock);
                settle(unreleased == null);
            }
        }

        throwIfFailed(unchecked, unreleased);
        if (isIdle && outcome != Fence.Outcome.FAILED) {
            if (requiresCheck) {
                throw new NothingCheckedException(NothingCheckedException.message(name));
            }
            holds.getFirst().warnIfIdle();
        }
    }

    /** A lock that could not be released may have expired. */
    @Override
    public void settle(boolean isReleased) {
        if (!isReleased || !state.isCurrent()) {
            surroundings.keepLostClaim();
        } else if (state == ClaimState.OPTIONAL) {
            holds.forEach(hold -> hold.cleanOutcome = outcome);
        }
    }

    /** Returns the lock's error, or null. */
    static Exception release(AutoCloseable unlock) {
        try {
            unlock.close();
            return null;
        } catch (Exception error) {
            if (error instanceof InterruptedException) {
                Thread.currentThread().interrupt();
            }
            return error;
        }
    }

    /** Precedes the release, because a healthy successor makes the claims stale too. */
    private void finishWork(boolean isIdle) {
        if (holds.isEmpty()) {
            return;
        }
        boolean hasDeferredReads = holds.getFirst().defersReads;
        holds.forEach(hold -> hold.defersReads = false);
        state = tellGuard();
        surroundings.keepClaim(isIdle);

        if (hasDeferredReads && state.isCurrent() && outcome != Fence.Outcome.FAILED) {
            try {
                surroundings.lockKeysOfUnsentWork();
            } catch (SQLException error) {
                state = ClaimState.UNKNOWN;
                throw new IllegalStateException("the check of the open transaction has failed, so roll it back: " + error.getMessage(), error);
            }
        }
    }

    private ClaimState tellGuard() {
        Hold first = holds.getFirst();
        boolean isLostInTest = holds.stream().anyMatch(Hold::isLost);
        // The guard of an ordered token does not tell how a hold has ended.
        ClaimState told = first.claim.isEmpty() ? ClaimState.OPTIONAL : ClaimState.REQUIRED;

        if (first.hasKey()) {
            // An interrupt would keep the call from getting its connection.
            boolean wasInterrupted = Thread.interrupted();
            String[] words = first.guard.endHold(holds, outcome != Fence.Outcome.FAILED && !isLostInTest).words();
            if (wasInterrupted) {
                Thread.currentThread().interrupt();
            }

            Hold.warnIfRemoved(name, words[0]);
            refusesFormerOwners = words[0].equals(Guard.ENFORCED) || words[0].equals(Guard.TESTING);
            told = ClaimState.valueOf(words[1].toUpperCase(Locale.ROOT));
        }
        return isLostInTest ? ClaimState.UNKNOWN : told;
    }

    private void throwIfFailed(RuntimeException unchecked, Exception unreleased) {
        if (state == ClaimState.LOST) {
            String message = "the hold of " + name + " was lost before it ended. "
                + "What it has committed stands, and a write that bypassed the library was not fenced";
            if (refusesFormerOwners) {
                throw new UncheckedLostOwnershipException(new LostOwnershipException(message, unreleased));
            }
            Log.warn(message);
        }

        if (unreleased != null) {
            RuntimeException error = unreleased instanceof RuntimeException own
                ? own
                : new IllegalStateException("the lock of " + name + " was not released: " + unreleased, unreleased);
            if (unchecked != null) {
                error.addSuppressed(unchecked);
            }
            throw error;
        }
        if (unchecked != null) {
            throw unchecked;
        }
    }
}
