package dev.fencedlock.spring;

import java.lang.reflect.Method;
import java.util.Map;
import org.springframework.util.ClassUtils;

/**
 * Compares the objects of a Hibernate 6 session with their loaded state. That version's {@code Session.isDirty} cannot be used, because it cascades,
 * calls listeners and inserts rows.
 */
final class Hibernate6Changes {
    private final ClassLoader loader;
    private final Object session;

    Hibernate6Changes(ClassLoader loader, Object session) {
        this.loader = loader;
        this.session = session;
    }

    boolean exist() throws ReflectiveOperationException {
        var context = method("engine.spi.SessionImplementor", "getPersistenceContextInternal").invoke(session);
        return hasQueuedActions() || hasChangedEntity(context) || hasChangedCollection(context);
    }

    /** The queue has the insertions and deletions. */
    private boolean hasQueuedActions() throws ReflectiveOperationException {
        var queue = method("engine.spi.SessionImplementor", "getActionQueue").invoke(session);
        return (Boolean) method("engine.spi.ActionQueue", "hasAnyQueuedActions").invoke(queue);
    }

    private boolean hasChangedEntity(Object context) throws ReflectiveOperationException {
        var requiresDirtyCheck = method("engine.spi.EntityEntry", "requiresDirtyCheck", Object.class);
        var getLoadedState = method("engine.spi.EntityEntry", "getLoadedState");
        var getPersister = method("engine.spi.EntityEntry", "getPersister");
        var getValues = method("persister.entity.EntityPersister", "getValues", Object.class);
        var sessionType = type("engine.spi.SharedSessionContractImplementor");
        var findDirty = method("persister.entity.EntityPersister", "findDirty", Object[].class, Object[].class, Object.class, sessionType);

        for (var managed : (Map.Entry<?, ?>[]) method("engine.spi.PersistenceContext", "reentrantSafeEntityEntries").invoke(context)) {
            Object entity = managed.getKey();
            Object entry = managed.getValue();
            if (!(Boolean) requiresDirtyCheck.invoke(entry, entity)) {
                continue;
            }

            // A reattached entity has no loaded state, and is always written.
            Object loadedState = getLoadedState.invoke(entry);
            Object persister = getPersister.invoke(entry);
            if (loadedState == null || findDirty.invoke(persister, getValues.invoke(persister, entity), loadedState, entity, session) != null) {
                return true;
            }
        }
        return false;
    }

    private boolean hasChangedCollection(Object context) throws ReflectiveOperationException {
        var collections = (Map<?, ?>) method("engine.spi.PersistenceContext", "getCollectionEntries").invoke(context);
        if (collections == null) {
            return false;
        }

        var getLoadedPersister = method("engine.spi.CollectionEntry", "getLoadedPersister");
        var isMutable = method("persister.collection.CollectionPersister", "isMutable");
        var isDirty = method("collection.spi.PersistentCollection", "isDirty");
        var wasInitialized = method("collection.spi.PersistentCollection", "wasInitialized");
        var equalsSnapshot = method("collection.spi.PersistentCollection", "equalsSnapshot", type("persister.collection.CollectionPersister"));

        for (var managed : collections.entrySet()) {
            Object collection = managed.getKey();
            Object persister = getLoadedPersister.invoke(managed.getValue());
            // A collection without a persister has not been stored yet.
            if (persister == null || (Boolean) isDirty.invoke(collection)) {
                return true;
            }

            // A change inside an element does not mark the collection.
            boolean hasSnapshot = (Boolean) wasInitialized.invoke(collection) && (Boolean) isMutable.invoke(persister);
            if (hasSnapshot && !(Boolean) equalsSnapshot.invoke(collection, persister)) {
                return true;
            }
        }
        return false;
    }

    private Method method(String type, String name, Class<?>... parameters) throws ReflectiveOperationException {
        return type(type).getMethod(name, parameters);
    }

    private Class<?> type(String name) throws ClassNotFoundException {
        return ClassUtils.forName("org.hibernate." + name, loader);
    }
}
