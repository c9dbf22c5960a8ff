import dev.fencedlock.Fence;
import dev.fencedlock.FencedDataSource;
import dev.fencedlock.Fences;
import dev.fencedlock.Fencing;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Savepoint;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import javax.sql.DataSource;
import org.postgresql.PGConnection;

/** Outside a hold, and with fencing off, JDBC behaves as without the library. */
public final class JdbcCases extends Cases {
    public void callsHaveTheDriversOwnResults() throws Exception {
        List<String> expected = outcomes(unpooled());
        DataSource fenced = new FencedDataSource(unpooled());
        assertEquals(expected, outcomes(fenced));
        assertEquals(outcomes(pool), outcomes(dataSource));
        // On MySQL, any guard on the server rules out switching fencing off.
        if (isPostgres()) {
            closeLater(new Fences(fenced, Fencing.OFF).hold("test/unguarded", key, FREE));
            assertEquals(expected, outcomes(fenced));
        }
    }

    public void theDriverGetsOnlyTheApplicationsCalls() throws Exception {
        List<String> expected = new ArrayList<>();
        List<String> actual = new ArrayList<>();
        outcomes(recording(DataSource.class, unpooled(), expected));
        outcomes(new FencedDataSource(recording(DataSource.class, unpooled(), actual)));
        // It only reads a field.
        actual.removeIf("getAutoCommit"::equals);
        assertEquals(expected, actual);
    }

    public void noResultLeadsPastTheClaim() throws Exception {
        Connection connection = closeLater(new FencedDataSource(unpooled()).getConnection());
        ResultSet rows = connection.createStatement().executeQuery("select 1");
        Fence fence = hold(key);
        execute(rows.getStatement().getConnection(), insert("through a result set"));
        if (isPostgres()) {
            assertContains("setAutoCommit(false)", assertThrows(SQLException.class, ((PGConnection) connection)::getCopyAPI));
        }
        assertRows("through a result set " + fence.claim());
    }

    /** Records the names of the calls of a DataSource and its connections. */
    static <T> T recording(Class<T> type, T target, List<String> calls) {
        return type.cast(Proxy.newProxyInstance(JdbcCases.class.getClassLoader(), new Class<?>[] {type}, (proxy, method, args) -> {
            calls.add(method.getName());
            try {
                Object result = method.invoke(target, args);
                return result instanceof Connection && type == DataSource.class ? recording(Connection.class, (Connection) result, calls) : result;
            } catch (InvocationTargetException failed) {
                throw failed.getCause();
            }
        }));
    }

    private List<String> outcomes(DataSource source) throws Exception {
        Connection connection = source.getConnection();
        Statement statement = connection.createStatement();
        PreparedStatement prepared = connection.prepareStatement(insert("prepared"), Statement.RETURN_GENERATED_KEYS);
        List<Callable<Object>> calls = List.of(
            () -> connection instanceof PGConnection && ((PGConnection) connection).getCopyAPI() != null,
            () -> connection instanceof com.mysql.cj.jdbc.JdbcConnection,
            () -> prepared instanceof org.postgresql.PGStatement,
            () -> statement.executeQuery("select 1").getStatement() == statement,
            () -> statement.getConnection() == connection,
            () -> statement.execute("select 1") && statement.getResultSet() == statement.getResultSet(),
            () -> {
                statement.getResultSet().close();
                return statement.getResultSet() == null;
            },
            () -> connection.getMetaData().getTypeInfo().getStatement() == null,
            () -> prepared.executeUpdate() + " " + prepared.getGeneratedKeys().next(),
            () -> statement.execute("select * from missing"),
            () -> statement.execute("begin") + " " + statement.execute(insert("text")) + " " + statement.execute("rollback"),
            () -> {
                statement.addBatch(insert("batch"));
                statement.addBatch("delete from missing");
                return statement.executeBatch();
            },
            () -> {
                connection.commit();
                return "commit in autocommit mode";
            },
            () -> {
                connection.setAutoCommit(false);
                Savepoint savepoint = connection.setSavepoint();
                statement.execute(insert("undone"));
                connection.rollback(savepoint);
                connection.commit();
                connection.setAutoCommit(true);
                return "transaction";
            },
            () -> connection.unwrap(String.class),
            () -> {
                connection.close();
                return statement.getConnection() == connection;
            },
            () -> statement.execute("select 1"),
            () -> {
                connection.rollback();
                return "rollback when closed";
            });
        List<String> outcomes = new ArrayList<>();
        for (Callable<Object> call : calls) {
            try {
                outcomes.add(String.valueOf(call.call()));
            } catch (SQLException error) {
                outcomes.add(error.getClass().getSimpleName() + " " + error.getSQLState());
            }
        }
        return outcomes;
    }
}
