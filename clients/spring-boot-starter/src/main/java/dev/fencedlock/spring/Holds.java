package dev.fencedlock.spring;

import dev.fencedlock.DistributedLock;
import dev.fencedlock.Fence;
import dev.fencedlock.Fences;
import java.sql.SQLException;
import java.util.Collection;
import java.util.List;
import org.springframework.dao.DataAccessResourceFailureException;

/** Holds the keys of one FencedLock, with Spring's unchecked exceptions. */
record Holds(String name, Fences fences) {
    Fence hold(String key, DistributedLock lock) {
        return hold(List.of(key), lock);
    }

    Fence hold(Collection<String> keys, DistributedLock lock) {
        try {
            var fence = fences.hold(name, keys, lock);
            OuterTransaction.keepClaimOf(fence);
            return fence;
        } catch (SQLException error) {
            throw new DataAccessResourceFailureException("the fence of " + name + " was not taken: " + error.getMessage(), error);
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
            throw new DataAccessResourceFailureException("the thread was interrupted while it waited for a lock of " + name, error);
        }
    }
}
