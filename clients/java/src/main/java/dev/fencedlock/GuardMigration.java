package dev.fencedlock;

import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.Statement;
import java.util.Scanner;

/**
 * Installs or upgrades the guard of a lock on PostgreSQL, as the owner of the database. It is safe to repeat and to run concurrently. It never
 * downgrades a guard, and leaves an operator's guard alone. As a repeatable migration of Flyway:
 *
 * <pre>{@code
 * public class R__FencedLock extends BaseJavaMigration {
 *     public Integer getChecksum() {
 *         return GuardMigration.sql("prod/report").hashCode();
 *     }
 *
 *     public void migrate(Context context) throws SQLException {
 *         GuardMigration.install(context.getConnection(), "prod/report");
 *     }
 * }
 * }</pre>
 */
public final class GuardMigration {
    private GuardMigration() {}

    /** Returns the one statement that installs the guard of the lock {@code name} (namespace/name). */
    public static String sql(String name) {
        return sql(name, "");
    }

    /** Like {@link #sql(String)}. {@code workerRole} is a further role that may take keys, or "". */
    public static String sql(String name, String workerRole) {
        try (Scanner template = new Scanner(GuardMigration.class.getResourceAsStream("guard.sql"), StandardCharsets.UTF_8)) {
            return template.useDelimiter("\\A").next().replace("@lock@", Hex.ofText(name)).replace("@worker_role@", Hex.ofText(workerRole));
        }
    }

    /**
     * Runs {@link #sql(String)} in the connection's transaction, if it has one. On a database that cannot have a guard, such as H2, it does nothing.
     *
     * @throws SQLFeatureNotSupportedException on MySQL and MariaDB
     */
    public static void install(Connection connection, String name) throws SQLException {
        install(connection, name, "");
    }

    /** Like {@link #install(Connection, String)}. {@code workerRole} is a further role that may take keys, or "". */
    public static void install(Connection connection, String name, String workerRole) throws SQLException {
        Server server = Server.of(connection);
        if (server == Server.MYSQL) {
            throw new SQLFeatureNotSupportedException("only PostgreSQL's guard is a migration: on MySQL and MariaDB, the operator or "
                + "`fencedlock guard install-for-tests` installs the guard of " + name);
        }

        if (server == Server.POSTGRES) {
            try (Statement statement = connection.createStatement()) {
                statement.execute(sql(name, workerRole));
            }
        }
    }
}
