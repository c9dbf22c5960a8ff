"""Which holds a transaction belongs to, and whether a hold leaves one open.

Most drivers do not report a commit. So a connection's transaction counts as the hold's until someone outside the hold uses the connection.
"""

from collections.abc import Callable
from typing import Any, TypeVar
from weakref import WeakKeyDictionary

from . import _claims

C = TypeVar("C")

_last_uses: WeakKeyDictionary[Any, tuple[tuple[_claims.Scope, ...], Callable[[Any], bool]]] = WeakKeyDictionary()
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


def end_hold(scope: _claims.Scope) -> None:
    for listener in end_listeners:
        listener(scope)


def use(connection: C, is_in_transaction: Callable[[C], bool]) -> None:
    """Runs before each statement. A read counts too, because an ORM may write its result later, and a function may write."""
    scopes = _claims.scopes.get()
    if scopes:
        _last_uses[connection] = scopes, is_in_transaction
    else:
        _last_uses.pop(connection, None)


def is_left_open_by(scope: _claims.Scope) -> bool:
    # Unlike iteration, keyrefs() is safe while other threads use their connections.
    for reference in _last_uses.keyrefs():
        connection = reference()
        last = None if connection is None else _last_uses.get(connection)
        if last and scope in last[0] and last[1](connection):
            return True
    return False
