package dev.fencedlock;

import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.Set;

/** The claims under which a statement runs, and the holds that they come from. It is immutable. */
final class Scope {
    static final Scope NONE = new Scope(null, Collections.emptySet(), Collections.emptySet());

    /** Identifies the thread, or the propagated task, that opened the fences. Null outside any fence. */
    final Object context;
    final Set<String> claims;
    /** The outermost first. With fencing off, a hold has no claim. */
    final Set<Hold> holds;

    Scope(Object context, Set<String> claims, Set<Hold> holds) {
        this.context = context;
        this.claims = claims;
        this.holds = holds;
    }

    boolean isEmpty() {
        return claims.isEmpty() && holds.isEmpty();
    }

    /** True if each transaction must begin with {@code fencedlock.enter}. */
    boolean hasCheckedClaim() {
        return claims.stream().anyMatch(Claims::isChecked);
    }

    /** True if the check of each claim can wait for the transaction's first write or its commit. */
    boolean defersReads() {
        return claims.stream().map(this::holdOf).allMatch(hold -> hold != null && hold.defersReads);
    }

    /** False if the guards of all checked claims only observe, or serve tests. It asks the database each time, because they can begin to enforce at any time. */
    boolean isEnforced() {
        return claims.stream().filter(Claims::isChecked).map(this::holdOf).anyMatch(hold -> hold == null || hold.isEnforced.getAsBoolean());
    }

    /** The holds with fencing off. */
    Set<Hold> unfencedHolds() {
        Set<Hold> unfenced = new LinkedHashSet<>(holds);
        unfenced.removeIf(hold -> !hold.claim.isEmpty());
        return unfenced;
    }

    /** The claims and holds of both, in the context of the other one. */
    Scope plus(Scope other) {
        if (other.claims.containsAll(claims) && other.holds.containsAll(holds)) {
            return other;
        }
        return new Scope(other.context, union(claims, other.claims), union(holds, other.holds));
    }

    /** Null for a claim that was obtained elsewhere. */
    Hold holdOf(String claim) {
        return holds.stream().filter(hold -> hold.claim.equals(claim)).findFirst().orElse(null);
    }

    /** Records that the guard can check a statement under these claims. */
    void markChecked() {
        holds.forEach(Hold::markChecked);
    }

    private static <T> Set<T> union(Set<T> first, Set<T> second) {
        Set<T> union = new LinkedHashSet<>(first);
        union.addAll(second);
        return union;
    }
}
