package dev.fencedlock;

import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.sql.SQLTransactionRollbackException;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Finds two transactions that each have written under the key that the other one wants (docs/development/design.md, The rule of a hold). */
final class KeyOrder {
    /** A transaction may have written under thousands of keys. Only its last ones count. */
    private static final int MAX_EARLIER_KEYS = 16;
    private static final int MAX_REMEMBERED = 10_000;
    private static final String SERIALIZATION_FAILURE = "40001";
    private static final Set<Order> ORDERS = ConcurrentHashMap.newKeySet();

    private record Order(Fence.Target first, Fence.Target second) {}

    private KeyOrder() {}

    /** The names of the database's locks that a take must get first. They are the same for both orders, and in all libraries. */
    static List<String> pairs(List<Hold> earlier, Fence.Target wanted) {
        return last(earlier)
            .filter(hold -> Claims.isChecked(hold.claim))
            .map(hold -> "fencedlock " + Stream.of(hold.target, wanted).map(KeyOrder::digest).sorted().collect(Collectors.joining()))
            .toList();
    }

    /** Remembers the order of these keys, and tells whether this process has used the opposite one. */
    static boolean reversesAnOrder(List<Hold> earlier, List<Fence.Target> wanted) {
        List<Order> orders = last(earlier)
            .flatMap(hold -> wanted.stream().filter(target -> !target.equals(hold.target)).map(target -> new Order(hold.target, target)))
            .toList();
        if (ORDERS.size() > MAX_REMEMBERED) {
            ORDERS.clear();
        }

        ORDERS.addAll(orders);
        return orders.stream().anyMatch(order -> ORDERS.contains(new Order(order.second, order.first)));
    }

    static SQLException crossed(String name) {
        return new SQLTransactionRollbackException("two transactions have written under keys of " + name
            + " in opposite orders: roll back and retry, or give each key its own transaction", SERIALIZATION_FAILURE);
    }

    static SQLException opposite(String name) {
        return new SQLNonTransientException(MustChange.PREFIX + "transactions write under keys of " + name
            + " in opposite orders: sort the keys, or give each key its own transaction");
    }

    private static Stream<Hold> last(List<Hold> holds) {
        return holds.stream().skip(Math.max(0, holds.size() - MAX_EARLIER_KEYS));
    }

    private static String digest(Fence.Target target) {
        return Hex.ofSha256(target.name() + "=" + target.key()).substring(0, 24);
    }
}
