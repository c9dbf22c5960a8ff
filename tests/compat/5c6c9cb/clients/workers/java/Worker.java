import com.zaxxer.hikari.HikariDataSource;
import dev.fencedlock.DistributedLock;
import dev.fencedlock.Fence;
import dev.fencedlock.FencedDataSource;
import dev.fencedlock.FencedLockProvider;
import dev.fencedlock.Fences;
import dev.fencedlock.LostOwnershipException;
import dev.fencedlock.NotAcquiredException;
import dev.fencedlock.OrderedLock;
import dev.fencedlock.RedissonLocks;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintWriter;
import java.io.StringReader;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.logging.LogManager;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.provider.jdbctemplate.JdbcTemplateLockProvider;
import org.postgresql.PGConnection;
import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import org.springframework.jdbc.core.JdbcTemplate;

/** Runs the commands of tests/clients/README.md with the Java library and HikariCP. */
public final class Worker {
    private static final Duration LEASE = Duration.ofMinutes(10);

    /** Started on first use. */
    private static final class Redis {
        static final RedissonClient CLIENT = connect();

        private static RedissonClient connect() {
            var config = new Config();
            config.useSingleServer().setAddress("redis://127.0.0.1:" + System.getenv("REDIS_PORTS").split(",")[0]).setConnectionMinimumIdleSize(1);
            return Redisson.create(config);
        }
    }

    private static final class Busy extends RuntimeException {
        private static final long serialVersionUID = 1;
    }

    private interface Use {
        Object on(Connection connection) throws SQLException, IOException;
    }

    private final HikariDataSource pool = new HikariDataSource();
    private final FencedDataSource dataSource = new FencedDataSource(pool);
    private final Fences fences = new Fences(dataSource);
    private final Deque<AutoCloseable> holds = new ArrayDeque<>();
    private Connection transaction;
    private PreparedStatement prepared;
    private Callable<Object> spawned;
    private SimpleLock shedLock;

    public static void main(String[] args) throws IOException {
        LogManager.getLogManager().reset();
        try (var server = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"))) {
            System.out.println(server.getLocalPort());
            while (true) {
                var socket = server.accept();
                start(() -> new Worker().serve(socket));
            }
        }
    }

    private static FutureTask<Object> start(Callable<Object> task) {
        var future = new FutureTask<>(task);
        new Thread(future).start();
        return future;
    }

    private Object serve(Socket socket) throws Exception {
        try (socket; dataSource) {
            var input = new BufferedReader(new InputStreamReader(socket.getInputStream(), StandardCharsets.UTF_8));
            var output = new PrintWriter(socket.getOutputStream(), true, StandardCharsets.UTF_8);
            for (String line; (line = input.readLine()) != null; ) {
                try {
                    var value = command(line.split("\t"));
                    output.println("ok\t" + (value == null ? "" : value));
                } catch (Exception error) {
                    boolean busy = error instanceof Busy || error instanceof NotAcquiredException || error.getCause() instanceof NotAcquiredException;
                    var outcome = LostOwnershipException.isCauseOf(error) ? "lost" : busy ? "busy" : "error";
                    output.println(outcome + "\t" + error.toString().replace('\n', ' '));
                }
            }
        }
        return null;
    }

    private Object command(String[] words) throws Exception {
        switch (words[0]) {
            case "open" -> {
                var address = "://127.0.0.1:%s/%s".formatted(words[2], words[3]);
                pool.setJdbcUrl(words[1].equals("jdbc")
                    ? "jdbc:postgresql" + address + "?user=shop&password=shop&sslmode=disable&prepareThreshold=" + (words[5].equals("pgbouncer") ? 0 : 5)
                    : words[1].replace('-', ':') + address + "?sslMode=DISABLED&user=" + words[3]);
                pool.setMaximumPoolSize(Integer.parseInt(words[4]));
                pool.setMinimumIdle(0);
            }
            case "hold" -> {
                holds.push(hold(words[1], words[2], words[3]));
                return Fence.current().orElseThrow().claim();
            }
            case "end" -> holds.pop().close();
            case "fail" -> {
                try {
                    execute(words[1]);
                } finally {
                    holds.pop().close();
                }
            }
            case "begin" -> {
                transaction = dataSource.getConnection();
                transaction.setAutoCommit(false);
            }
            case "commit", "rollback" -> {
                try (var ended = transaction) {
                    transaction = null;
                    if (words[0].equals("commit")) {
                        ended.commit();
                    } else {
                        ended.rollback();
                    }
                }
            }
            case "exec", "query" -> {
                return execute(words[1]);
            }
            case "batch" -> use(connection -> {
                var statement = connection.createStatement();
                statement.addBatch(words[1]);
                return statement.executeBatch();
            });
            case "copy" -> copy(words[1] + "\t" + words[2]);
            case "prepare" -> prepared = dataSource.getConnection().prepareStatement(words[1]);
            case "run" -> prepared.executeUpdate();
            case "other" -> {
                return start(() -> execute(words[1])).get();
            }
            case "spawn" -> spawned = Fence.propagate(() -> execute(words[1]));
            case "spawn-hold" -> spawned = Fence.propagate(() -> {
                var hold = hold(words[1], words[2], words[3]);
                try (hold) {
                    return execute(words[4]);
                }
            });
            case "join" -> start(spawned).get();
            case "extend" -> Fence.current().orElseThrow().extend();
            default -> {
                return driverCommand(words);
            }
        }
        return null;
    }

    private Object driverCommand(String[] words) throws Exception {
        switch (words[0]) {
            case "fetch", "metadata" -> {
                return use(connection -> {
                    var statement = (words[0].equals("fetch") ? connection : connection.getMetaData().getConnection()).createStatement();
                    statement.setFetchSize(1);
                    int count = 0;
                    for (var rows = statement.executeQuery(words[1]); rows.next(); ) {
                        count++;
                    }
                    return count;
                });
            }
            case "insert-row" -> use(connection -> {
                var rows = connection.createStatement(ResultSet.TYPE_FORWARD_ONLY, ResultSet.CONCUR_UPDATABLE).executeQuery("select id, run from items limit 0");
                rows.moveToInsertRow();
                rows.updateString("run", words[1]);
                rows.insertRow();
                return null;
            });
            case "abandon-rows" -> {
                var statement = dataSource.getConnection().createStatement();
                // With this value, Connector/J accepts no other statement until the rows are closed.
                statement.setFetchSize(pool.getJdbcUrl().startsWith("jdbc:mysql") ? Integer.MIN_VALUE : 1);
                statement.executeQuery(words[1]).getStatement().getConnection().close();
            }
            case "add-batch" -> prepared.addBatch();
            case "execute-batch" -> prepared.executeBatch();
            case "unwrap" -> use(connection -> connection.unwrap(PGConnection.class));
            case "unfenced" -> new Fences(pool);
            case "extend-shedlock" -> shedLock.extend(LEASE, Duration.ZERO).orElseThrow();
            case "end-on-another-thread" -> start(() -> command(new String[] {"end"})).get();
            case "share" -> share(words[1]);
            default -> throw new IllegalArgumentException(words[0]);
        }
        return null;
    }

    private AutoCloseable hold(String kind, String name, String key) throws SQLException, InterruptedException {
        var arguments = "('%s', '%s')".formatted(key, UUID.randomUUID());
        var ordered = new OrderedLock() {
            @Override
            public OptionalLong acquire() throws SQLException {
                long token = (Long) execute("select acquire" + arguments);
                return token == 0 ? OptionalLong.empty() : OptionalLong.of(token);
            }

            @Override
            public void release() throws SQLException {
                execute("select release" + arguments);
            }
        };
        return switch (kind) {
            case "redis" -> fences.hold(name, key, RedissonLocks.of(Redis.CLIENT.getLock(key), Duration.ZERO, LEASE));
            case "ordered" -> fences.holdOrdered(name, ordered);
            case "row" -> fences.hold(name, key, new DistributedLock() {
                @Override
                public boolean acquire() throws SQLException {
                    return ordered.acquire().isPresent();
                }

                @Override
                public void release() throws SQLException {
                    ordered.release();
                }
            });
            default -> {
                var settings = JdbcTemplateLockProvider.Configuration.builder()
                    .withJdbcTemplate(new JdbcTemplate(dataSource)).withLockedByValue(UUID.randomUUID().toString()).usingDbTime().build();
                var provider = new FencedLockProvider(name, dataSource, new JdbcTemplateLockProvider(settings));
                shedLock = provider.lock(new LockConfiguration(Instant.now(), key, LEASE, Duration.ZERO)).orElseThrow(Busy::new);
                yield shedLock::unlock;
            }
        };
    }

    private Object use(Use use) throws SQLException {
        try (var borrowed = transaction == null ? dataSource.getConnection() : null) {
            return use.on(borrowed == null ? transaction : borrowed);
        } catch (IOException error) {
            throw new SQLException(error);
        }
    }

    private Object execute(String sql) throws SQLException {
        return use(connection -> {
            try (var statement = connection.prepareStatement(sql)) {
                return statement.execute() && statement.getResultSet().next() ? statement.getResultSet().getObject(1) : null;
            }
        });
    }

    /** The driver's own API needs a transaction, and throws the driver's own exceptions. */
    private void copy(String row) throws SQLException {
        use(connection -> {
            connection.setAutoCommit(false);
            connection.unwrap(PGConnection.class).getCopyAPI().copyIn("copy items (run, note) from stdin", new StringReader(row + "\n"));
            if (connection != transaction) {
                connection.commit();
            }
            return null;
        });
    }

    private void share(String run) throws Exception {
        try (var connection = dataSource.getConnection()) {
            var tasks = new ArrayList<FutureTask<Object>>();
            for (int number = 0; number < 4; number++) {
                var claim = "test/lease=" + number + "@shared";
                tasks.add(start(() -> {
                    try (var fence = Fence.of(claim); var statement = connection.prepareStatement("insert into items (run, note) values (?, ?)")) {
                        statement.setString(1, run);
                        statement.setString(2, fence.claim());
                        for (int count = 0; count < 50; count++) {
                            statement.executeUpdate();
                        }
                    }
                    return null;
                }));
            }
            for (var task : tasks) {
                task.get();
            }
        }
    }
}
