"""Plays a history against both databases, one statement at a time."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field, replace
from time import monotonic

from campaign.process import Timeout

from differential.compare import Difference, Effect, Outcome, compare, compare_rows
from differential.guard import Guard
from differential.history import (
    GUARDED_TABLES,
    ROLL_BACK_TO_SAVEPOINT,
    SESSIONS,
    TABLES,
    WORKERS,
    Acquire,
    Begin,
    End,
    Ending,
    Join,
    LoginChange,
    Migration,
    Release,
    Rename,
    Statement,
    Step,
    SwitchMode,
    UpdateBoundary,
)
from differential.refusals import Write, refusal_of_entry, required_refusal
from differential.store import CONSTANT_TABLE, GUARDED, LOCK_TIMEOUT, UNGUARDED, Connection, Failed, Store
from differential.worker import Worker

POLL_INTERVAL = 0.005
UNEXPECTED_WAIT = 10
"""For how many seconds a statement may wait in only one database. The operator holds some locks for a moment."""


@dataclass
class Result:
    """What playing a history has shown."""

    steps: list[Step] = field(default_factory=list)
    """The steps up to the first difference."""
    transcript: list[str] = field(default_factory=list)
    differences: list[Difference] = field(default_factory=list)
    counts: Counter[str] = field(default_factory=Counter)


@dataclass
class _Transaction:
    tables: set[str] = field(default_factory=set)
    """The tables that it has used."""
    keys: set[str] = field(default_factory=set)
    """The keys under whose claims it has written or entered."""
    entered: str = ""
    """The claim with which it is checked now."""
    later_keys: set[str] = field(default_factory=set)
    """The keys that got a new owner after its snapshot."""


@dataclass
class _Session:
    name: str
    connections: dict[str, Connection]
    """By database."""
    isolation: str = ""
    transaction: _Transaction | None = None
    key: str = ""
    claim: str = ""


class _Differs(Exception):
    """Ends a history, because later steps would start from different states."""

    def __init__(self, difference: Difference) -> None:
        self.difference = difference


class Player:
    """Plays one history."""

    def __init__(self, store: Store, guard: Guard) -> None:
        self._store, self._guard, self._worker = store, guard, Worker(store, guard)
        self.names = {table: table for table in TABLES}
        """The present name of each table."""
        self._claims: dict[str, str] = {}
        """The present owner's claim for each key. A Lease has the empty key."""
        self._sessions: dict[str, _Session] = {}
        self._background = ThreadPoolExecutor(1)
        self._result = Result()

    def play(self, steps: Sequence[Step]) -> Result:
        """Plays the steps until the databases differ, and compares the final rows."""
        with self._connected():
            try:
                for step in steps:
                    self._result.steps.append(step)
                    self._play(step)
                self._commit(lambda _: True)
                self._compare_tables()
            except _Differs as differs:
                self._result.differences.append(differs.difference)
            except Failed as failure:
                self._result.differences.append(Difference(Effect.FAILURE, (str(failure),)))
            except Timeout as timeout:
                self._result.differences.append(Difference(Effect.OPERATOR_STUCK, tuple(str(timeout).splitlines())))
        return self._result

    @contextmanager
    def _connected(self) -> Iterator[None]:
        with ExitStack() as stack:
            stack.enter_context(self._background)
            stack.enter_context(self._store.without_cleanup())
            for name, login in SESSIONS.items():
                connections = {database: stack.enter_context(closing(self._store.connect(database, login))) for database in (UNGUARDED, GUARDED)}
                self._sessions[name] = _Session(name, connections)
            yield

    def _play(self, step: Step) -> None:
        match step:
            case Begin(name, isolation):
                self._begin(self._sessions[name], isolation)
            case End(name, ending):
                self._end(self._sessions[name], ending)
            case Statement() if self._guard.setup.is_checked and self._sessions[step.session].claim:
                self._checked_statement(self._sessions[step.session], step)
            case Statement():
                self._statement(self._sessions[step.session], step)
            case Acquire(name, key):
                self._acquire(self._sessions[name], key)
            case Join(name, key) if key in self._claims:
                self._end(self._sessions[name], "commit")
                self._set_claim(self._sessions[name], key, self._claims[key], "gets the claim of the present owner")
            case Release(name):
                self._set_claim(self._sessions[name], "", "", "continues without a claim")
            case Migration(table, sql):
                self._migrate(table, sql.format_map(self.names))
            case Rename(table):
                self._rename(table)
            case UpdateBoundary() if self._guard.can_log_in:
                self._administer("lists the tables under their present names in the boundary")
                self._guard.declare(self.names)
            case SwitchMode() if self._can_operator_act():
                self._administer(f"switches the boundary from mode {self._guard.mode} to the other mode")
                self._guard.switch_mode()
            case LoginChange(change):
                verbs = {"replace": "replaces", "drop": "drops", "lock": "locks", "revoke": "revokes all privileges of"}
                self._administer(f"{verbs[change]} the operator's login")
                self._guard.change_login(step, self.names)

    # --- Transactions and statements

    def _begin(self, session: _Session, isolation: str) -> None:
        if not session.transaction:
            self._pass_claim(session)
            for connection in session.connections.values():
                connection.require(self._store.set_isolation(isolation), "begin")
            session.isolation, session.transaction = isolation, _Transaction()
            self._record(session.name, f"begin, at {isolation}")

    def _end(self, session: _Session, ending: Ending) -> None:
        if session.transaction:
            session.transaction = None
            self._check(session.name, ending, session.connections[UNGUARDED].run(ending), session.connections[GUARDED].run(ending))

    def _commit(self, is_in_the_way: Callable[[_Transaction], bool]) -> None:
        for session in self._sessions.values():
            if session.transaction and is_in_the_way(session.transaction):
                self._end(session, "commit")

    def _checked_statement(self, session: _Session, step: Statement) -> None:
        """Runs a statement as a worker library does. In autocommit mode, it gets a transaction in both databases."""
        is_autocommit = session.transaction is None
        self._begin(session, session.isolation or "read committed")
        if self._enter(session):
            self._statement(session, step)
        if is_autocommit:
            self._end(session, "commit")

    def _enter(self, session: _Session) -> bool:
        """Checks the transaction, unless that is done. Returns false if it was refused and rolled back."""
        transaction, mode = session.transaction, self._guard.mode
        assert transaction
        if transaction.entered == session.claim:
            return True
        has_old_snapshot = session.key in transaction.later_keys
        if has_old_snapshot and not self._store.is_postgres:
            self._record(session.name, "is refused by its library, because its snapshot is older than its claim")
            self._end(session, "rollback")
            return False
        refusal = refusal_of_entry(mode, session.claim == self._claims[session.key], has_old_snapshot)
        outcome = self._worker.enter(session.connections[GUARDED], session.claim)
        if outcome.sqlstate in refusal:
            self._mirror_refusal(session, "enters", outcome, "commit")
            return False
        self._record(session.name, "enters")
        if refusal or outcome.sqlstate or outcome.warnings:
            effect = Effect.FAILURE if outcome.sqlstate else Effect.NOT_REFUSED if refusal else Effect.WRONG_RESULT
            raise _Differs(Difference(effect, (f"the manual promises {' or '.join(sorted(refusal)) or 'no effect'}", f"with the guard: {outcome}")))
        session.connections[UNGUARDED].require(self._store.like_entry)
        transaction.entered = session.claim
        # In mode Observe, a take must not wait for it.
        transaction.keys |= {session.key} if mode == "Enforce" else set()
        self._result.counts.update(entries=1)
        return True

    def _statement(self, session: _Session, step: Statement) -> None:
        sql, refusal = step.sql.format_map(self.names), self._refusal(session, step)
        if session.transaction:
            session.transaction.tables |= {table for table in TABLES if f"{{{table}}}" in step.sql}
            if self._has_triggers(step.writes) and session.claim:
                session.transaction.keys.add(session.key)
            if step.sql == ROLL_BACK_TO_SAVEPOINT:
                session.transaction.entered = ""
        if step.writes:
            self._pass_claim(session)
        if refusal:
            guarded = self._run(GUARDED, session, sql, step.unblock)
            if guarded.sqlstate in refusal:
                self._mirror_refusal(session, sql, guarded, step.unblock)
                return
            unguarded = self._run(UNGUARDED, session, sql, step.unblock, guarded)
        else:
            unguarded = self._run(UNGUARDED, session, sql, step.unblock)
            guarded = self._run(GUARDED, session, sql, step.unblock, unguarded)
        self._check(session.name, sql, unguarded, guarded, refusal)
        for name, _ in guarded.waited_for:
            self._sessions[name].transaction = None
        self._result.counts.update(statements=1, waits=bool(guarded.waited_for), errors=bool(guarded.sqlstate))
        if guarded.sqlstate and self._store.is_postgres:
            self._recover(session)

    def _recover(self, session: _Session) -> None:
        """After an error, a transaction of PostgreSQL accepts nothing but a rollback."""
        if session.transaction:
            session.transaction.entered = ""
            unguarded, guarded = (session.connections[database].run(ROLL_BACK_TO_SAVEPOINT) for database in (UNGUARDED, GUARDED))
            if unguarded.sqlstate and guarded.sqlstate:
                self._end(session, "rollback")
            else:
                self._check(session.name, ROLL_BACK_TO_SAVEPOINT, unguarded, guarded)

    def _has_triggers(self, table: str) -> bool:
        return table in GUARDED_TABLES and self._guard.setup.scope != "none"

    def _refusal(self, session: _Session, step: Statement) -> frozenset[str]:
        if not self._has_triggers(step.writes):
            return frozenset()
        write = Write(
            mode=self._guard.mode,
            claim="none" if not session.claim else "current" if session.claim == self._claims[session.key] else "former",
            is_shared_with=SESSIONS[session.name] == "web" and self._guard.setup.scope != "tables",
            has_old_snapshot=session.transaction is not None and session.key in session.transaction.later_keys,
            is_postgres=self._store.is_postgres,
        )
        return required_refusal(write)

    def _mirror_refusal(self, session: _Session, sql: str, refused: Outcome, unblock: Ending) -> None:
        """The unguarded database does not get the write. The session rolls back in both, as the manual demands."""
        self._record(session.name, f"{sql}  -> as documented, {refused}")
        self._result.counts.update(statements=1, refusals=1)
        for name, guarded in refused.waited_for:
            other = self._sessions[name]
            other.transaction = None
            self._check(name, unblock, other.connections[UNGUARDED].run(unblock), guarded)
        self._end(session, "rollback")
        self._forget_generated_id(session)

    def _run(self, database: str, session: _Session, sql: str, unblock: Ending, other_outcome: Outcome | None = None) -> Outcome:
        """Runs a statement. While it waits for a lock, this ends the other transactions, one at a time and in a fixed order.

        So at most one statement waits, and the server never chooses between waiters, or a deadlock's victim.
        """
        connection = session.connections[database]
        running, began = self._background.submit(connection.run, sql), monotonic()
        ended: list[tuple[str, Outcome]] = []
        for other in self._sessions.values():
            if other is session or not other.transaction:
                continue
            is_wait_expected = other_outcome is None or len(ended) < len(other_outcome.waited_for)
            if not self._is_blocked(connection, running, 0 if is_wait_expected else UNEXPECTED_WAIT):
                break
            ended.append((other.name, other.connections[database].run(unblock)))
        outcome = running.result()
        if database == UNGUARDED and monotonic() - began >= LOCK_TIMEOUT:
            raise RuntimeError(f"the suite did not notice that this statement waited: {sql}")
        return replace(outcome, waited_for=tuple(ended))

    def _is_blocked(self, connection: Connection, running: Future[Outcome], patience: float) -> bool:
        deadline = monotonic() + patience
        while not wait([running], POLL_INTERVAL).done:
            if monotonic() >= deadline and self._store.is_waiting(connection):
                return True
        return False

    # --- Owners

    def _acquire(self, session: _Session, key: str) -> None:
        if not self._guard.setup.has_keys and not self._can_operator_act():
            return
        # A takeover would terminate these after a delay. It must leave all others alone.
        self._commit(lambda transaction: key in transaction.keys)
        for worker in (self._sessions[name] for name in WORKERS):
            self._start_snapshot(worker, key)
        self._record(session.name, f"acquires key {key}" if key else "acquires the Lease")
        self._claims[key] = self._worker.acquire(session.connections[GUARDED], key, is_in_transaction=session.transaction is not None)
        session.key, session.claim = key, self._claims[key]
        self._result.counts.update(takeovers=1)
        if not session.transaction:
            self._forget_generated_id(session)

    def _start_snapshot(self, session: _Session, key: str) -> None:
        """Makes it certain that an open transaction has a snapshot, and so that the guard must refuse it after the take."""
        if session.transaction and session.isolation in self._store.snapshot_levels:
            session.transaction.later_keys.add(key)
            self._statement(session, Statement(session.name, f"select n from {CONSTANT_TABLE}"))

    def _pass_claim(self, session: _Session) -> None:
        if session.name in WORKERS:
            self._worker.pass_claim(session.connections[GUARDED], session.claim, is_in_transaction=session.transaction is not None)

    def _forget_generated_id(self, session: _Session) -> None:
        """A take and a refusal generate IDs of their own, so the session's last generated ID is undefined after them."""
        for connection in session.connections.values():
            connection.require(self._store.forget_generated_id)

    def _set_claim(self, session: _Session, key: str, claim: str, description: str) -> None:
        session.key, session.claim = key, claim
        self._record(session.name, description)

    # --- The administrator

    def _can_operator_act(self) -> bool:
        """The manual promises no new owner of a Lease, and no new guard, while the operator lacks its login or a listed table."""
        return self._guard.can_log_in and all(self.names[table] == name for table, name in self._guard.declared.items())

    def _migrate(self, table: str, sql: str) -> Outcome:
        self._commit(lambda transaction: table in transaction.tables)
        unguarded = self._store.migrate(UNGUARDED, sql)
        self._check("admin", sql, unguarded, self._store.migrate(GUARDED, sql))
        self._result.counts.update(migrations=1)
        return unguarded

    def _rename(self, table: str) -> None:
        name = f"{table}_renamed" if self.names[table] == table else table
        self._commit(lambda _: True)
        if not self._migrate(table, f"alter table {self.names[table]} rename to {name}").sqlstate:
            self.names[table] = name
        # The operator then replaces triggers by itself. Waiting for that keeps its DDL from meeting a transaction by chance.
        if self._guard.setup.scope == "schema" and self._guard.can_log_in:
            self._guard.declare(self.names)

    def _administer(self, description: str) -> None:
        """The change waits for open transactions, so they commit first."""
        self._commit(lambda _: True)
        self._record("admin", description)
        self._result.counts["changes by the administrator"] += 1

    # --- Results

    def _compare_tables(self) -> None:
        unguarded, guarded = (self._sessions["reader"].connections[database].tables(self.names) for database in (UNGUARDED, GUARDED))
        if difference := compare_rows(Effect.WRONG_ROWS, ("the unguarded database", unguarded), ("the guarded database", guarded)):
            raise _Differs(difference)

    def _check(self, who: str, sql: str, unguarded: Outcome, guarded: Outcome, refusal: frozenset[str] = frozenset()) -> None:
        difference = compare(unguarded, guarded, refusal)
        self._record(who, sql if difference else f"{sql}  -> {guarded}")
        if difference:
            raise _Differs(difference)

    def _record(self, who: str, what: str) -> None:
        self._result.transcript.append(f"{who:<9} {what}")
