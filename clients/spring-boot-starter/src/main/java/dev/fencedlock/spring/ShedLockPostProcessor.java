package dev.fencedlock.spring;

import dev.fencedlock.Fence;
import dev.fencedlock.FencedLockProvider;
import dev.fencedlock.Fences;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Logger;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.PriorityOrdered;
import org.springframework.util.function.SingletonSupplier;

/** Makes every LockProvider bean take the fence of each lock that it acquires. */
final class ShedLockPostProcessor implements BeanPostProcessor, PriorityOrdered, SmartInitializingSingleton {
    private static final Logger LOG = Logger.getLogger(ShedLockPostProcessor.class.getName());

    private final BeanFactory beans;
    /** Created late, because the DataSource may not exist yet when a provider does. */
    private final List<SingletonSupplier<LockProvider>> providers = new CopyOnWriteArrayList<>();

    ShedLockPostProcessor(BeanFactory beans) {
        this.beans = beans;
    }

    /** Any priority makes Spring register it early, so that it also sees the providers that other post-processors need. */
    @Override
    public int getOrder() {
        return LOWEST_PRECEDENCE;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        if (!(bean instanceof LockProvider provider) || bean instanceof FencedLockProvider) {
            return bean;
        }
        var fenced = SingletonSupplier.<LockProvider>of(() -> {
            var settings = beans.getBean(Settings.class);
            var exceptions = settings.unfencedTasks().isEmpty() ? "" : ", except " + settings.unfencedTasks() + ", which are not fenced";
            LOG.info("the locks of the ShedLock provider \"" + name + "\" are keys of " + settings.lock() + exceptions);
            return new FencedLockProvider(settings.lock(), beans.getBean(Fences.class), provider).except(settings.unfencedTasks());
        });
        providers.add(fenced);
        return Proxies.of(provider, call -> {
            var arguments = call.getArguments();
            if (call.getMethod().getName().equals("lock") && arguments.length == 1 && arguments[0] instanceof LockConfiguration configuration) {
                var outer = Fence.current();
                var lock = fenced.obtain().lock(configuration);
                lock.flatMap(held -> Fence.current()).filter(fence -> fence != outer.orElse(null)).ifPresent(OuterTransaction::keepClaimOf);
                return lock;
            }
            return call.proceed();
        });
    }

    /** A wrong setting then stops the start, instead of failing each task. */
    @Override
    public void afterSingletonsInstantiated() {
        providers.forEach(SingletonSupplier::obtain);
    }
}
