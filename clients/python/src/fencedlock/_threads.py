"""Makes each task of a ThreadPoolExecutor inherit the holds in which it is submitted, as a task of asyncio does. The pool's threads inherit none."""

import functools
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from . import _claims

_submit: Callable[..., Future[Any]] = ThreadPoolExecutor.submit


def _has_interpreters(pool: ThreadPoolExecutor) -> bool:
    """Such a pool pickles its tasks. Some builds of Python lack its class."""
    return any(kind.__module__ == "concurrent.futures.interpreter" for kind in type(pool).__mro__)


@functools.wraps(_submit)
def _submit_with_claims(pool: ThreadPoolExecutor, function: Callable[..., object], /, *args: object, **kwargs: object) -> Future[Any]:
    if not _claims.scopes.get() or _has_interpreters(pool):
        return _submit(pool, function, *args, **kwargs)

    bound = _claims.bind(function)
    # The pool may start a thread, which inherits this context under `-X thread_inherit_context`.
    with _claims.using(()):
        return _submit(pool, bound, *args, **kwargs)


ThreadPoolExecutor.submit = _submit_with_claims  # type: ignore[assignment, method-assign]


def inherit[Pool: ThreadPoolExecutor](pool: Pool) -> Pool:
    """Returns the pool. Raises TypeError unless its tasks inherit holds, as those of a ThreadPoolExecutor in this interpreter do."""
    if not isinstance(pool, ThreadPoolExecutor) or _has_interpreters(pool):
        raise TypeError(f"inherit() needs a ThreadPoolExecutor with one interpreter, not {type(pool).__name__}")
    return pool
