package dev.fencedlock;

import java.sql.Connection;
import java.sql.SQLException;

/** The kinds of database that the library tells apart. */
enum Server {
    POSTGRES,
    MYSQL,
    /** It cannot have a guard, so the library sends it no SQL. */
    OTHER;

    static Server of(Connection connection) throws SQLException {
        return switch (String.valueOf(connection.getMetaData().getDatabaseProductName())) {
            case "PostgreSQL", "EnterpriseDB" -> POSTGRES;
            case "MySQL", "MariaDB" -> MYSQL;
            // A driver may have a name of its own for PostgreSQL. Its statements must not lose their claims.
            default -> String.valueOf(connection.getMetaData().getURL()).contains(":postgresql:") ? POSTGRES : OTHER;
        };
    }
}
