package dev.fencedlock;

import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;

/** Everything that is specific to PostgreSQL: statements, SQLSTATEs, and the statements that cannot carry a claim. */
final class Postgres {
    static final String READ_COMMITTED = "set transaction isolation level read committed";
    static final String PROCESS_ID = "select pg_catalog.pg_backend_pid()";
    /** True if a take would wait for a transaction that has this claim. */
    static final String IS_KEY_LOCKED = "select exists (select from pg_catalog.pg_locks where locktype = 'advisory' and mode = 'ShareLock' and granted "
        + "and objsubid = 1 and (classid::bigint << 32 | objid::bigint) = pg_catalog.hashtextextended(?, 0))::text";
    /** Follows {@link #addClaim}. */
    static final String ENTER_ADDED = perform("fencedlock.enter(pg_catalog.current_setting('fencedlock.claim'))");
    /** These two return "true" or "false". They need no privilege, and cannot fail the transaction. */
    static final String HAS_FUNCTION = "select exists (select from pg_catalog.pg_proc p join pg_catalog.pg_namespace n on n.oid = p.pronamespace "
        + "where n.nspname = 'fencedlock' and p.proname = ?::name)::text";
    static final String HAS_TRIGGERS = "select exists (select from pg_catalog.pg_proc g "
        + "join pg_catalog.pg_namespace n on n.oid = g.pronamespace and n.nspname = 'fencedlock' "
        + "left join pg_catalog.pg_proc j on j.pronamespace = n.oid and j.proname = (left(g.proname, -5) || 'judge')::name "
        + "where exists (select from pg_catalog.pg_trigger t where t.tgfoid = g.oid and t.tgenabled <> 'D') "
        + "and strpos(concat(g.prosrc, j.prosrc), quote_literal(?::text || '=')) > 0)::text";

    static final String NOT_OWNER = "FL002";
    static final String FENCE_MOVED = "FL004";
    static final String READ_ONLY = "25006";
    static final String NO_TRANSACTION = "25P01";
    static final String FAILED_TRANSACTION = "25P02";
    /** Unlike {@code List.of}, it can be asked for the null of an error without a SQLSTATE. */
    static final List<String> NO_GUARD = Arrays.asList("3F000", "42883");

    private static final String BLANK = "(?:\\s+|--[^\\n]*\\n|/\\*[^*]*\\*+(?:[^*/][^*]*\\*+)*/)*+";
    private static final Pattern TRANSACTION_CONTROL = Pattern.compile("(?i)^" + BLANK + "(begin|start|end)\\b|(^|;)" + BLANK
        + "((commit|abort|rollback)(\\s+(work|transaction))?\\s*(;|$)|(commit|abort|rollback)\\b[^;]*;\\s*\\S)");
    private static final Pattern END_IN_THE_MIDDLE = Pattern.compile("(?i)(^|;)\\s*+(end|prepare\\s+transaction)\\b[^;]*+;[\\s;]*+\\S");
    /** The END of such a function's body looks like a statement. */
    private static final Pattern ATOMIC_BODY = Pattern.compile("(?is)\\bbegin\\s+atomic\\s++(.*?;\\s*+)??end\\b");
    private static final Pattern MAINTENANCE =
        Pattern.compile("(?i)" + BLANK + "(vacuum|reindex|(create|drop)\\s+(unique\\s+)?index"
            + "|alter\\s+table\\b[^;]*\\bdetach\\s+partition\\b[^;]*\\bconcurrently)\\b[^;]*;?\\s*");
    private static final Pattern NO_QUERY = Pattern.compile("(?i)\\s*+(set|show|lock|commit|end|rollback|abort)\\b[^;]*+[\\s;]*+");
    private static final Pattern MAY_END = Pattern.compile("(?i)(^|;)\\s*+(commit|end|rollback|abort|prepare\\s+transaction)\\b");
    private static final Pattern SPECIAL = Pattern.compile("[^A-Za-z0-9_./=@-]");

    private Postgres() {}

    /** Unlike set_config, SET LOCAL takes no snapshot, so SET TRANSACTION and LOCK may follow it. It accepts no parameters. */
    static String setClaim(Set<String> claims) {
        return "set local fencedlock.claim = " + literal(claims);
    }

    static String ticket(String lock) {
        return "select " + function(lock, "ticket") + "()";
    }

    /** Its parameters are the key, the ticket, whether the lock waits, and the pairs. */
    static String beginHold(String lock, boolean mayBlock) {
        return "select " + function(lock, "begin_hold") + "(?::text, ?::bigint, ?::boolean, " + mayBlock + ", ?::text)";
    }

    static String endHold(String lock) {
        return "select " + function(lock, "end_hold") + "(?::text, ?::boolean)";
    }

    static String extendKey(String lock) {
        return "select fencedlock.extend_key(" + literal(lock) + ", ?)";
    }

    static String claimState(String lock) {
        return "with asked as (select set_config('fencedlock.claim_state', 'unknown', true)), answered as (" + extendKey(lock) + " from asked) "
            + "select current_setting('fencedlock.claim_state') from answered";
    }

    static String floor(String lock) {
        return "select fencedlock.floor(" + literal(lock) + ")";
    }

    static String take(String lock) {
        return "select fencedlock.take(" + literal(lock) + ", ?::bigint, ?::bigint, ?)";
    }

    /** Sets the claims, and puts those of {@code guarded} to their locks' own functions. {@code quote} turns a value into SQL. */
    static String enter(Set<String> claims, Collection<Hold> guarded, UnaryOperator<String> quote) {
        StringBuilder sql = new StringBuilder("select pg_catalog.set_config('fencedlock.claim', " + quote.apply(String.join("\n", claims)) + ", true)");
        for (Hold hold : guarded) {
            sql.append(", ").append(function(hold.lock, "enter")).append('(').append(quote.apply(hold.claim)).append(", false)");
        }
        return sql.toString();
    }

    static String functionName(String lock, String operation) {
        return "lock:" + Hex.ofSha256(lock).substring(0, 16) + ":" + operation;
    }

    private static String function(String lock, String operation) {
        return "fencedlock.\"" + functionName(lock, operation) + '"';
    }

    /** False for one statement that writes no rows and takes no snapshot. {@link #enter} takes one, after which SET TRANSACTION would fail. */
    static boolean needsEntry(String code) {
        return !NO_QUERY.matcher(code).matches();
    }

    /** True if the text may release the locks of {@link #enter}. */
    static boolean mayEndEntry(String code) {
        return MAY_END.matcher(code).find();
    }

    /** Keeps the claims that the transaction already has. */
    static String addClaim(Set<String> claims) {
        return perform("pg_catalog.set_config('fencedlock.claim', pg_catalog.concat_ws(E'\\n', "
            + "nullif(pg_catalog.current_setting('fencedlock.claim', true), ''), " + literal(claims) + "), true)");
    }

    /** Fails with {@link #NO_TRANSACTION} if the transaction that got these claims has ended. */
    static String requireClaim(Set<String> claims) {
        return "do $$ begin if (string_to_array(current_setting('fencedlock.claim', true), chr(10)) @> string_to_array(" + literal(claims)
            + ", chr(10))) is not true then raise 'the transaction has lost its claim' using errcode = '" + NO_TRANSACTION + "'; end if; end $$";
    }

    /** Returns no row, which {@code executeUpdate} would reject. */
    private static String perform(String call) {
        return "do $$ begin perform " + call + "; end $$";
    }

    private static String literal(Set<String> claims) {
        return literal(String.join("\n", claims));
    }

    static String literal(String text) {
        return "E'" + SPECIAL.matcher(text).replaceAll(special -> "\\\\U%08x".formatted(special.group().codePointAt(0))) + "'";
    }

    /** False for maintenance, which writes no rows and may be unable to run in a transaction. Refuses a statement that would drop the claim. */
    static boolean needsClaim(String sql) throws SQLException {
        String code = SqlText.code(sql);
        if (TRANSACTION_CONTROL.matcher(code).find() || END_IN_THE_MIDDLE.matcher(ATOMIC_BODY.matcher(code).replaceAll("")).find()) {
            throw new SQLNonTransientException("BEGIN, COMMIT or ROLLBACK in SQL text would drop the claim: use the driver's transaction API");
        }
        return !MAINTENANCE.matcher(code).matches();
    }
}
