package dev.fencedlock;

import java.sql.SQLException;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Explains error 1020 on a fence, with which MariaDB's snapshot isolation reports that the fence has moved since the transaction's snapshot.
 * Either a successor has moved it, or the worker's own take or grant.
 */
final class MySqlConflict {
    private static final Pattern KEY_CLAIM = Pattern.compile("([^=]+)=[0-9]{1,16}@[0-9]+-[0-9a-f]{16}(-checked)?");

    private MySqlConflict() {}

    /**
     * Returns a {@link StaleSnapshotException} for that error if all claims are current, and otherwise the refusal. Its transaction must have ended.
     * The guard tells whether a key's claim is current, but not a Lease's. That counts as current if the connection could not mark it as fresh.
     *
     * @param marksFresh false for a connection that never tries
     */
    static LostOwnershipException explain(LostOwnershipException refusal, Set<String> claims, SqlRunner sql, boolean marksFresh) {
        if (claims.isEmpty() || !(refusal.getCause() instanceof SQLException cause) || !MySql.isFenceChanged(cause)) {
            return refusal;
        }

        try {
            for (String claim : claims) {
                Matcher key = KEY_CLAIM.matcher(claim);
                if (key.matches()) {
                    sql.run("call fencedlock.extend_key(" + literal(key.group(1)) + ", " + literal(claim) + ")");
                } else if (marksFresh) {
                    sql.run("set @fencedlock_conflict = (select 1 union all select 2 from dual where " + MySqlSnapshot.isFresh(claim) + ")");
                } else {
                    return refusal;
                }
            }
        } catch (SQLException | RuntimeException notCurrent) {
            return refusal;
        }
        return new StaleSnapshotException(new SQLException("its snapshot is older than the claim: " + cause.getMessage(), cause));
    }

    private static String literal(String text) {
        return MySql.literal(Set.of(text));
    }
}
