package dev.fencedlock;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Separates the code in PostgreSQL's statements from literals, quoted names and comments. */
final class SqlText {
    /** Stands for the statement that a driver sends for an updatable result set. */
    static final String ROW_CHANGE = "update";

    private static final Pattern OPENING =
        Pattern.compile("--|/\\*|['\"]|(?<![\\w$\\P{ASCII}])(?:[eE]'|\\$(?:[A-Za-z_\\P{ASCII}][\\w\\P{ASCII}]*+)?\\$)");
    private static final Pattern WRITE =
        Pattern.compile("(^|;)\\s*(insert|update|delete|merge|replace|truncate|call|copy)\\b|[()]\\s*(insert|update|delete|merge)\\s", Pattern.CASE_INSENSITIVE);
    private static final Pattern END = Pattern.compile("(?i)\\s*(commit|end|rollback|abort)(\\s+(work|transaction|and|no|chain))*[\\s;]*");
    private static final int NO_END = -1;

    private SqlText() {}

    /** Whether a statement looks like a write. It recognises what an ORM flushes, but not a function that writes. */
    static boolean isWrite(String sql) {
        return WRITE.matcher(code(sql)).find();
    }

    /** Whether the text is only a statement that ends the transaction. */
    static boolean endsTransaction(String sql) {
        return END.matcher(code(sql)).matches();
    }

    /** Whether the text is only a statement that commits. */
    static boolean commits(String sql) {
        Matcher end = END.matcher(code(sql));
        return end.matches() && (end.group(1).equalsIgnoreCase("commit") || end.group(1).equalsIgnoreCase("end"));
    }

    /** Empties literals and quoted names, and removes comments. From one without a certain end, everything counts as code. */
    static String code(String sql) {
        StringBuilder code = new StringBuilder();
        Matcher opening = OPENING.matcher(sql);
        int position = 0;
        while (opening.find(position)) {
            String mark = opening.group();
            int end = endOf(mark, sql, opening.end());
            if (end == NO_END) {
                break;
            }
            code.append(sql, position, opening.start()).append(mark.equals("--") || mark.equals("/*") ? " " : "''");
            position = end;
        }
        return code.append(sql, position, sql.length()).toString();
    }

    private static int endOf(String mark, String sql, int start) {
        return switch (mark) {
            case "--" -> endOfLine(sql, start);
            case "/*" -> endOfComment(sql, start);
            case "e'", "E'" -> endOfEscapeString(sql, start);
            default -> endOfQuote(sql, start, mark);
        };
    }

    private static int endOfLine(String sql, int start) {
        int end = start;
        while (end < sql.length() && sql.charAt(end) != '\n' && sql.charAt(end) != '\r') {
            end++;
        }
        return end;
    }

    private static int endOfComment(String sql, int start) {
        int depth = 1;
        for (int i = start; i < sql.length(); i++) {
            if (sql.startsWith("/*", i) || sql.startsWith("*/", i)) {
                depth += sql.charAt(i) == '/' ? 1 : -1;
                i++;
            }
            if (depth == 0) {
                return i + 1;
            }
        }
        return NO_END;
    }

    private static int endOfEscapeString(String sql, int start) {
        for (int i = start; i < sql.length(); i++) {
            if (sql.charAt(i) == '\\' || sql.startsWith("''", i)) {
                i++;
            } else if (sql.charAt(i) == '\'') {
                return i + 1;
            }
        }
        return NO_END;
    }

    private static int endOfQuote(String sql, int start, String quote) {
        int closing = sql.indexOf(quote, start);
        // Whether a backslash escapes the quote depends on standard_conforming_strings.
        if (closing < 0 || quote.equals("'") && sql.charAt(closing - 1) == '\\') {
            return NO_END;
        }
        return closing + quote.length();
    }
}
