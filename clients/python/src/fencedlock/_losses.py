"""The losses of ownership that `fencedlock.testing` simulates."""

import threading
from collections.abc import Callable
from dataclasses import dataclass

from . import _claims, _postgres_sql
from ._errors import LostOwnership


@dataclass(eq=False)
class Loss:
    name: str
    # None matches every key.
    key: str | None
    has_happened: bool = False


# The losses whose blocks are open, on any thread.
_open: list[Loss] = []
_mutex = threading.Lock()
# Outside tests, statements are not inspected.
_is_in_use = False


def add(loss: Loss) -> None:
    global _is_in_use
    with _mutex:
        _is_in_use = True
        _open.append(loss)


def remove(loss: Loss) -> None:
    with _mutex:
        _open.remove(loss)


def refuse(*others: _claims.Scope) -> None:
    """Raises LostOwnership if a current hold or one of `others` has lost ownership, or is to lose it now."""
    if not _is_in_use:
        return
    with _mutex:
        for scope in (*_claims.active(), *others):
            if scope.lock_and_key is None:
                continue
            name, key = scope.lock_and_key
            for loss in _open:
                if not (scope.is_lost or loss.has_happened) and loss.name == name and loss.key in (None, key):
                    scope.is_lost = loss.has_happened = True
            if scope.is_lost:
                raise error(name)


def error(name: str) -> LostOwnership:
    return LostOwnership(f"a test made this hold of {name} lose ownership")


def refuse_write(statement: Callable[[], str]) -> None:
    """Like `refuse`, if the statement writes."""
    if _is_in_use and _claims.scopes.get() and _postgres_sql.parse(statement()).is_write:
        refuse()
