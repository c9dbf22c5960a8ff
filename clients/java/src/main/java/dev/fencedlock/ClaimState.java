package dev.fencedlock;

/** What a guard says about the claims of a hold. */
enum ClaimState {
    /** They are current, and the workers' writes pass without them. */
    OPTIONAL,
    /** They are current, and triggers demand them. */
    REQUIRED,
    UNKNOWN,
    LOST;

    boolean isCurrent() {
        return this == OPTIONAL || this == REQUIRED;
    }
}
