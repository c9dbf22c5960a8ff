package dev.fencedlock.spring;

import dev.fencedlock.FencedDataSource;
import java.sql.SQLException;
import java.util.Optional;
import javax.sql.DataSource;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.scope.ScopedObject;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.jdbc.metadata.DataSourcePoolMetadataProvider;
import org.springframework.core.PriorityOrdered;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;

/** Makes the connections of every DataSource bean carry the claims. A second pool for the guarded database would otherwise write without them. */
final class DataSourcePostProcessor implements BeanPostProcessor, PriorityOrdered {
    /** First, so that it wraps the pool itself, below the wrappers of tracing and similar libraries. */
    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        // The target of a scoped proxy is processed when it is created.
        if (bean instanceof DataSource dataSource && !(bean instanceof ScopedObject)) {
            return fence(dataSource);
        }
        if (bean instanceof DataSourcePoolMetadataProvider provider) {
            // Boot's pool metrics read a private field of the pool, which is empty in the proxy.
            return (DataSourcePoolMetadataProvider) dataSource -> provider.getDataSourcePoolMetadata(withoutProxies(dataSource));
        }
        return bean;
    }

    private static DataSource fence(DataSource dataSource) {
        // These wrappers stay on top: one returns the connection of the caller's transaction, and another defers connecting.
        if (dataSource instanceof DelegatingDataSource wrapper && wrapper.getTargetDataSource() != null) {
            wrapper.setTargetDataSource(fence(wrapper.getTargetDataSource()));
        }
        // A router answers only for its current target.
        if (!(dataSource instanceof AbstractRoutingDataSource) && unwrap(dataSource, FencedDataSource.class).isPresent()) {
            return dataSource;
        }
        return (DataSource) Proxies.of(dataSource, new Interceptor(dataSource, new FencedDataSource(dataSource, SpringTransactions.INSTANCE)));
    }

    private static DataSource withoutProxies(DataSource dataSource) {
        return unwrap(dataSource, Interceptor.class).map(interceptor -> withoutProxies(interceptor.pool())).orElse(dataSource);
    }

    private static <T> Optional<T> unwrap(DataSource dataSource, Class<T> type) {
        try {
            return dataSource.isWrapperFor(type) ? Optional.of(dataSource.unwrap(type)) : Optional.empty();
        } catch (SQLException | RuntimeException unsupported) {
            // Some drivers do not implement these methods, and a router may have no target yet.
            return Optional.empty();
        }
    }

    private record Interceptor(DataSource pool, FencedDataSource fenced) implements MethodInterceptor {
        @Override
        public Object invoke(MethodInvocation call) throws Throwable {
            var method = call.getMethod().getName();
            var arguments = call.getArguments();
            if (method.equals("getConnection") && (arguments.length == 0 || arguments.length == 2)) {
                return arguments.length == 0 ? fenced.getConnection() : fenced.getConnection((String) arguments[0], (String) arguments[1]);
            }
            if (method.equals("unwrap") || method.equals("isWrapperFor")) {
                var own = arguments[0] == FencedDataSource.class ? fenced : arguments[0] == Interceptor.class ? this : null;
                if (own != null) {
                    return method.equals("unwrap") ? own : Boolean.TRUE;
                }
            }
            return call.proceed();
        }
    }
}
