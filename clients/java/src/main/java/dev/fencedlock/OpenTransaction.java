package dev.fencedlock;

import java.util.HashSet;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/** The claims that a transaction keeps until it ends, whichever thread sends its next statement. */
final class OpenTransaction {
    private static final class Kept {
        /** Null for a claim that was obtained elsewhere. */
        final Hold hold;
        final Object context;
        final boolean beganTransaction;
        boolean wasSent;
        /** True if the transaction has read under the claim without a check. Its first write or its commit checks it. */
        boolean wasRead;
        /** True if an ORM may still flush changes from the hold into the transaction. */
        boolean hasChanges;

        Kept(Hold hold, Object context, boolean beganTransaction) {
            this.hold = hold;
            this.context = context;
            this.beganTransaction = beganTransaction;
        }

        /** True if the rest of the transaction is none of the hold's work. */
        boolean isOver() {
            return !wasSent && hold != null && hold.hasEndedCleanly() && !hasChanges;
        }
    }

    private final Map<String, Kept> claims = new LinkedHashMap<>();
    private final Set<Hold> usedHolds = new HashSet<>();
    /** The holds under which rows were added to a batch. */
    private final Set<Hold> batchedHolds = new HashSet<>();
    private boolean isMixed;
    /** Null before its first statement. */
    private Set<String> firstClaims;

    /** The transaction begins inside these fences, so all its statements carry their claims. */
    synchronized void begin(Scope scope) {
        keep(scope, true);
    }

    /** The transaction has sent nothing inside these fences, but an ORM may still flush their work. Its writes carry their claims. */
    synchronized void surround(Scope scope) {
        keep(scope, false);
    }

    /** An ORM may have changes from these holds, so the transaction keeps their claims even after a clean end. */
    synchronized void noteChanges(Set<Hold> holds) {
        claims.values().forEach(kept -> kept.hasChanges |= holds.contains(kept.hold));
    }

    synchronized void addToBatch(Set<Hold> holds) {
        involve(holds);
        batchedHolds.addAll(holds);
    }

    /** True if it has not sent the claim of one of these holds, but will: for a batch, or for an ORM's changes. */
    synchronized boolean hasUnsentWork(Set<Hold> holds, boolean isChangeCertain) {
        return holds.stream().anyMatch(hold -> {
            Kept kept = claims.get(hold.claim);
            boolean wasSent = kept != null && kept.wasSent;
            return !wasSent && (batchedHolds.contains(hold) || kept != null && kept.hasChanges && (kept.wasRead || isChangeCertain));
        });
    }

    /** True if it has not written under a claim, and the check of each claim can wait. */
    synchronized boolean defersRead(Scope own) {
        removeIf(Kept::isOver);
        return own.defersReads() && claims.values().stream().allMatch(kept -> !kept.wasSent && kept.hold != null && kept.hold.defersReads);
    }

    /** Records a read that is not checked yet, and returns its claims. */
    synchronized Scope read(Scope own) {
        involve(own.holds);
        keep(own, false);
        claims.forEach((claim, kept) -> kept.wasRead |= kept.beganTransaction || own.claims.contains(claim));

        Scope scope = scopeOf(kept -> kept.wasRead);
        if (firstClaims == null) {
            firstClaims = scope.claims;
        }
        return scope;
    }

    /** The claims that must be checked before the commit. There are none unless it has read without a check. */
    synchronized Scope claimsToCheck() {
        removeIf(Kept::isOver);
        return claims.values().stream().anyMatch(kept -> kept.wasRead) ? scopeOf(kept -> kept.wasRead || kept.wasSent) : Scope.NONE;
    }

    private Scope scopeOf(Predicate<Kept> isIncluded) {
        Scope scope = new Scope(null, new LinkedHashSet<>(), new LinkedHashSet<>());
        claims.forEach((claim, kept) -> {
            if (isIncluded.test(kept)) {
                scope.claims.add(claim);
                if (kept.hold != null) {
                    scope.holds.add(kept.hold);
                }
            }
        });
        return scope;
    }

    /** The transaction has work of these holds, so it must learn if their locks have expired. */
    private void involve(Set<Hold> holds) {
        usedHolds.addAll(holds);
        holds.forEach(hold -> hold.openTransactions.add(this));
    }

    /** Returns the claims of the next statement, unless that is a {@link #read}. */
    synchronized Scope use(Scope own, BooleanSupplier isWrite) {
        removeIf(Kept::isOver);
        involve(own.holds);
        Set<String> earlier = sentClaims();
        keep(own, false);
        boolean addsUnsent = claims.entrySet().stream().anyMatch(entry -> !entry.getValue().wasSent && !own.claims.contains(entry.getKey()))
            && isWrite.getAsBoolean();
        Scope scope = new Scope(own.context, new LinkedHashSet<>(own.claims), new LinkedHashSet<>(own.holds));
        claims.forEach((claim, kept) -> {
            // A thread that goes on to another hold has finished the work of its earlier one. A checked claim must still keep its key locked.
            boolean isFinished = own.context != null && own.context == kept.context && !(kept.wasSent && Claims.isChecked(claim));
            if (own.claims.contains(claim) || kept.beganTransaction || kept.wasRead || !isFinished && (kept.wasSent || addsUnsent)) {
                kept.wasSent = true;
                scope.claims.add(claim);
                if (kept.hold != null) {
                    scope.holds.add(kept.hold);
                }
            }
        });
        isMixed |= !earlier.isEmpty() && !earlier.equals(scope.claims);
        if (firstClaims == null) {
            firstClaims = scope.claims;
        }
        return scope;
    }

    /** True if its first statement had this claim, so that its snapshot cannot be older than the take. */
    synchronized boolean startedUnder(String claim) {
        return firstClaims != null && firstClaims.contains(claim);
    }

    /** The claims of its statements if those had different ones, so that the server may have only some of them. Otherwise none. */
    synchronized Set<String> claimsToRestore() {
        return isMixed ? sentClaims() : new HashSet<>();
    }

    synchronized Set<String> sentClaims() {
        Set<String> sent = new LinkedHashSet<>(claims.keySet());
        sent.removeIf(claim -> !claims.get(claim).wasSent);
        return sent;
    }

    synchronized List<Hold> sentHolds() {
        return claims.values().stream().filter(kept -> kept.wasSent && kept.hold != null).map(kept -> kept.hold).collect(Collectors.toList());
    }

    synchronized boolean hasClaims() {
        return !claims.isEmpty();
    }

    synchronized boolean isUsed() {
        return !(usedHolds.isEmpty() && claims.isEmpty());
    }

    synchronized void end() {
        usedHolds.forEach(hold -> hold.openTransactions.remove(this));
        usedHolds.clear();
        batchedHolds.clear();
        claims.values().forEach(this::forget);
        claims.clear();
        isMixed = false;
        firstClaims = null;
    }

    private void keep(Scope scope, boolean beganTransaction) {
        // The take of a later hold has outdated an earlier claim of its key, under which nothing was sent.
        removeIf(kept -> !kept.wasSent && !kept.wasRead && isReplaced(kept, scope));
        for (String claim : scope.claims) {
            if (!claims.containsKey(claim)) {
                Hold hold = scope.holdOf(claim);
                claims.put(claim, new Kept(hold, scope.context, beganTransaction));
                if (hold != null) {
                    hold.keepFor(this);
                }
            }
        }
    }

    private void removeIf(Predicate<Kept> condition) {
        for (Iterator<Kept> each = claims.values().iterator(); each.hasNext(); ) {
            Kept kept = each.next();
            if (condition.test(kept)) {
                each.remove();
                forget(kept);
            }
        }
    }

    private static boolean isReplaced(Kept kept, Scope scope) {
        return kept.hold != null && kept.context == scope.context && !scope.holds.contains(kept.hold)
            && scope.holds.stream().anyMatch(hold -> hold.target.equals(kept.hold.target));
    }

    private void forget(Kept kept) {
        if (kept.hold != null) {
            kept.hold.stopKeepingFor(this);
        }
    }
}
