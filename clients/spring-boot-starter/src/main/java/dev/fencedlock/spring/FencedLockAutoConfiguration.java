package dev.fencedlock.spring;

import dev.fencedlock.Fences;
import javax.sql.DataSource;
import net.javacrumbs.shedlock.core.LockProvider;
import org.redisson.api.RedissonClient;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Lazy;
import org.springframework.core.env.Environment;
import org.springframework.integration.support.locks.LockRegistry;

/** Fences the application's DataSources and ShedLock providers. The beans for other locks are created only if the application injects them. */
@AutoConfiguration
public final class FencedLockAutoConfiguration {
    FencedLockAutoConfiguration() {}

    @Bean
    static DataSourcePostProcessor fencedLockDataSourcePostProcessor() {
        return new DataSourcePostProcessor();
    }

    @Bean
    static ExecutorPostProcessor fencedLockExecutorPostProcessor() {
        return new ExecutorPostProcessor();
    }

    @Bean
    Settings fencedLockSettings(Environment environment) {
        return Settings.of(environment);
    }

    @Bean
    @Lazy
    @ConditionalOnMissingBean
    Fences fencedLockFences(Settings settings, BeanFactory beans) {
        var dataSource = settings.dataSource().isEmpty()
            ? beans.getBeanProvider(DataSource.class).getIfUnique()
            : beans.getBean(settings.dataSource(), DataSource.class);
        if (dataSource == null) {
            throw new IllegalStateException("the application has no DataSource, or several without a primary one: "
                + "set fencedlock.data-source to the name of the bean whose database has the guard of " + settings.lock());
        }
        var fences = new Fences(dataSource, settings.fencing());
        if (!settings.takeDataSource().isEmpty()) {
            fences = fences.takeWith(beans.getBean(settings.takeDataSource(), DataSource.class));
        }
        return settings.requiresCheck() ? fences.requireCheck() : fences;
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(LockProvider.class)
    static class ShedLock {
        @Bean
        static ShedLockPostProcessor fencedLockShedLockPostProcessor(BeanFactory beans) {
            return new ShedLockPostProcessor(beans);
        }

        @Bean
        static ShedLockTaskPostProcessor fencedLockShedLockTaskPostProcessor() {
            return new ShedLockTaskPostProcessor();
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(RedissonClient.class)
    static class Redisson {
        @Bean
        @Lazy
        FencedRedisson fencedRedisson(Settings settings, Fences fences, RedissonClient redisson) {
            return new FencedRedisson(new Holds(settings.lock(), fences), redisson);
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(LockRegistry.class)
    static class Integration {
        /** The registry is raw, because it has a type parameter only since Spring Integration 7, and Spring reads this signature. */
        @Bean
        @Lazy
        @SuppressWarnings("rawtypes")
        FencedLockRegistry fencedLockRegistry(Settings settings, Fences fences, LockRegistry lockRegistry) {
            return new FencedLockRegistry(new Holds(settings.lock(), fences), lockRegistry::obtain);
        }
    }
}
