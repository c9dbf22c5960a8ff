"""What the drivers for PostgreSQL have in common."""

import functools
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any
from weakref import WeakKeyDictionary

from . import _claims, _losses, _sql, _transactions

# What each connection's last statement in a hold has left in its transaction. Only the server knows whether that transaction has ended.
_last_claims: WeakKeyDictionary[Any, str] = WeakKeyDictionary()


@dataclass(frozen=True)
class Plan:
    """What to run around a statement, in the same transaction.

    The statement carries the claims of its own holds, and of the transaction's holds that have not ended, whichever context sends it.
    Afterwards the transaction has all claims that it has used, for deferred triggers and a late flush.
    """

    connection: Any
    claims: str
    # The query for the transaction's claims, if it may have those of another hold.
    read: str | None = None
    # True for a statement such as SAVEPOINT. It gets all claims, so that a rollback to it loses none.
    is_setting: bool = False

    @property
    def must_define(self) -> bool:
        """True if DEFINE_CLAIM must precede `read`."""
        return self.read == _sql.SHOW_CLAIM

    def around(self, earlier: str) -> tuple[str, str | None]:
        """What to run before and after the statement. `earlier` is what was read, or empty.

        The claim is repeated each time, because a rollback to a savepoint can undo it.
        """
        own = _claims.union(self.claims, _claims.still_held(earlier))
        claims = _last_claims[self.connection] = _claims.union(own, earlier)
        if self.is_setting or claims == own:
            return _sql.set_claim(claims), None
        return _sql.set_claim(own), _sql.set_claim(claims)


def plan(connection: Any, statement: Callable[[], str], is_in_transaction: Callable[[Any], bool]) -> Plan | None:  # noqa: ANN401
    """Runs before each statement. Returns None if that is to be sent unchanged."""
    _losses.refuse_write(statement)
    _transactions.use(connection, is_in_transaction)
    begun_in = _transactions.begun_in(connection)
    if not (_claims.current() or begun_in) or not _sql.needs_claim(text := statement()):
        return None
    claims = _claims.carry(*begun_in)
    if _last_claims.get(connection, claims) == claims or not is_in_transaction(connection):
        return Plan(connection, claims)
    # READ_CLAIM takes a snapshot, which SET TRANSACTION and LOCK must precede.
    rest = _sql.after_setting(text)
    return Plan(connection, claims, _sql.READ_CLAIM if rest is None else _sql.SHOW_CLAIM, is_setting=rest == "")


def after_begin(connection: Any) -> str | None:  # noqa: ANN401
    """For a driver that shows its BEGIN: the statement that gives the new transaction the current claims."""
    if not (claims := _claims.carry()):
        return None
    _last_claims[connection] = claims
    return _sql.set_claim(claims)


@functools.cache
def combine(fenced: type, existing: type) -> Any:  # noqa: ANN401
    """A class that sends claims like `fenced`, and keeps the behaviour of the application's class."""
    return existing if issubclass(existing, fenced) else type(existing.__name__, (fenced, existing), {"__slots__": ()})
