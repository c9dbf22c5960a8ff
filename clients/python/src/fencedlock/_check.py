"""Fences a transaction of a driver that the library does not see."""

from collections.abc import Callable
from contextlib import suppress

from . import _claims, _sql
from ._coroutines import resolve
from ._errors import FencingError, LostOwnership

Execute = Callable[[str], object]


async def check(execute: Execute, work: Callable[[], object] | None, own: tuple[_claims.Scope, ...], is_mysql: bool) -> object:
    """`own` has the scopes of the hold, which the caller's context may lack."""
    if is_mysql and not work:
        raise FencingError("on MySQL, the claim would stay on the connection: pass the transaction's writes to check() as its second argument")
    await _require_transaction(execute)
    claims = _claims.carry(*own)
    if not is_mysql:
        with _sql.refusals():
            await resolve(execute(_sql.set_claim(claims)))
            return await resolve(work()) if work else None
    try:
        with _sql.refusals():
            await resolve(execute(f"set @fencedlock_claim = {_sql.mysql_literal(claims)}"))
            result = await resolve(work()) if work else None
    except BaseException as error:
        # These fail only with the connection, which must not hide the first error.
        with suppress(Exception):
            # A refusal undoes only its own statement.
            if isinstance(error, LostOwnership):
                await resolve(execute("rollback"))
            await resolve(execute(_sql.MYSQL_CLEAR_CLAIM))
        raise
    await resolve(execute(_sql.MYSQL_CLEAR_CLAIM))
    return result


async def _require_transaction(execute: Execute) -> None:
    """Both servers reject one of these statements in autocommit mode, where a check would end before the writes."""
    try:
        with _sql.refusals():
            await resolve(execute("savepoint fencedlock"))
            await resolve(execute("release savepoint fencedlock"))
    except FencingError:
        raise
    except Exception as error:
        if _sql.is_outside_transaction(error):
            raise FencingError("check() needs an open transaction: begin one first, on the connection that its function uses") from error
        raise
