package dev.fencedlock;

import java.util.regex.Pattern;

/** Tells the two kinds of claim apart. Triggers check an ordinary one, and only {@code fencedlock.enter} a checked one. */
final class Claims {
    private static final String SUFFIX = "-checked";
    /** The suffix is not enough, because a Lease's claim ends with a name that the user chooses. */
    private static final Pattern CHECKED = Pattern.compile("(?m)^[^=\\n]+=[0-9]{1,16}@([0-9a-f-]{36}|[0-9]+-[0-9a-f]{16})" + SUFFIX + "$");
    private static final Pattern EPOCH_AND_HOLDER = Pattern.compile("(?s)[0-9]+@.+");

    private Claims() {}

    /** A claim that was obtained elsewhere may have several lines. One checked line is enough. */
    static boolean isChecked(String claim) {
        return claim.contains(SUFFIX) && CHECKED.matcher(claim).find();
    }

    static boolean isOneChecked(String text) {
        return CHECKED.matcher(text).matches();
    }

    /** Returns the text if it is one claim of the lock. Without triggers it must be a checked one, whose suffix shows that it is whole. */
    static String requireForwarded(String lock, String text, boolean hasTriggers) {
        String prefix = lock + "=";
        if (text == null || text.isEmpty()) {
            throw new InvalidClaimException(lock, "missing", "");
        }
        if (text.contains("\n") || text.contains("\r")) {
            throw new InvalidClaimException(lock, "more than one line", "");
        }
        if (!text.startsWith(prefix) && !prefix.startsWith(text)) {
            throw new InvalidClaimException(lock, "of another lock", "");
        }
        if (!text.startsWith(prefix) || !EPOCH_AND_HOLDER.matcher(text.substring(prefix.length())).matches()) {
            throw new InvalidClaimException(lock, "incomplete", "");
        }
        if (!hasTriggers && !isOneChecked(text)) {
            throw new InvalidClaimException(lock, "incomplete", ". If triggers guard the lock's tables, call Fence.forwardedToTriggers");
        }
        return text;
    }
}
