package dev.fencedlock;

import java.sql.SQLException;
import java.util.Arrays;
import java.util.regex.Pattern;

/** Reports code that an enforcing guard rejects. Where nothing is enforced, that is a warning. */
final class MustChange {
    static final String PREFIX = "the code must change: ";

    /** The classes between the application and this library. */
    private static final Pattern FRAMEWORK = Pattern.compile("(dev\\.fencedlock|java|javax|jakarta|jdk|sun|com\\.sun|com\\.zaxxer|com\\.baomidou"
        + "|net\\.javacrumbs|org\\.(springframework|hibernate|apache|mybatis|jooq|jdbi|eclipse))\\..*|.*\\$\\$.*");

    private MustChange() {}

    /** Throws the error if the guard enforces or a test asks for that. Otherwise logs it, once for each line of the application. */
    static void report(SQLException error, boolean isEnforced) throws SQLException {
        if (isEnforced || "true".equals(System.getenv("FENCEDLOCK_STRICT")) || Boolean.getBoolean("fencedlock.strict")) {
            throw error;
        }
        Log.warnOnce(LostOwnershipException.classify(error).getMessage() + " (at " + caller() + "). It can fail in production");
    }

    private static String caller() {
        return Arrays.stream(new Throwable().getStackTrace())
            .filter(frame -> !FRAMEWORK.matcher(frame.getClassName()).matches())
            .map(frame -> frame.getFileName() + ":" + frame.getLineNumber())
            .findFirst()
            .orElse("an unknown line");
    }
}
