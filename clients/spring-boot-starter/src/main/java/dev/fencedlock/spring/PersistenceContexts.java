package dev.fencedlock.spring;

import dev.fencedlock.ManagedTransactions;
import java.util.Set;
import org.springframework.util.ClassUtils;

/** Asks JPA for its unflushed changes. It uses reflection, because the starter depends on no ORM. */
final class PersistenceContexts {
    private PersistenceContexts() {}

    /** {@code resource} is one of those that Spring binds to a thread. Only Hibernate can tell, so any other provider counts as changed. */
    static Set<Object> changes(Object resource) {
        var loader = resource.getClass().getClassLoader();
        var getter = ClassUtils.getMethodIfAvailable(resource.getClass(), "getEntityManager");
        if (getter == null) {
            return Set.of();
        }

        try {
            var sessionType = ClassUtils.forName("org.hibernate.Session", loader);
            var session = getter.getReturnType().getMethod("unwrap", Class.class).invoke(getter.invoke(resource), sessionType);
            return new HibernateChanges(loader, session).keys();
        } catch (ReflectiveOperationException | RuntimeException unknown) {
            return Set.of(ManagedTransactions.CHANGED_DATA);
        }
    }
}
