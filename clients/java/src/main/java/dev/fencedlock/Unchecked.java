package dev.fencedlock;

/** Lets an exception pass unchanged through an interface that does not declare it. */
final class Unchecked {
    private Unchecked() {}

    /** Never returns. The result lets a caller write {@code throw}. */
    @SuppressWarnings("unchecked")
    static <E extends Throwable> RuntimeException rethrow(Throwable error) throws E {
        throw (E) error;
    }
}
