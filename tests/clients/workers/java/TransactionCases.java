import dev.fencedlock.Fence;
import dev.fencedlock.LostOwnershipException;
import dev.fencedlock.SqlRunner;
import dev.fencedlock.StaleSnapshotException;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Savepoint;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.FutureTask;
import javax.sql.DataSource;

/** Which claims a transaction keeps, and where a take gets its connection. */
public final class TransactionCases extends Cases {
    public void aTransactionThatBeganInAHoldKeepsItsClaimOnAnyThread() throws Exception {
        Fence fence = hold(key);
        Connection plain = begin(dataSource);
        Connection owned = begin(dataSource);
        takeOver(key);
        assertLost(() -> onAnotherThread(() -> execute(plain, insert("plain thread"))));
        assertLost(fence::close);
        assertLost(() -> onAnotherThread(() -> {
            hold(key + "2");
            execute(owned, insert("thread of another owner"));
        }));
        plain.rollback();
        execute(plain, insert("next transaction"));
        plain.commit();
        assertRows("next transaction");
    }

    public void aTransactionKeepsItsClaimInAnotherThreadsHold() throws Exception {
        Connection connection = begin(dataSource);
        connection.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
        Fence fence = hold(key);
        execute(connection, "select 1");
        List<String> other = new ArrayList<>();
        onAnotherThread(() -> {
            other.add(hold(key + "2").claim());
            execute(connection, insert("both"));
        });
        connection.commit();
        assertRows("both " + other.get(0) + "\n" + fence.claim());
    }

    public void aRollbackToASavepointAfterTheHoldKeepsTheClaim() throws Exception {
        Connection connection = begin(dataSource);
        connection.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
        Savepoint early = connection.setSavepoint();
        Fence fence = hold(key);
        execute(connection, insert("undone"));
        fence.close();
        connection.rollback(early);
        execute(connection, insert("late"));
        connection.commit();
        assertRows("late " + fence.claim());
    }

    public void aFlushAfterAHoldThatSentNothingIsChecked() throws Exception {
        Connection connection = begin(dataSource);
        hold(key).close();
        takeOver(key);
        execute(connection, "select 1");
        assertLost(() -> execute(connection, insert("flushed late")));
    }

    public void aSecondHoldOfAKeyReplacesAClaimThatWasNeverSent() throws Exception {
        Connection connection = begin(dataSource);
        hold(key).close();
        Fence second = hold(key);
        second.close();
        execute(connection, insert("flushed late"));
        connection.commit();
        assertRows("flushed late " + second.claim());
    }

    public void aHoldLeavesUnrelatedTransactionsAlone() throws Exception {
        Connection around = begin(dataSource);
        Fence fence = hold(key);
        execute(dataSource, insert("held"));
        fence.close();
        execute(around, insert("around a hold that worked elsewhere"));
        around.commit();
        hold(key).close();
        execute(around, insert("after a hold between two transactions"));
        around.commit();
        assertRows("held " + fence.claim(), "around a hold that worked elsewhere", "after a hold between two transactions");
    }

    public void aTransactionAroundALostHoldKeepsItsClaim() throws Exception {
        Connection around = begin(dataSource);
        Fence fence = hold(key);
        execute(dataSource, insert("held"));
        takeOver(key);
        assertLost(fence::close);

        assertLost(() -> execute(around, insert("after the caught error")));
        around.rollback();
        execute(around, insert("next transaction"));
        around.commit();
        assertRows("held " + fence.claim(), "next transaction");
    }

    public void holdsInsideTheTransactionsOfAFullPoolFinish() throws Exception {
        CyclicBarrier full = new CyclicBarrier(pool.getMaximumPoolSize());
        List<FutureTask<Object>> requests = new ArrayList<>();
        for (int number = 0; number < full.getParties(); number++) {
            String own = key + number;
            requests.add(start(() -> {
                try (Connection connection = dataSource.getConnection()) {
                    connection.setAutoCommit(false);
                    full.await();
                    try (Fence fence = fences.hold(LOCK, own, FREE)) {
                        fence.extend();
                        execute(connection, insert("held"));
                        full.await();
                    }
                    connection.commit();
                } catch (SQLException error) {
                    full.reset();
                    throw error;
                }
                return null;
            }));
        }
        for (FutureTask<Object> request : requests) {
            request.get();
        }
        assertEquals("3", execute(dataSource, "select count(*) from items where claim <> '' and run = '" + key + "'"));
    }

    public void takesCanHaveADataSourceOfTheirOwn() throws Exception {
        List<String> calls = new ArrayList<>();
        fences = fences.takeWith(JdbcCases.recording(DataSource.class, unpooled(), calls));
        Fence fence = hold(key);
        fence.extend();
        assertEquals(null, pool.getHikariPoolMXBean());
        assertContains("getConnection", calls);
        execute(dataSource, insert("held"));
        assertRows("held " + fence.claim());
    }

    public void checkFencesAnotherDriversTransaction() throws Exception {
        fences = fences.requireCheck();
        Connection foreign = begin(unpooled());
        SqlRunner sql = text -> execute(foreign, text);
        Fence fence = hold(key);
        onAnotherThread(() -> assertEquals("result", fence.check(sql, () -> {
            execute(foreign, insert("checked"));
            return "result";
        })));
        foreign.commit();
        fence.close();
        execute(foreign, insert("next borrower"));
        foreign.commit();

        takeOver(key);
        execute(foreign, insert("before the refusal"));
        assertThrows(LostOwnershipException.class, () -> fence.check(sql, () -> {
            try {
                return execute(foreign, insert("stale"));
            } catch (SQLException refusal) {
                throw new IllegalStateException("as a framework wraps it", refusal);
            }
        }));
        assertThrows(SQLException.class, () -> execute(foreign, insert("after the refusal")));
        foreign.commit();
        execute(foreign, insert("next borrower"));
        foreign.commit();
        assertRows("checked " + fence.claim(), "next borrower", "next borrower");
    }

    public void checkTellsAnOldSnapshotFromATakeover() throws Exception {
        Connection foreign = begin(unpooled());
        SqlRunner sql = text -> execute(foreign, text);
        execute(foreign, "select count(*) from items");
        Fence fence = hold(key);
        Step write = () -> fence.check(sql, () -> execute(foreign, insert("undone")));
        // PostgreSQL's default level keeps no snapshot.
        if (!isPostgres()) {
            assertThrows(StaleSnapshotException.class, write);
            foreign.rollback();
        }
        write.run();
        foreign.rollback();

        execute(foreign, "select count(*) from items");
        takeOver(key);
        assertEquals(LostOwnershipException.class, assertThrows(LostOwnershipException.class, write).getClass());
    }

    public void checkKeepsTheClaimOfAnEarlierCheck() throws Exception {
        Fence first = hold(key);
        first.close();
        Fence second = hold(key + "2");
        second.close();
        Connection foreign = begin(unpooled());
        // At REPEATABLE READ, the first check could have started a snapshot.
        foreign.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
        SqlRunner sql = text -> execute(foreign, text);
        first.check(sql, () -> {
            second.check(sql, () -> execute(foreign, insert("both")));
            return execute(foreign, insert("still"));
        });
        foreign.commit();
        String both = first.claim() + "\n" + second.claim();
        assertRows("both " + both, "still " + (isPostgres() ? both : first.claim()));
    }

    public void checkNeedsATransaction() throws Exception {
        Connection foreign = closeLater(unpooled().getConnection());
        Fence fence = hold(key);
        assertContains("one open transaction",
            assertThrows(SQLException.class, () -> fence.check(sql -> execute(foreign, sql), () -> execute(foreign, insert("never")))));
        execute(foreign, insert("next borrower"));
        assertRows("next borrower");
    }

    public void checkWithoutATaskLeavesNoClaim() throws Exception {
        Connection foreign = begin(unpooled());
        Fence fence = hold(key);
        if (!isPostgres() && !fence.claim().endsWith("-checked")) {
            assertContains("check(sql, task)", assertThrows(SQLException.class, () -> fence.check(sql -> execute(foreign, sql))));
            return;
        }
        // As with JPA's native queries, which must not return a row.
        fence.check(closeLater(foreign.createStatement())::executeUpdate);
        execute(foreign, insert("checked"));
        foreign.commit();
        execute(foreign, insert("next borrower"));
        foreign.commit();
        assertRows(isPostgres() ? "checked " + fence.claim() : "checked", "next borrower");
    }
}
