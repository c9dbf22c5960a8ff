package dev.fencedlock.spring;

import dev.fencedlock.ManagedTransactions;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.springframework.util.ClassUtils;

/** Finds the unflushed changes of a Hibernate session. It changes nothing in the session, and sends no statement. */
final class HibernateChanges {
    private final ClassLoader loader;
    private final Object session;
    private final Object context;

    HibernateChanges(ClassLoader loader, Object session) throws ReflectiveOperationException {
        this.loader = loader;
        this.session = session;
        context = method("engine.spi.SessionImplementor", "getPersistenceContextInternal").invoke(session);
    }

    /** Each forced increment has its own key, so that one from before a hold does not hide the hold's work. */
    Set<Object> keys() throws ReflectiveOperationException {
        var keys = entriesWithForcedIncrement();
        if (isDirty()) {
            keys.add(ManagedTransactions.CHANGED_DATA);
        }
        return keys;
    }

    private boolean isDirty() throws ReflectiveOperationException {
        var version = (String) method("Version", "getVersionString").invoke(null);
        if (Integer.parseInt(version.split("\\.")[0]) >= 7) {
            return (Boolean) method("Session", "isDirty").invoke(session) || hasOneToOneCascade(modifiableEntities());
        }

        // Before version 7, Session.isDirty cascades, calls listeners and inserts rows.
        if (hasQueuedActions()) {
            return true;
        }
        var entities = modifiableEntities();
        return hasChangedEntity(entities) || hasChangedCollection() || hasOneToOneCascade(entities);
    }

    /** The queue has the insertions and deletions. */
    private boolean hasQueuedActions() throws ReflectiveOperationException {
        var queue = method("engine.spi.SessionImplementor", "getActionQueue").invoke(session);
        return (Boolean) method("engine.spi.ActionQueue", "hasAnyQueuedActions").invoke(queue);
    }

    private boolean hasChangedEntity(List<EntityState> entities) throws ReflectiveOperationException {
        var sessionType = type("engine.spi.SharedSessionContractImplementor");
        var findDirty = method("persister.entity.EntityPersister", "findDirty", Object[].class, Object[].class, Object.class, sessionType);

        for (var state : entities) {
            // A reattached entity has no loaded state, and is always written.
            if (state.loaded() == null || findDirty.invoke(state.persister(), state.current(), state.loaded(), state.entity(), session) != null) {
                return true;
            }
        }
        return false;
    }

    private boolean hasChangedCollection() throws ReflectiveOperationException {
        var collections = (Map<?, ?>) method("engine.spi.PersistenceContext", "getCollectionEntries").invoke(context);
        if (collections == null) {
            return false;
        }

        var getLoadedPersister = method("engine.spi.CollectionEntry", "getLoadedPersister");
        var isMutable = method("persister.collection.CollectionPersister", "isMutable");
        var getElementType = method("persister.collection.CollectionPersister", "getElementType");
        var isTypeMutable = method("type.Type", "isMutable");
        var isDirty = method("collection.spi.PersistentCollection", "isDirty");
        var wasInitialized = method("collection.spi.PersistentCollection", "wasInitialized");
        var isDirectlyAccessible = method("collection.spi.PersistentCollection", "isDirectlyAccessible");
        var equalsSnapshot = method("collection.spi.PersistentCollection", "equalsSnapshot", type("persister.collection.CollectionPersister"));

        for (var managed : collections.entrySet()) {
            Object collection = managed.getKey();
            Object persister = getLoadedPersister.invoke(managed.getValue());
            // A collection without a persister has not been stored yet.
            if (persister == null || (Boolean) isDirty.invoke(collection)) {
                return true;
            }

            // A change inside an element, or through the application's own reference, does not mark the collection. Other collections are not
            // compared, because that calls the hashCode of their entities, which may load more.
            boolean hasSnapshot = (Boolean) wasInitialized.invoke(collection) && (Boolean) isMutable.invoke(persister);
            boolean mayChangeUnmarked = (Boolean) isDirectlyAccessible.invoke(collection) || (Boolean) isTypeMutable.invoke(getElementType.invoke(persister));
            if (hasSnapshot && mayChangeUnmarked && !(Boolean) equalsSnapshot.invoke(collection, persister)) {
                return true;
            }
        }
        return false;
    }

    /** A one-to-one association without a column of its own never makes its entity dirty. The flush still inserts a new target and deletes an orphan. */
    private boolean hasOneToOneCascade(List<EntityState> entities) throws ReflectiveOperationException {
        var oneToOne = type("type.OneToOneType");
        var getPropertyTypes = method("persister.entity.EntityPersister", "getPropertyTypes");
        var getCascadeStyles = method("persister.entity.EntityPersister", "getPropertyCascadeStyles");
        var hasOrphanDelete = method("engine.spi.CascadeStyle", "hasOrphanDelete");

        for (var state : entities) {
            var types = (Object[]) getPropertyTypes.invoke(state.persister());
            var cascades = (Object[]) getCascadeStyles.invoke(state.persister());

            for (int property = 0; property < types.length; property++) {
                Object target = state.current()[property];
                Object formerTarget = state.loaded() == null ? null : state.loaded()[property];
                if (!oneToOne.isInstance(types[property]) || target == formerTarget) {
                    continue;
                }

                // A flush does not update the loaded state of such a property, so a difference alone may have been flushed already.
                boolean inserts = target != null && !isManaged(target);
                boolean deletes = formerTarget != null && isManaged(formerTarget) && (Boolean) hasOrphanDelete.invoke(cascades[property]);
                if (inserts || deletes) {
                    return true;
                }
            }
        }
        return false;
    }

    /** The commit increments the version of an entity with this lock mode, even if the entity has not changed. */
    private Set<Object> entriesWithForcedIncrement() throws ReflectiveOperationException {
        var getLockMode = method("engine.spi.EntityEntry", "getLockMode");
        var forcedIncrement = type("LockMode").getField("OPTIMISTIC_FORCE_INCREMENT").get(null);

        var entries = new HashSet<>();
        for (var managed : entityEntries()) {
            if (getLockMode.invoke(managed.getValue()) == forcedIncrement) {
                entries.add(managed.getValue());
            }
        }
        return entries;
    }

    private boolean isManaged(Object entity) throws ReflectiveOperationException {
        return type("proxy.HibernateProxy").isInstance(entity)
                || (Boolean) method("engine.spi.PersistenceContext", "isEntryFor", Object.class).invoke(context, entity);
    }

    /** The values of an entity's properties: now, and when it was loaded or last written. */
    private record EntityState(Object entity, Object persister, Object[] current, Object[] loaded) {}

    private List<EntityState> modifiableEntities() throws ReflectiveOperationException {
        var requiresDirtyCheck = method("engine.spi.EntityEntry", "requiresDirtyCheck", Object.class);
        var getLoadedState = method("engine.spi.EntityEntry", "getLoadedState");
        var getPersister = method("engine.spi.EntityEntry", "getPersister");
        var getValues = method("persister.entity.EntityPersister", "getValues", Object.class);

        var states = new ArrayList<EntityState>();
        for (var managed : entityEntries()) {
            Object entity = managed.getKey();
            Object entry = managed.getValue();
            if ((Boolean) requiresDirtyCheck.invoke(entry, entity)) {
                Object persister = getPersister.invoke(entry);
                states.add(new EntityState(entity, persister, (Object[]) getValues.invoke(persister, entity), (Object[]) getLoadedState.invoke(entry)));
            }
        }
        return states;
    }

    /** Each entity of the session, with Hibernate's record of it. */
    private Map.Entry<?, ?>[] entityEntries() throws ReflectiveOperationException {
        return (Map.Entry<?, ?>[]) method("engine.spi.PersistenceContext", "reentrantSafeEntityEntries").invoke(context);
    }

    private Method method(String type, String name, Class<?>... parameters) throws ReflectiveOperationException {
        return type(type).getMethod(name, parameters);
    }

    private Class<?> type(String name) throws ClassNotFoundException {
        return ClassUtils.forName("org.hibernate." + name, loader);
    }
}
