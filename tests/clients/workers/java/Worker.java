import com.zaxxer.hikari.HikariDataSource;
import dev.fencedlock.DistributedLock;
import dev.fencedlock.Fence;
import dev.fencedlock.FencedDataSource;
import dev.fencedlock.FencedLockProvider;
import dev.fencedlock.Fences;
import dev.fencedlock.InvalidClaimException;
import dev.fencedlock.Ledger;
import dev.fencedlock.LostOwnershipException;
import dev.fencedlock.NotAcquiredException;
import dev.fencedlock.OrderedLock;
import dev.fencedlock.RedissonLocks;
import dev.fencedlock.StaleSnapshotException;
import dev.fencedlock.Waiting;
import dev.fencedlock.testing.SimulatedLoss;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStreamWriter;
import java.io.PrintWriter;
import java.io.StringReader;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.function.Supplier;
import java.util.logging.Level;
import java.util.logging.Logger;
import javax.sql.DataSource;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.provider.jdbctemplate.JdbcTemplateLockProvider;
import org.postgresql.PGConnection;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import org.springframework.jdbc.core.JdbcTemplate;

/** Runs the commands of tests/clients/README.md with the Java library and HikariCP. */
public class Worker {
    static final Duration LEASE = Duration.ofMinutes(10);
    /** The logging framework would drop the level of a logger that nothing refers to. */
    private static final Logger LIBRARY_LOG = Logger.getLogger("dev.fencedlock");
    private static volatile Worker lastOpened;

    /** Started on first use. */
    static final class Redis {
        static final RedissonClient CLIENT = connect();

        private static RedissonClient connect() {
            Config config = new Config();
            config.useSingleServer().setAddress("redis://127.0.0.1:" + System.getenv("REDIS_PORTS").split(",")[0]).setConnectionMinimumIdleSize(1);
            return Redisson.create(config);
        }
    }

    private static final class Busy extends RuntimeException {
        private static final long serialVersionUID = 1;
    }

    /** An open hold. ShedLock's is closed through its own lock. */
    private record Open(Optional<Fence> fence, AutoCloseable lock) {
        Open(AutoCloseable lock) {
            this(lock instanceof Fence fence ? Optional.of(fence) : Fence.current(), lock);
        }
    }

    /** The test is this lock. */
    private final class RemoteLock implements DistributedLock {
        @Override
        public boolean acquire() {
            return ask("acquire").equals("yes");
        }

        @Override
        public void release() {
            if (ask("release").equals("expired")) {
                throw new IllegalMonitorStateException("the lock has expired");
            }
        }

        private String ask(String call) {
            output.println(call);
            try {
                return input.readLine();
            } catch (IOException closed) {
                throw new UncheckedIOException(closed);
            }
        }
    }

    private interface Use {
        Object on(Connection connection) throws SQLException, IOException;
    }

    /** Closed when the session ends. */
    final Deque<AutoCloseable> resources = new ArrayDeque<>();
    DataSource dataSource;
    Fences fences;
    private BufferedReader input;
    private PrintWriter output;
    private String url;
    private final Deque<Open> holds = new ArrayDeque<>();
    private final Deque<SimulatedLoss> losses = new ArrayDeque<>();
    private Connection transaction;
    private PreparedStatement prepared;
    private Callable<Object> spawned;
    private SimpleLock shedLock;

    private static Callable<Object> inherit(Callable<Object> work) {
        FutureTask<Object> task = new FutureTask<>(work);
        Runnable inheriting = Fence.inherit(task);
        return () -> {
            inheriting.run();
            try {
                return task.get();
            } catch (ExecutionException failed) {
                throw (Exception) failed.getCause();
            }
        };
    }

    public static void main(String[] args) throws IOException {
        listen(Worker::new);
    }

    static void listen(Supplier<Worker> sessions) throws IOException {
        Logger.getLogger("").setLevel(Level.OFF);
        LIBRARY_LOG.setLevel(Level.WARNING);
        try (ServerSocket server = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"))) {
            System.out.println(server.getLocalPort());
            // Nothing reads the pipe from here on.
            System.setOut(System.err);
            while (true) {
                Socket socket = server.accept();
                start(() -> sessions.get().serve(socket));
            }
        }
    }

    private static FutureTask<Object> start(Callable<Object> task) {
        FutureTask<Object> future = new FutureTask<>(task);
        new Thread(future).start();
        return future;
    }

    private Object serve(Socket accepted) throws Exception {
        try (Socket socket = accepted) {
            input = new BufferedReader(new InputStreamReader(socket.getInputStream(), StandardCharsets.UTF_8));
            output = new PrintWriter(new OutputStreamWriter(socket.getOutputStream(), StandardCharsets.UTF_8), true);
            for (String line; (line = input.readLine()) != null; ) {
                output.println(answer(line.split("\t", -1)).replace('\n', ' '));
            }
        } finally {
            while (!losses.isEmpty()) {
                answer(new String[] {"lose-end"});
            }
            while (!resources.isEmpty()) {
                resources.pop().close();
            }
        }
        return null;
    }

    private String answer(String[] words) {
        try {
            Object value = command(words);
            return "ok\t" + (value == null ? "" : value);
        } catch (InvalidClaimException error) {
            return "invalid-claim\t" + error;
        } catch (Exception | AssertionError | LinkageError error) {
            boolean busy = error instanceof Busy || error instanceof NotAcquiredException || error.getCause() instanceof NotAcquiredException;
            String lost = error instanceof StaleSnapshotException && StaleSnapshotException.isCauseOf(new RuntimeException(error)) ? "stale-snapshot" : "lost";
            return (LostOwnershipException.isCauseOf(error) ? lost : busy ? "busy" : "error") + "\t" + error;
        }
    }

    /** The end of an integration's name selects its driver. */
    private static String url(String[] words) {
        String driver = words[1].substring(words[1].lastIndexOf('-') + 1);
        String address = "://127.0.0.1:" + words[2] + "/" + words[3];
        return switch (driver) {
            case "h2" -> "jdbc:h2:mem:" + UUID.randomUUID();
            case "mariadb", "mysql" -> "jdbc:" + driver + address + "?sslMode=DISABLED&user=" + words[3];
            default -> "jdbc:postgresql" + address + "?user=shop&password=shop&sslmode=disable&prepareThreshold=" + (words[5].equals("pgbouncer") ? 0 : 5);
        };
    }

    /** Sets {@link #dataSource} and {@link #fences}. {@code takes} is null unless the guard's calls have a separate address. */
    void open(String jdbcUrl, int poolSize, DataSource takes, List<String> options) throws Exception {
        FencedDataSource fenced = new FencedDataSource(pool(jdbcUrl, poolSize));
        resources.push(fenced);
        dataSource = fenced;
        fences = takes == null ? new Fences(dataSource) : new Fences(dataSource).takeWith(takes);
    }

    private Object open(String[] words) throws Exception {
        url = url(words);
        List<String> options = new ArrayList<>(Arrays.asList(words).subList(6, words.length));
        HikariDataSource takes = null;
        if (!options.isEmpty() && options.get(0).matches("[0-9]+")) {
            takes = pool(url.replace(":" + words[2] + "/", ":" + options.removeFirst() + "/"), 1);
            resources.push(takes);
        }

        open(url, Integer.parseInt(words[4]), takes, options);
        lastOpened = this;
        return url.startsWith("jdbc:h2") ? execute("create table items (run varchar(64), note varchar(64))") : null;
    }

    private static HikariDataSource pool(String jdbcUrl, int size) {
        HikariDataSource pool = new HikariDataSource();
        pool.setJdbcUrl(jdbcUrl);
        pool.setMaximumPoolSize(size);
        pool.setMinimumIdle(0);
        return pool;
    }

    /** Uses the pool of another session, which closes it. */
    void attach(Worker opened) {
        dataSource = opened.dataSource;
        fences = opened.fences;
    }

    Object command(String[] words) throws Exception {
        switch (words[0]) {
            case "open":
                return open(words);
            case "attach":
                attach(lastOpened);
                return null;
            case "case":
                Cases.run(words[6], words[7], url(words), words[4]);
                return null;
            case "hold":
            case "hold-procedures":
                holds.push(new Open(hold(words[1], words[2], words[3])));
                if (words[0].equals("hold-procedures")) {
                    Fence.current().get().allowProcedures();
                }
                return Fence.current().map(Fence::claim).orElse("not fenced");
            case "claim":
                holds.push(new Open(Fence.of(decode(words[1]))));
                return null;
            case "forwarded":
                String text = words.length > 3 ? decode(words[3]) : null;
                holds.push(new Open(words[2].equals("triggers") ? Fence.forwardedToTriggers(words[1], text) : Fence.forwarded(words[1], text)));
                return null;
            case "perform":
                return perform(fences.ledger(words[1], words[2]), words[3], words[4], words[5]);
            case "revoke":
                fences.revoke(words[1], words[2]);
                return null;
            case "install":
                fences.install(words[1], words.length > 2 ? words[2] : "");
                return null;
            case "end":
                holds.peek().fence.ifPresent(Fence::complete);
                holds.pop().lock.close();
                return null;
            case "fail":
                try (var _ = holds.pop().lock) {
                    return execute(words[1]);
                }
            case "begin":
                transaction = dataSource.getConnection();
                transaction.setAutoCommit(false);
                return null;
            case "commit":
            case "rollback":
                try (Connection ended = transaction) {
                    transaction = null;
                    if (words[0].equals("commit")) {
                        ended.commit();
                    } else {
                        ended.rollback();
                    }
                }
                return null;
            case "exec":
            case "query":
                return execute(words[1]);
            case "exec-hex":
                return use(connection -> {
                    try (Statement statement = connection.createStatement()) {
                        statement.execute(decode(words[1]));
                        return null;
                    }
                });
            case "batch":
                return use(connection -> {
                    Statement statement = connection.createStatement();
                    statement.addBatch(words[1]);
                    return statement.executeBatch().length;
                });
            case "copy":
                copy(words[1] + "\t" + words[2]);
                return null;
            case "prepare":
                prepared = dataSource.getConnection().prepareStatement(words[1]);
                return null;
            case "run":
                return prepared.executeUpdate();
            case "other":
                return start(() -> execute(words[1])).get();
            case "spawn":
                spawned = inherit(() -> execute(words[1]));
                return null;
            case "spawn-running":
                return spawnRunning(words[1], words[2]);
            case "propagate":
                spawned = Fence.propagate(() -> execute(words[1]));
                return null;
            case "spawn-hold":
                spawned = Fence.propagate(() -> {
                    try (var _ = hold(words[1], words[2], words[3])) {
                        return execute(words[4]);
                    }
                });
                return null;
            case "join":
                return start(spawned).get();
            case "extend":
                Fence.current().get().extend();
                return null;
            case "lose":
                losses.push(words[2].equals("*") ? SimulatedLoss.loseOwnership(words[1]) : SimulatedLoss.loseOwnership(words[1], words[2]));
                return null;
            case "lose-end":
                losses.pop().close();
                return null;
            default:
                return driverCommand(words);
        }
    }

    private Object spawnRunning(String first, String second) throws Exception {
        FutureTask<Object> early = new FutureTask<>(() -> execute(first));
        Semaphore joined = new Semaphore(0);
        FutureTask<Object> task = start(inherit(() -> {
            early.run();
            joined.acquire();
            return execute(second);
        }));

        spawned = () -> {
            joined.release();
            return task.get();
        };
        return early.get();
    }

    private String perform(Ledger ledger, String name, String key, String seconds) throws Exception {
        Duration ttl = seconds.isEmpty() ? null : Duration.parse("PT" + seconds + "S");
        Ledger.WorkItem item = Ledger.WorkItem.named(name).withKey(key.isEmpty() ? null : key, ttl).withRequest("{\"cents\": 42}");
        Ledger.Performed result = ledger.perform(item, this::sendRequest);
        return switch (result.kind()) {
            case NOW -> "now " + result.outcome().state().name().toLowerCase(Locale.ROOT) + " " + result.outcome().answer();
            case BEFORE -> "before " + result.outcome().answer();
            case UNSETTLED -> "unsettled " + result.attempt().number();
        };
    }

    private Ledger.Outcome sendRequest(Ledger.Attempt attempt) throws IOException {
        output.println("ok\tcall " + attempt.number() + " " + Objects.toString(attempt.key(), "-"));
        String[] words = input.readLine().split("\t", -1);
        return switch (words[0]) {
            case "confirmed" -> Ledger.Outcome.confirmed(words[1]);
            case "failed" -> Ledger.Outcome.failed(words[1]);
            case "unknown" -> Ledger.Outcome.unknown(words[1]);
            case "nothing" -> null;
            default -> throw new IOException(words[1]);
        };
    }

    private static String decode(String hex) {
        return new String(HexFormat.of().parseHex(hex), StandardCharsets.UTF_8);
    }

    private Object driverCommand(String[] words) throws Exception {
        switch (words[0]) {
            case "fetch":
            case "metadata":
                return use(connection -> {
                    Statement statement = (words[0].equals("fetch") ? connection : connection.getMetaData().getConnection()).createStatement();
                    statement.setFetchSize(1);
                    int count = 0;
                    for (ResultSet rows = statement.executeQuery(words[1]); rows.next(); ) {
                        count++;
                    }
                    return count;
                });
            case "insert-row":
                return use(connection -> {
                    Statement statement = connection.createStatement(ResultSet.TYPE_FORWARD_ONLY, ResultSet.CONCUR_UPDATABLE);
                    ResultSet rows = statement.executeQuery("select id, run from items limit 0");
                    rows.moveToInsertRow();
                    rows.updateString("run", words[1]);
                    rows.insertRow();
                    return null;
                });
            case "abandon-rows":
                Statement abandoned = dataSource.getConnection().createStatement();
                // With this value, Connector/J accepts no other statement until the rows are closed.
                abandoned.setFetchSize(url.startsWith("jdbc:mysql") ? Integer.MIN_VALUE : 1);
                abandoned.executeQuery(words[1]).getStatement().getConnection().close();
                return null;
            case "add-batch":
                prepared.addBatch();
                return null;
            case "execute-batch":
                return prepared.executeBatch().length;
            case "unwrap":
                return use(connection -> connection.unwrap(PGConnection.class));
            case "unfenced":
                return new Fences(dataSource.unwrap(HikariDataSource.class));
            case "extend-shedlock":
                return shedLock.extend(LEASE, Duration.ZERO).get();
            case "end-on-another-thread":
                return start(() -> command(new String[] {"end"})).get();
            case "share":
                share(words[1]);
                return null;
            default:
                throw new IllegalArgumentException(words[0]);
        }
    }

    AutoCloseable hold(String kind, String name, String key) throws SQLException, InterruptedException {
        String arguments = String.format("('%s', '%s')", key, UUID.randomUUID());
        OrderedLock ordered = new OrderedLock() {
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
        switch (kind) {
            case "redis":
                return fences.hold(name, key, RedissonLocks.of(Redis.CLIENT.getLock(key), Duration.ZERO, LEASE));
            case "several":
                RLock[] locks = Arrays.stream(key.split(",")).distinct().map(Redis.CLIENT::getLock).toArray(RLock[]::new);
                return fences.hold(name, List.of(key.split(",")), RedissonLocks.of(Redis.CLIENT.getMultiLock(locks), Duration.ZERO, LEASE));
            case "remote":
            case "remote-reentrant":
                return fences.hold(name, key, new RemoteLock());
            case "remote-waiting":
                return fences.hold(name, key, Waiting.of(new RemoteLock()));
            case "ordered":
                return fences.holdOrdered(name, ordered);
            case "row":
                return fences.hold(name, key, new DistributedLock() {
                    @Override
                    public boolean acquire() throws SQLException, InterruptedException {
                        return ordered.acquire().isPresent();
                    }

                    @Override
                    public void release() throws SQLException {
                        ordered.release();
                    }
                });
            default:
                return holdShedLock(new FencedLockProvider(name, dataSource, shedLockProvider(dataSource)), key);
        }
    }

    static JdbcTemplateLockProvider shedLockProvider(DataSource database) {
        return new JdbcTemplateLockProvider(JdbcTemplateLockProvider.Configuration.builder()
            .withJdbcTemplate(new JdbcTemplate(database)).withLockedByValue(UUID.randomUUID().toString()).usingDbTime().build());
    }

    AutoCloseable holdShedLock(LockProvider provider, String key) {
        shedLock = provider.lock(new LockConfiguration(Instant.now(), key, LEASE, Duration.ZERO)).orElseThrow(Busy::new);
        return shedLock::unlock;
    }

    private Object use(Use use) throws SQLException {
        try (Connection borrowed = transaction == null ? dataSource.getConnection() : null) {
            return use.on(borrowed == null ? transaction : borrowed);
        } catch (IOException error) {
            throw new SQLException(error);
        }
    }

    private Object execute(String sql) throws SQLException {
        return use(connection -> {
            try (PreparedStatement statement = connection.prepareStatement(sql)) {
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
        try (Connection connection = dataSource.getConnection()) {
            List<FutureTask<Object>> tasks = new ArrayList<>();
            for (int number = 0; number < 4; number++) {
                String claim = "test/lease=" + number + "@shared";
                tasks.add(start(() -> {
                    try (Fence fence = Fence.of(claim); PreparedStatement statement = connection.prepareStatement("insert into items (run, note) values (?, ?)")) {
                        statement.setString(1, run);
                        statement.setString(2, fence.claim());
                        for (int count = 0; count < 50; count++) {
                            statement.executeUpdate();
                        }
                    }
                    return null;
                }));
            }
            for (FutureTask<Object> task : tasks) {
                task.get();
            }
        }
    }
}
