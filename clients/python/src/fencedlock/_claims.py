"""The claims of the current thread or task."""

import asyncio
import functools
import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import ParamSpec, TypeVar

from . import _sql

P = ParamSpec("P")
T = TypeVar("T")

# Under `fencedlock run`, the whole process is inside the lock.
_PROCESS_CLAIM = os.environ.get("FENCEDLOCK_CLAIM", "")


@dataclass(eq=False)
class Scope:
    """A claim in use. Tasks that inherit it keep it after its hold has ended, so that their late writes are checked too."""

    claim: str
    lock_and_key: tuple[str, str] | None = None
    owner: object = None
    ended: bool = False
    # True once a statement has carried the claim.
    has_statement: bool = False
    # Set by `fencedlock.testing`.
    is_lost: bool = False


scopes: ContextVar[tuple[Scope, ...]] = ContextVar("fencedlock", default=())
# The scopes of all threads and tasks that have not ended.
_running: set[Scope] = set()


def owner() -> tuple[int, object]:
    """The current task or thread. A forked child has its parent's context and thread object, so the process is part of it."""
    try:
        return os.getpid(), asyncio.current_task() or threading.current_thread()
    except RuntimeError:
        return os.getpid(), threading.current_thread()


def held(lock_and_key: tuple[str, str]) -> Scope | None:
    """The outermost hold of a key that the current task or thread has entered itself."""
    return next((scope for scope in scopes.get() if scope.lock_and_key == lock_and_key and scope.owner == owner()), None)


def enter(scope: Scope) -> None:
    _running.add(scope)
    scopes.set((*scopes.get(), scope))


def leave(scope: Scope) -> None:
    # The owner is dropped because a failed task refers to its connections, which would keep their records of this scope alive.
    scope.ended, scope.owner = True, None
    _running.discard(scope)
    scopes.set(tuple(other for other in scopes.get() if other is not scope))


def active() -> list[Scope]:
    """A new hold replaces an inherited one for the same key only if that has ended."""
    kept: list[Scope] = []
    for scope in scopes.get():
        kept = [other for other in kept if not (other.ended and scope.lock_and_key and other.lock_and_key == scope.lock_and_key)]
        kept.append(scope)
    return kept


def current(*others: Scope) -> str:
    """One claim per line, including those of `others`. A hold with fencing off has none."""
    return union(_PROCESS_CLAIM, *(scope.claim for scope in (*active(), *others)))


def carry(*others: Scope) -> str:
    """Like `current`, and records that a statement has the claims."""
    for scope in (*active(), *others):
        scope.has_statement = True
    return current(*others)


def includes(claims: str, others: str) -> bool:
    return union(claims, others) == union(claims)


def still_held(claims: str) -> str:
    """Those of a transaction's claims whose holds have not ended."""
    running = {line for scope in _running.copy() for line in scope.claim.split("\n")} if claims else set()
    return "\n".join(line for line in claims.split("\n") if line in running)


@contextmanager
def using(replacement: tuple[Scope, ...]) -> Iterator[None]:
    token = scopes.set(replacement)
    try:
        yield
    finally:
        scopes.reset(token)


def union(*texts: str) -> str:
    """The claims of all texts, each once."""
    return "\n".join(filter(None, dict.fromkeys("\n".join(texts).split("\n"))))


@contextmanager
def claim(text: str) -> Iterator[None]:
    """Adds a claim that was obtained elsewhere, such as from a Lease's grant, to the writes in the block."""
    if "=" not in text:
        raise ValueError(f"{text!r} is not a claim: expected namespace/lock=epoch@holder")
    scope = Scope(text)
    enter(scope)
    try:
        with _sql.refusals():
            yield
    finally:
        leave(scope)


def propagate(function: Callable[P, T]) -> Callable[P, T]:
    """Binds the current claims to a function that will run on another thread. Tasks of asyncio inherit them without this."""
    captured = scopes.get()

    @functools.wraps(function)
    def with_claims(*args: P.args, **kwargs: P.kwargs) -> T:
        with using(captured):
            return function(*args, **kwargs)

    return with_claims
