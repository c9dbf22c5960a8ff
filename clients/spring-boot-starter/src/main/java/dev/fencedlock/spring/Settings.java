package dev.fencedlock.spring;

import dev.fencedlock.Fencing;
import java.util.Set;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.core.env.Environment;

/** The properties under {@code fencedlock}. Each data source is the name of a bean, or "" for the default. */
record Settings(String lock, Fencing fencing, String dataSource, String takeDataSource, boolean requiresCheck, Set<String> unfencedTasks) {
    static Settings of(Environment environment) {
        var lock = property(environment, "fencedlock.lock");
        if (!lock.matches("[^/\\s]+/[^/\\s]+")) {
            throw new IllegalArgumentException("set the property fencedlock.lock to the NAMESPACE/NAME of a FencedLock, not \"" + lock + "\"");
        }
        var requireCheck = property(environment, "fencedlock.require-check");
        if (!requireCheck.matches("|true|false")) {
            throw new IllegalArgumentException("set the property fencedlock.require-check to true or false, not \"" + requireCheck + "\"");
        }
        var unfencedTasks = Binder.get(environment).bind("fencedlock.unfenced-tasks", Bindable.setOf(String.class)).orElse(Set.of());

        return new Settings(lock, Fencing.parse(property(environment, "fencedlock.fencing")), property(environment, "fencedlock.data-source"),
            property(environment, "fencedlock.take-data-source"), requireCheck.equals("true"), unfencedTasks);
    }

    /** The first value that is not empty, so that an empty environment variable does not hide the application's property. */
    private static String property(Environment environment, String name) {
        for (var source : ConfigurationPropertySources.get(environment)) {
            var property = source.getConfigurationProperty(ConfigurationPropertyName.of(name));
            var value = property == null ? "" : environment.resolveRequiredPlaceholders(property.getValue().toString());
            if (!value.isEmpty()) {
                return value;
            }
        }
        return "";
    }
}
