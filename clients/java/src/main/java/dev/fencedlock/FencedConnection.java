package dev.fencedlock;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;

/** Follows the transactions of a borrowed connection, and decides which claims each statement carries. A {@link Session} sends them. */
final class FencedConnection {
    private final Connection connection;
    private final ManagedClaims managed;
    /** Threads may share a connection. No other statement may come between a claim and the statement that it is for. */
    private final ReentrantLock turn = new ReentrantLock();
    private final OpenTransaction transaction = new OpenTransaction();
    private final UnfencedReview unfenced;
    private volatile BorrowedConnections borrower;
    /** Null until a claim needs it, so that a connection outside any hold gets only the application's calls. */
    private volatile Session session;
    /** False from the end of a transaction until the next one visibly begins. */
    private volatile boolean mayBeInTransaction = true;
    /** True if its transactions are known to end through this connection, and not through a transaction manager. */
    private volatile boolean isLocal;
    /** The transaction manager's last transaction in which a statement was seen. */
    private OpenTransaction lastManaged;
    /** False if the last statement's transaction may have ended unseen. */
    private boolean isSameTransaction;
    /** True once the application has the driver's own object, through which it could commit. */
    private volatile boolean isExposed;

    FencedConnection(Connection connection, ManagedClaims managed) {
        this.connection = connection;
        this.managed = managed;
        unfenced = new UnfencedReview(connection);
        // HikariCP does not take part in JTA.
        isLocal = Drivers.isOfHikari(connection);
        borrower = BorrowedConnections.ofThisThread().add(this);
        Scope own = Fence.scope();
        if (!own.claims.isEmpty() && isInManualMode()) {
            transaction.bind(own);
        }
    }

    Optional<OpenTransaction> openTransaction() {
        return mayBeInTransaction && isInManualMode() ? Optional.of(transaction) : Optional.empty();
    }

    void noteChanges(Scope scope) {
        transaction.noteChanges(scope.holds);
    }

    /** A hold has ended. If the open transaction will still send work of it, this checks the transaction now. */
    void checkUnsentWork(Scope scope, boolean isChangeCertain) throws SQLException {
        if (transaction.hasUnsentWork(scope.holds, isChangeCertain)) {
            inTurn(() -> check(transaction.use(scope, () -> true)));
        }
    }

    /** The holds whose claims its open transaction has sent, or would have sent with fencing on. */
    List<Hold> sentHolds() {
        List<Hold> holds = new ArrayList<>(transaction.sentHolds());
        holds.addAll(unfenced.writtenHolds());
        return holds;
    }

    /** True if this is a proxy of that connection, and may be inside a transaction. */
    boolean hasTransactionOn(Connection other) {
        return connection == other && openTransaction().isPresent();
    }

    /** Runs one statement. After a COMMIT or ROLLBACK in SQL text, the next transaction must not get the claims of this one. */
    Object execute(String sql, Statement statement, Pipeline pipeline, Transactions.Work<Object> call) throws SQLException {
        return executeBatch(Fence.scopeOfStatement(), List.of(sql), statement, isExposed ? null : pipeline, () -> {
            try {
                if (transaction.isUsed() && SqlText.commits(sql)) {
                    checkReads();
                }
                return call.run();
            } finally {
                if (transaction.isUsed() && SqlText.endsTransaction(sql)) {
                    endTransaction();
                }
            }
        });
    }

    /** {@code statement} is null for a change through a result set, and {@code pipeline} if the statement has none. */
    Object executeBatch(Scope own, List<String> sql, Statement statement, Pipeline pipeline, Transactions.Work<Object> call) throws SQLException {
        return inTurn(() -> {
            OpenTransaction outer = followManaged(own);
            if (!own.holds.isEmpty() && !own.unfencedHolds().isEmpty()) {
                unfenced.review(own.unfencedHolds(), String.join("\n;", sql), isLocal);
            }

            boolean isRead = sql.size() == 1 && defersRead(own, outer) && session().isRead(sql.getFirst());
            Scope scope = isRead ? read(own, outer) : use(own, outer, () -> sql.stream().anyMatch(SqlText::isWrite));
            if (session == null) {
                return call.run();
            }
            try {
                return isRead ? session.read(scope, sql.getFirst(), call) : session.execute(scope, !own.claims.isEmpty(), sql, statement, pipeline, call);
            } catch (SQLException error) {
                throw classify(error);
            }
        });
    }

    /** Rows in a batch are work of the hold, even if they are sent after it. */
    void addToBatch() throws SQLException {
        Scope own = Fence.scopeOfStatement();
        if (!own.holds.isEmpty() && !connection.getAutoCommit()) {
            transaction.addToBatch(own.holds);
        }
    }

    /** The driver's own API, such as COPY, bypasses the proxies. */
    void claimForDriver() throws SQLException {
        isExposed = true;
        Scope own = Fence.scopeOfStatement();
        if (!own.claims.isEmpty()) {
            turn.lock();
        } else if (!turn.tryLock()) {
            // The caller may want to cancel the running statement.
            return;
        }
        try {
            Scope scope = use(own, followManaged(own), () -> true);
            if (session != null) {
                session.claimForDriver(scope);
            }
        } finally {
            turn.unlock();
        }
    }

    /** Runs the connection's {@code commit}, {@code rollback}, {@code setAutoCommit} or {@code close}. */
    Object control(String method, Object[] args, Transactions.Work<Object> call) throws SQLException {
        return switch (method) {
            case "close" -> close(call);
            case "setAutoCommit" -> inTurn(() -> (Boolean) args[0] ? leaveManualMode(call) : begin(call));
            case "rollback" -> inTurn(() -> args == null ? end(false, call) : session == null ? call.run() : session.rollbackToSavepoint(call));
            default -> inTurn(() -> end(true, call));
        };
    }

    /** Turns a guard's refusal into {@link LostOwnershipException}, and makes sure that its transaction cannot commit. */
    SQLException classify(SQLException error) {
        if (session != null) {
            session.noteError();
        }
        SQLException classified = LostOwnershipException.classify(error);
        if (classified == error) {
            return error;
        }

        LostOwnershipException lost = (LostOwnershipException) classified;
        LostOwnershipException refusal = session == null ? lost : session.explain(lost);
        try {
            session().abortAfter(refusal, () -> !isLocal && managed.setRollbackOnly(refusal));
        } catch (SQLException broken) {
            refusal.addSuppressed(broken);
        }
        return refusal;
    }

    /** Precedes each statement. Returns the transaction manager's transaction, or null. */
    private OpenTransaction followManaged(Scope own) {
        borrower = borrower.moveToThisThread(this);
        // MySQL cannot tell whether an XA transaction has read anything, so statements outside any hold count too.
        OpenTransaction outer = own.isEmpty() && isLocal ? managed.find() : managed.track();
        isSameTransaction = !isExposed && outer == lastManaged && (isLocal || outer != null);
        if (lastManaged != null && lastManaged != outer && !managed.isOpen(lastManaged)) {
            lastManaged = null;
            if (!isLocal) {
                endTransaction();
            }
        }
        if (outer != null) {
            lastManaged = outer;
        }
        mayBeInTransaction = true;
        return outer;
    }

    /** Only a commit through this connection can check a read later. */
    private boolean defersRead(Scope own, OpenTransaction outer) throws SQLException {
        if (own.claims.isEmpty() && !transaction.isUsed() || !isLocal || isExposed) {
            return false;
        }
        boolean mayWait = transaction.defersRead(own) && (outer == null || outer.defersRead(own));
        return mayWait && (!own.claims.isEmpty() || transaction.hasClaims()) && !connection.getAutoCommit();
    }

    private Scope read(Scope own, OpenTransaction outer) throws SQLException {
        if (outer != null) {
            outer.read(own);
        }
        session().follow(null, isSameTransaction);
        return transaction.read(own);
    }

    /** Returns the thread's own claims, together with those that its transaction keeps. If there are any, the session is ready. */
    private Scope use(Scope own, OpenTransaction outer, BooleanSupplier isWrite) throws SQLException {
        Scope scope = outer == null ? own : outer.use(own, isWrite);
        if ((!own.isEmpty() || transaction.isUsed()) && !connection.getAutoCommit()) {
            scope = scope.plus(transaction.use(own, isWrite));
        }
        if (!scope.claims.isEmpty() || session != null) {
            session().follow(isLocal ? null : outer, isSameTransaction);
        }
        return scope;
    }

    private Object begin(Transactions.Work<Object> call) throws SQLException {
        boolean begins = !isInManualMode();
        call.run();
        borrower = borrower.moveToThisThread(this);
        if (begins || !mayBeInTransaction) {
            transaction.bind(Fence.scope());
        }
        isLocal |= begins;
        mayBeInTransaction = true;
        return null;
    }

    private Object leaveManualMode(Transactions.Work<Object> call) throws SQLException {
        return isInManualMode() ? end(true, call) : call.run();
    }

    private Object end(boolean commits, Transactions.Work<Object> call) throws SQLException {
        if (commits && session != null) {
            checkReads();
            session.prepareCommit(transaction.claimsToRestore());
        }
        try {
            call.run();
            isLocal = true;
            if (commits && session != null) {
                session.confirmCommit();
            }
            return null;
        } finally {
            endTransaction();
        }
    }

    /** Like a failed commit, a failed check ends the transaction. */
    private void checkReads() throws SQLException {
        try {
            check(transaction.claimsToCheck());
        } catch (SQLException error) {
            try {
                connection.rollback();
            } catch (SQLException broken) {
                error.addSuppressed(broken);
            }
            endTransaction();
            throw error;
        }
    }

    private Object check(Scope scope) throws SQLException {
        try {
            if (!scope.claims.isEmpty()) {
                session().check(scope);
            }
            return null;
        } catch (SQLException error) {
            throw classify(error);
        }
    }

    private Object close(Transactions.Work<Object> call) throws SQLException {
        if (!isLocal && lastManaged == null && !transaction.sentClaims().isEmpty()) {
            Log.warnOnce("a connection was closed inside a transaction that has a claim. If a JTA transaction manager commits it, "
                + "its later statements may not be fenced: pass JtaTransactions.of(registry) to the FencedDataSource");
        }
        borrower.remove(this);
        try {
            // Without a claim to remove, another thread can close the connection during a statement.
            return session == null || !session.hasClaimOnSession() ? call.run() : inTurn(() -> {
                session.removeClaim();
                return call.run();
            });
        } finally {
            transaction.end();
        }
    }

    private void endTransaction() {
        mayBeInTransaction = false;
        unfenced.endTransaction();
        transaction.end();
        if (session != null) {
            session.endTransaction();
        }
    }

    /** False for a broken connection, whose error the application's own call reports. */
    private boolean isInManualMode() {
        try {
            return !connection.getAutoCommit();
        } catch (SQLException broken) {
            return false;
        }
    }

    private Session session() throws SQLException {
        if (session == null) {
            session = switch (Server.of(connection)) {
                case POSTGRES -> new PostgresSession(connection);
                case MYSQL -> new MySqlSession(connection);
                case OTHER -> Session.UNFENCED;
            };
        }
        return session;
    }

    private Object inTurn(Transactions.Work<Object> work) throws SQLException {
        turn.lock();
        try {
            return work.run();
        } finally {
            turn.unlock();
        }
    }
}
