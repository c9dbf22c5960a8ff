"""Which holds a transaction belongs to, and whether a hold leaves one open.

Most drivers do not report a commit. So a connection's transaction counts as the hold's until someone outside the hold uses the connection.
"""

import os
from collections.abc import Awaitable, Callable, Iterator, Sequence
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
        if connection is None or not self.use.is_in_transaction(connection):
            return False
        if not self.scope.claim:
            return self.scope in _unfenced_writes.get(connection, ())
        return _claims.includes(self.use.claims_of(connection), self.scope.claim)


_last_uses: WeakKeyDictionary[Any, _Use] = WeakKeyDictionary()
# The holds with fencing off in which a connection's transaction has written.
_unfenced_writes: WeakKeyDictionary[Any, set[_claims.Scope]] = WeakKeyDictionary()
# By the task or thread of their holds.
_left_open: WeakKeyDictionary[Any, list[_LeftOpen]] = WeakKeyDictionary()
# The holds in which a framework has begun a connection's transaction, before the driver has seen a statement of it.
_begun_in: WeakKeyDictionary[Any, tuple[_claims.Scope, ...]] = WeakKeyDictionary()
# Integrations add functions that learn of the end of each hold, in its context.
end_listeners: list[Callable[[_claims.Scope], None]] = []
# These run after a clean end, while the lock is still held. The second argument is true under `async with`.
clean_end_listeners: list[Callable[[Sequence[_claims.Scope], bool], Awaitable[None]]] = []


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
    note_left_open(scopes)


def note_left_open(scopes: Sequence[_claims.Scope]) -> None:
    process, owner = _claims.owner()
    added = [_LeftOpen(scope, ref(connection), last, process) for connection, last in _open_after(scopes[0]) for scope in scopes]
    if added or owner in _left_open:
        _left_open[owner] = [left for left in (*_left_open.get(owner, ()), *added) if left.may_keep_claim()]


def note_unfenced_changes(session: C, is_in_transaction: Callable[[C], bool], scope: _claims.Scope) -> None:
    """An ORM's session has unflushed changes at the end of a hold with fencing off."""
    process, owner = _claims.owner()
    _unfenced_writes.setdefault(session, set()).add(scope)
    _left_open.setdefault(owner, []).append(_LeftOpen(scope, ref(session), _Use((scope,), is_in_transaction, lambda _: ""), process))


def forget_writes(connection: object) -> None:
    _unfenced_writes.pop(connection, None)


def kept_scopes() -> list[_claims.Scope]:
    """This task's or thread's earlier holds whose keys its open transactions may have locked. Keys that it holds now are left out."""
    kept = dict.fromkeys(left.scope for left in _left_open.get(_claims.owner()[1], ()) if left.may_keep_claim())
    return [scope for scope in kept if scope.lock_and_key and not _claims.held(scope.lock_and_key)]


def use(
    connection: C, is_in_transaction: Callable[[C], bool], claims_of: Callable[[C], str] = lambda _: "", is_write: Callable[[], bool] = lambda: False
) -> None:
    """Runs before each statement. A read counts too, because an ORM may write its result later, and a function may write."""
    if connection in _unfenced_writes and not is_in_transaction(connection):
        forget_writes(connection)
    if (unfenced := _claims.unfenced()) and is_write():
        _unfenced_writes.setdefault(connection, set()).update(unfenced)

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
