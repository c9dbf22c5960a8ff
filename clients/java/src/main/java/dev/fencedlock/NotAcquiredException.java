package dev.fencedlock;

/** The application's lock was not acquired, or its key is busy, so no work has begun. */
public final class NotAcquiredException extends RuntimeException {
    private static final long serialVersionUID = 1;

    NotAcquiredException(String message) {
        super(message);
    }

    static NotAcquiredException ofLock(String name) {
        return new NotAcquiredException("the lock of " + name + " is held by another worker");
    }
}
