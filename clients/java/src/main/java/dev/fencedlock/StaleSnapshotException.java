package dev.fencedlock;

import java.sql.SQLException;

/**
 * On MySQL, the transaction reads from a snapshot that is older than the hold, so it may have missed the previous owner's writes. Roll back and discard
 * the work. To avoid it, begin the transaction inside the hold, or use READ COMMITTED.
 */
public final class StaleSnapshotException extends LostOwnershipException {
    private static final long serialVersionUID = 1;

    StaleSnapshotException(SQLException refusal) {
        this(MustChange.PREFIX + "the transaction began before its hold: begin the transaction inside the hold, or use READ COMMITTED: "
            + refusal.getMessage(), refusal);
    }

    private StaleSnapshotException(String message, Throwable cause) {
        super(message, cause);
    }

    /** Whether an error is this exception or wraps it, as Spring and Hibernate do. It also recognises the refusal from the unwrapped driver. */
    public static boolean isCauseOf(Throwable error) {
        return error instanceof SQLException jdbc && MySql.isSnapshotStale(jdbc) || error != null && isCauseOf(error.getCause());
    }

    @Override
    LostOwnershipException repeat(String context) {
        return new StaleSnapshotException(context + getMessage(), this);
    }
}
