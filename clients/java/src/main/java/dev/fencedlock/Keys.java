package dev.fencedlock;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.TreeSet;

/** The keys that a new hold asks for. The thread keeps the claims of those that it already holds. */
final class Keys {
    final String name;
    final List<Hold> running = new ArrayList<>();
    /** They are sorted, so that two workers meet at their first common key. */
    final List<Fence.Target> missing = new ArrayList<>();

    Keys(String name, Collection<String> keys) {
        if (keys.isEmpty()) {
            throw new IllegalArgumentException("the collection of keys of " + name + " is empty: pass at least one, or \"\" for a lock without keys");
        }
        this.name = name;
        for (String key : new TreeSet<>(keys)) {
            Fence.Target target = new Fence.Target(name, key);
            Optional<Hold> outer = Fence.running(target);
            if (outer.isPresent()) {
                running.add(outer.get());
            } else {
                missing.add(target);
            }
        }
    }

    /** A second fence with the same claims, if the thread already holds all keys. */
    Optional<Fence> reenter() {
        return missing.isEmpty() ? Optional.of(new Fence(running, hasFailed -> {})) : Optional.empty();
    }
}
