package dev.fencedlock;

/** With {@link Fences#requireCheck}: a hold ended in which no statement was checked, or its guard was removed. The lock has been released. */
public final class NothingCheckedException extends RuntimeException {
    private static final long serialVersionUID = 1;

    NothingCheckedException(String message) {
        super(message);
    }

    static String message(String name) {
        return "fencedlock: no statement was checked in the hold of " + name + ". Its writes are not fenced if they use another pool or driver, "
            + "run in another thread or without the hold's context, or are committed after the hold.";
    }
}
