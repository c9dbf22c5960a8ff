"""Fences a transaction of a driver that the library does not see."""

import itertools
from collections.abc import Callable
from contextlib import suppress

from . import _claims, _mysql_conflicts, _sql
from ._coroutines import resolve
from ._errors import FencingError, LostOwnership, StaleSnapshot

Execute = Callable[[str], object]

_ENTER = "select fencedlock.enter({})"
_WITH_EARLIER_CLAIMS = """(select string_agg(distinct claim, chr(10))
  from unnest(string_to_array(concat(current_setting('fencedlock.claim', true), chr(10), {}), chr(10))) claim where claim <> '')"""
_REQUIRE_CLAIMS = """do $$ begin
  if (string_to_array(current_setting('fencedlock.claim', true), chr(10)) @> string_to_array({}, chr(10))) is not true then
    raise 'the transaction has lost its claim' using errcode = '25P01';
  end if;
end $$"""
# A savepoint raises this number only if its transaction has used a table.
_SAVEPOINTS = """(select variable_value + 0 from /*M! information_schema.session_status */ /*!80000 performance_schema.session_status */
 where variable_name = 'Handler_savepoint')"""
_COUNT_SAVEPOINTS = f"{_sql.MYSQL_ASK_FRESH} = if(left(({_sql.MYSQL_ISOLATION}), 4) = 'READ' or {{}}, null, coalesce({_SAVEPOINTS}, -1))"
_MARK_FRESH_OR_FAIL = f"""set @fencedlock_fresh_claim = (
  select if(@fencedlock_savepoints is null, {_sql.MYSQL_FRESH}, substring_index(concat_ws(x'0a', {{}}, {_sql.MYSQL_FRESH}), x'0a', 256))
  union all select null from dual where @fencedlock_savepoints is not null and not (@fencedlock_savepoints <=> {_SAVEPOINTS}))"""
# A nested check must not replace the savepoint of a surrounding one.
_checks = itertools.count()


async def check(execute: Execute, work: Callable[[], object] | None, own: tuple[_claims.Scope, ...], is_mysql: bool) -> object:
    """`own` has the scopes of the hold, which the caller's context may lack."""
    claims = _claims.current(*own)
    if is_mysql and not work and _sql.checked(claims) != claims:
        raise FencingError("MySQL's triggers need the claim on the connection: pass the transaction's writes to check() as its second argument")
    await _require_transaction(execute)
    _claims.carry(*own)
    if is_mysql:
        return await _check_mysql(execute, work, claims)
    every = _WITH_EARLIER_CLAIMS.format(_sql.literal(claims))
    with _sql.refusals():
        await resolve(execute(_ENTER.format(every) if _sql.checked(claims) else f"select set_config('fencedlock.claim', {every}, true)"))
        if not work:
            return None
        result = await resolve(work())
        await _require_same_transaction(execute, _REQUIRE_CLAIMS.format(_sql.literal(claims)))
        return result


async def _check_mysql(execute: Execute, work: Callable[[], object] | None, claims: str) -> object:
    """The claim's variable outlives the transaction, so the claims are removed from it after the work. The lock of `enter` stays."""
    # Those of a surrounding check stay.
    remove = f"set @fencedlock_claim = nullif(left(@fencedlock_claim, length(@fencedlock_claim) - {len(claims.encode()) + 1}), '')"
    savepoint, has_entered = f"savepoint fencedlock_{next(_checks)}", False
    try:
        with _sql.refusals():
            await resolve(execute(f"set @fencedlock_claim = concat_ws(x'0a', @fencedlock_claim, {_sql.mysql_literal(claims)})"))
            if checked := _sql.checked(claims):
                await _require_fresh_snapshot(execute, checked, savepoint)
                await resolve(execute(_sql.MYSQL_ENTER.format("@fencedlock_claim")))
            has_entered = True
            result = await resolve(work()) if work else None
            if checked:
                await _require_same_transaction(execute, f"release {savepoint}")
    except BaseException as error:
        explained = None
        # These fail only with the connection, which must not hide the first error.
        with suppress(Exception):
            # An error undoes only its own statement. As on PostgreSQL, a caller who catches it can commit neither earlier writes nor later ones.
            if isinstance(error, LostOwnership) or not has_entered:
                await resolve(execute("rollback"))
                if error.__cause__ and _sql.is_fence_conflict(error):
                    explained = await _mysql_conflicts.explain(error.__cause__, claims, execute, marks_fresh=False)
                await resolve(execute("start transaction read only"))
            await resolve(execute(remove))
        if isinstance(explained, StaleSnapshot):
            raise explained from error.__cause__
        raise
    await resolve(execute(remove))
    return result


async def _require_fresh_snapshot(execute: Execute, claims: str, savepoint: str) -> None:
    """`enter` cannot tell whether the snapshot is older than the take. `execute` returns no result, so the server must answer with an error."""
    are_fresh = " and ".join(_sql.MYSQL_IS_FRESH.format(_sql.mysql_literal(claim)) for claim in claims.split("\n"))
    await resolve(execute(_COUNT_SAVEPOINTS.format(are_fresh)))
    await resolve(execute(savepoint))
    try:
        await resolve(execute(_MARK_FRESH_OR_FAIL.format(_sql.mysql_literal(claims))))
    except Exception as error:
        if _sql.sqlstate(error) == _sql.TOO_MANY_ROWS:
            raise _sql.stale_snapshot("it has used a table before check(), so its snapshot may be older than the take") from None
        raise


async def _require_same_transaction(execute: Execute, test: str) -> None:
    """The check ends with the transaction. `test` needs a savepoint or a setting that ends with it too."""
    try:
        await resolve(execute(test))
    except Exception as error:
        if _sql.is_outside_transaction(error):
            raise FencingError(
                "the transaction ended inside check(), so its later statements were not fenced: "
                "commit after check(). On MySQL, also remove DDL and LOCK TABLES from the work, and let a deadlock's error leave it"
            ) from error
        raise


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
