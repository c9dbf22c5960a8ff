package dev.fencedlock;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.logging.Logger;

/** The library's warnings. */
final class Log {
    private static final Logger LOGGER = Logger.getLogger(Fences.class.getName());
    private static final Set<String> LOGGED = ConcurrentHashMap.newKeySet();

    private Log() {}

    static void warn(String message) {
        LOGGER.warning(message);
    }

    /** Logs each text once per process, so it must not contain a key. */
    static void warnOnce(String message) {
        if (LOGGED.add(message)) {
            warn(message);
        }
    }
}
