package dev.fencedlock;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;

/** The claims that a transaction keeps until it ends, whichever thread sends its next statement. */
final class OpenTransaction {
    private static final class Kept {
        final Hold hold;
        final Object context;
        /** True if every statement carries the claim. */
        boolean isBinding;
        boolean wasSent;
        /** True if the transaction has read under the claim without a check. Its first write or its commit checks it. */
        boolean wasRead;
        /** True if an ORM may still flush changes from the hold into the transaction. */
        boolean hasChanges;

        Kept(Hold hold, Object context) {
            this.hold = hold;
            this.context = context;
        }

        /** True if the rest of the transaction is none of the hold's work. */
        boolean isOver() {
            return !wasSent && hold.hasReleasedTransactions() && !hasChanges;
        }
    }

    private final Map<String, Kept> claims = new LinkedHashMap<>();
    /** The holds under which rows were added to a batch. */
    private final Set<Hold> batchedHolds = new HashSet<>();
    /** True if it has run a statement in a hold, which with fencing off has no claim. */
    private boolean hasSeenHold;
    private boolean isMixed;
    /** Null before its first statement. */
    private Set<String> firstClaims;

    /** All further statements carry these claims, as in a transaction that begins inside their fences. */
    synchronized void bind(Scope scope) {
        keep(scope);
        scope.claims.forEach(claim -> claims.get(claim).isBinding = true);
    }

    /** The transaction has sent nothing inside these fences, but an ORM may still flush their work. Its writes carry their claims. */
    synchronized void surround(Scope scope) {
        keep(scope);
    }

    /** An ORM may have changes from these holds, so the transaction keeps their claims even after a clean end. */
    synchronized void noteChanges(Set<Hold> holds) {
        claims.values().forEach(kept -> kept.hasChanges |= holds.contains(kept.hold));
    }

    synchronized void addToBatch(Set<Hold> holds) {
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
        return own.defersReads() && claims.values().stream().allMatch(kept -> !kept.wasSent && kept.hold.defersReads);
    }

    /** Records a read that is not checked yet, and returns its claims. */
    synchronized Scope read(Scope own) {
        keep(own);
        claims.forEach((claim, kept) -> kept.wasRead |= kept.isBinding || own.claims.contains(claim));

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
        return new Scope(null, claims.values().stream().filter(isIncluded).map(kept -> kept.hold).toList());
    }

    /** Returns the claims of the next statement, unless that is a {@link #read}. */
    synchronized Scope use(Scope own, BooleanSupplier isWrite) {
        removeIf(Kept::isOver);
        hasSeenHold |= !own.isEmpty();
        Set<String> earlier = sentClaims();
        keep(own);
        boolean addsUnsent = claims.entrySet().stream().anyMatch(entry -> !entry.getValue().wasSent && !own.claims.contains(entry.getKey()))
            && isWrite.getAsBoolean();

        List<Hold> holds = new ArrayList<>(own.holds);
        claims.forEach((claim, kept) -> {
            // A thread that goes on to another hold has finished the work of its earlier one. A checked claim must still keep its key locked.
            boolean isFinished = own.context != null && own.context == kept.context && !(kept.wasSent && Claims.isChecked(claim));
            if (own.claims.contains(claim) || kept.isBinding || kept.wasRead || !isFinished && (kept.wasSent || addsUnsent)) {
                kept.wasSent = true;
                holds.add(kept.hold);
            }
        });

        Scope scope = new Scope(own.context, holds);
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
        return claims.values().stream().filter(kept -> kept.wasSent && kept.hold.target != null).map(kept -> kept.hold).toList();
    }

    synchronized boolean hasClaims() {
        return !claims.isEmpty();
    }

    synchronized boolean isUsed() {
        return hasSeenHold || !batchedHolds.isEmpty() || !claims.isEmpty();
    }

    synchronized void end() {
        hasSeenHold = false;
        batchedHolds.clear();
        claims.values().forEach(kept -> kept.hold.stopKeepingFor(this));
        claims.clear();
        isMixed = false;
        firstClaims = null;
    }

    private void keep(Scope scope) {
        // The take of a later hold has outdated an earlier claim of its key, under which nothing was sent.
        removeIf(kept -> !kept.wasSent && !kept.wasRead && isReplaced(kept, scope));
        for (Hold hold : scope.holds) {
            if (!hold.claim.isEmpty() && !claims.containsKey(hold.claim)) {
                claims.put(hold.claim, new Kept(hold, scope.context));
                hold.keepFor(this);
            }
        }
    }

    private void removeIf(Predicate<Kept> condition) {
        for (Iterator<Kept> each = claims.values().iterator(); each.hasNext(); ) {
            Kept kept = each.next();
            if (condition.test(kept)) {
                each.remove();
                kept.hold.stopKeepingFor(this);
            }
        }
    }

    private static boolean isReplaced(Kept kept, Scope scope) {
        return kept.hold.target != null && kept.context == scope.context && !scope.holds.contains(kept.hold)
            && scope.holds.stream().anyMatch(hold -> kept.hold.target.equals(hold.target));
    }
}
