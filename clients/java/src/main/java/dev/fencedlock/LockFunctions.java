package dev.fencedlock;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Checks a transaction on PostgreSQL. The shared {@code fencedlock.enter} must find the lock's own function, so that is called directly where it is known. */
final class LockFunctions {
    private static final int MAX_REMEMBERED = 10_000;
    /** The functions that have been seen, by URL and lock. */
    private static final Map<List<String>, String> KNOWN = new ConcurrentHashMap<>();

    private LockFunctions() {}

    static void enter(Connection connection, Set<String> claims) throws SQLException {
        String text = String.join("\n", claims);
        if (!Claims.isOneChecked(text)) {
            Transactions.execute(connection, Postgres.enter(claims));
            return;
        }

        String lock = text.substring(0, text.indexOf('='));
        List<String> place = Arrays.asList(connection.getMetaData().getURL(), lock);
        String function = KNOWN.get(place);
        if (function == null) {
            enterAndLearn(connection, claims, place, Postgres.enterFunctionOf(lock));
            return;
        }
        try {
            Transactions.execute(connection, Postgres.enterDirectly(claims, function));
        } catch (SQLException error) {
            if (Postgres.NO_GUARD.contains(error.getSQLState())) {
                KNOWN.remove(place);
            }
            throw error;
        }
    }

    private static void enterAndLearn(Connection connection, Set<String> claims, List<String> place, String function) throws SQLException {
        try (Statement statement = connection.createStatement(); ResultSet row = statement.executeQuery(Postgres.enterAndFind(claims, function))) {
            if (row.next() && row.getBoolean(2)) {
                if (KNOWN.size() >= MAX_REMEMBERED) {
                    KNOWN.clear();
                }
                KNOWN.put(place, function);
            }
        }
    }
}
