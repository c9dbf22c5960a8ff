package dev.fencedlock;

/** Whether holds take their fence. The environment variable {@code FENCEDLOCK_FENCING} overrides the value that a program passes. */
public enum Fencing {
    /** Holds take their fence. This is the default. */
    ON,
    /** For tests and development: holds only acquire the application's lock. They fail if the database has an enforcing guard for it. */
    OFF;

    private static final String INVALID = "FENCEDLOCK_FENCING must be on or off, not \"%s\"";

    /** Parses the property {@code fencedlock.fencing}. Null and "" mean on. Booleans are accepted, because YAML reads {@code off} as false. */
    public static Fencing parse(String property) {
        return switch (property) {
            case "", "on", "true" -> ON;
            case null -> ON;
            case "off", "false" -> OFF;
            default -> throw new IllegalArgumentException(INVALID.formatted(property) + ". So must the property fencedlock.fencing");
        };
    }

    /** The value of the environment variable, or this one if the variable is empty. */
    Fencing unlessOverridden() {
        String variable = System.getenv().getOrDefault("FENCEDLOCK_FENCING", "");
        return switch (variable) {
            case "" -> this;
            case "on" -> ON;
            case "off" -> OFF;
            default -> throw new IllegalArgumentException(INVALID.formatted(variable));
        };
    }
}
