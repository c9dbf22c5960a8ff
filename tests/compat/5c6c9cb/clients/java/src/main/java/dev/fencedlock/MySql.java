package dev.fencedlock;

import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.util.HexFormat;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/** The statements and error codes of MySQL and MariaDB. The guard's own SQLSTATEs are those of {@link Postgres}. */
final class MySql {
    /** A user without privileges on a missing procedure gets 1370. */
    static final Set<Integer> NO_GUARD = Set.of(1049, 1305, 1370);

    private static final Map<String, String> PROCEDURES = Map.of(
        Postgres.TICKET, "call fencedlock.ticket(?)",
        Postgres.TAKE_KEY, "call fencedlock.take_key(?, ?, ?)",
        Postgres.EXTEND_KEY, "call fencedlock.extend_key(?, ?)");
    private static final int ROW_CHANGED = 1020;
    private static final Pattern FENCES = Pattern.compile("'(key_)?fences'");

    private MySql() {}

    static boolean isServerOf(Connection connection) throws SQLException {
        var product = connection.getMetaData().getDatabaseProductName();
        return "MySQL".equals(product) || "MariaDB".equals(product);
    }

    /** The call that stands for a function of PostgreSQL. It commits itself, and fails inside a transaction. */
    static String procedure(String function) throws SQLException {
        if (!PROCEDURES.containsKey(function)) {
            throw new SQLFeatureNotSupportedException("MySQL does not support ordered tokens: use hold with `epochs: Database`");
        }
        return PROCEDURES.get(function);
    }

    /** Hexadecimal depends on neither the character set nor the SQL mode. */
    static String setClaim(Set<String> claims) {
        var hex = HexFormat.of().formatHex(String.join("\n", claims).getBytes(StandardCharsets.UTF_8));
        return "set @fencedlock_claim = " + (claims.isEmpty() ? "null" : "x'" + hex + "'");
    }

    /** MariaDB's snapshot isolation: the fence has moved since the transaction began. */
    static boolean isFenceChanged(SQLException error) {
        return error.getErrorCode() == ROW_CHANGED && FENCES.matcher(String.valueOf(error.getMessage())).find();
    }
}
