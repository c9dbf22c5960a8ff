package dev.fencedlock;

import java.util.Locale;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Tells from its text that a statement only reads. Whatever this cannot tell counts as a write. */
final class Reads {
    private static final Pattern QUERY = Pattern.compile("[\\s(]*+(select|with|values|table)\\b");
    private static final Pattern WRITING = Pattern.compile("\\b(insert|update|delete|merge|into|share)\\b|;\\s*+\\S");
    private static final Pattern WITHOUT_ROWS =
        Pattern.compile("\\s*+(savepoint|release|show|rollback(\\s+(work|transaction))?\\s+to|set\\s+(local|transaction))\\b[^;(]*+[\\s;]*+");
    private static final Pattern CALL = Pattern.compile("([^\\s(),=<>!+*/%|&:\\[-]++)\\s*+\\(");
    /** The keywords and built-in functions that may precede a parenthesis. Any other function may write. */
    private static final Set<String> HARMLESS = Set.of((
        "all and any array as between by case cast distinct else except exists filter from having in index intersect join lateral like "
        + "limit materialized not offset on or over row select some then union using values when where abs array_agg avg char coalesce concat "
        + "count date date_trunc decimal extract greatest group_concat if ifnull json_agg json_build_object jsonb_agg jsonb_build_object "
        + "least length lower max min now nullif numeric rank round row_number string_agg substring sum timestamp to_char trim upper varchar").split(" "));

    private Reads() {}

    /** {@code code} is a statement without its literals, quoted names and comments. */
    static boolean isRead(String code) {
        String lowerCase = code.toLowerCase(Locale.ROOT);
        if (WITHOUT_ROWS.matcher(lowerCase).matches()) {
            return true;
        }
        if (!QUERY.matcher(lowerCase).lookingAt() || WRITING.matcher(lowerCase).find()) {
            return false;
        }

        for (Matcher call = CALL.matcher(lowerCase); call.find(); ) {
            if (!HARMLESS.contains(call.group(1))) {
                return false;
            }
        }
        return true;
    }
}
