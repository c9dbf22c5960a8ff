package dev.fencedlock;

import dev.fencedlock.MySqlText.Effect;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.LinkedHashSet;
import java.util.Set;

/** With fencing off, reports the statements of one borrowed connection that a guard would reject. */
final class UnfencedReview {
    private final Connection connection;
    /** The holds in which the open transaction has run a statement. */
    private final Set<Hold> seen = new LinkedHashSet<>();
    /** Those among them that are younger than its snapshot. */
    private final Set<Hold> afterSnapshot = new LinkedHashSet<>();
    private final Set<Hold> written = new LinkedHashSet<>();

    UnfencedReview(Connection connection) {
        this.connection = connection;
    }

    /** Precedes a statement. {@code seesTransactions} is false if they end without this connection. */
    synchronized void review(Set<Hold> holds, String sql, boolean seesTransactions) throws SQLException {
        boolean isMySql = Server.of(connection) == Server.MYSQL;
        Effect effect = isMySql ? MySqlText.effectOf(sql, "") : Effect.NONE;
        if (effect == Effect.ESCAPES) {
            MustChange.report(MySql.endsCheck(), false);
        }
        if (effect == Effect.CALLS && !holds.stream().allMatch(hold -> hold.allowsProcedures)) {
            MustChange.report(MySql.callsProcedure(), false);
        }
        if (!effect.needsEntry() || !seesTransactions || connection.getAutoCommit()) {
            return;
        }

        if (seen.addAll(holds) && isMySql && hasSnapshot()) {
            afterSnapshot.addAll(holds);
        }
        if (isMySql ? MySqlText.isRead(sql, "") : Reads.isRead(SqlText.code(sql))) {
            return;
        }

        written.addAll(holds);
        if (afterSnapshot.removeAll(holds)) {
            MustChange.report(LostOwnershipException.classify(MySql.staleSnapshot()), false);
        }
    }

    /** The holds whose keys the open transaction would have locked. */
    synchronized Set<Hold> writtenHolds() {
        return new LinkedHashSet<>(written);
    }

    synchronized void endTransaction() {
        seen.clear();
        afterSnapshot.clear();
        written.clear();
    }

    private boolean hasSnapshot() throws SQLException {
        return MySql.isInTransaction(connection, Set.of()) && connection.getTransactionIsolation() >= Connection.TRANSACTION_REPEATABLE_READ;
    }
}
