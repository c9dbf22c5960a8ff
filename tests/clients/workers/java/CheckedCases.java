import dev.fencedlock.Fence;
import dev.fencedlock.FencedDataSource;
import dev.fencedlock.Fences;
import dev.fencedlock.Fencing;
import dev.fencedlock.NothingCheckedException;
import dev.fencedlock.SqlRunner;
import dev.fencedlock.StaleSnapshotException;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Savepoint;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import javax.sql.DataSource;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;

/** JDBC's ways to end a transaction's check, on a guard without triggers. A takeover here would wait if the transaction still held its key. */
public final class CheckedCases extends Cases {
    public void aTransactionIsCheckedOnce() throws Exception {
        List<String> calls = new ArrayList<>();
        hold(key);
        Connection connection = begin(new FencedDataSource(JdbcCases.recording(DataSource.class, unpooled(), calls)));
        execute(connection, insert("first"));
        calls.clear();
        execute(connection, insert("second"));
        assertEquals(1, Collections.frequency(calls, "createStatement"));
    }

    public void aRollbackToASavepointEntersAgain() throws Exception {
        hold(key);
        Connection connection = begin(dataSource);
        connection.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
        Savepoint early = connection.setSavepoint();
        execute(connection, insert("undone"));
        connection.rollback(early);
        takeOver(key);
        assertLost(() -> execute(connection, insert("stale")));
    }

    public void aCommitThroughTheUnwrappedDriverEntersAgain() throws Exception {
        Connection connection = begin(dataSource);
        String driver = isPostgres() ? "org.postgresql.jdbc.PgConnection"
            : url.contains("mariadb") ? "org.mariadb.jdbc.Connection" : "com.mysql.cj.jdbc.JdbcConnection";
        Connection unwrapped = connection.unwrap(Class.forName(driver).asSubclass(Connection.class));
        hold(key);
        assertCheckedAfter(connection, unwrapped::commit);
    }

    /** As with a JTA transaction manager that the library was not given. */
    public void aCommitBelowThePoolEntersAgain() throws Exception {
        Connection below = begin(unpooled());
        Connection connection = new FencedDataSource(new SingleConnectionDataSource(below, false)).getConnection();
        hold(key);
        assertCheckedAfter(connection, below::commit);
    }

    public void aBatchCannotEndItsTransactionInTheMiddle() throws Exception {
        hold(key);
        Statement statement = begin(dataSource).createStatement();
        statement.addBatch("commit and chain");
        statement.addBatch(insert("unchecked"));
        assertContains("transaction API", assertThrows(SQLException.class, statement::executeBatch));
    }

    public void onPostgresTextCannotContinueAfterEnd() throws Exception {
        hold(key);
        Connection connection = begin(dataSource);
        String function = "create function pg_temp.one() returns int begin atomic select case when true then 1 end; end; ";
        for (String start : new String[] {"select 1; end; ", "select 1; END WORK;; ", function + "end; ", "prepare transaction 'x'; "}) {
            assertContains("transaction API", assertThrows(SQLException.class, () -> execute(connection, start + insert("unchecked"))));
        }
    }

    public void onPostgresAPreparedBatchCannotEndItsTransaction() throws Exception {
        hold(key);
        PreparedStatement statement = begin(dataSource).prepareStatement(insert("unchecked") + "; end");
        statement.addBatch();
        statement.addBatch();
        assertContains("transaction API", assertThrows(SQLException.class, statement::executeBatch));
    }

    public void onPostgresCheckReportsATaskThatCommits() throws Exception {
        Connection foreign = begin(unpooled());
        Fence fence = hold(key);
        assertContains("ended inside check", assertThrows(SQLException.class, () -> fence.check(text -> execute(foreign, text), () -> execute(foreign, "commit"))));
    }

    public void aReadOnlyConnectionWorks() throws Exception {
        hold(key);
        Connection connection = closeLater(dataSource.getConnection());
        connection.setReadOnly(true);
        assertEquals("1", execute(connection, "select 1"));
        connection.setAutoCommit(false);
        assertEquals("1", execute(connection, "select 1"));
        connection.commit();
    }

    public void aDatabaseWithoutTheRoutineWorksAndIsNotChecked() throws Exception {
        fences = fences.requireCheck();
        String other = isPostgres() ? url.replaceFirst("/\\w+\\?", "/postgres?") : url.replace("shop", "stranger");
        DataSource unguarded = new FencedDataSource(new DriverManagerDataSource(other));
        Fence fence = hold(key);
        assertEquals("1", execute(unguarded, "select 1"));
        assertThrows(NothingCheckedException.class, fence::close);

        hold(key);
        takeOver(key);
        assertEquals("1", execute(unguarded, "select 1"));
    }

    public void onMySqlWhatWouldEscapeTheCheckIsRejected() throws Exception {
        Connection connection = closeLater(new FencedDataSource(unpooled()).getConnection());
        Fence fence = hold(key);
        String[] escapes = {
            "start transaction", "/*!50000 truncate unguarded */", "# tag\nset @a = 1, @@session.autocommit = 1", "set autocommit=0", "xa start 'x'",
            "set `autocommit` = 1", "SET @@session.`AUTOCOMMIT`:=0",
            "set statement max_statement_time = 1 for drop table missing", "if 1 then commit; end if", "select 1 --1; commit",
            "set statement max_statement_time = 1 for commit; select 1",
        };
        for (String sql : escapes) {
            assertContains("transaction API", assertThrows(SQLException.class, () -> execute(connection, sql)));
        }
        execute(connection, "set @autocommit = @@autocommit -- ; commit");
        execute(connection, "set @`autocommit` = \"autocommit\"");
        execute(connection, "set sql_mode = 'NO_BACKSLASH_ESCAPES'");
        assertContains("transaction API", assertThrows(SQLException.class, () -> execute(connection, "select 'a\\'; commit; select 'b'")));
        if (url.startsWith("jdbc:mysql")) {
            Statement streaming = connection.createStatement();
            streaming.setFetchSize(Integer.MIN_VALUE);
            assertContains("setAutoCommit(false)", assertThrows(SQLException.class, () -> streaming.executeQuery("select 1")));
        }
        fence.close();

        execute(connection, "start transaction");
        execute(connection, insert("uncommitted"));
        hold(key);
        assertContains("begun with SQL text", assertThrows(SQLException.class, () -> execute(connection, insert("held"))));
        assertRows();
    }

    public void onMySqlASingleStatementLeavesAutocommitModeAndNoClaim() throws Exception {
        // With the second URL, the library uses the driver's transaction API.
        for (String address : new String[] {url, url + "&autoReconnect=false"}) {
            Connection below = closeLater(new DriverManagerDataSource(address).getConnection());
            DataSource single = new FencedDataSource(new SingleConnectionDataSource(below, true));
            Fence fence = hold(key);
            Step[] statements = {
                () -> execute(single, insert("held")),
                () -> assertThrows(SQLException.class, () -> execute(single, "insert into missing values (1)")),
                () -> takeOver(key),
                () -> assertLost(() -> execute(single, insert("stale"))),
            };
            for (Step statement : statements) {
                statement.run();
                assertEquals("1", execute(below, "select @@autocommit and @fencedlock_claim is null"));
                assertEquals(true, below.getAutoCommit());
            }
            assertLost(fence::close);
        }
        assertEquals("2", execute(pool, "select count(*) from items where run = '" + key + "'"));
    }

    public void onMySqlASingleStatementKeepsItsResults() throws Exception {
        Statement statement = closeLater(dataSource.getConnection()).createStatement();
        hold(key);
        assertEquals(1, statement.executeUpdate(insert("held"), Statement.RETURN_GENERATED_KEYS));
        ResultSet keys = statement.getGeneratedKeys();
        keys.next();
        assertEquals(execute(pool, "select id from items where run = '" + key + "'"), keys.getString(1));
        assertEquals(keys.getString(1), execute(statement.getConnection(), "select last_insert_id()"));
    }

    /** After an error or a ping, a driver does not know whether a transaction is open. */
    public void onMySqlASingleStatementNeverCommitsATransactionFromText() throws Exception {
        Connection connection = closeLater(new FencedDataSource(unpooled()).getConnection());
        Step[] interludes = {() -> {}, () -> connection.isValid(0), () -> assertThrows(SQLException.class, () -> execute(connection, "select * from missing"))};
        for (Step interlude : interludes) {
            execute(connection, "start transaction");
            execute(connection, insert("uncommitted"));
            interlude.run();
            Fence fence = hold(key);
            assertContains("begun with SQL text", assertThrows(SQLException.class, () -> execute(connection, insert("held"))));
            fence.close();
            execute(connection, "rollback");
        }
        assertRows();
    }

    public void fencingOffNeverCommitsTheCallersTransaction() throws Exception {
        DataSource single = new FencedDataSource(new SingleConnectionDataSource(closeLater(unpooled().getConnection()), true));
        execute(begin(single), insert("uncommitted"));
        SQLException error = assertThrows(SQLException.class, () -> new Fences(single, Fencing.OFF).hold("test/unguarded", key, FREE));
        assertContains("the caller's open transaction", error);
        assertRows();
    }

    public void onPostgresASpareConnectionIsReusedReplacedAndClosed() throws Exception {
        pool.setMaximumPoolSize(1);
        pool.addDataSourceProperty("ApplicationName", key);
        String busy = execute(closeLater(pool.getConnection()), "select pg_backend_pid()");
        String spares = " from pg_stat_activity where application_name = '" + key + "' and pid <> " + busy;
        String pids = "select string_agg(pid::text, ',')" + spares;

        hold(key).close();
        String first = execute(unpooled(), pids);
        hold(key).close();
        assertEquals(first, execute(unpooled(), pids));

        assertEquals("t", execute(unpooled(), "select pg_terminate_backend(pid, 60000)" + spares));
        hold(key).close();
        assertEquals("1", execute(unpooled(), "select count(*)" + spares));

        pool.close();
        Connection observer = closeLater(unpooled().getConnection());
        while (execute(observer, pids) != null) {
            Thread.sleep(50);
        }
    }

    public void onMySqlADeadlockWhileRowsAreStreamedEntersAgain() throws Exception {
        String table = "rows_" + key;
        execute(pool, "create table " + table + " (id int primary key, padding mediumtext)");
        // The first row fills the server's buffer, so the client gets it before the statement waits.
        execute(pool, "insert into " + table + " values (1, repeat('x', 100000)), (2, repeat('x', 100000)), (3, '')");
        // The server rolls back the transaction that has written less.
        Connection other = begin(unpooled());
        for (int count = 0; count < 20; count++) {
            execute(other, "insert into " + table + " values (" + (10 + count) + ", '')");
        }
        execute(other, "update " + table + " set padding = 'locked' where id = 3");

        hold(key);
        Connection connection = begin(dataSource);
        Statement streaming = connection.createStatement();
        streaming.setFetchSize(url.startsWith("jdbc:mysql") ? Integer.MIN_VALUE : 1);
        ResultSet rows = streaming.executeQuery("select * from " + table + " order by id for update");
        execute(other, "update " + table + " set padding = 'deadlock' where id = 1");
        assertEquals(1213, assertThrows(SQLException.class, () -> {
            while (rows.next()) {
                rows.getInt(1);
            }
        }).getErrorCode());
        other.rollback();
        takeOver(key);
        assertLost(() -> execute(connection, insert("stale")));
    }

    public void onMySqlCheckRefusesATransactionThatReadBeforeItsHold() throws Exception {
        Connection foreign = begin(unpooled());
        SqlRunner sql = text -> execute(foreign, text);
        execute(foreign, "select count(*) from items");
        Fence fence = hold(key);
        assertThrows(StaleSnapshotException.class, () -> fence.check(sql, () -> execute(foreign, insert("outdated"))));
        foreign.commit();
        fence.check(sql, () -> execute(foreign, insert("new transaction")));
        fence.check(sql, () -> execute(foreign, insert("second check")));
        foreign.commit();
        assertRows("new transaction " + fence.claim(), "second check " + fence.claim());
    }

    public void onMySqlCheckReportsATaskThatEndsTheTransaction() throws Exception {
        Connection foreign = begin(unpooled());
        SqlRunner sql = text -> execute(foreign, text);
        Fence fence = hold(key);
        assertContains("ended inside check", assertThrows(SQLException.class, () -> fence.check(sql, () -> execute(foreign, "drop table if exists missing"))));
        assertEquals(null, execute(foreign, "select @fencedlock_claim"));
    }

    private void assertCheckedAfter(Connection connection, Step commit) throws Exception {
        execute(connection, insert("held"));
        commit.run();
        takeOver(key);
        assertLost(() -> execute(connection, insert("stale")));
    }
}
