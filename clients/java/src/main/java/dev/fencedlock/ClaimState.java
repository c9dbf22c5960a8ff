package dev.fencedlock;

/** What a guard says about a claim, from the best case to the worst. */
enum ClaimState {
    /** It is current, and the workers' writes pass without it. */
    OPTIONAL,
    /** It is current. Triggers demand it, or the guard is too old to tell. */
    CURRENT,
    UNKNOWN,
    LOST;

    /** PostgreSQL's earlier guards leave the answer at "unknown", but refuse a claim that is not current. */
    static ClaimState of(String answer, Server server) {
        switch (String.valueOf(answer)) {
            case "optional":
                return OPTIONAL;
            case "required":
                return CURRENT;
            case "lost":
                return LOST;
            default:
                return server == Server.POSTGRES ? CURRENT : UNKNOWN;
        }
    }

    boolean isCurrent() {
        return this == OPTIONAL || this == CURRENT;
    }
}
