package dev.fencedlock.spring;

import org.springframework.util.ClassUtils;

/** Asks JPA for its unflushed changes. It uses reflection, because the starter depends on no ORM. */
final class PersistenceContexts {
    private PersistenceContexts() {}

    /** {@code resource} is one of those that Spring binds to a thread. Only Hibernate can tell, so any other provider counts as changed. */
    static int countChanges(Object resource) {
        var loader = resource.getClass().getClassLoader();
        var getter = ClassUtils.getMethodIfAvailable(resource.getClass(), "getEntityManager");
        if (getter == null) {
            return 0;
        }

        try {
            var sessionType = ClassUtils.forName("org.hibernate.Session", loader);
            var session = getter.getReturnType().getMethod("unwrap", Class.class).invoke(getter.invoke(resource), sessionType);
            return new HibernateChanges(loader, session).count();
        } catch (ReflectiveOperationException | RuntimeException unknown) {
            return 1;
        }
    }
}
