package dev.fencedlock.spring;

import dev.fencedlock.Fence;
import org.springframework.beans.PropertyAccessorFactory;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.PriorityOrdered;
import org.springframework.core.task.SimpleAsyncTaskExecutor;
import org.springframework.core.task.TaskDecorator;
import org.springframework.core.task.support.TaskExecutorAdapter;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.concurrent.ConcurrentTaskExecutor;
import org.springframework.scheduling.concurrent.ThreadPoolTaskExecutor;

/** Lets the tasks of Spring's executors, such as those of {@code @Async} methods, inherit the holds in which they are submitted. */
final class ExecutorPostProcessor implements BeanPostProcessor, PriorityOrdered {
    /** Any priority makes Spring register it early, so that it also sees the executors that other post-processors need. */
    @Override
    public int getOrder() {
        return LOWEST_PRECEDENCE;
    }

    /** A scheduler is left alone: its tasks repeat, and would keep the claim of a lost hold forever. */
    @Override
    public Object postProcessBeforeInitialization(Object bean, String name) {
        if (bean instanceof ThreadPoolTaskExecutor executor) {
            executor.setTaskDecorator(inheriting(executor, "taskDecorator"));
        } else if (bean instanceof SimpleAsyncTaskExecutor executor && !(bean instanceof TaskScheduler)) {
            executor.setTaskDecorator(inheriting(executor, "taskDecorator"));
        } else if (bean instanceof TaskExecutorAdapter executor) {
            executor.setTaskDecorator(inheriting(executor, "taskDecorator"));
        } else if (bean instanceof ConcurrentTaskExecutor executor && !(bean instanceof TaskScheduler)) {
            executor.setTaskDecorator(inheriting(executor, "adaptedExecutor.taskDecorator"));
        }
        return bean;
    }

    /** Keeps the application's decorator, for which the executors have no getter. */
    private static TaskDecorator inheriting(Object executor, String field) {
        var existing = (TaskDecorator) PropertyAccessorFactory.forDirectFieldAccess(executor).getPropertyValue(field);
        return task -> Fence.inherit(existing == null ? task : existing.decorate(task));
    }
}
