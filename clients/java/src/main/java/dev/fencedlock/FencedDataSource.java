package dev.fencedlock;

import java.io.PrintWriter;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.util.Objects;
import java.util.concurrent.Semaphore;
import java.util.logging.Logger;
import javax.sql.DataSource;

/** Sends the current thread's claims with each statement. Wrap the pool itself, and give the result to everything that used the pool. */
public final class FencedDataSource implements DataSource, AutoCloseable {
    final ManagedClaims managed;
    final Semaphore connectionsOutsidePool = TakeConnections.newQuota();
    final SpareConnections spares = new SpareConnections();
    private final DataSource pool;

    public FencedDataSource(DataSource pool) {
        this(pool, new ManagedClaims(null));
    }

    /** For a pool whose transactions a transaction manager commits, such as {@link JtaTransactions}. */
    public FencedDataSource(DataSource pool, ManagedTransactions transactions) {
        this(pool, new ManagedClaims(Objects.requireNonNull(transactions, "transactions")));
    }

    private FencedDataSource(DataSource pool, ManagedClaims managed) {
        this.pool = Objects.requireNonNull(pool, "pool");
        this.managed = managed;
    }

    DataSource pool() {
        return pool;
    }

    @Override
    public Connection getConnection() throws SQLException {
        return JdbcProxy.wrap(pool.getConnection(), managed);
    }

    @Override
    public Connection getConnection(String username, String password) throws SQLException {
        return JdbcProxy.wrap(pool.getConnection(username, password), managed);
    }

    /** Closes the pool, if it can be closed. */
    @Override
    public void close() throws SQLException {
        spares.closeIdle();
        try {
            if (pool instanceof AutoCloseable closeable) {
                closeable.close();
            }
        } catch (Exception error) {
            throw new SQLException("the pool was not closed", error);
        }
    }

    @Override
    public <T> T unwrap(Class<T> type) throws SQLException {
        return type.isInstance(this) ? type.cast(this) : pool.unwrap(type);
    }

    @Override
    public boolean isWrapperFor(Class<?> type) throws SQLException {
        return type.isInstance(this) || pool.isWrapperFor(type);
    }

    @Override
    public PrintWriter getLogWriter() throws SQLException {
        return pool.getLogWriter();
    }

    @Override
    public void setLogWriter(PrintWriter writer) throws SQLException {
        pool.setLogWriter(writer);
    }

    @Override
    public int getLoginTimeout() throws SQLException {
        return pool.getLoginTimeout();
    }

    @Override
    public void setLoginTimeout(int seconds) throws SQLException {
        pool.setLoginTimeout(seconds);
    }

    @Override
    public Logger getParentLogger() throws SQLFeatureNotSupportedException {
        return pool.getParentLogger();
    }
}
