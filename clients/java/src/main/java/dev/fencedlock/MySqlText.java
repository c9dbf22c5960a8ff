package dev.fencedlock;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Tells what SQL text does to the transaction on MySQL and MariaDB. */
final class MySqlText {
    enum Effect {
        NONE,
        /** A prepared statement, JDBC's call of a function, or UNLOCK TABLES. */
        MAY_END,
        CALLS,
        /** It writes nothing, and must come before the transaction's first statement. */
        CONFIGURES,
        COMMITS,
        /** The transaction, or a part that may include the check. */
        ROLLS_BACK,
        /** It ends the transaction, and does its work outside it. */
        ESCAPES;

        /** True if it works inside the transaction, or at least begins to. */
        boolean needsEntry() {
            return compareTo(CALLS) <= 0;
        }
    }

    /** MariaDB accepts this before any statement. */
    private static final Pattern SETTINGS = pattern("set\\s+statement\\b.*?\\bfor\\b");
    private static final Pattern MAY_END = pattern("(\\{\\s*\\?\\s*=\\s*call|execute|unlock)\\b");
    private static final Pattern CALLS = pattern("(\\{\\s*)?call\\b");
    private static final Pattern CONFIGURES = pattern("set\\s+((session|local|global)\\s+)?transaction\\b");
    private static final Pattern COMMITS = pattern("commit\\b");
    private static final Pattern ROLLS_BACK = pattern("rollback\\b");
    private static final Pattern ESCAPES = pattern("(create|drop)\\b(?!\\s+(or\\s+replace\\s+)?temporary\\s+table|\\s+prepare\\b)"
        + "|(alter|rename|truncate|grant|revoke|lock|optimize|repair|check|flush|reset|install|uninstall|import|cache|backup|change|start|stop|begin|xa)\\b"
        + "|analyze\\s+(no_write_to_binlog|local|tables?)\\b|load\\s+index\\b|set\\s+(password|default\\s+role)\\b|set\\b.*(?<![\\w@])(@@)?autocommit\\s*:?="
        // MariaDB runs compound statements outside routines too.
        + "|(if|case|loop|while|repeat|for|declare)\\b");

    /** With a single {@code @} before it, the name is that of a user variable. */
    private static final Pattern QUOTED_AUTOCOMMIT = Pattern.compile("(?i)(?<!(?<!@)@)[`\"]autocommit[`\"]");

    private MySqlText() {}

    /** True if the effect may depend on the SQL mode. */
    static boolean hasEscapedQuote(String sql) {
        return sql.contains("\\'") || sql.contains("\\\"");
    }

    static boolean isRead(String sql, String sqlMode) {
        return Reads.isRead(code(sql, sqlMode));
    }

    static Effect effectOf(String sql, String sqlMode) {
        Effect effect = Effect.NONE;
        int count = 0;
        for (String statement : code(sql, sqlMode).split(";")) {
            if (!statement.trim().isEmpty()) {
                count++;
                Effect own = effectOfOne(statement);
                effect = own.compareTo(effect) > 0 ? own : effect;
            }
        }
        return count > 1 && !effect.needsEntry() ? Effect.ESCAPES : effect;
    }

    private static Effect effectOfOne(String code) {
        Matcher settings = SETTINGS.matcher(code);
        if (settings.lookingAt()) {
            return effectOfOne(code.substring(settings.end()));
        }
        if (ESCAPES.matcher(code).lookingAt()) {
            return Effect.ESCAPES;
        }
        if (ROLLS_BACK.matcher(code).lookingAt()) {
            return Effect.ROLLS_BACK;
        }
        if (COMMITS.matcher(code).lookingAt()) {
            return Effect.COMMITS;
        }
        if (CONFIGURES.matcher(code).lookingAt()) {
            return Effect.CONFIGURES;
        }
        if (CALLS.matcher(code).lookingAt()) {
            return Effect.CALLS;
        }
        return MAY_END.matcher(code).lookingAt() ? Effect.MAY_END : Effect.NONE;
    }

    /** Empties literals and quoted names other than autocommit, and removes comments. The content of an executable comment counts as code. */
    private static String code(String sql, String sqlMode) {
        boolean hasEscapes = !sqlMode.contains("NO_BACKSLASH_ESCAPES");
        StringBuilder code = new StringBuilder();
        int position = 0;
        while (position < sql.length()) {
            char next = sql.charAt(position);
            int end = endOfBlank(sql, position);
            if (end > position) {
                code.append(' ');
            } else if (next == '\'' || next == '"' || next == '`') {
                end = endOfQuote(sql, position, hasEscapes && (next == '\'' || next == '"' && !sqlMode.contains("ANSI_QUOTES")));
                code.append(isAutocommit(sql, position) ? " autocommit" : "''");
            } else {
                code.append(next);
                end++;
            }
            position = end;
        }
        return code.toString();
    }

    private static boolean isAutocommit(String sql, int quote) {
        return QUOTED_AUTOCOMMIT.matcher(sql).region(quote, sql.length()).useTransparentBounds(true).lookingAt();
    }

    /** The end of a comment, or of the mark that opens or closes an executable one. It is {@code start} if there is none. */
    private static int endOfBlank(String sql, int start) {
        if (sql.startsWith("/*!", start) || sql.startsWith("/*M!", start)) {
            int end = sql.indexOf('!', start) + 1;
            while (end < sql.length() && Character.isDigit(sql.charAt(end))) {
                end++;
            }
            return end;
        }
        if (sql.startsWith("/*", start)) {
            return after(sql, "*/", start + 2);
        }
        if (sql.startsWith("*/", start) && !sql.startsWith("*/*", start)) {
            return start + 2;
        }
        boolean isLineComment = sql.charAt(start) == '#' || sql.startsWith("--", start) && (start + 2 == sql.length() || sql.charAt(start + 2) <= ' ');
        return isLineComment ? after(sql, "\n", start) : start;
    }

    private static int endOfQuote(String sql, int start, boolean hasEscapes) {
        int end = start + 1;
        while (end < sql.length() && sql.charAt(end) != sql.charAt(start)) {
            end += hasEscapes && sql.charAt(end) == '\\' ? 2 : 1;
        }
        return end + 1;
    }

    private static int after(String sql, String mark, int start) {
        int found = sql.indexOf(mark, start);
        return found < 0 ? sql.length() : found + mark.length();
    }

    private static Pattern pattern(String start) {
        return Pattern.compile("\\s*+(?:" + start + ")", Pattern.CASE_INSENSITIVE | Pattern.DOTALL);
    }
}
