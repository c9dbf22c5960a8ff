import com.zaxxer.hikari.HikariDataSource;
import dev.fencedlock.DistributedLock;
import dev.fencedlock.Fence;
import dev.fencedlock.FencedDataSource;
import dev.fencedlock.Fences;
import dev.fencedlock.LostOwnershipException;
import dev.fencedlock.UncheckedLostOwnershipException;
import java.lang.reflect.InvocationTargetException;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import javax.sql.DataSource;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

/** The base of the tests that need Java's own API. Each public method of a subclass is a case of test_java.py. */
abstract class Cases {
    static final String LOCK = "test/report";
    /** Always free, as after it has expired. */
    static final DistributedLock FREE = new DistributedLock() {
        @Override
        public boolean acquire() {
            return true;
        }

        @Override
        public void release() {}
    };

    interface Step {
        void run() throws Exception;
    }

    String url;
    String key;
    HikariDataSource pool;
    DataSource dataSource;
    Fences fences;
    private final Deque<AutoCloseable> resources = new ArrayDeque<>();

    static void run(String type, String method, String url, String key) throws Exception {
        Cases cases = (Cases) Class.forName(type).getDeclaredConstructor().newInstance();
        cases.url = url;
        cases.key = key;
        cases.pool = cases.closeLater(new HikariDataSource());
        cases.pool.setJdbcUrl(url);
        cases.pool.setMaximumPoolSize(3);
        cases.pool.setMinimumIdle(0);
        cases.dataSource = new FencedDataSource(cases.pool);
        cases.fences = new Fences(cases.dataSource);
        try {
            cases.getClass().getMethod(method).invoke(cases);
        } catch (InvocationTargetException failed) {
            failed.getCause().printStackTrace();
            throw new AssertionError(failed.getCause());
        } finally {
            while (!cases.resources.isEmpty()) {
                cases.resources.pop().close();
            }
        }
    }

    <T extends AutoCloseable> T closeLater(T resource) {
        resources.push(resource);
        return resource;
    }

    boolean isPostgres() {
        return url.startsWith("jdbc:postgresql");
    }

    DataSource unpooled() {
        return new DriverManagerDataSource(url);
    }

    /** A case may leave the hold open, also after it has lost it. */
    Fence hold(String heldKey) throws Exception {
        Fence fence = fences.hold(LOCK, heldKey, FREE);
        closeLater(() -> {
            try {
                fence.close();
            } catch (UncheckedLostOwnershipException lost) {
                // The case has checked the loss where it matters.
            }
        });
        return fence;
    }

    /** Takes the fence as a successor would. */
    void takeOver(String takenKey) throws Exception {
        onAnotherThread(() -> {
            DataSource successor = new FencedDataSource(unpooled());
            Fence fence = new Fences(successor).hold(LOCK, takenKey, FREE);
            execute(successor, "select 1");
            fence.close();
        });
    }

    Connection begin(DataSource source) throws SQLException {
        Connection connection = closeLater(source.getConnection());
        connection.setAutoCommit(false);
        return connection;
    }

    String insert(String note) {
        return "insert into items (run, note) values ('" + key + "', '" + note + "')";
    }

    /** Compares the committed rows, each as its note and the claims that it arrived with. */
    void assertRows(String... expected) throws SQLException {
        List<String> rows = new ArrayList<>();
        try (Connection connection = DriverManager.getConnection(url); Statement statement = connection.createStatement()) {
            for (ResultSet row = statement.executeQuery("select note, claim from items where run = '" + key + "' order by id"); row.next(); ) {
                rows.add((row.getString(1) + " " + row.getString(2)).trim());
            }
        }
        assertEquals(List.of(expected), rows);
    }

    /** Returns the first value of its result, if it has one. */
    static String execute(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            return statement.execute(sql) && statement.getResultSet().next() ? statement.getResultSet().getString(1) : null;
        }
    }

    static String execute(DataSource source, String sql) throws SQLException {
        try (Connection connection = source.getConnection()) {
            return execute(connection, sql);
        }
    }

    static <T> FutureTask<T> start(Callable<T> task) {
        FutureTask<T> future = new FutureTask<>(task);
        new Thread(future).start();
        return future;
    }

    static void onAnotherThread(Step step) throws Exception {
        try {
            start(() -> {
                step.run();
                return null;
            }).get();
        } catch (ExecutionException failed) {
            throw failed.getCause() instanceof Exception own ? own : failed;
        }
    }

    static Runnable unchecked(Step step) {
        return () -> {
            try {
                step.run();
            } catch (RuntimeException error) {
                throw error;
            } catch (Exception error) {
                throw new IllegalStateException(error);
            }
        };
    }

    static void assertEquals(Object expected, Object actual) {
        if (!Objects.equals(expected, actual)) {
            throw new AssertionError("expected " + expected + ", got " + actual);
        }
    }

    static void assertContains(String expected, Object actual) {
        if (!String.valueOf(actual).contains(expected)) {
            throw new AssertionError("expected \"" + expected + "\" in " + actual);
        }
    }

    static <T extends Exception> T assertThrows(Class<T> expected, Step step) {
        try {
            step.run();
        } catch (Exception error) {
            if (!expected.isInstance(error)) {
                throw new AssertionError("expected " + expected + ", got " + error, error);
            }
            return expected.cast(error);
        }
        throw new AssertionError("expected " + expected + ", but it succeeded");
    }

    static void assertLost(Step step) {
        Exception error = assertThrows(Exception.class, step);
        if (!LostOwnershipException.isCauseOf(error)) {
            throw new AssertionError("expected lost ownership, got " + error, error);
        }
    }
}
