"""Finds out which locks have a guard in a connection's database. A hold's statements may go to several, of which only its own must have one."""

from collections.abc import Callable, Coroutine, Hashable, Sequence
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from . import _claims, _sql, _unfenced

# Unlike to_regprocedure, these need no privilege.
_FUNCTIONS = "from pg_catalog.pg_proc p join pg_catalog.pg_namespace n on n.oid = p.pronamespace and n.nspname = 'fencedlock'"
_FIND_ENTER = f"select coalesce(string_agg(p.proname::text, ' '), '') {_FUNCTIONS} where p.proname in ('enter', {{}})"
_HAS_TRIGGERS = f"""select exists (select {_FUNCTIONS}
  left join pg_catalog.pg_proc j on j.pronamespace = n.oid and j.proname = (left(p.proname, -5) || 'judge')::name
 where exists (select from pg_catalog.pg_trigger t where t.tgfoid = p.oid and t.tgenabled <> 'D')
   and strpos(concat(p.prosrc, j.prosrc), quote_literal({{}})) > 0)"""

# The functions that each database has, by its address. A call of one that was dropped fails.
_found: dict[Hashable, set[str]] = {}
# The claims for which a connection need not look again. A guard can be installed at any time, so a new claim asks again.
_missing: WeakKeyDictionary[Any, set[str]] = WeakKeyDictionary()


def enter_function(claim: str) -> str:
    return _sql.function_name(claim.partition("=")[0], "enter")


class Database(NamedTuple):
    connection: object
    address: Hashable
    # Returns the value of a query without parameters, in the application's transaction.
    ask: Callable[[str], Coroutine[Any, Any, Any]]

    async def guarded(self, claims: Sequence[str], may_ask: bool = True) -> list[str]:
        """The claims whose locks have keys here."""
        found = _found.setdefault(self.address, set())
        unknown = {claim for claim in claims if enter_function(claim) not in found}
        if unknown and may_ask and not unknown <= _missing.get(self.connection, set()):
            found.update((await self.ask(_FIND_ENTER.format(", ".join({f"'{enter_function(claim)}'" for claim in unknown})))).split())
            # In a database with other guards, this lock's may have been purged for a reinstallation.
            _missing[self.connection] = {claim for claim in unknown if enter_function(claim) not in found and not ("enter" in found and _sql.checked(claim))}
        return [claim for claim in claims if enter_function(claim) in found]

    async def require_guard(self, scope: _claims.Scope) -> None:
        """For a forwarded claim."""
        name = scope.claim.partition("=")[0]
        if self.connection in scope.guarded or await self.guarded([scope.claim]):
            return
        if _sql.checked(scope.claim) or not await self.ask(_HAS_TRIGGERS.format(_sql.literal(f"{name}="))):
            raise _unfenced.no_guard(name, is_mysql=False)
        scope.guarded.add(self.connection)

    def forget(self) -> None:
        _found.pop(self.address, None)
