import com.arjuna.ats.internal.jta.transaction.arjunacore.TransactionSynchronizationRegistryImple;
import dev.fencedlock.Fence;
import dev.fencedlock.FencedDataSource;
import dev.fencedlock.Fences;
import dev.fencedlock.JtaTransactions;
import dev.fencedlock.StaleSnapshotException;
import dev.fencedlock.spring.FencedLockAutoConfiguration;
import io.agroal.api.AgroalDataSource;
import io.agroal.api.configuration.supplier.AgroalDataSourceConfigurationSupplier;
import io.agroal.narayana.NarayanaTransactionIntegration;
import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import jakarta.persistence.Table;
import jakarta.transaction.RollbackException;
import jakarta.transaction.Status;
import jakarta.transaction.TransactionManager;
import jakarta.transaction.TransactionSynchronizationRegistry;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import javax.sql.DataSource;
import org.hibernate.SessionFactory;
import org.hibernate.cfg.Configuration;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.core.env.MapPropertySource;
import org.springframework.transaction.jta.JtaTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;

/** Narayana commits without the connection, which Hibernate closes after each statement. Agroal is the pool, with and without XA. */
public final class JtaCases extends Cases {
    static {
        // Recovery needs a listener, and its files.
        System.setProperty("CoordinatorEnvironmentBean.transactionStatusManagerEnable", "false");
        System.setProperty("CoreEnvironmentBean.processImplementationClassName", "com.arjuna.ats.internal.arjuna.utils.UuidProcessId");
    }

    private final TransactionManager manager = com.arjuna.ats.jta.TransactionManager.transactionManager();
    private final TransactionSynchronizationRegistry registry = new TransactionSynchronizationRegistryImple();
    private int isolation = Connection.TRANSACTION_READ_COMMITTED;

    public void hibernatesFlushAtTheCommitIsChecked() throws Exception {
        for (boolean isXa : List.of(false, true)) {
            useJta(isXa);
            execute(dataSource, "delete from items where run = '" + key + "'");
            execute(dataSource, insert("original"));
            var sessions = hibernate();
            for (boolean isTakenOver : List.of(false, true)) {
                manager.begin();
                var item = sessions.getCurrentSession().createQuery("from PlainItem where run = :run", PlainItem.class)
                    .setParameter("run", key).getSingleResult();
                var fence = hold(key);
                item.note = isTakenOver ? "stale" : "flushed";
                fence.close();
                if (isTakenOver) {
                    takeOver(key);
                    assertLost(manager::commit);
                } else {
                    manager.commit();
                }
            }
            assertRows("flushed");
        }
    }

    /** The defect twin. */
    public void theFlushLandsWithoutTheRegistry() throws Exception {
        dataSource = new FencedDataSource(agroal(false));
        fences = new Fences(dataSource).takeWith(unpooled());
        manager.begin();
        hold(key).close();
        takeOver(key);
        execute(dataSource, insert("stale"));
        manager.commit();
        assertRows("stale");
    }

    public void aTransactionKeepsItsClaimAcrossConnectionsAndThreads() throws Exception {
        useJta(true);
        var fence = hold(key);
        manager.begin();
        execute(dataSource, insert("held"));
        fence.close();
        var suspended = manager.suspend();
        execute(dataSource, insert("outside"));
        onAnotherThread(() -> {
            manager.resume(suspended);
            execute(dataSource, insert("late"));
            manager.commit();
        });
        manager.begin();
        execute(dataSource, insert("next"));
        manager.commit();
        assertRows("held " + fence.claim(), "outside", "late " + fence.claim(), "next");
    }

    public void aRefusalThatIsCaughtPreventsTheCommit() throws Exception {
        for (boolean isXa : List.of(false, true)) {
            useJta(isXa);
            manager.begin();
            execute(dataSource, insert("before"));
            var fence = hold(key);
            takeOver(key);
            assertLost(() -> execute(dataSource, insert("stale")));
            assertLost(fence::close);
            if (isPostgres()) {
                // The server has aborted the transaction.
                assertContains("aborted", assertThrows(SQLException.class, () -> execute(dataSource, insert("after"))));
                manager.rollback();
            } else {
                assertThrows(RollbackException.class, manager::commit);
            }
            execute(dataSource, "select 1");
        }
        assertRows();
    }

    public void aSnapshotFromBeforeTheHoldLosesNoUpdate() throws Exception {
        isolation = Connection.TRANSACTION_REPEATABLE_READ;
        for (boolean isXa : List.of(false, true)) {
            useJta(isXa);
            manager.begin();
            execute(dataSource, "select count(*) from items");
            var late = hold(key);
            var error = assertThrows(SQLException.class, () -> execute(dataSource, insert("old snapshot")));
            assertEquals(true, isPostgres() ? error.getSQLState().equals("40001") : StaleSnapshotException.isCauseOf(error));
            manager.rollback();

            manager.begin();
            execute(dataSource, "select count(*) from items");
            execute(dataSource, insert("begun in the hold"));
            manager.commit();
            late.close();
        }
        assertEquals("2", execute(dataSource, "select count(*) from items where run = '" + key + "'"));
    }

    public void aFailedReleaseFailsTheOpenTransaction() throws Exception {
        useJta(false);
        manager.begin();
        Fence fence = fences.hold(LOCK, key, () -> () -> {
            throw new IllegalMonitorStateException("expired");
        });
        execute(dataSource, insert("stale"));
        assertThrows(IllegalMonitorStateException.class, fence::close);
        manager.rollback();
    }

    public void aTakeDoesNotJoinTheTransaction() throws Exception {
        for (boolean isXa : List.of(false, true)) {
            useJta(isXa);
            fences = new Fences(dataSource);
            manager.begin();
            assertContains("Fences.takeWith", assertThrows(SQLException.class, () -> hold(key)));
            manager.rollback();
        }
    }

    public void theStarterFollowsSpringsJtaTransactions() throws Exception {
        var context = closeLater(new AnnotationConfigApplicationContext());
        var properties = Map.<String, Object>of("fencedlock.lock", LOCK, "fencedlock.data-source", "main", "fencedlock.take-data-source", "takes");
        context.getEnvironment().getPropertySources().addFirst(new MapPropertySource("test", properties));
        var agroal = agroal(true);
        context.registerBean("main", DataSource.class, () -> agroal);
        context.registerBean("takes", DataSource.class, this::unpooled);
        context.register(FencedLockAutoConfiguration.class);
        context.refresh();
        dataSource = context.getBean("main", DataSource.class);
        fences = context.getBean(Fences.class);
        var transactions = new JtaTransactionManager(manager);
        transactions.afterPropertiesSet();

        var status = transactions.getTransaction(null);
        var lost = hold(key);
        takeOver(key);
        assertLost(lost::close);
        var inner = new TransactionTemplate(transactions);
        inner.setPropagationBehavior(TransactionTemplate.PROPAGATION_REQUIRES_NEW);
        var independent = transactions.getTransaction(inner);
        execute(dataSource, insert("independent"));
        transactions.commit(independent);
        assertLost(() -> execute(dataSource, insert("flushed late")));
        transactions.rollback(status);
        execute(dataSource, insert("web"));
        assertRows("independent", "web");
    }

    private void useJta(boolean isXa) throws SQLException {
        dataSource = new FencedDataSource(agroal(isXa), JtaTransactions.of(registry));
        fences = new Fences(dataSource).takeWith(unpooled());
    }

    private AgroalDataSource agroal(boolean isXa) throws SQLException {
        var xa = Map.of("postgresql", "org.postgresql.xa.PGXADataSource", "mariadb", "org.mariadb.jdbc.MariaDbDataSource",
            "mysql", "com.mysql.cj.jdbc.MysqlXADataSource");
        var configuration = new AgroalDataSourceConfigurationSupplier();
        var connections = configuration.connectionPoolConfiguration().maxSize(3).transactionIntegration(new NarayanaTransactionIntegration(manager, registry))
            .connectionFactoryConfiguration().jdbcUrl(url).jdbcTransactionIsolation(isolation);
        if (isXa) {
            connections.connectionProviderClassName(xa.get(url.split(":")[1]));
        }
        var agroal = closeLater(AgroalDataSource.from(configuration));
        closeLater(() -> {
            if (manager.getStatus() != Status.STATUS_NO_TRANSACTION) {
                manager.rollback();
            }
        });
        return agroal;
    }

    /** It has no associations, because only PostgreSQL's schema has their tables. */
    @Entity(name = "PlainItem")
    @Table(name = "items")
    public static class PlainItem {
        @Id
        Integer id;
        String run;
        String note;
    }

    private SessionFactory hibernate() {
        var configuration = new Configuration().addAnnotatedClass(PlainItem.class)
            .setProperty("hibernate.transaction.coordinator_class", "jta")
            .setProperty("hibernate.transaction.jta.platform", "org.hibernate.engine.transaction.jta.platform.internal.JBossStandAloneJtaPlatform")
            .setProperty("hibernate.current_session_context_class", "jta");
        configuration.getProperties().put("hibernate.connection.datasource", dataSource);
        return closeLater(configuration.buildSessionFactory());
    }
}
