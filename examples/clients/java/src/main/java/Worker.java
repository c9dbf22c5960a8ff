import dev.fencedlock.Fence;
import dev.fencedlock.FencedDataSource;
import dev.fencedlock.LeaseGrant;
import dev.fencedlock.LostOwnershipException;
import io.fabric8.kubernetes.client.KubernetesClient;
import io.fabric8.kubernetes.client.KubernetesClientBuilder;
import io.fabric8.kubernetes.client.extended.leaderelection.LeaderCallbacks;
import io.fabric8.kubernetes.client.extended.leaderelection.LeaderElectionConfigBuilder;
import io.fabric8.kubernetes.client.extended.leaderelection.resourcelock.LeaseLock;
import java.sql.SQLException;
import java.time.Duration;
import java.util.UUID;
import org.postgresql.ds.PGSimpleDataSource;

/**
 * Wins fabric8's leader election, and writes to PostgreSQL under the grant of its Lease.
 *
 * <pre>NAMESPACE=default LOCK=report-writer JDBC_URL=jdbc:postgresql://… java -cp 'lib/*' Worker.java</pre>
 *
 * It exits with 3 when it has lost the lock. Run it under a supervisor that restarts it.
 */
public final class Worker {
    private static final String NAMESPACE = System.getenv("NAMESPACE");
    private static final String LOCK = System.getenv("LOCK");
    /** {@code <pod>_<random>}: the operator finds the pod, and no two processes share an identity. */
    private static final String IDENTITY = System.getenv().getOrDefault("HOSTNAME", "local") + "_" + UUID.randomUUID();

    public static void main(String[] args) {
        var client = new KubernetesClientBuilder().build();
        var config = new LeaderElectionConfigBuilder()
            .withName(LOCK)
            .withLock(new LeaseLock(NAMESPACE, LOCK, IDENTITY))
            .withLeaseDuration(Duration.ofSeconds(15))
            .withRenewDeadline(Duration.ofSeconds(10))
            .withRetryPeriod(Duration.ofSeconds(2))
            // The callbacks run on the thread that renews the Lease, so the work needs its own.
            .withLeaderCallbacks(new LeaderCallbacks(new Thread(() -> lead(client))::start, () -> System.exit(3), leader -> {}))
            .build();
        client.leaderElector().withConfig(config).build().run();
        System.exit(3);
    }

    private static void lead(KubernetesClient client) {
        try {
            var grant = LeaseGrant.await(client, NAMESPACE + "/" + LOCK, LOCK, IDENTITY);
            System.out.println("working under epoch " + grant.epoch());
            var database = new PGSimpleDataSource();
            database.setUrl(System.getenv("JDBC_URL"));
            var fence = Fence.of(grant.claim());
            try (fence; var connection = new FencedDataSource(database).getConnection()) {
                var insert = connection.prepareStatement("insert into receipts (item) values (?)");
                while (true) {
                    insert.setLong(1, grant.epoch());
                    try {
                        insert.executeUpdate();
                    } catch (SQLException error) {
                        // After a restart of the database, the owner gets this until the operator has readmitted it.
                        if (!"40001".equals(error.getSQLState())) {
                            throw error;
                        }
                        System.out.println("will retry: " + error.getMessage());
                    }
                    Thread.sleep(1_000);
                    grant.check();
                }
            }
        } catch (SQLException | InterruptedException | RuntimeException error) {
            error.printStackTrace();
            System.exit(LostOwnershipException.isCauseOf(error) ? 3 : 1);
        }
    }
}
