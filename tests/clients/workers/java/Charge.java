import com.zaxxer.hikari.HikariDataSource;
import dev.fencedlock.FencedDataSource;
import dev.fencedlock.Fences;
import dev.fencedlock.Ledger;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.net.HttpURLConnection;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.UUID;

/** Charges one invoice under a Redis lock, for test_ledger.py. With the argument `twin`, it asks the provider instead of the ledger, and sends no key. */
public final class Charge {
    private static final String INVOICE = System.getenv("INVOICE");
    private static final String UNLOCK = "if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('del', KEYS[1]) end return 0";

    private Charge() {}

    public static void main(String[] args) throws Exception {
        try (HikariDataSource pool = new HikariDataSource()) {
            pool.setJdbcUrl(System.getenv("DATABASE_URL"));
            pool.setMaximumPoolSize(1);
            Fences fences = new Fences(new FencedDataSource(pool));
            try (var _ = fences.hold("test/payments", INVOICE, Charge::lock)) {
                if (args.length == 0) {
                    Ledger ledger = fences.ledger(System.getenv("SCHEMA"), System.getenv("TABLE"));
                    Ledger.WorkItem item = Ledger.WorkItem.named(INVOICE).withKey("charge-" + INVOICE, Duration.ofHours(1));
                    System.out.println(ledger.perform(item, attempt -> Ledger.Outcome.confirmed(ask("POST", attempt.key()))).kind());
                } else if (ask("GET", null).equals("0")) {
                    ask("POST", null);
                }
            }
        }
    }

    private static AutoCloseable lock() throws IOException {
        String owner = UUID.randomUUID().toString();
        if (!redis("set " + INVOICE + " " + owner + " nx px 600000").equals("+OK")) {
            return null;
        }
        return () -> redis("eval \"" + UNLOCK + "\" 1 " + INVOICE + " " + owner);
    }

    /** Redisson would take seconds to start, twice for each point of the drill. */
    private static String redis(String command) throws IOException {
        URI address = URI.create(System.getenv("REDIS_URL"));
        try (Socket socket = new Socket(address.getHost(), address.getPort())) {
            socket.getOutputStream().write((command + "\r\n").getBytes(StandardCharsets.UTF_8));
            return firstLine(socket.getInputStream());
        }
    }

    private static String ask(String method, String key) throws IOException {
        HttpURLConnection request = (HttpURLConnection) URI.create(System.getenv("PROVIDER_URL")).toURL().openConnection();
        request.setRequestMethod(method);
        if (key != null) {
            request.setRequestProperty("Idempotency-Key", key);
        }
        return firstLine(request.getInputStream());
    }

    private static String firstLine(InputStream input) throws IOException {
        try (BufferedReader reader = new BufferedReader(new InputStreamReader(input, StandardCharsets.UTF_8))) {
            return reader.readLine();
        }
    }
}
