package dev.fencedlock;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.locks.ReentrantLock;

/** Proxies for a connection and for the objects through which it can write. */
final class FencedConnection {
    private final Connection connection;
    private final Connection proxy;
    /** Threads may share a connection. No other statement may come between a claim and the statement that it is for. */
    private final ReentrantLock turn = new ReentrantLock();
    /** Null on PostgreSQL, whose transactions keep this state themselves. */
    private final MySqlSession mysql;

    private FencedConnection(Connection connection) throws SQLException {
        this.connection = connection;
        mysql = MySql.isServerOf(connection) ? new MySqlSession(connection) : null;
        proxy = proxy(Connection.class, connection, null, "");
    }

    static Connection wrap(Connection connection) throws SQLException {
        try {
            return new FencedConnection(connection).proxy;
        } catch (SQLException error) {
            try (connection) {
                throw error;
            }
        }
    }

    private <T> T proxy(Class<T> type, Object target, Object parent, String sql) {
        return type.cast(Proxy.newProxyInstance(FencedConnection.class.getClassLoader(), new Class<?>[] {type}, new Handler(target, parent, sql)));
    }

    private Object inTurn(Transactions.Work<Object> work) throws SQLException {
        turn.lock();
        try {
            return work.run();
        } finally {
            turn.unlock();
        }
    }

    /** Runs a write under claims. In autocommit mode PostgreSQL gets a transaction, because a claim on the session would reach the next borrower. */
    private Object write(Set<String> claims, List<String> statements, Object target, Transactions.Work<Object> call) throws SQLException {
        return inTurn(() -> {
            if (mysql != null) {
                return mysql.write(claims, call);
            }
            boolean needsClaim = false;
            for (var sql : claims.isEmpty() ? List.<String>of() : statements) {
                needsClaim |= Postgres.needsClaim(sql);
            }
            if (!needsClaim) {
                return call.run();
            }
            Transactions.Work<Object> claimed = () -> {
                setClaim(claims);
                return call.run();
            };
            if (!connection.getAutoCommit()) {
                return claimed.run();
            }
            if (!(target instanceof Statement statement) || statement.getFetchSize() == 0) {
                return Transactions.run(connection, claimed);
            }
            // The driver ignores the fetch size in autocommit mode. In a transaction it would open a cursor, which the commit closes.
            int fetchSize = statement.getFetchSize();
            statement.setFetchSize(0);
            try {
                return Transactions.run(connection, claimed);
            } finally {
                if (!statement.isClosed()) {
                    statement.setFetchSize(fetchSize);
                }
            }
        });
    }

    /** Repeated for each statement, because a rollback to a savepoint can undo it. */
    private void setClaim(Set<String> claims) throws SQLException {
        try (var statement = connection.createStatement()) {
            statement.execute(Postgres.setClaim(claims));
        } catch (SQLException error) {
            // A failed transaction accepts only a rollback.
            if (!Postgres.FAILED_TRANSACTION.equals(error.getSQLState())) {
                throw error;
            }
        }
    }

    /** The driver's own API, such as COPY, bypasses the proxies. On PostgreSQL it gets the claim only from a transaction. */
    private void claimForDriver() throws SQLException {
        var claims = Fence.claims();
        if (mysql != null) {
            inTurn(() -> mysql.write(claims, () -> null));
            return;
        }
        if (claims.isEmpty()) {
            return;
        }
        if (connection.getAutoCommit()) {
            throw new SQLNonTransientException("the unwrapped driver would write without the claim: call setAutoCommit(false) first");
        }
        setClaim(claims);
    }

    private final class Handler implements InvocationHandler {
        private final Object target;
        private final Object parent;
        private final String preparedSql;
        private final List<String> batch = new ArrayList<>();
        /** A batch keeps the claims under which it was filled, so that a later hold cannot send a former owner's rows. */
        private final Set<String> batchClaims = new LinkedHashSet<>();

        Handler(Object target, Object parent, String preparedSql) {
            this.target = target;
            this.parent = parent;
            this.preparedSql = preparedSql;
        }

        @Override
        public Object invoke(Object self, Method method, Object[] args) throws SQLException {
            try {
                return wrapResult(self, method, args, dispatch(self, method, args));
            } catch (SQLException error) {
                throw mysql == null ? LostOwnershipException.classify(error) : mysql.classify(error);
            }
        }

        private Object dispatch(Object self, Method method, Object[] args) throws SQLException {
            switch (method.getName()) {
                case "equals":
                    return self == args[0];
                case "hashCode":
                    return System.identityHashCode(self);
                case "getConnection":
                    return proxy;
                case "getStatement":
                    return parent;
                case "unwrap":
                    if (((Class<?>) args[0]).isInstance(self)) {
                        return self;
                    }
                    claimForDriver();
                    return call(method, args);
                case "addBatch":
                    if (args != null || batch.isEmpty()) {
                        batch.add(sql(args));
                    }
                    batchClaims.addAll(Fence.claims());
                    return call(method, args);
                case "clearBatch":
                    batch.clear();
                    batchClaims.clear();
                    return call(method, args);
                case "executeBatch", "executeLargeBatch":
                    batchClaims.addAll(Fence.claims());
                    return write(batchClaims, batch, target, () -> {
                        // Only now: if the claim cannot be set, the driver keeps the batch.
                        batch.clear();
                        batchClaims.clear();
                        return call(method, args);
                    });
                case "execute", "executeQuery", "executeUpdate", "executeLargeUpdate", "insertRow", "updateRow", "deleteRow":
                    return write(Fence.claims(), List.of(sql(args)), target, () -> call(method, args));
                case "commit", "rollback", "setAutoCommit", "close":
                    if (mysql != null && target == connection) {
                        return inTurn(() -> mysql.control(method.getName(), args, () -> call(method, args)));
                    }
                    return call(method, args);
                default:
                    return call(method, args);
            }
        }

        /**
         * PostgreSQL's read-only result sets stay unwrapped, so that reading a column costs no reflection. MySQL's must not lead to the unwrapped
         * connection, which could be closed with its claim.
         */
        private Object wrapResult(Object self, Method method, Object[] args, Object result) throws SQLException {
            var type = method.getReturnType();
            boolean isStatement = target == connection && Statement.class.isAssignableFrom(type);
            boolean isRows = type == ResultSet.class && result != null
                && (mysql != null ? target instanceof Statement : ((ResultSet) result).getConcurrency() == ResultSet.CONCUR_UPDATABLE);
            return isStatement || isRows || type == DatabaseMetaData.class ? proxy(type, result, self, isStatement ? sql(args) : "") : result;
        }

        private String sql(Object[] args) {
            return args != null && args[0] instanceof String sql ? sql : preparedSql;
        }

        private Object call(Method method, Object[] args) throws SQLException {
            try {
                return method.invoke(target, args);
            } catch (InvocationTargetException thrown) {
                if (thrown.getCause() instanceof SQLException error) {
                    throw error;
                }
                if (thrown.getCause() instanceof Error error) {
                    throw error;
                }
                throw (RuntimeException) thrown.getCause();
            } catch (IllegalAccessException impossible) {
                throw new IllegalStateException(impossible);
            }
        }
    }
}
