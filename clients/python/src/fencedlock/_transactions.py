"""Which holds a transaction belongs to, and whether a hold leaves one open.

Most drivers do not report a commit. So a connection's transaction counts as the hold's until someone outside the hold uses the connection.
"""

import os
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple, TypeVar
from weakref import WeakKeyDictionary, ref

from . import _claims

C = TypeVar("C")


class _Use(NamedTuple):
    scopes: tuple[_claims.Scope, ...]
    is_in_transaction: Callable[[Any], bool]
    # The claims that the connection's transaction may have.
    claims_of: Callable[[Any], str]


class _LeftOpen(NamedTuple):
    """A transaction that has outlasted a hold."""

    scope: _claims.Scope
    connection: ref[Any]
    use: _Use
    process: int

    def may_keep_claim(self) -> bool:
        connection = self.connection() if self.process == os.getpid() else None
        return connection is not None and self.use.is_in_transaction(connection) and _claims.includes(self.use.claims_of(connection), self.scope.claim)


_last_uses: WeakKeyDictionary[Any, _Use] = WeakKeyDictionary()
# By the task or thread of their holds.
_left_open: WeakKeyDictionary[Any, list[_LeftOpen]] = WeakKeyDictionary()
# The holds in which a framework has begun a connection's transaction, before the driver has seen a statement of it.
_begun_in: WeakKeyDictionary[Any, tuple[_claims.Scope, ...]] = WeakKeyDictionary()
# Integrations add functions that learn of the end of each hold, in its context.
end_listeners: list[Callable[[_claims.Scope], None]] = []


def begin(connection: object, scopes: tuple[_claims.Scope, ...]) -> None:
    """The connection's statements carry these claims from any context, until their holds end or this is called again."""
    if scopes:
        _begun_in[connection] = scopes
    else:
        _begun_in.pop(connection, None)


def begun_in(connection: object) -> list[_claims.Scope]:
    return [scope for scope in _begun_in.get(connection, ()) if scope.claim and not scope.ended]


def end_hold(scopes: Sequence[_claims.Scope]) -> None:
    for scope in scopes:
        for listener in end_listeners:
            listener(scope)
    process, owner = _claims.owner()
    added = [_LeftOpen(scope, ref(connection), last, process) for connection, last in _open_after(scopes[0]) for scope in scopes if scope.claim]
    if added or owner in _left_open:
        _left_open[owner] = [left for left in (*_left_open.get(owner, ()), *added) if left.may_keep_claim()]


def kept_claims(name: str, keys: Sequence[str]) -> list[str]:
    """The claims of this task's or thread's earlier holds of these keys, if their transactions may still be open. Keys that it holds now are left out."""
    wanted = {(name, key) for key in keys if not _claims.held((name, key))}
    return [left.scope.claim for left in _left_open.get(_claims.owner()[1], ()) if left.scope.lock_and_key in wanted and left.may_keep_claim()]


def use(connection: C, is_in_transaction: Callable[[C], bool], claims_of: Callable[[C], str] = lambda _: "") -> None:
    """Runs before each statement. A read counts too, because an ORM may write its result later, and a function may write."""
    scopes = _claims.scopes.get()
    if scopes:
        _last_uses[connection] = _Use(scopes, is_in_transaction, claims_of)
    else:
        _last_uses.pop(connection, None)


def is_left_open_by(scope: _claims.Scope) -> bool:
    return any(_open_after(scope))


def _open_after(scope: _claims.Scope) -> Iterator[tuple[object, _Use]]:
    # Unlike iteration, keyrefs() is safe while other threads use their connections.
    for reference in _last_uses.keyrefs():
        connection = reference()
        last = None if connection is None else _last_uses.get(connection)
        if last and scope in last.scopes and last.is_in_transaction(connection):
            yield connection, last
