package dev.fencedlock;

import java.util.stream.Stream;

/** The optional libraries that the application has. */
final class ClassPath {
    static final boolean HAS_HIKARI = has("com.zaxxer.hikari.HikariDataSource");
    /** An ORM that may send its changes only at the commit. */
    static final boolean HAS_ORM = Stream.of("jakarta.persistence.EntityManager", "javax.persistence.EntityManager", "javax.jdo.PersistenceManager",
        "org.jetbrains.exposed.dao.Entity", "org.jetbrains.exposed.v1.dao.Entity", "io.ebean.Database").anyMatch(ClassPath::has);

    private ClassPath() {}

    private static boolean has(String name) {
        try {
            Class.forName(name, false, ClassPath.class.getClassLoader());
            return true;
        } catch (ClassNotFoundException | LinkageError missing) {
            return false;
        }
    }
}
