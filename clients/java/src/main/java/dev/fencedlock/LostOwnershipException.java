package dev.fencedlock;

import java.sql.SQLException;
import java.sql.SQLNonTransientException;

/** Another worker owns the lock. Discard the work, including everything that was read for it. */
public class LostOwnershipException extends SQLNonTransientException {
    private static final long serialVersionUID = 1;

    LostOwnershipException(String message, Throwable cause) {
        super(message, Postgres.NOT_OWNER, cause);
    }

    /** Whether an error is this exception or wraps it, as Spring and Hibernate do. It also recognises a refusal from the unwrapped driver. */
    public static boolean isCauseOf(Throwable error) {
        return error instanceof SQLException jdbc && isRefusal(jdbc) || error != null && isCauseOf(error.getCause());
    }

    /** Turns a guard's refusal into this exception, and returns any other error unchanged. */
    static SQLException classify(SQLException error) {
        if (!isRefusal(error) || error instanceof LostOwnershipException) {
            return error;
        }
        return MySql.isSnapshotStale(error) ? new StaleSnapshotException(error) : new LostOwnershipException(error.getMessage(), error);
    }

    /** The refusal behind the error of any driver, or null. */
    static LostOwnershipException find(Throwable error) {
        for (Throwable cause = error; cause != null; cause = cause.getCause()) {
            SQLException jdbc = cause instanceof SQLException own ? own : new SQLException(cause.getMessage(), sqlState(cause), cause);
            if (classify(jdbc) instanceof LostOwnershipException refusal) {
                return refusal;
            }
        }
        return null;
    }

    /** Null if it has none. R2DBC's and Vert.x's errors have the method {@code getSqlState}. */
    static String sqlState(Throwable error) {
        if (error instanceof SQLException jdbc) {
            return jdbc.getSQLState();
        }
        try {
            return String.valueOf(error.getClass().getMethod("getSqlState").invoke(error));
        } catch (ReflectiveOperationException none) {
            return null;
        }
    }

    /** The error for a later use of the transaction that this exception ended. */
    LostOwnershipException repeat(String context) {
        return new LostOwnershipException(context + getMessage(), this);
    }

    private static boolean isRefusal(SQLException error) {
        return Postgres.NOT_OWNER.equals(error.getSQLState()) || MySql.isFenceChanged(error);
    }
}
