"""The hooks on a connection of mysqlclient or PyMySQL."""

# The two drivers have no common type, and the hooks pass their arguments on unchanged.
# ruff: noqa: ANN401

import functools
import re
import weakref
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from . import _claims, _losses, _must_change, _mysql_conflicts, _mysql_results, _mysql_sql, _sql, _transactions, _unfenced
from ._coroutines import finish
from ._errors import FencingError, LostOwnership
from ._mysql_sql import Kind

_IN_TRANSACTION = 1568
_NOT_SETTABLE_IN_TRANSACTION = 1766
_NO_SUCH_SAVEPOINT = 1305
# It precedes a procedure, and ends with the transaction.
_CALL_SAVEPOINT = "savepoint fencedlock_call"
_ENDS_CHECK = (
    f"{_must_change.PREFIX}this statement would end the transaction that checks the hold, as DDL, LOCK TABLES and COMMIT in the middle of the text do: "
    "run it outside the hold, and use the driver's transaction API"
)
_CALLS_PROCEDURE = (
    f"{_must_change.PREFIX}a procedure may commit, which would end the transaction that checks the hold: "
    "call it outside the hold, or pass allow_procedures=True if it never commits"
)
_HAS_RUN = "it has run a statement, so its snapshot may be older than the take"
_TRANSACTION_CONTROL = re.compile(r"\s*((?P<begin>begin(?!\s+not\b)|start\s+transaction)|commit|(?P<rollback>rollback(?!(\s+work)?\s+to\b)))\b", re.IGNORECASE)
_ROLLBACK_TO = re.compile(r"\brollback(\s+work)?\s+to\b", re.IGNORECASE)
_TABLE_LOCKING = re.compile(r"\b(?P<un>un)?lock\s+tables?\b", re.IGNORECASE)
_CHAIN = re.compile(r"\band\s+chain\b", re.IGNORECASE)
_PLAIN_BEGIN = re.compile(r"\s*(begin(\s+work)?|start\s+transaction)[\s;]*", re.IGNORECASE)
# SQLAlchemy sends these whenever it restores a connection's isolation level.
_NEEDS_NO_CLAIM = re.compile(r"\s*(commit|set\s+session\s+transaction\s[\w\s,]+)[\s;]*", re.IGNORECASE)
_WITHOUT_SNAPSHOT = re.compile(r"\s*(savepoint\s+[^\s;]+|set\s+[^\s(;=]+(\s+[^\s(;=]+)?\s*=\s*[^\s(;]+)[\s;]*", re.IGNORECASE)
# A claim is fresh if the session has no snapshot that is older. The guard must check any other claim with a read, which starts the snapshot.
_MARK_FRESH = ", @fencedlock_fresh_claim = {}"
# MariaDB tells whether a transaction is open. In an open one, MySQL rejects the whole statement because of its last assignment, which changes nothing.
_MARK_FRESH_IF_IDLE = (
    ", @fencedlock_fresh_claim = if(false /*M! or not @@in_transaction */ /*!80000 or true */, {}, @fencedlock_fresh_claim)"
    " /*!80000 , session_track_gtids = @@session.session_track_gtids */"
)


@dataclass
class _Transaction:
    """The open transaction, as far as the statements show it."""

    # False in a transaction that has begun only because autocommit is off.
    has_begun: bool = False
    has_only_begun: bool = False
    has_run: bool = False
    claims: str = ""
    # The holds in which it has only begun or read. Its first write or its commit checks those that have not ended cleanly.
    read_in: list[_claims.Scope] = field(default_factory=list)
    marked_claims: str = ""
    entered_claims: str = ""
    # The claims of its last statement, if that was a procedure.
    called_under: str = ""
    # The claims that cannot be newer than its snapshot. None while it cannot have one.
    older_claims: str | None = None
    # The same for holds with fencing off.
    older_holds: set[_claims.Scope] | None = None
    isolation: str | None = None
    # A refusal, or another error of `enter`.
    failure: Exception | None = None

    def begin_under(self, claims: str) -> None:
        """It keeps the current claims, whichever context sends its statements."""
        if _claims.defer_reads():
            self.read_in = _claims.active()
        else:
            self.claims = claims


class Session:
    """Makes the claim and a refusal last as long as the transaction. In MySQL the claim outlives it, and a refusal undoes only the statement.

    Every cursor class sends its statements through the connection's `query`, so the next user of the connection passes here too.
    """

    def __init__(self, connection: Any) -> None:
        # A reference cycle would keep a connection open, with its transaction, after the application has dropped it.
        self._reference = weakref.ref(connection)
        self._query, self._commit, self._rollback, self._autocommit = (_method(connection, name) for name in ("query", "commit", "rollback", "autocommit"))
        self._transaction = _Transaction()
        self._may_have_claim = False
        self._is_calling = False
        # The ID of the server's session, while nothing can have begun or ended its transaction unseen.
        self._certain_in: int | None = None
        # The ID of the session that a proxy has pinned to its server connection.
        self._pinned_in: int | None = None
        # True if the server has `enter`. Otherwise the claims for which it had none, because a guard can be installed at any time.
        self._has_guard = False
        self._unguarded_for = ""
        # The locks whose guards have answered for a forwarded claim.
        self._guarded_locks: set[str] = set()
        # The claims under which LOCK TABLES is in effect. A guard that enforces does not allow that.
        self._tables_locked_under = ""
        self._results: _mysql_results.Results | None = None
        for hook in (self.query, self.begin, self.commit, self.rollback, self.autocommit):
            setattr(connection, hook.__name__, hook)
        for name in _mysql_results.METHODS:
            if hasattr(connection, name):
                setattr(connection, name, functools.partial(self._result, name, _method(connection, name)))

    @property
    def _connection(self) -> Any:
        return self._reference()

    def query(self, *args: Any, **kwargs: Any) -> Any:
        self._drop_results()
        # The drivers have different names for the first parameter.
        statement, *options = args or [kwargs.pop("sql" if "sql" in kwargs else "query")]
        send = functools.partial(self._query, statement, *options, **kwargs)
        if self._is_calling:
            return send()
        return self._run(statement if isinstance(statement, str) else statement.decode("latin-1"), send, is_unbuffered=any((*options, *kwargs.values())))

    def begin(self) -> None:
        self._check_before_commit()
        _raise_if_aborted(self._transaction.failure)
        isolation = None if self._transaction.has_begun else self._transaction.isolation
        if not (self._transaction.has_run or self._transaction.has_begun):
            self._review_foreign_claims()
        self._end(lambda: self._query("begin"))
        self._use()
        self._transaction = _Transaction(has_begun=True, has_only_begun=True, isolation=isolation)
        self._transaction.begin_under(_claims.carry())

    def commit(self) -> None:
        self._check_before_commit()
        failure = self._transaction.failure
        self._end(self._rollback if failure else self._commit)
        _raise_if_aborted(failure)

    def rollback(self) -> None:
        self._end(self._rollback)

    def autocommit(self, *args: Any, **kwargs: Any) -> None:
        (value,) = (*args, *kwargs.values())
        if not value or self._connection.get_autocommit():
            self._autocommit(value)
            return
        # Turning it on commits.
        self._check_before_commit()
        try:
            if self._transaction.failure:
                self.commit()
        finally:
            self._end(lambda: self._autocommit(value))

    def call(self, statement: str, parameters: Sequence[object] | None = None) -> object:
        """Runs a query, or a procedure of the guard, which commits itself. It needs no claim, and must not leave one for the next transaction."""
        self._is_calling, self._transaction.has_only_begun = True, False
        try:
            with self._connection.cursor() as cursor:
                cursor.execute(statement, parameters)
                row = cursor.fetchone() if cursor.description else [None]
        except Exception as error:
            if error.args[:1] == (_IN_TRANSACTION,):
                raise FencingError(_sql.NOT_IDLE) from error
            raise
        finally:
            self._is_calling = False
        return next(iter(row.values() if isinstance(row, Mapping) else row))

    def _checks_transactions(self, lock: object) -> bool | None:
        """Whether an enforcing guard checks the lock's transactions. None if this user finds no guard at all."""
        self._pin()
        self._may_have_claim, self._transaction.entered_claims = True, ""
        try:
            self._query(_sql.MYSQL_ENTER_WITHOUT_CONFLICT.format(_sql.mysql_literal(_sql.MYSQL_NOBODY.format(lock))))
        except self._connection.DatabaseError as error:
            if _sql.sqlstate(error) not in (_sql.NOT_OWNER, *_sql.NO_GUARD):
                raise
            return _sql.sqlstate(error) == _sql.NOT_OWNER or None
        return False

    def may_skip_fence(self, parameters: Sequence[object]) -> bool:
        try:
            if self._checks_transactions(*parameters):
                return False
        finally:
            # It fails only with the connection.
            with suppress(self._connection.Error):
                self.call(_sql.MYSQL_CLEAR_CLAIM)
        # Most users may not read the guard's tables, or there are none.
        with suppress(self._connection.DatabaseError):
            if self.call(_sql.MYSQL_HAS_NO_CLOSED_GUARD, parameters):
                return True
        return bool(self.call(_sql.MYSQL_SEES_NO_ENFORCING_GUARD, parameters))

    def _run[T](self, text: str, send: Callable[[], T], is_unbuffered: bool) -> T:
        _losses.refuse_write(lambda: text)
        control = _TRANSACTION_CONTROL.match(text)
        if not (control and control["rollback"]):
            self._check_before_commit() if control else self._check_after_call()
            _raise_if_aborted(self._transaction.failure)
        used = self._use()
        if unfenced := _claims.unfenced():
            self._review_unfenced(text, unfenced)
            used.keep(unfenced if self._is_write(text) else ())
        if not control:
            self._review_foreign_claims()
        claims = self._claims_of_statement()
        kind = self._checked_kind(text, claims) if _sql.checked(claims) and self._is_guarded(claims) else None
        must_enter = kind not in (None, Kind.CONTROL, Kind.SETTING)
        if claims != self._unguarded_for:
            _claims.carry(*self._scopes_of_transaction())
        if kind and not control and self._defers(text):
            return self._read(text, send, claims, is_unbuffered)
        if must_enter and not self._is_in_transaction():
            return self._run_in_transaction(text, kind, send, claims, is_unbuffered)
        transaction = self._transaction
        if self._is_in_transaction():
            transaction.has_run, transaction.claims = True, _claims.union(transaction.claims, claims)
            used.keep(scope for scope in (*_claims.active(), *self._scopes_of_transaction()) if scope.claim)
        if must_enter:
            self._enter(claims)
            self._mark_call(kind, claims)
            # This session knows more of the snapshot than `check` can find out.
            if text.startswith(_sql.MYSQL_ASK_FRESH):
                self._query(f"set @fencedlock_fresh_claim = {_sql.mysql_literal(_sql.checked(claims))}")
        # Repeated each time, because the driver may have reconnected.
        elif (claims or self._may_have_claim) and not _NEEDS_NO_CLAIM.fullmatch(text):
            self._send(claims)
        self._note(text, claims, is_unbuffered)
        result = self._checked(send)
        if control:
            self._note_control(text, is_begin=bool(control["begin"]))
        return result

    def _use(self) -> _transactions.Transaction:
        return _transactions.use(self, lambda session: session._transaction.has_run or session._transaction.has_begun, _transactions.Transaction)

    def _review_foreign_claims(self) -> None:
        """A forwarded claim needs its lock's guard. `enter` would ignore a truncated claim."""
        for scope in _claims.active():
            if scope.lock_and_key or self in scope.guarded:
                continue
            for claim in scope.claim.split("\n"):
                if scope.needs_guard or not _sql.checked(claim):
                    self._review_foreign_claim(claim, scope.needs_guard)
            scope.guarded.add(self)

    def _review_foreign_claim(self, claim: str, needs_guard: bool) -> None:
        lock = claim.partition("=")[0]
        is_idle = self._ask_for_guard(lock)
        if lock in self._guarded_locks and _sql.checked(claim):
            return

        checks_transactions = self._checks_transactions(lock)
        if is_idle:
            # Without autocommit, the question has begun a transaction.
            self._rollback()
        if checks_transactions and not _sql.checked(claim):
            self._abort(error := LostOwnership(f"transaction refused: it is not from the owner of lock {lock}, because its claim is incomplete"))
            raise error
        if needs_guard and not (checks_transactions or lock in self._guarded_locks or (not _sql.checked(claim) and self.call(_sql.MYSQL_HAS_TRIGGERS, [lock]))):
            raise _unfenced.no_guard(lock, is_mysql=True)

    def _ask_for_guard(self, lock: str) -> bool:
        """Returns False if the guard cannot answer, as inside a transaction. An earlier answer then counts."""
        if self._transaction.has_run or self._transaction.has_begun or self._transaction.isolation:
            return False
        try:
            mode = self.call(_sql.MYSQL_CLAIM_STATE, [lock, f"{lock}=mode"])
        except (self._connection.DatabaseError, FencingError):
            return False
        self._guarded_locks = self._guarded_locks - {lock} if mode in ("unknown", "removed") else self._guarded_locks | {lock}
        return True

    def _is_write(self, text: str) -> bool:
        is_query = _mysql_sql.kind(text, self._has_backslash_escapes) in (Kind.QUERY, Kind.INDIRECT)
        return is_query and not _mysql_sql.is_read(text, self._has_backslash_escapes)

    def _review_unfenced(self, text: str, holds: Sequence[_claims.Scope]) -> None:
        """With fencing off, reports what a guard would reject."""
        if _mysql_sql.kind(text, self._has_backslash_escapes) is Kind.COMMITS:
            _must_change.report(FencingError(_ENDS_CHECK), is_enforced=False)
        if self._calls_procedure(text):
            _must_change.report(FencingError(_CALLS_PROCEDURE), is_enforced=False)

        older = self._transaction.older_holds
        if older is not None and not older.issuperset(holds) and self._is_write(text):
            if self._keeps_snapshot():
                _must_change.report(_sql.stale_snapshot(_HAS_RUN), is_enforced=False)
            older.update(holds)

    def _calls_procedure(self, text: str) -> bool:
        """False if a hold allows that."""
        return not any(scope.allows_procedures for scope in _claims.active()) and _mysql_sql.calls_procedure(text, self._has_backslash_escapes)

    def _is_enforced(self, claims: str) -> bool:
        return _claims.is_enforced(claims, *self._scopes_of_transaction())

    def _scopes_of_transaction(self) -> list[_claims.Scope]:
        return _claims.unfinished((*_transactions.begun_in(self._connection), *self._transaction.read_in))

    def _defers(self, text: str) -> bool:
        """Whether the statement only reads, in a transaction that has not written under a claim."""
        may_defer = self._is_in_transaction() and not self._transaction.claims and _claims.defer_reads(*self._scopes_of_transaction())
        return may_defer and _mysql_sql.is_read(text, self._has_backslash_escapes)

    def _read[T](self, text: str, send: Callable[[], T], claims: str, is_unbuffered: bool) -> T:
        transaction = self._transaction
        transaction.has_run, transaction.read_in = True, _claims.unfinished((*self._scopes_of_transaction(), *_claims.active()))
        if self._may_have_claim:
            self._send("")

        self._note(text, claims, is_unbuffered)
        return self._checked(send)

    def _check_before_commit(self) -> None:
        """Checks a procedure that has just run, and the holds in which the transaction has only read. A refusal becomes its failure."""
        self._check_after_call()
        transaction = self._transaction
        unchecked = _claims.union(*(scope.claim for scope in _claims.unfinished(transaction.read_in)))
        if transaction.failure or not (transaction.has_run and self._has_guard) or _claims.includes(transaction.entered_claims, unchecked):
            return
        try:
            self._enter(_claims.union(transaction.claims, unchecked))
        except Exception as error:
            transaction.failure = error

    def _has_backslash_escapes(self) -> bool:
        return len(self._connection.escape("\\")) > len("'\\'")

    def _claims_of_statement(self) -> str:
        """Outside a hold, they are all of the transaction's. In one, those of holds that have ended are left out unless they are checked."""
        own, earlier = _claims.current(*self._scopes_of_transaction()), self._transaction.claims
        if own == earlier or not earlier:
            return own
        return _claims.union(own, _claims.still_held(earlier), _sql.checked(earlier)) if _claims.current() else _claims.union(own, earlier)

    def _note(self, text: str, claims: str, is_unbuffered: bool = False) -> None:
        """Records what a statement is about to do to the transaction."""
        transaction = self._transaction
        transaction.has_only_begun = transaction.has_only_begun and bool(_WITHOUT_SNAPSHOT.fullmatch(text))
        if _mysql_sql.is_setting(text):
            transaction.isolation = _mysql_sql.next_isolation(text) or transaction.isolation
        elif self._is_in_transaction():
            transaction.older_claims = claims if transaction.older_claims is None else transaction.older_claims
            transaction.older_holds = set(_claims.unfenced()) if transaction.older_holds is None else transaction.older_holds
        elif not _TRANSACTION_CONTROL.match(text):
            transaction.isolation = None
        if not _mysql_sql.keeps_transaction(text):
            self._certain_in = None
        if is_unbuffered:
            self._note_streaming()

    def _note_streaming(self) -> None:
        """A deadlock can end the transaction while the cursor fetches rows, which passes no hook."""
        self._certain_in = None

    def _note_control(self, text: str, is_begin: bool) -> None:
        ended, is_chained = self._transaction, bool(_CHAIN.search(text))
        self._transaction = _Transaction()
        self._use()
        if is_begin or is_chained:
            claims, is_plain = _claims.current(), is_chained or bool(_PLAIN_BEGIN.fullmatch(text))
            isolation = ended.isolation if is_chained or not ended.has_begun else None
            self._transaction = _Transaction(True, is_plain and is_begin, older_claims=None if is_plain else claims, isolation=isolation)
            self._transaction.begin_under(claims)

    def _send(self, claims: str) -> None:
        """Sets the claims. Marks them as fresh once in each transaction, if it cannot have a snapshot yet."""
        transaction, value = self._transaction, _sql.mysql_literal(claims)
        statement = f"set @fencedlock_claim = {value}"
        self._may_have_claim = True
        if claims != transaction.entered_claims:
            transaction.entered_claims = ""
        if claims and claims != transaction.marked_claims:
            transaction.marked_claims = claims if self._is_in_transaction() else ""
            try:
                self._query(statement + (_MARK_FRESH if transaction.has_only_begun else _MARK_FRESH_IF_IDLE).format(value))
            except Exception as error:
                if error.args[:1] != (_NOT_SETTABLE_IN_TRANSACTION,):
                    raise
            else:
                return
        self._query(statement)
        self._may_have_claim = bool(claims)

    def _is_guarded(self, claims: str) -> bool:
        """False for a second server of the application, which has no guard."""
        if not self._has_guard and claims != self._unguarded_for:
            self._may_have_claim = True
            try:
                self._query(_sql.MYSQL_ENTER.format("null"))
            except self._connection.DatabaseError as error:
                # Any other error, and a missing privilege of a user who may take keys, recurs in the real call.
                if _sql.sqlstate(error) in _sql.NO_GUARD and not self.call(_sql.MYSQL_MAY_TAKE):
                    self._unguarded_for = claims
                    _unfenced.warn_of_missing_guard()
                    return False
            self._has_guard = True
        return self._has_guard

    def _checked_kind(self, text: str, claims: str) -> Kind | None:
        """For a statement with a checked claim. Rejects one that would do its work unchecked. Returns None if mode Observe lets it pass unchecked."""
        kind = _mysql_sql.kind(text, self._has_backslash_escapes)
        # After the hold, text may end its transaction, but not continue it without the check.
        if kind is Kind.COMMITS and (_sql.checked(_claims.current()) or _ROLLBACK_TO.search(text)):
            _must_change.report(FencingError(_ENDS_CHECK), self._is_enforced(claims))
            self._transaction.read_in = []
            if locking := _TABLE_LOCKING.search(text):
                self._tables_locked_under = "" if locking["un"] else claims
            return None
        if kind is Kind.INDIRECT and _sql.checked(_claims.current()) and self._calls_procedure(text):
            _must_change.report(FencingError(_CALLS_PROCEDURE), self._is_enforced(claims))
        # After LOCK TABLES, `enter` would fail, and a transaction of the library would release the tables.
        if self._tables_locked_under == claims and not self._is_enforced(claims):
            return None

        if kind is not Kind.CONTROL and self._certain_in != self._connection.thread_id():
            self._find_transaction()
        return kind

    def _mark_call(self, kind: Kind | None, claims: str) -> None:
        if kind is Kind.INDIRECT:
            self._query(_CALL_SAVEPOINT)
            self._transaction.called_under = claims

    def _check_after_call(self) -> None:
        """If a procedure has ended the transaction, checks its claims again. No take has preceded its writes if they are still current.

        It runs before whatever follows the procedure, because the application must read the results first. A refusal becomes the transaction's failure.
        """
        transaction = self._transaction
        if transaction.failure or not transaction.called_under:
            return
        claims, has_ended = transaction.called_under, False
        try:
            self._query(f"release {_CALL_SAVEPOINT}")
        except self._connection.DatabaseError as error:
            if error.args[:1] != (_NO_SUCH_SAVEPOINT,):
                raise
            has_ended = True
        transaction.called_under = ""
        if has_ended:
            _unfenced.warn_of_procedure()
            transaction.entered_claims = ""
            try:
                self._enter(claims)
            except Exception as error:
                transaction.failure = error

    def _find_transaction(self) -> None:
        """An error, a procedure or a new connection may have ended the transaction, and unrecognised text may have begun one."""
        transaction = self._transaction
        transaction.entered_claims = ""
        if self._connection.get_autocommit():
            try:
                self._query("savepoint fencedlock")
                self._query("release savepoint fencedlock")
            except self._connection.DatabaseError as error:
                if error.args[:1] != (_NO_SUCH_SAVEPOINT,):
                    raise
                self._transaction = _Transaction()
            else:
                if not transaction.has_begun:
                    transaction.has_begun, transaction.older_claims = True, ""
        self._certain_in = self._connection.thread_id()

    def _enter(self, claims: str) -> None:
        if claims != self._transaction.entered_claims:
            self._call_enter(_sql.MYSQL_ENTER_WITHOUT_CONFLICT, claims)

    def _call_enter(self, template: str, claims: str) -> None:
        self._may_have_claim = True
        try:
            self._require_fresh_snapshot(claims)
            self._pin()
            self._query(template.format(_sql.mysql_literal(claims)))
        except Exception as error:
            self._raise_if_refused(error, claims)
            self._abort(error)
            raise
        self._transaction.entered_claims = claims

    def _pin(self) -> None:
        """A multiplexing proxy does not see that `enter` sets the claim. After a SET, it lends the server connection to no other client."""
        if self._pinned_in != self._connection.thread_id():
            self._query(_sql.MYSQL_CLEAR_CLAIM)
            self._pinned_in = self._connection.thread_id()

    def _require_fresh_snapshot(self, claims: str) -> None:
        """The guard cannot tell whether a snapshot is older than the take, without starting one."""
        transaction = self._transaction
        if transaction.older_claims is None or _claims.includes(transaction.older_claims, _sql.checked(claims)):
            return
        if self._keeps_snapshot():
            _must_change.report(_sql.stale_snapshot(_HAS_RUN), self._is_enforced(claims))
        transaction.older_claims = _claims.union(transaction.older_claims, claims)

    def _keeps_snapshot(self) -> bool:
        # Both levels below REPEATABLE READ begin with this word.
        return not str(self._transaction.isolation or self.call(_sql.MYSQL_ISOLATION)).lower().startswith("read")

    def _run_in_transaction[T](self, text: str, kind: Kind | None, send: Callable[[], T], claims: str, is_unbuffered: bool) -> T:
        """In autocommit mode, the lock of `enter` would end before the statement."""
        if is_unbuffered:
            raise FencingError("in autocommit mode, a hold cannot commit after an unbuffered cursor's statement: begin a transaction first")
        try:
            self._call_enter(_sql.MYSQL_BEGIN_CHECKED, claims)
            self._mark_call(kind, claims)
            self._note(text, claims)
            result = self._checked(send)
            results = _mysql_results.read_all(self._connection)
            self._check_after_call()
            if self._transaction.failure:
                raise self._transaction.failure
            self._query(_sql.MYSQL_COMMIT_CHECKED)
            self._may_have_claim = False
        except BaseException:
            with suppress(Exception):
                self._rollback()
            self._certain_in = None
            raise
        finally:
            self._transaction = _Transaction()
        self._results = results
        results.open()
        return result

    def _result(self, name: str, method: Callable[..., object], *args: Any, **kwargs: Any) -> object:
        if name == "use_result":
            self._note_streaming()
        # A refusal can arrive after the statement's first result.
        return self._checked(functools.partial(getattr(self._results, name, method), *args, **kwargs))

    def _drop_results(self) -> None:
        if self._results:
            self._results.close()
            self._results = None

    def _is_in_transaction(self) -> bool:
        return self._transaction.has_begun or not self._connection.get_autocommit()

    def _end(self, end: Callable[[], object]) -> None:
        self._drop_results()
        _transactions.end(self)
        self._certain_in = None
        try:
            end()
            self._certain_in = self._connection.thread_id()
        finally:
            self._transaction = _Transaction()

    def _checked[T](self, function: Callable[[], T]) -> T:
        try:
            return function()
        except BaseException as error:
            # A deadlock, for example, rolls the transaction back.
            self._certain_in = None
            if isinstance(error, Exception):
                self._raise_if_refused(error, self._claims_of_statement())
            raise

    def _raise_if_refused(self, error: Exception, claims: str) -> None:
        if isinstance(error, LostOwnership) or _sql.sqlstate(error) != _sql.NOT_OWNER:
            return
        self._abort(error)

        refusal = finish(_mysql_conflicts.explain(error, claims, self._query, marks_fresh=True))
        if self._transaction.failure:
            self._transaction.failure = refusal
        raise refusal from error

    def _abort(self, error: Exception) -> None:
        if self._is_in_transaction():
            self._transaction.failure = error
        # At once, so that nothing can commit the earlier writes. It fails only with the connection, which rolls back too.
        with suppress(Exception):
            self._rollback()


def _method(connection: Any, name: str) -> Any:
    """The connection's present method, without a strong reference to the connection."""
    function, reference = getattr(type(connection), name), weakref.ref(connection)
    return vars(connection).get(name) or (lambda *args, **kwargs: function(reference(), *args, **kwargs))


def _raise_if_aborted(failure: Exception | None) -> None:
    if failure is None:
        return
    if isinstance(failure, LostOwnership) or _sql.sqlstate(failure) == _sql.NOT_OWNER:
        raise _sql.lost_ownership(failure, "this transaction was refused, and accepts only rollback(): ") from failure
    raise FencingError(f"this transaction could not be checked, and accepts only rollback(): {failure}") from failure
