package dev.fencedlock.spring;

import org.springframework.util.ClassUtils;

/** Asks JPA for its unflushed changes. It uses reflection, because the starter depends on no ORM. */
final class PersistenceContexts {
    private PersistenceContexts() {}

    /** {@code resource} is one of those that Spring binds to a thread. Only Hibernate 7 or later can tell, so any other provider may have changes. */
    static boolean hasChanges(Object resource) {
        var loader = resource.getClass().getClassLoader();
        var getter = ClassUtils.getMethodIfAvailable(resource.getClass(), "getEntityManager");
        if (getter == null) {
            return false;
        }

        try {
            // Before version 7, the question makes Hibernate cascade, call listeners and insert rows.
            var version = (String) ClassUtils.forName("org.hibernate.Version", loader).getMethod("getVersionString").invoke(null);
            if (Integer.parseInt(version.split("\\.")[0]) < 7) {
                return true;
            }

            var session = ClassUtils.forName("org.hibernate.Session", loader);
            var unwrap = getter.getReturnType().getMethod("unwrap", Class.class);
            return (Boolean) session.getMethod("isDirty").invoke(unwrap.invoke(getter.invoke(resource), session));
        } catch (ReflectiveOperationException | RuntimeException unknown) {
            return true;
        }
    }
}
