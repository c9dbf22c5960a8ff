package dev.fencedlock;

import java.util.regex.Pattern;

/** Tells the two kinds of claim apart. Triggers check an ordinary one, and only {@code fencedlock.enter} a checked one. */
final class Claims {
    private static final String SUFFIX = "-checked";
    /** The suffix is not enough, because a Lease's claim ends with a name that the user chooses. */
    private static final Pattern CHECKED = Pattern.compile("(?m)^[^=\\n]+=[0-9]{1,16}@([0-9a-f-]{36}|[0-9]+-[0-9a-f]{16})" + SUFFIX + "$");

    private Claims() {}

    /** A claim that was obtained elsewhere may have several lines. One checked line is enough. */
    static boolean isChecked(String claim) {
        return claim.contains(SUFFIX) && CHECKED.matcher(claim).find();
    }
}
