"""The open transactions of the current thread or task, and the holds that they have used."""

import os
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any
from weakref import WeakKeyDictionary, ref

from . import _claims


@dataclass(eq=False)
class Transaction:
    """It begins with a statement on an idle connection."""

    connection: ref[Any]
    is_in_transaction: Callable[[Any], bool]
    process: int = field(default_factory=os.getpid)
    # The holds whose keys it may have locked, in the order of their first use.
    scopes: dict[_claims.Scope, None] = field(default_factory=dict)

    def is_open(self) -> bool:
        connection = self.connection()
        return connection is not None and self.process == os.getpid() and _latest.get(connection) is self and self.is_in_transaction(connection)

    def keep(self, scopes: Iterable[_claims.Scope]) -> None:
        self.scopes.update(dict.fromkeys(scopes))


# The last transaction of each connection.
_latest: WeakKeyDictionary[Any, Any] = WeakKeyDictionary()
# The transactions that this context has used, or the one that it was copied from.
_used: ContextVar[tuple[Transaction, ...]] = ContextVar("fencedlock.used", default=())
# The holds in which a framework has begun a connection's transaction, before the driver has seen a statement of it.
_begun_in: WeakKeyDictionary[Any, tuple[_claims.Scope, ...]] = WeakKeyDictionary()
# Integrations add functions that learn of the end of each hold, in its context.
end_listeners: list[Callable[[_claims.Scope], None]] = []
# These run at a clean end, while the lock is still held. The second argument is true under `async with`.
clean_end_listeners: list[Callable[[Sequence[_claims.Scope], bool], Awaitable[None]]] = []


def use[Kind: Transaction](connection: object, is_in_transaction: Callable[[Any], bool], kind: type[Kind]) -> Kind:
    """Runs before each statement, and returns its transaction."""
    transaction: Kind | None = _latest.get(connection)
    if transaction is None or not is_in_transaction(connection):
        transaction = _latest[connection] = kind(ref(connection), is_in_transaction)
    if transaction not in _used.get():
        _used.set((*filter(Transaction.is_open, _used.get()), transaction))
    return transaction


def end(connection: object) -> Transaction | None:
    """Returns the transaction that has ended."""
    transaction: Transaction | None = _latest.pop(connection, None)
    return transaction


def may_be_open() -> bool:
    """Whether a transaction may be waiting for the caller."""
    return any(map(Transaction.is_open, _used.get()))


def kept_scopes() -> list[_claims.Scope]:
    """This task's or thread's earlier holds whose keys its open transactions may have locked. Keys that it holds now are left out."""
    used = dict.fromkeys(scope for transaction in _used.get() if transaction.is_open() for scope in list(transaction.scopes))
    return [scope for scope in used if scope.lock_and_key and scope.ended and scope.owner == _claims.owner() and not _claims.held(scope.lock_and_key)]


def begin(connection: object, scopes: tuple[_claims.Scope, ...]) -> None:
    """The connection's statements carry these claims from any context, until their holds end or this is called again."""
    if scopes:
        _begun_in[connection] = scopes
    elif connection in _begun_in:
        del _begun_in[connection]


def begun_in(connection: object) -> list[_claims.Scope]:
    return [scope for scope in _begun_in.get(connection, ()) if scope.claim and not scope.ended]


def end_hold(scopes: Sequence[_claims.Scope]) -> None:
    for scope in scopes:
        for listener in end_listeners:
            listener(scope)
