package dev.fencedlock;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** The databases that are known to have the routine that checks a lock's claims. A hold may also use others, which have no guard for it. */
final class KnownGuards {
    private static final int MAX_REMEMBERED = 10_000;
    private static final Set<Place> PLACES = ConcurrentHashMap.newKeySet();

    private record Place(String url, String lock) {}

    private KnownGuards() {}

    /** From now on, a missing routine or privilege there is an error. */
    static void add(Connection connection, String lock) throws SQLException {
        if (PLACES.size() >= MAX_REMEMBERED) {
            PLACES.clear();
        }
        PLACES.add(place(connection, lock));
    }

    static void remove(Connection connection, String lock) throws SQLException {
        PLACES.remove(place(connection, lock));
    }

    /** Asks the server unless the answer is known to be yes, because a guard may be installed later. */
    static boolean contains(Connection connection, String lock, Transactions.Work<Boolean> hasEnter) throws SQLException {
        if (PLACES.contains(place(connection, lock))) {
            return true;
        }

        boolean isFound = hasEnter.run();
        if (isFound) {
            add(connection, lock);
        }
        return isFound;
    }

    /** On MySQL, one routine checks all locks. */
    private static Place place(Connection connection, String lock) throws SQLException {
        return new Place(connection.getMetaData().getURL(), Server.of(connection) == Server.MYSQL ? "" : lock);
    }
}
