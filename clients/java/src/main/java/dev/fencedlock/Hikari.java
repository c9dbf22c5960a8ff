package dev.fencedlock;

import com.zaxxer.hikari.HikariCredentialsProvider;
import com.zaxxer.hikari.HikariDataSource;
import com.zaxxer.hikari.pool.HikariPool;
import com.zaxxer.hikari.util.Credentials;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLTransientConnectionException;
import java.sql.Statement;
import java.util.Optional;
import javax.sql.DataSource;

/** Gets connections with the settings of a HikariCP pool, without waiting for it. Use this class only if HikariCP is on the class path. */
final class Hikari {
    private final DataSource wrapper;
    private final HikariDataSource settings;

    private Hikari(DataSource wrapper, HikariDataSource settings) {
        this.wrapper = wrapper;
        this.settings = settings;
    }

    /** Asked for each take, because a routing DataSource answers for its current target. */
    static Optional<Hikari> behind(DataSource pool) {
        try {
            return pool.isWrapperFor(HikariDataSource.class) ? Optional.of(new Hikari(pool, pool.unwrap(HikariDataSource.class))) : Optional.empty();
        } catch (SQLException | RuntimeException unsupported) {
            return Optional.empty();
        }
    }

    /** Null if the pool has no idle connection. */
    Connection borrowIdle(TimeLimit limit) throws SQLException {
        // The first call starts the pool.
        boolean isRunning = settings.getHikariPoolMXBean() instanceof HikariPool && !settings.isClosed();
        if (isRunning && pool().getIdleConnections() == 0) {
            return null;
        }

        // A wrapper may prepare its connections, so it is bypassed only when the pool is exhausted.
        return isRunning && wrapper == settings ? limit.forConnection(this::borrowAtOnce) : limit.forWait(wrapper::getConnection);
    }

    private Connection borrowAtOnce() throws SQLException {
        try {
            return pool().getConnection(0);
        } catch (SQLTransientConnectionException taken) {
            return null;
        }
    }

    /** Opens a connection outside the pool. */
    Connection connect() throws SQLException {
        Connection connection = logIn(pool().getUnwrappedDataSource());
        if (settings.getConnectionInitSql() != null) {
            try (Statement statement = connection.createStatement()) {
                statement.execute(settings.getConnectionInitSql());
            } catch (SQLException error) {
                connection.close();
                throw error;
            }
        }
        return connection;
    }

    boolean isSamePool(Hikari other) {
        return settings == other.settings;
    }

    /** Whether the pool would keep a connection of this age. */
    boolean wouldKeep(long ageMillis) {
        return !settings.isClosed() && (settings.getMaxLifetime() == 0 || ageMillis < settings.getMaxLifetime());
    }

    private Connection logIn(DataSource driver) throws SQLException {
        HikariCredentialsProvider provider;
        try {
            provider = settings.getCredentialsProvider();
        } catch (NoSuchMethodError beforeVersion7) {
            provider = null;
        }
        if (provider != null) {
            Credentials credentials = provider.getCredentials();
            return driver.getConnection(credentials.getUsername(), credentials.getPassword());
        }
        return settings.getUsername() == null ? driver.getConnection() : driver.getConnection(settings.getUsername(), settings.getPassword());
    }

    private HikariPool pool() {
        return (HikariPool) settings.getHikariPoolMXBean();
    }
}
