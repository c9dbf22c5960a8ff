package dev.fencedlock;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** The databases that are known to have {@code fencedlock.enter}. A hold may also use others, which have no guard. */
final class CheckingDatabases {
    private static final Set<String> URLS = ConcurrentHashMap.newKeySet();

    private CheckingDatabases() {}

    /** From now on, a missing routine or privilege there is an error. */
    static void add(Connection connection) throws SQLException {
        URLS.add(String.valueOf(connection.getMetaData().getURL()));
    }

    /** Asks the server unless the answer is known to be yes, because a guard may be installed later. */
    static boolean contains(Connection connection, Transactions.Work<Boolean> hasEnter) throws SQLException {
        if (URLS.contains(String.valueOf(connection.getMetaData().getURL()))) {
            return true;
        }
        if (hasEnter.run()) {
            add(connection);
            return true;
        }
        Log.warnOnce("a hold uses a database in which its user cannot call fencedlock.enter, so those statements are not checked. "
            + "If it has the lock's guard, grant that user EXECUTE on fencedlock.*");
        return false;
    }
}
