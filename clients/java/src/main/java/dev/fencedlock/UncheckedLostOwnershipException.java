package dev.fencedlock;

/**
 * A hold was lost before it ended. Its cause is a {@link LostOwnershipException}, whose own cause is the lock's error, if the release failed too.
 * It is unchecked because a transaction manager commits after a checked exception by default.
 */
public final class UncheckedLostOwnershipException extends RuntimeException {
    private static final long serialVersionUID = 1;

    UncheckedLostOwnershipException(LostOwnershipException cause) {
        super(cause.getMessage(), cause);
    }
}
