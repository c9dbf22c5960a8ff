"""Explains error 1020 on a fence, with which MariaDB's snapshot isolation reports that the fence has moved since the transaction's snapshot.

Either a successor has moved it, or the worker's own take or grant.
"""

import re
from collections.abc import Callable

from . import _sql
from ._coroutines import resolve
from ._errors import LostOwnership

_KEY_CLAIM = re.compile(r"(?P<lock>[^=]+)=[0-9]{1,16}@[0-9]+-[0-9a-f]{16}(-checked)?")
_FAIL_IF_FRESH = f"set @fencedlock_conflict = (select 1 union all select 2 from dual where {_sql.MYSQL_IS_FRESH})"


async def explain(error: BaseException, claims: str, execute: Callable[[str], object], marks_fresh: bool) -> LostOwnership:
    """The library's error for a refusal under these claims, after the rollback. `execute` returns no result, so the server answers with errors.

    The guard tells whether a key's claim is current, but not a Lease's. That counts as current if the connection could not mark it as fresh.
    `marks_fresh` is false for a connection that never tries.
    """
    if not (claims and _sql.is_fence_conflict(error)):
        return _sql.lost_ownership(error)

    try:
        for claim in claims.split("\n"):
            if key := _KEY_CLAIM.fullmatch(claim):
                await resolve(execute(_sql.MYSQL_EXTEND_KEY % (_sql.mysql_literal(key["lock"]), _sql.mysql_literal(claim))))
            elif marks_fresh:
                await resolve(execute(_FAIL_IF_FRESH.format(_sql.mysql_literal(claim))))
            else:
                return _sql.lost_ownership(error)
    except Exception:
        return _sql.lost_ownership(error)
    return _sql.stale_snapshot(f"its snapshot is older than the claim: {error}")
