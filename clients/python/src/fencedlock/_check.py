"""Fences a transaction of a driver that the library does not see."""

from collections.abc import Callable
from contextlib import suppress

from . import _claims, _sql
from ._coroutines import resolve
from ._errors import FencingError, LostOwnership

Execute = Callable[[str], object]


async def check(execute: Execute, work: Callable[[], object] | None, own: tuple[_claims.Scope, ...], is_mysql: bool) -> object:
    """`own` has the scopes of the hold, which the caller's context may lack."""
    claims = _claims.current(*own)
    if is_mysql and not work and _sql.checked(claims) != claims:
        raise FencingError("MySQL's triggers need the claim on the connection: pass the transaction's writes to check() as its second argument")
    await _require_transaction(execute)
    _claims.carry(*own)
    if is_mysql:
        return await _check_mysql(execute, work, claims)
    with _sql.refusals():
        await resolve(execute(_sql.ENTER % _sql.literal(claims) if _sql.checked(claims) else _sql.set_claim(claims)))
        return await resolve(work()) if work else None


async def _check_mysql(execute: Execute, work: Callable[[], object] | None, claims: str) -> object:
    """The claim's variable outlives the transaction, so it is removed after the work. The lock of `enter` stays."""
    is_sent = False
    try:
        with _sql.refusals():
            await resolve(execute((_sql.MYSQL_ENTER if _sql.checked(claims) else "set @fencedlock_claim = {}").format(_sql.mysql_literal(claims))))
            is_sent = True
            result = await resolve(work()) if work else None
    except BaseException as error:
        # These fail only with the connection, which must not hide the first error.
        with suppress(Exception):
            # An error undoes only its own statement.
            if isinstance(error, LostOwnership) or not is_sent:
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
