import com.zaxxer.hikari.HikariDataSource;
import dev.fencedlock.Fences;
import dev.fencedlock.spring.FencedLockAutoConfiguration;
import dev.fencedlock.spring.FencedLockRegistry;
import dev.fencedlock.spring.FencedRedisson;
import io.micrometer.core.instrument.MeterRegistry;
import jakarta.persistence.CascadeType;
import jakarta.persistence.CollectionTable;
import jakarta.persistence.ElementCollection;
import jakarta.persistence.Embeddable;
import jakarta.persistence.Entity;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.GenerationType;
import jakarta.persistence.Id;
import jakarta.persistence.JoinColumn;
import jakarta.persistence.LockModeType;
import jakarta.persistence.ManyToOne;
import jakarta.persistence.OneToMany;
import jakarta.persistence.OneToOne;
import jakarta.persistence.Table;
import jakarta.persistence.Version;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import javax.sql.DataSource;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.provider.jdbctemplate.JdbcTemplateLockProvider;
import net.javacrumbs.shedlock.support.KeepAliveLockProvider;
import org.redisson.api.RedissonClient;
import org.springframework.beans.factory.support.AbstractBeanDefinition;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.env.YamlPropertySourceLoader;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Lazy;
import org.springframework.context.annotation.Primary;
import org.springframework.context.annotation.Profile;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.core.env.Environment;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.io.ByteArrayResource;
import org.springframework.core.task.AsyncTaskExecutor;
import org.springframework.integration.jdbc.lock.DefaultLockRepository;
import org.springframework.integration.jdbc.lock.JdbcLockRegistry;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.jdbc.datasource.TransactionAwareDataSourceProxy;
import org.springframework.jdbc.datasource.embedded.EmbeddedDatabaseBuilder;
import org.springframework.jdbc.datasource.embedded.EmbeddedDatabaseType;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.orm.jpa.SharedEntityManagerCreator;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.util.ClassUtils;

/** The worker with the starter. Each {@code open} starts an application context, and its further words are lines of its application.yaml. */
public final class SpringWorker extends Worker {
    private static final String LOCK = "test/report";

    /** Beans as an application declares them. None knows of the starter. */
    static class Locks {
        @Bean
        JdbcTemplateLockProvider lockProvider(DataSource dataSource) {
            return shedLockProvider(dataSource);
        }

        @Bean(destroyMethod = "")
        @Lazy
        RedissonClient redisson() {
            return Redis.CLIENT;
        }

        @Bean
        @Lazy
        DefaultLockRepository lockRepository(DataSource dataSource) {
            var repository = new DefaultLockRepository(dataSource);
            repository.setTransactionManager(new JdbcTransactionManager(dataSource));
            repository.setCheckDatabaseOnStart(false);
            return repository;
        }

        @Bean
        @Lazy
        JdbcLockRegistry lockRegistry(DefaultLockRepository repository) {
            repository.afterSingletonsInstantiated();
            return new JdbcLockRegistry(repository);
        }

        @Bean
        @Profile("keep-alive")
        ScheduledExecutorService renewals() {
            return Executors.newSingleThreadScheduledExecutor();
        }

        @Bean
        @Primary
        @Profile("keep-alive")
        LockProvider keepAlive(JdbcTemplateLockProvider provider, ScheduledExecutorService renewals) {
            return new KeepAliveLockProvider(provider, renewals);
        }
    }

    /** Each profile replaces Boot's own DataSource. */
    static class DataSources {
        @Bean
        @Profile("wrapped")
        DataSource wrapped(Environment environment) {
            return new TransactionAwareDataSourceProxy(new LazyConnectionDataSourceProxy(unpooled(environment)));
        }

        @Bean
        @Profile({"routed", "several"})
        DataSource plain(Environment environment) {
            return unpooled(environment);
        }

        @Bean
        @Primary
        @Profile("routed")
        DataSource routed(Environment environment) {
            var router = new Router();
            router.setTargetDataSources(Map.of("main", unpooled(environment)));
            return router;
        }

        @Bean
        @Profile("several")
        DataSource reports() {
            return new EmbeddedDatabaseBuilder().setType(EmbeddedDatabaseType.H2).generateUniqueName(true).build();
        }

        @Bean
        @Profile("several")
        DataSource dataSource(Environment environment) {
            return unpooled(environment);
        }

        private static DataSource unpooled(Environment environment) {
            return new DriverManagerDataSource(environment.getRequiredProperty("test.url"));
        }
    }

    public static class Router extends AbstractRoutingDataSource {
        @Override
        protected Object determineCurrentLookupKey() {
            return "main";
        }
    }

    /** Finds the starter as an application does, and also configures Flyway, Liquibase, JPA and metrics. */
    @Profile("everything")
    @EnableAutoConfiguration
    static class Everything {
        @Bean
        PersistenceManagedTypes entities() {
            return PersistenceManagedTypes.of(Item.class.getName(), Part.class.getName(), Versioned.class.getName());
        }
    }

    @Entity
    @Table(name = "items")
    public static class Item {
        @Id
        @GeneratedValue(strategy = GenerationType.IDENTITY)
        Integer id;
        String run;
        String note;
        @ElementCollection
        @CollectionTable(name = "item_tags", joinColumns = @JoinColumn(name = "item"))
        List<Tag> tags = new ArrayList<>();
        @OneToMany(mappedBy = "item", cascade = CascadeType.ALL)
        List<Part> parts = new ArrayList<>();
        @OneToOne(mappedBy = "detailOf", cascade = CascadeType.ALL, orphanRemoval = true)
        Part detail;

        void addPart() {
            var part = new Part();
            part.item = this;
            parts.add(part);
        }

        void addDetail() {
            detail = new Part();
            detail.detailOf = this;
        }
    }

    @Entity
    @Table(name = "item_versions")
    public static class Versioned {
        @Id
        @GeneratedValue(strategy = GenerationType.IDENTITY)
        Integer id;
        @Version
        Integer version;
    }

    @Entity
    @Table(name = "item_parts")
    public static class Part {
        /** An application's {@code hashCode} may load associations, so the starter must not call it. */
        static final AtomicInteger HASHED = new AtomicInteger();

        @Id
        @GeneratedValue(strategy = GenerationType.IDENTITY)
        Integer id;
        @ManyToOne
        @JoinColumn(name = "item")
        Item item;
        @OneToOne
        @JoinColumn(name = "detail_of")
        Item detailOf;

        @Override
        public int hashCode() {
            HASHED.incrementAndGet();
            return System.identityHashCode(this);
        }

        @Override
        public boolean equals(Object other) {
            return this == other;
        }
    }

    /** It has no {@code equals}, like many classes of applications. */
    @Embeddable
    public static class Tag {
        String tag = "first";
    }

    private AnnotationConfigApplicationContext context;
    private TransactionStatus managed;
    private Item loaded;
    private Versioned versioned;
    private Future<?> submitted;
    private final Semaphore mayWrite = new Semaphore(0);

    public static void main(String[] args) throws IOException {
        listen(SpringWorker::new);
    }

    @Override
    void open(String jdbcUrl, int poolSize, DataSource takes, List<String> options) throws IOException {
        context = new AnnotationConfigApplicationContext();
        var sources = context.getEnvironment().getPropertySources();
        var yaml = new ByteArrayResource(String.join("\n", options).getBytes(StandardCharsets.UTF_8));
        new YamlPropertySourceLoader().load("options", yaml).forEach(sources::addLast);
        var defaults = new HashMap<String, Object>(Map.of("spring.datasource.url", jdbcUrl, "spring.datasource.hikari.maximum-pool-size", poolSize));
        // Boot chooses the pool's login from these, and a migration's login must be able to differ.
        if (jdbcUrl.startsWith("jdbc:postgresql")) {
            defaults.put("spring.datasource.url", jdbcUrl.replace("user=shop&password=shop&", ""));
            defaults.putAll(Map.of("spring.datasource.username", "shop", "spring.datasource.password", "shop"));
        }
        defaults.putAll(Map.of("test.url", jdbcUrl, "spring.datasource.hikari.minimum-idle", 0));
        if (options.stream().noneMatch(option -> option.startsWith("fencedlock.lock"))) {
            defaults.put("fencedlock.lock", LOCK);
        }
        if (takes != null) {
            context.registerBean("takes", DataSource.class, () -> takes, bean -> ((AbstractBeanDefinition) bean).setDefaultCandidate(false));
            defaults.put("fencedlock.take-data-source", "takes");
        }
        sources.addLast(new MapPropertySource("defaults", defaults));
        context.register(Locks.class, DataSources.class, Everything.class);
        if (!List.of(context.getEnvironment().getActiveProfiles()).contains("everything")) {
            // The two that the scenarios need, because each scenario starts a context. The first has moved in Boot 4.
            Stream.of("jdbc.autoconfigure", "autoconfigure.jdbc")
                .map(part -> "org.springframework.boot." + part + ".DataSourceAutoConfiguration")
                .filter(name -> ClassUtils.isPresent(name, null))
                .forEach(name -> context.register(ClassUtils.resolveClassName(name, null)));
            context.register(FencedLockAutoConfiguration.class);
        }
        try {
            context.refresh();
        } catch (RuntimeException error) {
            throw new IllegalStateException(error + ": " + NestedExceptionUtils.getMostSpecificCause(error));
        }
        resources.push(context);
        dataSource = context.getBeanProvider(DataSource.class).getIfUnique(() -> context.getBean("dataSource", DataSource.class));
        fences = context.getBeanProvider(Fences.class).getIfAvailable();
    }

    @Override
    void attach(Worker opened) {
        super.attach(opened);
        context = ((SpringWorker) opened).context;
    }

    @Override
    AutoCloseable hold(String kind, String name, String key) throws SQLException, InterruptedException {
        // The beans serve the lock of the property. Other names are for the bean Fences.
        return switch (name.equals(LOCK) ? kind : "") {
            case "redis" -> context.getBean(FencedRedisson.class).hold(key, Duration.ZERO, LEASE);
            case "several" -> context.getBean(FencedRedisson.class).hold(List.of(key.split(",")), Duration.ZERO, LEASE);
            case "redis-renewed" -> context.getBean(FencedRedisson.class).hold(key, Duration.ZERO);
            case "redis-waiting" -> context.getBean(FencedRedisson.class).hold(key);
            case "registry" -> context.getBean(FencedLockRegistry.class).hold(key, Duration.ZERO);
            case "registry-waiting" -> context.getBean(FencedLockRegistry.class).hold(key);
            case "unlock" -> fences.hold(name, key, () -> () -> {});
            case "shedlock" -> holdShedLock(context.getBean(LockProvider.class), key);
            default -> super.hold(kind, name, key);
        };
    }

    @Override
    Object command(String[] words) throws Exception {
        return switch (words[0]) {
            case "persist" -> persist(words[1], words[2]);
            case "gauge" -> context.getBean(MeterRegistry.class).get(words[1]).gauge().value();
            case "pool-size" -> context.getBean(HikariDataSource.class).getMaximumPoolSize();
            case "exec-on" -> new JdbcTemplate(context.getBean(words[1], DataSource.class)).update(words[2]);
            case "spring-begin" -> managed = new JdbcTransactionManager(dataSource).getTransaction(null);
            case "spring-rollback" -> {
                new JdbcTransactionManager(dataSource).rollback(managed);
                yield null;
            }
            case "jpa-begin" -> managed = transactions().getTransaction(null);
            case "jpa-commit" -> {
                transactions().commit(managed);
                yield null;
            }
            case "jpa-load" -> (loaded = entities().find(Item.class, Integer.valueOf(words[1]))).note;
            case "jpa-change" -> loaded.note = words[1];
            case "jpa-load-tags" -> loaded.tags.size();
            case "jpa-add-tag" -> loaded.tags.add(new Tag());
            case "jpa-change-tag" -> loaded.tags.get(0).tag = "changed";
            case "jpa-replace-tags" -> (loaded.tags = new ArrayList<>()).size();
            case "jpa-load-parts" -> loaded.parts.size();
            case "parts-hashed" -> Part.HASHED.getAndSet(0);
            case "jpa-add-part" -> {
                loaded.addPart();
                yield null;
            }
            case "jpa-add-detail" -> {
                loaded.addDetail();
                yield null;
            }
            case "jpa-drop-detail" -> loaded.detail = null;
            case "jpa-load-versioned" -> {
                var created = entities().merge(new Versioned());
                entities().detach(created);
                versioned = entities().find(Versioned.class, created.id);
                yield null;
            }
            case "jpa-detach-versioned" -> {
                entities().detach(versioned);
                yield null;
            }
            case "jpa-lock", "jpa-force-increment" -> {
                entities().lock(versioned, words[0].equals("jpa-lock") ? LockModeType.OPTIMISTIC : LockModeType.OPTIMISTIC_FORCE_INCREMENT);
                yield null;
            }
            case "jpa-flush" -> {
                entities().flush();
                yield null;
            }
            case "jpa-remove" -> {
                entities().remove(loaded);
                yield null;
            }
            case "requires-new" -> requiresNew(words[1]);
            case "async" -> submit(words[1]);
            case "async-join" -> {
                mayWrite.release();
                try {
                    yield submitted.get();
                } catch (ExecutionException failed) {
                    throw (Exception) failed.getCause();
                }
            }
            default -> super.command(words);
        };
    }

    private Object persist(String run, String note) {
        var item = new Item();
        item.run = run;
        item.note = note;
        item.tags.add(new Tag());
        item.addPart();
        item.addDetail();
        new TransactionTemplate(transactions()).executeWithoutResult(status -> entities().persist(item));
        return item.id;
    }

    private Object requiresNew(String sql) {
        var template = new TransactionTemplate(transactions());
        template.setPropagationBehavior(TransactionDefinition.PROPAGATION_REQUIRES_NEW);
        return template.execute(status -> new JdbcTemplate(dataSource).update(sql));
    }

    /** Uses the executor that Boot gives to {@code @Async} methods. The task writes at {@code async-join}. */
    private Object submit(String sql) {
        submitted = context.getBean("applicationTaskExecutor", AsyncTaskExecutor.class).submit(() -> {
            mayWrite.acquire();
            return new JdbcTemplate(dataSource).update(sql);
        });
        return null;
    }

    private PlatformTransactionManager transactions() {
        return context.getBean(PlatformTransactionManager.class);
    }

    private EntityManager entities() {
        return SharedEntityManagerCreator.createSharedEntityManager(context.getBean(EntityManagerFactory.class));
    }
}
