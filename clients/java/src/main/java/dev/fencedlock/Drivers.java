package dev.fencedlock;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.Collections;
import java.util.Map;
import java.util.WeakHashMap;

/** What the drivers know about their sessions, and JDBC does not show. It uses reflection, because the library depends on no driver. */
final class Drivers {
    /** The bits of MySQL's server status. */
    private static final int IN_TRANSACTION = 1;
    private static final int AUTOCOMMIT = 2;

    private static final Class<?> POSTGRES = ClassPath.find("org.postgresql.PGConnection");
    private static final Class<?> MARIADB = ClassPath.find("org.mariadb.jdbc.Connection");
    private static final Class<?> MYSQL = ClassPath.find("com.mysql.cj.jdbc.JdbcConnection");
    /** By the driver's own connection. */
    private static final Map<Object, Boolean> IS_DIRECT = Collections.synchronizedMap(new WeakHashMap<>());

    private Drivers() {}

    /** True if the login has returned the ID of PostgreSQL's process. A pooler invents one. Each connection asks {@code serversId} once. */
    static boolean isDirect(Connection connection, Transactions.Work<String> serversId) throws SQLException {
        Object driver = read(connection, POSTGRES);
        Object loginsId = read(connection, POSTGRES, "getBackendPID");
        if (loginsId == null) {
            return false;
        }

        if (!IS_DIRECT.containsKey(driver)) {
            IS_DIRECT.put(driver, loginsId.toString().equals(serversId.run()));
        }
        return IS_DIRECT.get(driver);
    }

    /** True if MySQL's last answer shows autocommit mode without a transaction. After an error, neither driver reports both. */
    static boolean isOutsideTransaction(Connection connection) {
        return (serverStatus(connection) & (IN_TRANSACTION | AUTOCOMMIT)) == AUTOCOMMIT;
    }

    /** Only a hint, because a driver guesses after an error. */
    static boolean seemsInTransaction(Connection connection) {
        return (serverStatus(connection) & IN_TRANSACTION) != 0;
    }

    static boolean isOfHikari(Connection connection) {
        return connection.getClass().getName().startsWith("com.zaxxer.hikari.");
    }

    /** Zero if it is unknown. */
    private static int serverStatus(Connection connection) {
        Object status = read(connection, MARIADB, "getContext", "getServerStatus");
        if (status == null) {
            status = read(connection, MYSQL, "getSession", "getServerSession", "getStatusFlags");
        }
        return status instanceof Integer flags ? flags : 0;
    }

    /** Follows the getters from the driver's own connection. Null if the driver is another one, or its version lacks them. */
    private static Object read(Connection connection, Class<?> driver, String... getters) {
        try {
            if (driver == null || !connection.isWrapperFor(driver)) {
                return null;
            }
            Object value = connection.unwrap(driver);
            for (String getter : getters) {
                value = value.getClass().getMethod(getter).invoke(value);
            }
            return value;
        } catch (SQLException | ReflectiveOperationException | RuntimeException hidden) {
            return null;
        }
    }
}
