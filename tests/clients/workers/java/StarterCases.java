import dev.fencedlock.FencedDataSource;
import dev.fencedlock.Fences;
import dev.fencedlock.GuardMigration;
import dev.fencedlock.spring.FencedLockAutoConfiguration;
import java.nio.file.Files;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.function.Consumer;
import javax.sql.DataSource;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.flywaydb.core.Flyway;
import org.flywaydb.core.api.migration.BaseJavaMigration;
import org.flywaydb.core.api.migration.Context;
import org.springframework.boot.autoconfigure.task.TaskExecutionAutoConfiguration;
import org.springframework.boot.autoconfigure.task.TaskSchedulingAutoConfiguration;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.task.VirtualThreadTaskExecutor;
import org.springframework.core.task.support.TaskExecutorAdapter;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.EnableAsync;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.concurrent.ConcurrentTaskExecutor;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.ContextConfiguration;
import org.springframework.test.context.TestContextManager;
import org.springframework.test.context.TestPropertySource;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;

/** The starter with ShedLock's annotation, Spring's executors and Spring's tests, and the guard as a migration of Flyway. */
public final class StarterCases extends Cases {
    /** The migration of the README. */
    public static class R__FencedLock extends BaseJavaMigration {
        @Override
        public Integer getChecksum() {
            return GuardMigration.sql(LOCK).hashCode();
        }

        @Override
        public void migrate(Context context) throws SQLException {
            GuardMigration.install(context.getConnection(), LOCK);
        }
    }

    @EnableSchedulerLock(defaultLockAtMostFor = "10m")
    static class Scheduling {
        @Bean
        LockProvider lockProvider() {
            return configuration -> Optional.of(() -> {});
        }
    }

    public static class Job {
        @SchedulerLock(name = "${job}")
        public void run(Step work) throws Exception {
            work.run();
        }
    }

    /** With scheduling, Boot also has a scheduler that could run its method. */
    @EnableAsync
    @EnableScheduling
    public static class Background {
        @Async
        public Future<?> run(Step work) throws Exception {
            work.run();
            return CompletableFuture.completedFuture(null);
        }
    }

    @Import(FencedLockAutoConfiguration.class)
    static class OfTest {
        static volatile DataSource database;

        @Bean
        DataSource dataSource() {
            return database;
        }

        @Bean
        JdbcTransactionManager transactionManager(DataSource dataSource) {
            return new JdbcTransactionManager(dataSource);
        }
    }

    @ContextConfiguration(classes = OfTest.class)
    @TestPropertySource(properties = "fencedlock.lock=" + LOCK)
    @DirtiesContext
    static class ApplicationTest {
        @Transactional
        public void test() {}
    }

    private final List<Runnable> queued = new ArrayList<>();

    public void flywayInstallsTheGuardOnce() throws Exception {
        var flyway = Flyway.configure().dataSource(useEmptyDatabase()).javaMigrations(new R__FencedLock()).load();
        assertEquals(1, flyway.migrate().migrationsExecuted);
        assertEquals(0, flyway.migrate().migrationsExecuted);
        assertFenced();

        var embedded = Flyway.configure().dataSource("jdbc:h2:mem:" + key, "", "").javaMigrations(new R__FencedLock()).load();
        assertEquals(1, embedded.migrate().migrationsExecuted);
    }

    public void flywayRunsTheTextAsAFile() throws Exception {
        var directory = Files.createTempDirectory("migrations");
        var file = Files.writeString(directory.resolve("V1__fencedlock.sql"), GuardMigration.sql(LOCK));
        try {
            Flyway.configure().dataSource(useEmptyDatabase()).locations("filesystem:" + directory).load().migrate();
        } finally {
            Files.delete(file);
            Files.delete(directory);
        }
        assertFenced();
    }

    public void onlyAScheduledTaskThatReturnsReleasesItsFollowUp() throws Exception {
        var context = start(beans -> beans.registerBean(Executor.class, () -> new TaskExecutorAdapter(queued::add)));
        var job = context.getBean(Job.class);
        var executor = context.getBean(Executor.class);
        var followUp = new FutureTask<>(() -> execute(dataSource, insert("follow-up")));
        var abandoned = new FutureTask<>(() -> execute(dataSource, insert("abandoned")));

        job.run(() -> executor.execute(followUp));
        assertThrows(ArithmeticException.class, () -> job.run(() -> {
            job.run(() -> executor.execute(abandoned));
            throw new ArithmeticException("after a nested call that has returned");
        }));
        takeOver(key);

        queued.forEach(Runnable::run);
        followUp.get();
        assertLost(abandoned::get);
        assertRows("follow-up");
    }

    public void aScheduledTaskThatReturnsLearnsOfItsLoss() throws Exception {
        var context = start(beans -> beans.registerBean(Executor.class, () -> new ConcurrentTaskExecutor(queued::add)));
        var stale = new FutureTask<>(() -> execute(dataSource, insert("stale")));

        assertLost(() -> context.getBean(Job.class).run(() -> {
            context.getBean(Executor.class).execute(stale);
            takeOver(key);
        }));

        queued.forEach(Runnable::run);
        assertLost(stale::get);
        assertRows();
    }

    public void bootsVirtualThreadsInheritTheHold() throws Exception {
        assertAsyncMethodsInheritOnVirtualThreads(start(beans -> {
            beans.getEnvironment().getPropertySources().addFirst(new MapPropertySource("threads", Map.of("spring.threads.virtual.enabled", true)));
            beans.register(TaskExecutionAutoConfiguration.class, TaskSchedulingAutoConfiguration.class, Background.class);
        }));
    }

    public void anAdaptedExecutorOfVirtualThreadsInheritsTheHold() throws Exception {
        assertAsyncMethodsInheritOnVirtualThreads(start(beans -> {
            beans.registerBean(TaskExecutorAdapter.class, () -> new TaskExecutorAdapter(new VirtualThreadTaskExecutor()));
            beans.register(Background.class);
        }));
    }

    public void onlyATestsTransactionMayHoldAKeyTwice() throws Exception {
        OfTest.database = unpooled();
        var manager = new TestContextManager(ApplicationTest.class);
        var test = new ApplicationTest();
        var method = ApplicationTest.class.getMethod("test");
        manager.prepareTestInstance(test);
        closeLater(manager::afterTestClass);
        var context = manager.getTestContext().getApplicationContext();
        dataSource = context.getBean(DataSource.class);
        fences = context.getBean(Fences.class);

        manager.beforeTestMethod(test, method);
        try {
            writeInTwoHolds();
        } finally {
            manager.afterTestMethod(test, method, null);
        }

        var transactions = new TransactionTemplate(context.getBean(JdbcTransactionManager.class));
        var error = assertThrows(IllegalStateException.class, () -> transactions.executeWithoutResult(status -> unchecked(this::writeInTwoHolds).run()));
        assertContains("earlier hold of the same key", error);
        assertRows();
    }

    private void assertAsyncMethodsInheritOnVirtualThreads(AnnotationConfigApplicationContext context) throws Exception {
        var background = context.getBean(Background.class);
        fences = context.getBean(Fences.class);
        background.run(() -> assertEquals(true, Thread.currentThread().isVirtual())).get();

        var fence = hold(key);
        background.run(() -> execute(dataSource, insert("owner"))).get();
        takeOver(key);
        assertLost(background.run(() -> execute(dataSource, insert("stale")))::get);
        assertRows("owner " + fence.claim());
    }

    private void writeInTwoHolds() throws Exception {
        for (var note : List.of("first", "second")) {
            var fence = hold(key);
            new JdbcTemplate(dataSource).update(insert(note));
            fence.close();
        }
    }

    private AnnotationConfigApplicationContext start(Consumer<AnnotationConfigApplicationContext> addBeans) {
        var context = closeLater(new AnnotationConfigApplicationContext());
        context.getEnvironment().getPropertySources().addFirst(new MapPropertySource("test", Map.of("fencedlock.lock", LOCK, "job", key)));
        context.registerBean(DataSource.class, this::unpooled);
        context.register(Scheduling.class, Job.class, FencedLockAutoConfiguration.class);
        addBeans.accept(context);
        context.refresh();

        dataSource = context.getBean(DataSource.class);
        return context;
    }

    /** The application's role owns it. */
    private DataSource useEmptyDatabase() throws SQLException {
        var administrator = new DriverManagerDataSource(url.replace("user=shop&password=shop", "user=postgres&password=postgres"));
        execute(administrator, "create database empty_" + key + " owner shop");

        url = url.replaceFirst("/\\w+\\?", "/empty_" + key + "?");
        dataSource = new FencedDataSource(unpooled());
        fences = new Fences(dataSource);
        return dataSource;
    }

    private void assertFenced() throws Exception {
        hold(key);
        assertEquals("1", execute(dataSource, "select 1"));
        takeOver(key);
        assertLost(() -> execute(dataSource, "select 1"));
    }
}
