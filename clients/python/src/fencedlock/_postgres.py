"""What the drivers for PostgreSQL have in common: which check must precede a statement or a commit."""

import functools
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from . import _claims, _losses, _postgres_sql, _sql, _transactions, _unfenced
from ._errors import FencingError
from ._postgres_guards import Database, enter_function
from ._postgres_sql import Statement

DROPS_CLAIM = "BEGIN, COMMIT or ROLLBACK in SQL text would drop the claim: use the driver's transaction API"


@dataclass(eq=False)
class _Transaction(_transactions.Transaction):
    # All claims that it has used, other than for reads that were not checked.
    claims: str = ""
    # The value of its setting, and the claims that it has entered. A rollback to a savepoint makes the server forget both.
    sent: str = ""
    entered: set[str] = field(default_factory=set)
    # The holds in which it has only begun or read. Its first write or its commit checks those that have not ended cleanly.
    read_in: list[_claims.Scope] = field(default_factory=list)
    # The claims of those reads that have a guard in this database.
    read_under: set[str] = field(default_factory=set)

    def check_before_commit(self) -> str:
        """Deferred triggers need all claims."""
        unchecked = [line for scope in _claims.unfinished(self.read_in) for line in scope.claim.split("\n") if line in self.read_under - self.entered]
        return _check(_claims.union(self.claims, *unchecked), unchecked) if unchecked or self.sent != self.claims else ""


@dataclass(frozen=True)
class Session:
    """What a driver knows of its connection before a statement."""

    database: Callable[[Any], Database]
    is_in_transaction: Callable[[Any], bool]
    # True if the next statement is a transaction of its own, or may be.
    autocommits: Callable[[Any], bool]
    # A failed transaction accepts only a rollback.
    has_failed: Callable[[Any], bool] = lambda _: False
    # True if the driver calls `end` for each commit and rollback. Otherwise every statement is checked, with all claims.
    sees_endings: Callable[[Any], bool] = lambda _: True

    def begin(self, connection: object, keeps_claims: bool = False) -> None:
        """Runs before the driver's BEGIN. With `keeps_claims`, the transaction has the current claims, whichever context sends its statements."""
        if self.is_in_transaction(connection):
            return
        transaction = _transactions.use(connection, self.is_in_transaction, _Transaction)
        if keeps_claims and _claims.defer_reads():
            transaction.read_in = _claims.active()
        elif keeps_claims:
            transaction.claims = _claims.current()

    def undo_check(self, connection: object) -> None:
        """Runs before the driver's rollback to a savepoint."""
        transaction = _transactions.use(connection, self.is_in_transaction, _Transaction)
        transaction.sent, transaction.entered = "", set()

    def end(self, connection: object) -> str:
        """Runs before the driver's commit or rollback. Returns the statement that must precede a commit, or the empty string."""
        transaction = _transactions.end(connection)
        is_open = self.is_in_transaction(connection) and not self.has_failed(connection)
        return transaction.check_before_commit() if is_open and isinstance(transaction, _Transaction) else ""

    def plan(self, connection: object, text: Callable[[], str]) -> Plan | None:
        """Runs before each statement. Returns None if no hold concerns it."""
        _losses.refuse_write(text)
        transaction = _transactions.use(connection, self.is_in_transaction, _Transaction)
        # Once the transaction has the claims of its reads, it keeps them by itself.
        begun_in = (*_transactions.begun_in(connection), *([] if transaction.claims else _claims.unfinished(transaction.read_in)))
        own = _claims.current(*begun_in)
        if not (own or transaction.claims or _claims.unfenced()):
            return None

        statement = _postgres_sql.parse(text())
        if statement.controls_transaction if own else statement.escapes_check and _sql.checked(transaction.claims):
            raise FencingError(DROPS_CLAIM)
        return None if own and statement.is_maintenance else Plan(self, transaction, statement, own, begun_in)


class Plan:
    """One statement. The driver sends `check()` before it in the same transaction, and both inside `running()`.

    In a hold, the statement carries the claims of its own holds, those of the transaction's holds that have not ended, and all of the transaction's checked
    claims. Outside, it carries all claims that the transaction has used.
    """

    def __init__(self, session: Session, transaction: _Transaction, statement: Statement, own: str, begun_in: Iterable[_claims.Scope]) -> None:
        connection = transaction.connection()
        self.statement, self.autocommits = statement, session.autocommits(connection)
        self._session, self._connection, self._transaction, self._begun_in = session, connection, transaction, tuple(begun_in)
        self._scopes, self._database = [*_claims.active(), *self._begun_in], session.database(connection)
        self._knows_transaction = session.sees_endings(connection) and not self.autocommits

        earlier = transaction.claims
        self._all_claims = self._claims = _claims.union(own, earlier)
        if own and earlier not in ("", own) and self._knows_transaction:
            self._claims = _claims.union(own, _claims.still_held(earlier), _sql.checked(earlier))
        self._is_deferred = self._knows_transaction and not earlier and _claims.defer_reads(*self._begun_in) and statement.is_read
        self._guarded: list[str] = []
        self._sent: str | None = None

    async def check(self) -> str:
        """The statement that sets and checks the claims, or the empty string if the transaction has them already."""
        statement, transaction = self.statement, self._transaction
        if not self._claims or self._session.has_failed(self._connection):
            return ""
        if not statement.has_query:
            return self._check_without_query()

        self._guarded = await self._find_guards()
        if self._is_deferred:
            return ""
        self._sent = self._claims
        unchecked = [claim for claim in self._guarded if not (self._knows_transaction and claim in transaction.entered)]
        if not unchecked and self._knows_transaction and transaction.sent == self._claims:
            return ""
        # Unlike set_config, SET LOCAL takes no snapshot.
        if statement.precedes_snapshot and not unchecked:
            return f"set local fencedlock.claim = {_sql.literal(self._claims)}"
        return _check(self._claims, unchecked)

    def _check_without_query(self) -> str:
        if self.statement.completes_writes and self._session.is_in_transaction(self._connection):
            return self._transaction.check_before_commit()
        return ""

    async def _find_guards(self) -> list[str]:
        """A claim from elsewhere is put to its lock's guard even if it does not ask for that, because it may be truncated."""
        for scope in self._scopes:
            if scope.needs_guard:
                await self._database.require_guard(scope)

        checked = _sql.checked(self._claims)
        foreign = (scope.claim for scope in (*self._scopes, *self._transaction.scopes) if scope.lock_and_key is None)
        # The question takes the snapshot.
        may_ask = bool(checked) or self.autocommits or not self.statement.precedes_snapshot
        guarded = await self._database.guarded(list(filter(None, _claims.union(checked, *foreign).split("\n"))), may_ask)

        if checked and not guarded:
            _unfenced.warn_of_missing_guard()
        else:
            _claims.carry(*self._begun_in)
        return guarded

    @contextmanager
    def running(self) -> Iterator[None]:
        has_succeeded = False
        try:
            yield
            has_succeeded = True
        except Exception as error:
            if _sql.sqlstate(error) in _sql.NO_GUARD:
                self._database.forget()
            raise
        finally:
            if has_succeeded and self.statement.is_ending:
                _transactions.end(self._connection)
            elif self._session.is_in_transaction(self._connection):
                # The driver may have begun it only with the statement.
                self._record(_transactions.use(self._connection, self._session.is_in_transaction, _Transaction), has_succeeded)

    def _record(self, transaction: _Transaction, has_succeeded: bool) -> None:
        if self._is_deferred:
            transaction.read_in = _claims.unfinished((*transaction.read_in, *self._scopes))
            transaction.read_under.update(self._guarded)
            return

        transaction.claims = self._all_claims
        transaction.keep(scope for scope in self._scopes if scope.claim or not self.statement.is_read)
        if self.statement.may_undo_check or not has_succeeded:
            transaction.sent, transaction.entered = "", set()
        elif self._sent is not None:
            transaction.sent = self._sent
            transaction.entered.update(self._guarded)


def _check(claims: str, unchecked: Iterable[str]) -> str:
    """It contains no percent sign."""
    calls = (f', fencedlock."{enter_function(claim)}"({_sql.literal(claim)}, false)' for claim in unchecked)
    return f"select pg_catalog.set_config('fencedlock.claim', {_sql.literal(claims)}, true){''.join(calls)}"


@functools.cache
def combine(fenced: type, existing: type) -> Any:  # noqa: ANN401
    """A class that sends claims like `fenced`, and keeps the behaviour of the application's class."""
    if issubclass(existing, fenced):
        return existing

    # An object can change its class only if the first base has its layout, which may include a `__dict__`.
    layout = type(existing.__name__, (existing,), {"__slots__": ()})
    # Unless the mixins of `fenced` are named too, the application's methods would hide theirs.
    fenced_classes = [base for base in fenced.__mro__ if base not in existing.__mro__]
    return type(existing.__name__, (layout, *fenced_classes, existing), {"__slots__": ()})
