package dev.fencedlock;

import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/** Takes the keys of one new hold. The thread keeps the claims of those that it already holds. */
final class Take {
    final String name;
    final List<Hold> running = new ArrayList<>();
    /** They are sorted, so that two workers meet at their first common key. */
    final List<Fence.Target> missing = new ArrayList<>();

    private final Guard guard;
    private final Fencing fencing;
    private final ManagedClaims managed;
    /** The earlier holds whose keys the caller's open transactions may have locked. */
    private List<Hold> earlier;
    private boolean isWaiting;
    private boolean isInTest;
    private volatile String ticket;

    Take(Guard guard, Fencing fencing, ManagedClaims managed, String name, Collection<String> keys) {
        if (keys.isEmpty()) {
            throw new IllegalArgumentException("the collection of keys of " + name + " is empty: pass at least one, or \"\" for a lock without keys");
        }
        this.guard = guard;
        this.fencing = fencing;
        this.managed = managed;
        this.name = name;

        for (String key : new TreeSet<>(keys)) {
            Fence.Target target = new Fence.Target(name, key);
            Fence.running(target).ifPresentOrElse(running::add, () -> missing.add(target));
        }
    }

    /** Also takes the keys that the thread holds, which voids its own claims. */
    Take withoutReentry() {
        running.forEach(hold -> missing.add(hold.target));
        running.clear();
        return this;
    }

    /** Call it before the lock is acquired. With a later ticket, a former owner could displace its successor. */
    Take prepare(boolean isWaitingLock) throws SQLException {
        isWaiting = isWaitingLock;
        isInTest = managed.isInTest();
        earlier = holdsOfOpenTransactions();
        checkEarlierHolds();

        if (fencing == Fencing.ON && !isWaiting && !missing.isEmpty()) {
            ticket = guard.ticket(name);
        }
        return this;
    }

    /**
     * Returns a hold for each missing key, or nothing if the guard has refused the ticket. The next attempt then has a new one, so the lock must be
     * acquired or checked again before it. Each take commits before the next begins, so takes cannot deadlock.
     */
    Optional<List<Hold>> attempt() throws SQLException {
        List<Hold> holds = new ArrayList<>();
        if (fencing == Fencing.OFF && !missing.isEmpty()) {
            Server server = guard.permitFencingOff(name);
            missing.forEach(target -> holds.add(Hold.unfenced(target, server)));
            return Optional.of(holds);
        }

        try {
            for (Fence.Target target : missing) {
                Optional<Hold> hold = takeKey(target);
                if (hold.isEmpty()) {
                    return Optional.empty();
                }
                holds.add(hold.get());
            }
            return Optional.of(holds);
        } finally {
            if (!holds.isEmpty() && holds.size() < missing.size()) {
                guard.endHold(holds, false);
            }
        }
    }

    private Optional<Hold> takeKey(Fence.Target target) throws SQLException {
        // A test may run in one transaction, for which a take would wait. Its next hold of the key keeps the claim.
        Optional<Hold> own = earlier.stream().filter(hold -> hold.target.equals(target)).reduce((_, later) -> later);
        if (own.isPresent() && own.get().servesTest()) {
            return own.map(Hold::again);
        }

        Guard.Answer answer = guard.beginHold(target, ticket, isWaiting, KeyOrder.pairs(earlier, target));
        return switch (answer.words()[0]) {
            case "taken" -> Optional.of(holdOf(target, answer));
            case "refused" -> {
                ticket = answer.words()[1];
                yield Optional.empty();
            }
            case "busy" -> throw new NotAcquiredException("a transaction of the previous hold of " + name + " is still open, so the key is busy");
            case "crossed" -> throw KeyOrder.crossed(name);
            default -> throw new SQLNonTransientException("the guard of " + name + " has answered \"" + answer.words()[0] + "\": upgrade this library");
        };
    }

    private Hold holdOf(Fence.Target target, Guard.Answer taken) {
        Hold hold = Hold.taken(target, taken.words()[3], taken.server(), guard, taken.words()[1], isInTest);
        // Where triggers demand the claim, a transaction that has read must keep its key, because it may still write after the hold.
        hold.defersReads = Claims.isChecked(hold.claim) && taken.words()[2].equals("optional");
        return hold;
    }

    /** Keys that the thread keeps holding are left out. */
    private List<Hold> holdsOfOpenTransactions() {
        Set<Hold> used = new LinkedHashSet<>();
        BorrowedConnections.ofThisThread().all().forEach(connection -> used.addAll(connection.sentHolds()));
        Optional.ofNullable(managed.find()).ifPresent(transaction -> used.addAll(transaction.sentHolds()));

        used.removeIf(hold -> Fence.running(hold.target).isPresent() && !missing.contains(hold.target));
        return new ArrayList<>(used);
    }

    private void checkEarlierHolds() throws SQLException {
        for (Hold hold : earlier) {
            if (missing.contains(hold.target)) {
                rejectSecondHold(hold);
            }
        }

        if (KeyOrder.reversesAnOrder(earlier, missing) && !earlier.getLast().isEnforced()) {
            MustChange.report(KeyOrder.opposite(name), false);
        }
    }

    /** A take would wait for the caller's own transaction. */
    private void rejectSecondHold(Hold hold) throws SQLException {
        SQLException error = new SQLNonTransientException(MustChange.PREFIX + "this open transaction has used an earlier hold of the same key of "
            + name + ", so a take would wait for it: commit before you hold the key again, or put one hold around the whole transaction");

        if (hold.claim.isEmpty() || Claims.isChecked(hold.claim) && !hold.isEnforced()) {
            MustChange.report(error, false);
        } else if (guard.isKeyLocked(hold)) {
            throw error;
        }
    }
}
