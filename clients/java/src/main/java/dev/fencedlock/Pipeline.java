package dev.fencedlock;

import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.temporal.TemporalAccessor;
import java.util.ArrayList;
import java.util.Calendar;
import java.util.Date;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;

/**
 * Sends one JDBC statement in autocommit mode to PostgreSQL in one message with its BEGIN, its check and its COMMIT. The driver may split that message,
 * so an implicit transaction would not do. A prepared statement's text is fixed, so a second one gets its parameters and has its results.
 */
final class Pipeline {
    private static final Pattern ONE_QUERY = Pattern.compile("(?i)[\\s(]*+(select|with|values|table|insert|update|delete|merge)\\b[^;]*+[\\s;]*+");
    private static final List<String> RESULT_METHODS =
        List.of("getResultSet", "getUpdateCount", "getLargeUpdateCount", "getMoreResults", "getWarnings", "clearWarnings", "cancel");

    /** A call of a setter. */
    private record Setting(Method method, Object[] args) {}

    private final Statement original;
    /** By a parameter's index, or by the name of a statement's own setter. The value is null if the call cannot be repeated. */
    private final Map<Object, Setting> settings = new LinkedHashMap<>();
    /** The method that the application is calling, or null unless it can be pipelined. */
    private String execution;
    /** Null unless the last execution was pipelined. */
    private volatile Statement results;

    Pipeline(Statement original) {
        this.original = original;
    }

    /** Precedes each call of the original statement. */
    void observe(Method method, Object[] args) throws SQLException {
        String name = method.getName();
        if (name.startsWith("execute") || name.equals("close")) {
            closeResults();
            boolean hasOptions = args != null && (args.length > 1 || original instanceof PreparedStatement);
            execution = hasOptions || name.endsWith("Batch") ? null : name;
        } else if (name.equals("clearParameters")) {
            settings.keySet().removeIf(Integer.class::isInstance);
        } else if (name.startsWith("set") && args != null && original instanceof PreparedStatement) {
            Object[] copies = copiesOf(args);
            settings.put(method.getDeclaringClass() == PreparedStatement.class ? args[0] : name, copies == null ? null : new Setting(method, copies));
        }
    }

    /** {@code code} is the statement without its literals, quoted names and comments. */
    boolean canSend(String code) throws SQLException {
        return execution != null && ONE_QUERY.matcher(code).matches() && !settings.containsValue(null)
            && original.getResultSetConcurrency() == ResultSet.CONCUR_READ_ONLY && !original.isCloseOnCompletion();
    }

    /** Returns what the application's call would. {@code check} builds its statement with a function that turns a value into SQL. */
    Object send(Connection connection, Function<UnaryOperator<String>, String> check, String sql) throws SQLException {
        boolean isPrepared = original instanceof PreparedStatement;
        List<String> values = new ArrayList<>();
        UnaryOperator<String> parameter = value -> {
            values.add(value);
            return "?::text";
        };
        String text = "begin; " + check.apply(isPrepared ? parameter : Postgres::literal) + "; " + sql + "\n; commit";

        results = isPrepared ? connection.prepareStatement(text, original.getResultSetType(), ResultSet.CONCUR_READ_ONLY) : original;
        try {
            if (isPrepared) {
                bind((PreparedStatement) results, values).execute();
            } else {
                results.execute(text);
            }
        } catch (SQLException error) {
            throw Transactions.rollBackText(connection, error);
        }

        results.getMoreResults();
        return resultOf(results.getMoreResults());
    }

    boolean answers(Method method) {
        return results != null && RESULT_METHODS.contains(method.getName());
    }

    Object answer(Method method, Object[] args) throws SQLException {
        if (method.getName().equals("getMoreResults")) {
            // Skips the result of the COMMIT.
            JdbcProxy.call(results, method, args);
        }
        return JdbcProxy.call(results, method, args);
    }

    private PreparedStatement bind(PreparedStatement statement, List<String> values) throws SQLException {
        for (int index = 0; index < values.size(); index++) {
            statement.setString(index + 1, values.get(index));
        }

        for (Setting setting : settings.values()) {
            Object[] args = setting.args.clone();
            if (setting.method.getDeclaringClass() == PreparedStatement.class) {
                args[0] = (Integer) args[0] + values.size();
            }
            JdbcProxy.call(statement, setting.method, args);
        }
        return statement;
    }

    /** The errors are the driver's own for these cases. */
    private Object resultOf(boolean hasRows) throws SQLException {
        if (execution.equals("execute")) {
            return hasRows;
        }
        if (execution.equals("executeQuery")) {
            if (!hasRows) {
                throw new SQLException("No results were returned by the query.", "02000");
            }
            return results.getResultSet();
        }

        if (hasRows) {
            throw new SQLException("A result was returned when none was expected.", "0100E");
        }
        return execution.equals("executeUpdate") ? (Object) results.getUpdateCount() : (Object) results.getLargeUpdateCount();
    }

    private void closeResults() throws SQLException {
        Statement last = results;
        results = null;
        if (last != null && last != original) {
            last.close();
        }
    }

    /** Null if an argument may have changed by the time of the execution, as a stream or an array may. */
    private static Object[] copiesOf(Object[] args) {
        Object[] copies = args.clone();
        for (int index = 0; index < copies.length; index++) {
            Object value = copies[index];
            if (value instanceof Date date) {
                copies[index] = date.clone();
            } else if (value instanceof Calendar calendar) {
                copies[index] = calendar.clone();
            } else if (!isImmutable(value)) {
                return null;
            }
        }
        return copies;
    }

    private static boolean isImmutable(Object value) {
        boolean isNumber = value instanceof Number && !value.getClass().getName().contains(".atomic.");
        return value == null || isNumber || value instanceof String || value instanceof Boolean || value instanceof UUID || value instanceof TemporalAccessor;
    }
}
