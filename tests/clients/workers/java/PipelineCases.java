import dev.fencedlock.Fence;
import dev.fencedlock.FencedDataSource;
import java.io.ByteArrayInputStream;
import java.math.BigDecimal;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Timestamp;
import java.sql.Types;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

/** On PostgreSQL, a statement in autocommit mode that travels with its check behaves as it does alone. */
public final class PipelineCases extends Cases {
    /** The driver prepares a statement on the server after five executions, and may then split a message. */
    private static final int EXECUTIONS = 8;

    public void resultsAndErrorsAreTheDriversOwn() throws Exception {
        for (String mode : List.of("extended", "extendedForPrepared", "simple")) {
            List<String> expected = outcomes(closeLater(connect(mode)));

            Fence fence = hold(key);
            assertEquals(expected, outcomes(closeLater(connect(mode))));
            fence.close();
        }
    }

    public void aPreparedStatementKeepsItsParametersAcrossHoldsAndTransactions() throws Exception {
        Connection connection = closeLater(dataSource.getConnection());
        PreparedStatement statement = connection.prepareStatement("insert into items (run, note) values (?, ?)");
        statement.setString(1, key);
        statement.setString(2, "before");

        Fence fence = hold(key);
        assertEquals(1, statement.executeUpdate());
        statement.setString(2, "changed");
        connection.setAutoCommit(false);
        assertEquals(1, statement.executeUpdate());
        connection.setAutoCommit(true);
        fence.close();

        assertEquals(1, statement.executeUpdate());
        assertRows("before " + fence.claim(), "changed " + fence.claim(), "changed");
    }

    /** A timestamp has no type at first, so the driver describes the statement, and then waits for its result before it goes on. */
    public void aMessageThatTheDriverSplitsIsOneCheckedTransaction() throws Exception {
        Connection connection = closeLater(dataSource.getConnection());
        PreparedStatement statement = connection.prepareStatement(
            "insert into items (run, note) select ?, 'row' where ? < now() returning (select count(*) from pg_locks "
            + "where pid = pg_backend_pid() and locktype = 'advisory')::text");
        statement.setString(1, key);
        statement.setTimestamp(2, new Timestamp(0));

        hold(key);
        for (int count = 0; count < EXECUTIONS; count++) {
            assertEquals("1", rows(statement.executeQuery()));
        }

        takeOver(key);
        assertLost(statement::executeQuery);
        assertEquals(String.valueOf(EXECUTIONS), execute(pool, "select count(*) from items where run = '" + key + "'"));
    }

    public void generatedKeysAreReturnedAndChecked() throws Exception {
        Connection connection = closeLater(dataSource.getConnection());
        PreparedStatement statement = connection.prepareStatement(insert("keyed"), new String[] {"note"});
        Fence fence = hold(key);
        assertEquals(1, statement.executeUpdate());
        assertEquals("keyed", rows(statement.getGeneratedKeys()));

        takeOver(key);
        assertLost(statement::executeUpdate);
        assertRows("keyed " + fence.claim());
    }

    private Connection connect(String queryMode) throws SQLException {
        return new FencedDataSource(new DriverManagerDataSource(url + "&preferQueryMode=" + queryMode)).getConnection();
    }

    private List<String> outcomes(Connection connection) throws Exception {
        Statement plain = connection.createStatement();
        PreparedStatement query = connection.prepareStatement("select concat(?::text, ?::numeric, ?::timestamp, n) from generate_series(1, 3) n -- last");
        PreparedStatement update = connection.prepareStatement("update items set note = ? where id < 0;");
        PreparedStatement bytes = connection.prepareStatement("select encode(?, 'hex')");
        Timestamp time = new Timestamp(0);

        List<Callable<Object>> calls = List.of(
            () -> rows(plain.executeQuery("select '{\"a\": 1}'::jsonb ? 'a'")),
            () -> plain.execute("select 1") + " " + rows(plain.getResultSet()) + " " + plain.getMoreResults() + " " + plain.getUpdateCount(),
            () -> plain.execute(insert("plain")) + " " + plain.getUpdateCount() + " " + plain.getMoreResults() + " " + plain.getUpdateCount(),
            () -> plain.executeLargeUpdate(insert("large")),
            () -> plain.executeUpdate("select 1"),
            () -> plain.executeQuery(insert("no rows")),
            () -> plain.execute("select 1 / 0"),
            () -> plain.execute("select 1; select 2") + " " + plain.getMoreResults() + " " + rows(plain.getResultSet()),
            query::executeQuery,
            () -> {
                query.setNull(1, Types.VARCHAR);
                query.setBigDecimal(2, BigDecimal.TEN);
                query.setTimestamp(3, time);
                time.setTime(86_400_000);
                query.setMaxRows(2);
                return rows(query.executeQuery());
            },
            () -> {
                ResultSet first = query.executeQuery();
                return (query.executeQuery().getStatement() == query) + " " + first.isClosed();
            },
            () -> query.executeQuery("select 1"),
            () -> {
                query.clearParameters();
                return query.execute();
            },
            () -> {
                update.setString(1, "none");
                return update.executeUpdate() + " " + update.getResultSet() + " " + update.getWarnings();
            },
            () -> {
                bytes.setBinaryStream(1, new ByteArrayInputStream(new byte[] {1, 2}));
                return rows(bytes.executeQuery());
            },
            () -> {
                PreparedStatement slow = connection.prepareStatement("select pg_sleep(600)");
                slow.setQueryTimeout(1);
                return slow.execute();
            },
            () -> {
                ResultSet open = connection.prepareStatement("select 1").executeQuery();
                open.getStatement().close();
                return open.isClosed();
            });

        List<String> outcomes = new ArrayList<>();
        for (Callable<Object> call : calls) {
            try {
                outcomes.add(String.valueOf(call.call()));
            } catch (SQLException error) {
                outcomes.add(error.getSQLState());
            }
        }
        return outcomes;
    }

    private static String rows(ResultSet rows) throws SQLException {
        List<String> values = new ArrayList<>();
        while (rows.next()) {
            values.add(rows.getString(1));
        }
        return String.join(",", values);
    }
}
