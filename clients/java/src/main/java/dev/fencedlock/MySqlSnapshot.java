package dev.fencedlock;

import java.util.Set;
import java.util.stream.Collectors;

/**
 * Statements that fail if a transaction on MySQL may have a snapshot from before a take. They are for a {@link SqlRunner}, which returns no result.
 * Send {@link #before}, then a SAVEPOINT, then {@link #after}.
 */
final class MySqlSnapshot {
    /** The SQLSTATE of a subquery with two rows, with which {@link #after} fails. */
    static final String MAY_BE_OLDER = "21000";

    /** The claims that are older than every snapshot that this session has or will have. */
    private static final String FRESH_CLAIMS = "cast(@fencedlock_fresh_claim as binary)";
    static final String READS_COMMITTED = "/*M! @@session.tx_isolation */ /*!80000 @@session.transaction_isolation */ like 'READ-%'";
    /** A savepoint raises this number only if its transaction has used a table. */
    private static final String SAVEPOINTS = "(select variable_value + 0 from /*M! information_schema.session_status */ "
        + "/*!80000 performance_schema.session_status */ where variable_name = 'Handler_savepoint')";

    private MySqlSnapshot() {}

    static String before(Set<String> claims) {
        String areFresh = claims.stream().map(MySqlSnapshot::isFresh).collect(Collectors.joining(" and "));
        return "set @fencedlock_savepoints = if(" + READS_COMMITTED + " or " + areFresh + ", null, coalesce(" + SAVEPOINTS + ", -1))";
    }

    /** Unless it fails, it marks the claims as fresh. */
    static String after(Set<String> claims) {
        String fresh = "substring_index(concat_ws(x'0a', " + MySql.literal(claims) + ", " + FRESH_CLAIMS + "), x'0a', 256)";
        return "set @fencedlock_fresh_claim = (select if(@fencedlock_savepoints is null, " + FRESH_CLAIMS + ", " + fresh + ") "
            + "union all select null from dual where @fencedlock_savepoints is not null and not (@fencedlock_savepoints <=> " + SAVEPOINTS + "))";
    }

    static String isFresh(String claim) {
        return "locate(concat(x'0a', " + MySql.literal(Set.of(claim)) + ", x'0a'), concat(x'0a', " + FRESH_CLAIMS + ", x'0a')) > 0";
    }
}
