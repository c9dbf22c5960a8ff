import com.zaxxer.hikari.HikariDataSource;
import dev.fencedlock.FencedDataSource;
import dev.fencedlock.Fences;
import dev.fencedlock.RedissonLocks;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import javax.sql.DataSource;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** The README's first example, for test_drill.py. The first argument is the report. With the second argument `twin`, it uses the plain lock. */
public final class Rebuild {
    private Rebuild() {}

    public static void main(String[] args) throws Exception {
        String id = args[0];
        Config config = new Config();
        // Each idle connection would add points to the drill.
        config.useSingleServer().setAddress(System.getenv("REDIS_URL")).setConnectionMinimumIdleSize(1);
        RedissonClient redisson = Redisson.create(config);
        try (HikariDataSource hikari = new HikariDataSource()) {
            hikari.setJdbcUrl(System.getenv("DATABASE_URL"));
            hikari.setMaximumPoolSize(1);
            RLock lock = redisson.getLock("report:" + id);
            if (args.length == 1) {
                DataSource dataSource = new FencedDataSource(hikari);
                try (var _ = new Fences(dataSource).hold("test/impatient", id, RedissonLocks.of(lock))) {
                    rebuild(dataSource, id);
                }
            } else {
                lock.lock();
                try {
                    rebuild(hikari, id);
                } finally {
                    lock.unlock();
                }
            }
        } finally {
            redisson.shutdown();
        }
    }

    private static void rebuild(DataSource dataSource, String id) throws SQLException {
        try (Connection connection = dataSource.getConnection();
                PreparedStatement find = connection.prepareStatement("select from items where run = ?");
                PreparedStatement insert = connection.prepareStatement("insert into items (run) values (?)")) {
            find.setString(1, id);
            try (ResultSet rows = find.executeQuery()) {
                if (rows.next()) {
                    return;
                }
            }
            insert.setString(1, id);
            insert.executeUpdate();
        }
    }
}
