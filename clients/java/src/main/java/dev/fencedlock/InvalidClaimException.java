package dev.fencedlock;

/** A claim from elsewhere is missing, incomplete or of another lock, so no work has begun. Reject the request. */
public final class InvalidClaimException extends RuntimeException {
    private static final long serialVersionUID = 1;

    InvalidClaimException(String message) {
        super(message);
    }

    InvalidClaimException(String lock, String problem, String hint) {
        super("the forwarded claim for " + lock + " is " + problem + ": reject the request, and make the sender forward one whole claim of that lock" + hint);
    }
}
