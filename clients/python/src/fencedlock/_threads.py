"""Makes each task of a ThreadPoolExecutor inherit the holds in which it is submitted, as a task of asyncio does. The pool's threads inherit none."""

import functools
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, TypeVar

from . import _claims

Pool = TypeVar("Pool", bound=ThreadPoolExecutor)

_submit: Callable[..., Future[Any]] = ThreadPoolExecutor.submit


@functools.wraps(_submit)
def _submit_with_claims(pool: ThreadPoolExecutor, function: Callable[..., object], /, *args: object, **kwargs: object) -> Future[Any]:
    # A task for another interpreter is pickled.
    if not _claims.scopes.get() or type(pool).__module__ == "concurrent.futures.interpreter":
        return _submit(pool, function, *args, **kwargs)

    bound = _claims.bind(function)
    # The pool may start a thread, which can inherit its context since Python 3.14.
    with _claims.using(()):
        return _submit(pool, bound, *args, **kwargs)


ThreadPoolExecutor.submit = _submit_with_claims  # type: ignore[assignment, method-assign]


def inherit(pool: Pool) -> Pool:
    """Returns the pool. Raises TypeError unless its tasks inherit holds, as those of every ThreadPoolExecutor do."""
    if not isinstance(pool, ThreadPoolExecutor):
        raise TypeError(f"inherit() needs a ThreadPoolExecutor, not {type(pool).__name__}")
    return pool
