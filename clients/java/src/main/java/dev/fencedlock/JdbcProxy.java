package dev.fencedlock;

import dev.fencedlock.internal.PendingLoss;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/** The proxy for a connection, or for an object through which it can write. It hands the calls that need a claim to a {@link FencedConnection}. */
final class JdbcProxy implements InvocationHandler {
    /** An application may cast to the driver's interfaces. Spring's would lead its own code past the proxy. */
    private static final ClassValue<Set<Class<?>>> INTERFACES = new ClassValue<>() {
        @Override
        protected Set<Class<?>> computeValue(Class<?> type) {
            Set<Class<?>> found = new LinkedHashSet<>(type.getSuperclass() == null ? Set.of() : get(type.getSuperclass()));
            for (Class<?> direct : type.getInterfaces()) {
                if (Modifier.isPublic(direct.getModifiers()) && !direct.getName().startsWith("org.springframework.")) {
                    found.add(direct);
                }
                found.addAll(get(direct));
            }
            return found;
        }
    };

    private final FencedConnection connection;
    private final Class<?> type;
    private final Object target;
    private final Object self;
    /** Null for the connection. */
    private final JdbcProxy parent;
    private final String preparedSql;
    /** Null unless this is a statement that may be sent together with its check. */
    private final Pipeline pipeline;
    private final List<String> batch = new ArrayList<>();
    /** A batch keeps the claims under which it was filled, so that a later hold cannot send a former owner's rows. */
    private Scope batchScope = Scope.NONE;
    /** A driver that returns the same result set twice must still do so. */
    private volatile JdbcProxy lastRows;

    private JdbcProxy(FencedConnection connection, Class<?> type, Object target, JdbcProxy parent, String preparedSql, Pipeline pipeline) {
        this.connection = connection;
        this.type = type;
        this.target = target;
        this.parent = parent;
        this.preparedSql = preparedSql;
        this.pipeline = pipeline;
        self = newProxy();
    }

    static Connection wrap(Connection connection, ManagedClaims managed) {
        // A routing DataSource may return the connection of a pool that is wrapped too.
        if (withoutProxy(connection) != connection) {
            return connection;
        }
        return (Connection) new JdbcProxy(new FencedConnection(connection, managed), Connection.class, connection, null, "", null).self;
    }

    static Connection withoutProxy(Connection connection) {
        Object handler = Proxy.isProxyClass(connection.getClass()) ? Proxy.getInvocationHandler(connection) : null;
        return handler instanceof JdbcProxy proxy ? (Connection) proxy.target : connection;
    }

    private Object newProxy() {
        // JDBC's interface is first, so that the methods which the driver repeats count as JDBC's.
        Set<Class<?>> interfaces = new LinkedHashSet<>(Set.of(type));
        interfaces.addAll(INTERFACES.get(target.getClass()));
        try {
            return Proxy.newProxyInstance(target.getClass().getClassLoader(), interfaces.toArray(Class<?>[]::new), this);
        } catch (IllegalArgumentException inaccessible) {
            return Proxy.newProxyInstance(JdbcProxy.class.getClassLoader(), new Class<?>[] {type}, this);
        }
    }

    @Override
    public Object invoke(Object proxy, Method method, Object[] args) throws SQLException {
        try {
            if (PendingLoss.wasEverRequested()) {
                simulateLoss(method, args);
            }
            return wrapResult(method, args, dispatch(method, args));
        } catch (SQLException error) {
            throw connection.classify(error);
        }
    }

    private Object dispatch(Method method, Object[] args) throws SQLException {
        if (pipeline != null) {
            if (pipeline.answers(method)) {
                return pipeline.answer(method, args);
            }
            pipeline.observe(method, args);
        }

        if (!method.getDeclaringClass().getName().startsWith("java.")) {
            if (type == Connection.class || method.getName().startsWith("exec")) {
                connection.claimForDriver();
            }
            return call(method, args);
        }
        return switch (method.getName()) {
            case "equals" -> self == args[0];
            case "hashCode" -> System.identityHashCode(self);
            case "unwrap" -> unwrap(method, args);
            case "addBatch" -> addBatch(method, args);
            case "clearBatch" -> {
                forgetBatch();
                yield call(method, args);
            }
            case "executeBatch", "executeLargeBatch" -> executeBatch(method, args);
            case "execute", "executeQuery", "executeUpdate", "executeLargeUpdate" ->
                connection.execute(sql(args), (Statement) target, pipeline, () -> call(method, args));
            case "insertRow", "updateRow", "deleteRow" -> connection.execute(SqlText.ROW_CHANGE, null, null, () -> call(method, args));
            case "commit", "rollback", "setAutoCommit", "close" ->
                type == Connection.class ? connection.control(method.getName(), args, () -> call(method, args)) : call(method, args);
            default -> call(method, args);
        };
    }

    private Object unwrap(Method method, Object[] args) throws SQLException {
        if (args[0] instanceof Class<?> wanted && wanted.isAssignableFrom(type)) {
            return self;
        }
        connection.claimForDriver();
        return call(method, args);
    }

    private Object addBatch(Method method, Object[] args) throws SQLException {
        call(method, args);
        // A prepared statement is listed twice, because its end precedes its next start.
        if (args != null || batch.size() < 2) {
            batch.add(sql(args));
        }
        batchScope = batchScope.plus(Fence.scope());
        connection.addToBatch();
        return null;
    }

    /** A driver discards a batch that fails. So must a failed check, or the statement's next user would send those rows too. */
    private Object executeBatch(Method method, Object[] args) throws SQLException {
        try {
            return connection.executeBatch(batchScope.plus(Fence.scopeOfStatement()), batch, (Statement) target, null, () -> {
                forgetBatch();
                return call(method, args);
            });
        } catch (SQLException error) {
            if (!batch.isEmpty()) {
                try {
                    ((Statement) target).clearBatch();
                    forgetBatch();
                } catch (SQLException closed) {
                    error.addSuppressed(closed);
                }
            }
            throw error;
        }
    }

    /** No result may lead to the unwrapped connection, which would write without the claim, or return to the pool with it. */
    private Object wrapResult(Method method, Object[] args, Object result) {
        Class<?> returned = method.getReturnType();
        if (result == null || !returned.isInterface() || !returned.getName().startsWith("java.sql.")) {
            return result;
        }
        if (returned == Connection.class) {
            return root().self;
        }
        if (returned == Statement.class && parent != null && parent.target instanceof Statement) {
            return parent.self;
        }
        if (returned == ResultSet.class) {
            JdbcProxy rows = lastRows;
            if (rows == null || rows.target != result) {
                rows = new JdbcProxy(connection, returned, result, this, "", null);
                lastRows = type == DatabaseMetaData.class ? null : rows;
            }
            return rows.self;
        }
        if (!Statement.class.isAssignableFrom(returned) && returned != DatabaseMetaData.class) {
            return result;
        }

        // The second of two arguments asks for generated keys, which the driver expects in the first result.
        boolean mayPipeline = method.getName().equals("createStatement") || method.getName().equals("prepareStatement") && args.length != 2;
        return new JdbcProxy(connection, returned, result, this, sql(args), mayPipeline ? new Pipeline((Statement) result) : null).self;
    }

    private JdbcProxy root() {
        return parent == null ? this : parent.root();
    }

    /** Refuses a write of a hold that a test has made lose ownership. */
    private void simulateLoss(Method method, Object[] args) throws SQLException {
        if (!method.getName().equals("executeBatch") && !method.getName().equals("executeLargeBatch")) {
            if (isWrite(method.getName(), args)) {
                Hold.refuseIfLost(Fence.scope().holds);
            }
            return;
        }
        try {
            if (batch.stream().anyMatch(SqlText::isWrite)) {
                Hold.refuseIfLost(batchScope.plus(Fence.scope()).holds);
            }
        } catch (LostOwnershipException lost) {
            ((Statement) self).clearBatch();
            throw lost;
        }
    }

    private boolean isWrite(String method, Object[] args) {
        return switch (method) {
            case "insertRow", "updateRow", "deleteRow" -> true;
            // The last that the proxies see of a COPY.
            case "unwrap" -> type == Connection.class && ((Class<?>) args[0]).getName().startsWith("org.postgresql.");
            default -> method.startsWith("execute") && SqlText.isWrite(sql(args));
        };
    }

    private void forgetBatch() {
        batch.clear();
        batchScope = Scope.NONE;
    }

    private String sql(Object[] args) {
        return args != null && args[0] instanceof String sql ? sql : preparedSql;
    }

    private Object call(Method method, Object[] args) throws SQLException {
        return call(target, method, args);
    }

    static Object call(Object target, Method method, Object[] args) throws SQLException {
        try {
            return method.invoke(target, args);
        } catch (InvocationTargetException thrown) {
            throw Unchecked.<SQLException>rethrow(thrown.getCause());
        } catch (IllegalAccessException impossible) {
            throw new IllegalStateException(impossible);
        }
    }
}
