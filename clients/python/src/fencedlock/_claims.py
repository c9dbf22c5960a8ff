"""The claims of the current thread or task."""

import asyncio
import functools
import os
import re
import threading
import weakref
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any

from . import _sql
from ._errors import InvalidClaim

# Under `fencedlock run`, the whole process is inside the lock.
_PROCESS_CLAIM = os.environ.get("FENCEDLOCK_CLAIM", "")
_CLAIM = re.compile(r"[^/=\s]+/[^/=\s]+=[0-9]+@[^\r\n]+")


@dataclass(eq=False)
class Scope:
    """A claim in use. Tasks and transactions that have it keep it after its hold, unless that has ended cleanly."""

    claim: str
    # None for a claim from elsewhere.
    lock_and_key: tuple[str, str] | None = None
    owner: object = None
    ended: bool = False
    # True if the work and the release have succeeded, the database has confirmed the claim at the end, and no trigger demands it.
    ended_cleanly: bool = False
    # True if a transaction need not be checked until it writes or commits.
    defers_reads: bool = False
    # True once a statement has carried the claim.
    has_statement: bool = False
    # Set by `fencedlock.testing`.
    is_lost: bool = False
    # Asks the guard for its mode.
    is_enforced: Callable[[], bool] = lambda: True
    allows_procedures: bool = False
    # True for a forwarded claim, whose statements fail in a database without its lock's guard.
    needs_guard: bool = False
    # The connections on which that guard was found.
    guarded: weakref.WeakSet[Any] = field(default_factory=weakref.WeakSet)


scopes: ContextVar[tuple[Scope, ...]] = ContextVar("fencedlock", default=())
# The scopes that stay in use in this context even after a clean end.
_retained: ContextVar[tuple[Scope, ...]] = ContextVar("fencedlock.retained", default=())
# The scopes of all threads and tasks that have not ended.
_running: set[Scope] = set()


def owner() -> tuple[int, object]:
    """The current task or thread. A forked child has its parent's context and thread object, so the process is part of it."""
    try:
        current = asyncio.current_task() or threading.current_thread()
    except RuntimeError:
        current = threading.current_thread()
    # A failed task refers to its connections, which would keep their records of a scope alive.
    return os.getpid(), weakref.ref(current)


def held(lock_and_key: tuple[str, str]) -> Scope | None:
    """The outermost hold of a key that the current task or thread has entered itself."""
    return next((scope for scope in scopes.get() if scope.lock_and_key == lock_and_key and scope.owner == owner()), None)


def enter(scope: Scope) -> None:
    _running.add(scope)
    scopes.set((*scopes.get(), scope))


def leave(scope: Scope) -> None:
    scope.ended = True
    _running.discard(scope)
    for variable in (scopes, _retained):
        variable.set(tuple(other for other in variable.get() if other is not scope))


def active() -> list[Scope]:
    """A new hold replaces an inherited one for the same key only if that has ended."""
    kept: list[Scope] = []
    for scope in scopes.get():
        if scope.ended_cleanly and scope not in _retained.get():
            continue
        kept = [other for other in kept if not (other.ended and scope.lock_and_key and other.lock_and_key == scope.lock_and_key)]
        kept.append(scope)
    return kept


def unfenced() -> list[Scope]:
    """The outermost running hold of each key, among those with fencing off."""
    running = [scope for scope in scopes.get() if not (scope.claim or scope.ended)]
    return list({scope.lock_and_key: scope for scope in reversed(running)}.values())


def is_enforced(claims: str, *others: Scope) -> bool:
    """False if the guards of all checked claims only observe, or serve tests. It asks the database each time, because they can begin to enforce at any time."""
    by_claim = {scope.claim: scope for scope in (*active(), *others)}
    return any(claim not in by_claim or by_claim[claim].is_enforced() for claim in _sql.checked(claims).split("\n"))


def current(*others: Scope) -> str:
    """One claim per line, including those of `others`. A hold with fencing off has none."""
    return union(_PROCESS_CLAIM, *(scope.claim for scope in (*active(), *others)))


def carry(*others: Scope) -> str:
    """Like `current`, and records that a statement has the claims."""
    for scope in (*active(), *others):
        scope.has_statement = True
    note_work()
    return current(*others)


def note_work() -> None:
    """Another task that has begun to work in a hold may be abandoned by it, so it stays checked."""
    if begun := [scope for scope in scopes.get() if not scope.ended and scope not in _retained.get() and scope.owner not in (None, owner())]:
        _retained.set((*_retained.get(), *begun))


def unfinished(candidates: Iterable[Scope]) -> list[Scope]:
    """Leaves out duplicates, and the holds that have ended cleanly."""
    return [scope for scope in dict.fromkeys(candidates) if not scope.ended_cleanly]


def defer_reads(*others: Scope) -> bool:
    """Whether there are claims, and the check of each can wait for the transaction's first write or its commit."""
    claimed = [scope for scope in (*active(), *others) if scope.claim]
    return bool(claimed) and not _PROCESS_CLAIM and all(scope.defers_reads and not scope.ended for scope in claimed)


def includes(claims: str, others: str) -> bool:
    return union(claims, others) == union(claims)


def still_held(claims: str) -> str:
    """Those of a transaction's claims whose holds have not ended."""
    running = {line for scope in _running.copy() for line in scope.claim.split("\n")} if claims else set()
    return "\n".join(line for line in claims.split("\n") if line in running)


@contextmanager
def using(replacement: Iterable[Scope], retained: Iterable[Scope] = ()) -> Iterator[None]:
    """Replaces the scopes of this context. Those in `retained` stay in use after a clean end."""
    scopes_token, retained_token = scopes.set(tuple(replacement)), _retained.set(tuple(retained))
    try:
        yield
    finally:
        scopes.reset(scopes_token)
        _retained.reset(retained_token)


def retaining(added: Iterable[Scope]) -> AbstractContextManager[None]:
    """Adds scopes to this context, even if their holds have ended cleanly."""
    return using((*scopes.get(), *added), (*_retained.get(), *added))


def union(*texts: str) -> str:
    """The claims of all texts, each once."""
    return "\n".join(filter(None, dict.fromkeys("\n".join(texts).split("\n"))))


@contextmanager
def _from_elsewhere(scope: Scope) -> Iterator[None]:
    enter(scope)
    try:
        with _sql.refusals():
            yield
    finally:
        leave(scope)


def claim(text: str, *, allow_procedures: bool = False) -> AbstractContextManager[None]:
    """Adds claims that were obtained elsewhere, such as from a Lease's grant, to the writes in the block. Raises InvalidClaim for any other text."""
    if not all(map(_CLAIM.fullmatch, text.split("\n"))):
        raise InvalidClaim("this text is not a claim: pass whole lines of the form namespace/lock=epoch@holder")
    return _from_elsewhere(Scope(text, allows_procedures=allow_procedures))


def forwarded(lock: str, text: str | None, *, triggers: bool = False, allow_procedures: bool = False) -> AbstractContextManager[None]:
    """Like `claim`, for text from another process. Raises InvalidClaim unless it is one whole checked claim of `lock` (namespace/name).

    A statement of the block fails if its database has no guard for that lock.
    Set `triggers` only if triggers guard the tables that the block writes. Any claim of the lock is then accepted, because they refuse a truncated one.
    """
    prefix, hint = f"{lock}=", ""
    if not text:
        problem = "missing"
    elif "\n" in text or "\r" in text:
        problem = "more than one line"
    elif not (text.startswith(prefix) or prefix.startswith(text)):
        problem = "of another lock"
    elif not re.fullmatch("[0-9]+@.+", text[len(prefix) :]):
        problem = "incomplete"
    elif triggers or _sql.checked(text):
        return _from_elsewhere(Scope(text, allows_procedures=allow_procedures, needs_guard=True))
    else:
        problem, hint = "incomplete", ". If triggers guard the lock's tables, pass triggers=True"
    raise InvalidClaim(f"the forwarded claim for {lock} is {problem}: reject the request, and make the sender forward one whole claim of that lock{hint}")


def bind[**P, T](function: Callable[P, T], is_retained: bool = False) -> Callable[P, T]:
    """Gives a function the current claims, whichever context calls it."""
    captured = active()
    retained = captured if is_retained else _retained.get()

    @functools.wraps(function)
    def with_claims(*args: P.args, **kwargs: P.kwargs) -> T:
        with using(captured, retained):
            return function(*args, **kwargs)

    return with_claims


def propagate[**P, T](function: Callable[P, T]) -> Callable[P, T]:
    """Binds the current claims to a function that will run on another thread. Its writes are checked even after the hold has ended cleanly."""
    return bind(function, is_retained=True)
