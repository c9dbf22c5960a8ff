package dev.fencedlock;

import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.Set;

/** The holds under which a statement runs. It is immutable. */
final class Scope {
    static final Scope NONE = new Scope(null, Set.of());

    /** Identifies the thread, or the propagated task, that opened the fences. Null outside any fence. */
    final Object context;
    /** The outermost first. */
    final Set<Hold> holds;
    /** With fencing off, a hold has none. */
    final Set<String> claims = new LinkedHashSet<>();

    Scope(Object context, Collection<Hold> holds) {
        this.context = context;
        this.holds = new LinkedHashSet<>(holds);
        holds.forEach(hold -> claims.add(hold.claim));
        claims.remove("");
    }

    boolean isEmpty() {
        return holds.isEmpty();
    }

    /** True if each transaction must begin with {@code fencedlock.enter}. */
    boolean hasCheckedClaim() {
        return claims.stream().anyMatch(Claims::isChecked);
    }

    /** True if the check of each claim can wait for the transaction's first write or its commit. */
    boolean defersReads() {
        return holds.stream().allMatch(hold -> hold.claim.isEmpty() || hold.defersReads);
    }

    /** False if the guards of all checked claims only observe, or serve tests. */
    boolean isEnforced() {
        return holds.stream().anyMatch(hold -> Claims.isChecked(hold.claim) && hold.isEnforced());
    }

    /** The holds with fencing off. */
    Set<Hold> unfencedHolds() {
        Set<Hold> unfenced = new LinkedHashSet<>(holds);
        unfenced.removeIf(hold -> !hold.claim.isEmpty());
        return unfenced;
    }

    /** The holds of both, in the context of the other one. */
    Scope plus(Scope other) {
        if (other.holds.containsAll(holds)) {
            return other;
        }
        Set<Hold> union = new LinkedHashSet<>(holds);
        union.addAll(other.holds);
        return new Scope(other.context, union);
    }

    /** Records that the guard can check a statement under these claims. */
    void markChecked() {
        holds.forEach(Hold::markChecked);
    }
}
