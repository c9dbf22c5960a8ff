package dev.fencedlock;

import java.util.stream.Stream;

/** The optional libraries that the application has. */
final class ClassPath {
    static final boolean HAS_HIKARI = find("com.zaxxer.hikari.HikariDataSource") != null;
    /** An ORM that may send its changes only at the commit. */
    static final boolean HAS_ORM = Stream.of("jakarta.persistence.EntityManager", "javax.persistence.EntityManager", "javax.jdo.PersistenceManager",
        "org.jetbrains.exposed.dao.Entity", "org.jetbrains.exposed.v1.dao.Entity", "io.ebean.Database").anyMatch(name -> find(name) != null);

    private ClassPath() {}

    /** Null if the application lacks the class. */
    static Class<?> find(String name) {
        try {
            return Class.forName(name, false, ClassPath.class.getClassLoader());
        } catch (ClassNotFoundException | LinkageError missing) {
            return null;
        }
    }
}
