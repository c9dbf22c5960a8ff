package dev.fencedlock;

import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/** Tells the two kinds of claim apart. Triggers check an ordinary one, and only {@code fencedlock.enter} a checked one. */
final class Claims {
    private static final String SUFFIX = "-checked";
    /** The suffix is not enough, because a Lease's claim ends with a name that the user chooses. */
    private static final Pattern CHECKED = Pattern.compile("[^=\\n]+=[0-9]{1,16}@([0-9a-f-]{36}|[0-9]+-[0-9a-f]{16})" + SUFFIX);
    private static final Pattern EPOCH_AND_HOLDER = Pattern.compile("(?s)[0-9]+@.+");
    private static final Pattern WHOLE = Pattern.compile("[^=/\\s]+/[^=/\\s]+=[0-9]+@[^\\r]+");

    private Claims() {}

    static boolean isChecked(String claim) {
        return claim.endsWith(SUFFIX) && CHECKED.matcher(claim).matches();
    }

    /** Returns a hold for each line of text that was obtained elsewhere. */
    static List<Hold> parse(String text) {
        List<Hold> holds = new ArrayList<>();
        for (String line : String.valueOf(text).split("\n", -1)) {
            if (!WHOLE.matcher(line).matches()) {
                throw new InvalidClaimException("this text is not a claim: expected whole lines of the form namespace/lock=epoch@holder");
            }
            holds.add(Hold.fromElsewhere(line, false));
        }
        return holds;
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
        if (!hasTriggers && !isChecked(text)) {
            throw new InvalidClaimException(lock, "incomplete", ". If triggers guard the lock's tables, call Fence.forwardedToTriggers");
        }
        return text;
    }
}
