"""What the drivers for PostgreSQL have in common."""

import functools
from collections.abc import Callable, Coroutine
from dataclasses import dataclass, field, replace
from typing import Any
from weakref import WeakKeyDictionary

from . import _claims, _losses, _sql, _transactions, _unfenced

# Runs a statement with parameters in the transaction of the application's. If `_sql.has_value`, it returns that value.
Send = Callable[..., Coroutine[Any, Any, Any]]
# What must follow the application's statement, unless that has ended or aborted the transaction.
After = Callable[[], Coroutine[Any, Any, object]]


@dataclass
class _Record:
    """What a connection's last statement in a hold has left in its transaction. Only the server knows whether that transaction has ended."""

    claims: str = ""
    # The checked claims that a transaction has entered, and the time at which it began. A rollback to a savepoint makes the server forget them.
    entered: str = ""
    began_at: str = ""
    # True if the database has `enter`. Otherwise the claims for which it had none, because a guard can be installed at any time.
    has_guard: bool = False
    unguarded_for: str = ""
    # The locks' own functions that this connection has found in its database.
    functions: set[str] = field(default_factory=set)
    # The holds in which the transaction has only begun or read. Its first write or its commit checks those that have not ended cleanly.
    read_in: list[_claims.Scope] = field(default_factory=list)
    # True if the driver or framework calls `check_of_reads` before each commit.
    sees_commits: bool = False

    def forget_transaction(self) -> None:
        self.claims, self.entered, self.read_in = "", "", []


_records: WeakKeyDictionary[Any, _Record] = WeakKeyDictionary()


@dataclass(frozen=True)
class Plan:
    """What to run around a statement, in the same transaction.

    The statement carries the claims of its own holds, those of the transaction's holds that have not ended, and all of the transaction's checked claims.
    Afterwards the transaction has all claims that it has used, for deferred triggers and a late flush.
    """

    record: _Record
    # Empty outside a hold.
    claims: str
    begun_in: tuple[_claims.Scope, ...] = ()
    # The query for the transaction's claims, if it may have those of another hold.
    read: str | None = None
    # True for a statement such as SAVEPOINT. It gets all claims, so that a rollback to it loses none. It writes nothing, and `enter` would take the snapshot.
    is_setting: bool = False
    # True if the check must follow the statement.
    is_late: bool = False
    # True if the statement only reads, in a transaction that has not written under a claim.
    is_deferred: bool = False

    async def before(self, send: Send) -> After | None:
        """Sends the claims. They are repeated for each statement, because a rollback to a savepoint undoes them."""
        if self.is_late:
            return functools.partial(replace(self, is_late=False).before, send)
        if self.is_deferred and (self.is_setting or await self._has_guard(send, self.claims)):
            self.record.read_in = _claims.unfinished((*self.record.read_in, *_claims.active(), *self.begun_in))
            _claims.carry(*self.begun_in)
            return None

        earlier = await self._earlier_claims(send)
        own = _claims.union(self.claims, _claims.still_held(earlier), _sql.checked(earlier)) if self.claims else earlier
        claims = self.record.claims = _claims.union(own, earlier)
        if self.is_setting or not _sql.checked(own):
            if not self.claims:
                return None
            await send(_sql.set_claim(claims if self.is_setting else own))
        elif await self._has_guard(send, own):
            self.record.began_at = await self._enter(send, own)
            self.record.entered = _sql.checked(own)
        else:
            await send(_sql.set_claim(claims))
            return None
        _claims.carry(*self.begun_in)
        return None if self.is_setting or claims == own else functools.partial(send, _sql.set_claim(claims))

    async def _enter(self, send: Send, claims: str) -> str:
        """Returns the time at which the transaction began. Only `enter` accepts several claims, and ignores a lock that has no guard here."""
        if "\n" in claims:
            return str(await send(_sql.ENTER, claims))

        function = _sql.enter_function(claims.partition("=")[0])
        if function not in self.record.functions:
            began_at, _, is_found = str(await send(_sql.ENTER_AND_FIND.format(function), claims)).partition(" ")
            if is_found == "true":
                self.record.functions.add(function)
            return began_at

        try:
            return str(await send(_sql.ENTER_DIRECTLY.format(function), claims))
        except Exception as error:
            if _sql.sqlstate(error) in _sql.NO_GUARD:
                self.record.functions.discard(function)
            raise

    async def _earlier_claims(self, send: Send) -> str:
        if not self.read:
            return ""
        if self.read == _sql.SHOW_CLAIM:
            await send(_sql.DEFINE_CLAIM)
            return str(await send(self.read))
        began_at, _, claims = (await send(self.read)).partition(" ")
        if began_at != self.record.began_at:
            self.record.entered = ""
        return _claims.union(claims, self.record.entered)

    async def _has_guard(self, send: Send, claims: str) -> bool:
        record = self.record
        if not record.has_guard and record.unguarded_for != claims:
            record.has_guard = await send(_sql.HAS_ENTER)
            if not record.has_guard:
                record.unguarded_for = claims
                _unfenced.warn_of_missing_guard()
        return record.has_guard


def _claims_of(connection: object) -> str:
    record = _records.get(connection)
    return f"{record.claims}\n{record.entered}" if record else ""


def watch_commits(connection: Any, sees_commits: bool = True) -> None:  # noqa: ANN401
    """Declares whether each commit of a connection is preceded by `check_of_reads`. Otherwise a read is checked like a write."""
    record = _records.get(connection) or _records.setdefault(connection, _Record())
    record.sees_commits = sees_commits


def check_of_reads(connection: Any) -> str | None:  # noqa: ANN401
    """Call it when a transaction ends. Returns the statement that must precede its commit, if it has read in a hold without being checked."""
    _transactions.forget_writes(connection)
    record = _records.get(connection)
    if not record:
        return None
    used, entered, unchecked = record.claims, record.entered, _claims.unfinished(record.read_in)
    record.forget_transaction()

    claims = _claims.union(*(scope.claim for scope in unchecked))
    if not record.has_guard or _claims.includes(entered, claims):
        return None
    return f"select fencedlock.enter({_sql.literal(_claims.union(used, claims))})"


def plan(connection: Any, statement: Callable[[], str], is_in_transaction: Callable[[Any], bool], autocommits: Callable[[Any], bool]) -> Plan | None:  # noqa: ANN401
    """Runs before each statement. Returns None if that is to be sent unchanged."""
    _losses.refuse_write(statement)
    _transactions.use(connection, is_in_transaction, _claims_of, lambda: not _sql.is_read(statement()))
    record = _records.get(connection)
    if record and (record.claims or record.entered or record.read_in) and not is_in_transaction(connection):
        record.forget_transaction()

    # Once the transaction has these claims, it keeps them by itself.
    read_in = _claims.unfinished(record.read_in) if record and not record.claims else []
    begun_in = (*_transactions.begun_in(connection), *read_in)
    if not (claims := _claims.current(*begun_in)):
        # Triggers find the transaction's claims themselves.
        if record and (record.entered or _sql.checked(record.claims)) and (moment := _sql.check_after_hold(statement())):
            return Plan(record, "", read=_sql.READ_TRANSACTION, is_late=moment is _sql.Moment.AFTER)
        return None
    if not _sql.needs_claim(text := statement()):
        return None
    record = record or _records.setdefault(connection, _Record())
    rest = _sql.after_setting(text)
    # READ_TRANSACTION takes a snapshot, which SET TRANSACTION and LOCK must precede. So does `enter`, which the statements after them need.
    read = _sql.READ_TRANSACTION if rest is None or (rest and _sql.checked(claims)) else _sql.SHOW_CLAIM
    may_defer = record.sees_commits and not (record.claims or record.entered or autocommits(connection)) and _claims.defer_reads(*begun_in)
    return Plan(
        record,
        claims,
        begun_in,
        None if _claims.includes(claims, _claims_of(connection)) else read,
        is_setting=rest == "",
        is_deferred=may_defer and _sql.is_read(text),
    )


def after_begin(connection: Any) -> str | None:  # noqa: ANN401
    """For a driver that shows its BEGIN: the statement that gives the new transaction the current claims."""
    _transactions.forget_writes(connection)
    if not (claims := _claims.carry()):
        return None
    record = _records.setdefault(connection, _Record())
    if _claims.defer_reads():
        record.forget_transaction()
        record.read_in = _claims.active()
        return None
    record.claims = claims
    return _sql.set_claim(claims)


@functools.cache
def combine(fenced: type, existing: type) -> Any:  # noqa: ANN401
    """A class that sends claims like `fenced`, and keeps the behaviour of the application's class."""
    return existing if issubclass(existing, fenced) else type(existing.__name__, (fenced, existing), {"__slots__": ()})
