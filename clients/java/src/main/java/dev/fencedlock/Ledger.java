package dev.fencedlock;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.time.Duration;
import java.util.Locale;
import java.util.Objects;

/**
 * The operation ledger on PostgreSQL, which records each request to a service that cannot refuse a former owner. {@link Fences#ledger} returns one.
 * It is safe for concurrent use.
 */
public final class Ledger {
    private static final String NO_CLAIM = "FL001";
    private static final String NOT_NOW = "FL003";
    /** After a restart of the server, the owner of a Lease gets this until the operator has readmitted it. The step has then recorded nothing. */
    private static final String NOT_READMITTED = "40001";
    private static final int RETRIES = 30;
    private static final long RETRY_MILLIS = 500;
    /** The first argument of each function. Evaluating it gives the transaction its claims. */
    private static final String ITEM = "(select ?::text from pg_catalog.set_config('fencedlock.claim', ?, true))";
    private static final String BEGIN = "select verdict, attempt, idempotency_key, answer from %s(%s, ?::text, make_interval(secs => ?::float8), ?::jsonb)";
    private static final String SENT = "select %s(%s, ?::int)";
    private static final String ENDED = "select %s(%s, ?::int, ?::text, ?::text)";

    /** A unit of work that should take effect once. It is immutable. */
    public static final class WorkItem {
        private final String name;
        private final String key;
        private final Duration keyTtl;
        private final String request;

        private WorkItem(String name, String key, Duration keyTtl, String request) {
            this.name = Objects.requireNonNull(name, "name");
            this.key = key;
            this.keyTtl = keyTtl;
            this.request = request;
        }

        /** Operations with the same name are the same work. It has at most 512 bytes. */
        public static WorkItem named(String name) {
            return new WorkItem(name, null, null, null);
        }

        /**
         * Returns a copy with an idempotency key. Derive it from the work item, because the next owner needs the same key.
         *
         * @param ttl how long the receiver retains the key, or null for indefinitely. The boundary's ttl limits it
         */
        public WorkItem withKey(String key, Duration ttl) {
            return new WorkItem(name, key, ttl, request);
        }

        /** Returns a copy with a request that is stored for later investigation. It must not contain secrets. */
        public WorkItem withRequest(String json) {
            return new WorkItem(name, key, keyTtl, json);
        }
    }

    /** One attempt at a work item. */
    public static final class Attempt {
        private final String workItem;
        private final int number;
        private final String key;

        private Attempt(String workItem, int number, String key) {
            this.workItem = workItem;
            this.number = number;
            this.key = key;
        }

        /** The work item's name. */
        public String workItem() {
            return workItem;
        }

        /** Starts at 1. */
        public int number() {
            return number;
        }

        /** The idempotency key to send, or null. For a retry, it is that of the first request. */
        public String key() {
            return key;
        }
    }

    /** The outcome of a request. */
    public static final class Outcome {
        /** Each has a factory method of its name. */
        public enum State { CONFIRMED, FAILED, UNKNOWN }

        private final State state;
        private final String answer;

        private Outcome(State state, String answer) {
            this.state = state;
            this.answer = answer;
        }

        /** The request took effect. */
        public static Outcome confirmed(String answer) {
            return new Outcome(State.CONFIRMED, answer);
        }

        /** The receiver reported that the request did not take effect. */
        public static Outcome failed(String answer) {
            return new Outcome(State.FAILED, answer);
        }

        /** There was no conclusive response, as after a timeout, a broken connection or HTTP 500. */
        public static Outcome unknown(String answer) {
            return new Outcome(State.UNKNOWN, answer);
        }

        /** Whether the request took effect. */
        public State state() {
            return state;
        }

        /** What the receiver said, or why that is not known. */
        public String answer() {
            return answer;
        }
    }

    /** The result of {@link #perform}. */
    public static final class Performed {
        /** What {@link #perform} did. */
        public enum Kind {
            /** This call sent the request. */
            NOW,
            /** The work item had already taken effect. */
            BEFORE,
            /** Nothing was sent: an earlier attempt has an unknown outcome, and cannot be retried safely. */
            UNSETTLED
        }

        private final Kind kind;
        private final Attempt attempt;
        private final Outcome outcome;

        private Performed(Kind kind, Attempt attempt, Outcome outcome) {
            this.kind = kind;
            this.attempt = attempt;
            this.outcome = outcome;
        }

        /** Whether this call sent the request. */
        public Kind kind() {
            return kind;
        }

        /** The attempt that was sent, took effect before, or is unsettled. */
        public Attempt attempt() {
            return attempt;
        }

        /** Confirmed for {@code BEFORE}, and unknown for {@code UNSETTLED}. Its answer is null if none is recorded. */
        public Outcome outcome() {
            return outcome;
        }
    }

    /**
     * Sends a request.
     *
     * @param <E> any other checked exception that it throws
     */
    @FunctionalInterface
    public interface Call<E extends Exception> {
        Outcome send(Attempt attempt) throws E, InterruptedException;
    }

    private final Guard guard;
    private final String schema;
    private final String table;

    Ledger(Guard guard, String schema, String table) {
        this.guard = guard;
        this.schema = Objects.requireNonNull(schema, "schema");
        this.table = Objects.requireNonNull(table, "table");
    }

    /**
     * Runs {@code call} under this thread's claims, unless the work item is done. Each step commits at once, apart from any open transaction.
     * An attempt of unknown outcome is retried only with its idempotency key, and only while the receiver retains that.
     * If {@code call} throws an exception, the outcome is recorded as unknown, and the exception passes through.
     * A step that fails with SQLSTATE 40001 is retried for 15 seconds.
     *
     * @throws LostOwnershipException for a former owner. If this or another SQLException comes from the last step, {@code call} has run, and its
     *     outcome stays unknown
     */
    public <E extends Exception> Performed perform(WorkItem item, Call<E> call) throws E, SQLException, InterruptedException {
        if (Fence.scope().claims.isEmpty() && !Fence.scope().holds.isEmpty()) {
            throw new SQLNonTransientException("the ledger needs a claim, and fencing is off: remove FENCEDLOCK_FENCING=off or the framework's setting");
        }
        String seconds = item.keyTtl == null ? null : Double.toString(item.keyTtl.getSeconds() + item.keyTtl.getNano() / 1e9);
        String[] begun = step(BEGIN, "begin", item.name, item.key, seconds, item.request);
        Attempt attempt = new Attempt(item.name, Integer.parseInt(begun[1]), begun[2]);
        if (begun[0].equals("done")) {
            return new Performed(Performed.Kind.BEFORE, attempt, Outcome.confirmed(begun[3]));
        }

        boolean isFirst = begun[0].equals("send");
        try {
            step(SENT, isFirst ? "sent" : "resent", item.name, begun[1]);
        } catch (SQLException error) {
            if (!isFirst && NOT_NOW.equals(error.getSQLState())) {
                return new Performed(Performed.Kind.UNSETTLED, attempt, Outcome.unknown(begun[3]));
            }
            throw error;
        }

        Outcome outcome = send(call, attempt);
        // A failed retry does not show whether the first request took effect.
        if (outcome.state == Outcome.State.FAILED && !isFirst) {
            outcome = Outcome.unknown(outcome.answer);
        }
        end(attempt, outcome);
        return new Performed(Performed.Kind.NOW, attempt, outcome);
    }

    private <E extends Exception> Outcome send(Call<E> call, Attempt attempt) throws E, InterruptedException {
        try {
            return Objects.requireNonNull(call.send(attempt), "the call that is passed to perform must return an Outcome");
        } catch (Exception error) {
            try {
                // The exception's message may contain secrets.
                end(attempt, Outcome.unknown(error.getClass().getSimpleName()));
            } catch (SQLException | RuntimeException unrecorded) {
                // The attempt stays sent, which is unsettled too.
                error.addSuppressed(unrecorded);
            }
            throw error;
        }
    }

    private void end(Attempt attempt, Outcome outcome) throws SQLException {
        // PostgreSQL cannot store NUL.
        String answer = outcome.answer == null ? null : outcome.answer.replace('\0', '\ufffd');
        step(ENDED, "ended", attempt.workItem, Integer.toString(attempt.number), outcome.state.name().toLowerCase(Locale.ROOT), answer);
    }

    private String[] step(String template, String function, String item, String... arguments) throws SQLException {
        Scope scope = Fence.scopeOfStatement();
        Hold.refuseIfLost(scope.holds);
        scope.markChecked();
        String lock = scope.holds.stream().map(hold -> hold.lock).findFirst().orElse("this ledger");
        String sql = template.formatted(quote(schema) + "." + quote(table + "_" + function), ITEM);
        try {
            return commitWhenReadmitted(lock, connection -> row(connection, sql, item, String.join("\n", scope.claims), arguments));
        } catch (SQLException error) {
            if (NO_CLAIM.equals(error.getSQLState())) {
                throw new LostOwnershipException(error.getMessage(), error);
            }
            if (Postgres.NO_GUARD.contains(error.getSQLState())) {
                throw new SQLNonTransientException(
                    "this database has no ledger " + schema + "." + table + ": apply the output of `fencedlock ledger print`", error);
            }
            throw LostOwnershipException.classify(error);
        }
    }

    /** An interrupt ends the retries, and stays set. */
    private String[] commitWhenReadmitted(String lock, TakeConnections.Use<String[]> step) throws SQLException {
        for (int retries = 0; ; retries++) {
            try {
                return guard.commitAlone(lock, step);
            } catch (SQLException error) {
                if (!NOT_READMITTED.equals(error.getSQLState()) || retries == RETRIES || !pause()) {
                    throw error;
                }
            }
        }
    }

    private static boolean pause() {
        try {
            Thread.sleep(RETRY_MILLIS);
            return true;
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    private static String[] row(Connection connection, String sql, String item, String claims, String[] arguments) throws SQLException {
        if (Server.of(connection) != Server.POSTGRES) {
            throw new SQLNonTransientException("the ledger needs PostgreSQL");
        }

        try (PreparedStatement statement = connection.prepareStatement(sql)) {
            statement.setString(1, item);
            statement.setString(2, claims);
            for (int index = 0; index < arguments.length; index++) {
                statement.setString(index + 3, arguments[index]);
            }

            ResultSet result = statement.executeQuery();
            result.next();
            String[] row = new String[result.getMetaData().getColumnCount()];
            for (int index = 0; index < row.length; index++) {
                row[index] = result.getString(index + 1);
            }
            return row;
        }
    }

    private static String quote(String name) {
        return '"' + name.replace("\"", "\"\"") + '"';
    }
}
