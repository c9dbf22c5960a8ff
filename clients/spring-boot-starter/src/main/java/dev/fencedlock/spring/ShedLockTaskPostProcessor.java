package dev.fencedlock.spring;

import dev.fencedlock.Fence;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.PointcutAdvisor;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.support.DefaultPointcutAdvisor;
import org.springframework.beans.factory.config.BeanPostProcessor;

/** Completes the hold of a {@code @SchedulerLock} method that returns. ShedLock does not tell its provider how a task has ended. */
final class ShedLockTaskPostProcessor implements BeanPostProcessor {
    private static final String SHEDLOCK_ADVISOR = "net.javacrumbs.shedlock.spring.aop.MethodProxyScheduledLockAdvisor";
    private static final String OUTER_FENCE = ShedLockTaskPostProcessor.class.getName();

    /** It has no order, so it follows the creation of ShedLock's proxy. */
    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        if (!(bean instanceof Advised proxy) || proxy.isFrozen()) {
            return bean;
        }

        var advisors = proxy.getAdvisors();
        for (int index = advisors.length - 1; index >= 0; index--) {
            if (advisors[index] instanceof PointcutAdvisor shedLock && shedLock.getClass().getName().equals(SHEDLOCK_ADVISOR)) {
                proxy.addAdvisor(index + 1, new DefaultPointcutAdvisor(shedLock.getPointcut(), (MethodInterceptor) ShedLockTaskPostProcessor::insideLock));
                proxy.addAdvisor(index, new DefaultPointcutAdvisor(shedLock.getPointcut(), (MethodInterceptor) ShedLockTaskPostProcessor::beforeLock));
            }
        }
        return bean;
    }

    private static Object beforeLock(MethodInvocation call) throws Throwable {
        ((ProxyMethodInvocation) call).setUserAttribute(OUTER_FENCE, Fence.current().orElse(null));
        return call.proceed();
    }

    /** A nested or unfenced task has no fence of its own. */
    private static Object insideLock(MethodInvocation call) throws Throwable {
        var outer = ((ProxyMethodInvocation) call).getUserAttribute(OUTER_FENCE);
        var own = Fence.current().filter(fence -> fence != outer);

        var result = call.proceed();
        own.ifPresent(Fence::complete);
        return result;
    }
}
