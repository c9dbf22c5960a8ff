"""The guard's statements and errors. MySQL's errors are given the SQLSTATEs of PostgreSQL."""

import functools
import hashlib
import re
from collections.abc import Iterator
from contextlib import contextmanager

from . import _must_change
from ._errors import LostOwnership, StaleSnapshot

READ_COMMITTED = "set transaction isolation level read committed"
PROCESS_ID = "select pg_catalog.pg_backend_pid()"
# These take the name of the lock's own function.
TICKET = 'select fencedlock."{}"()'
BEGIN_HOLD = 'select fencedlock."{}"(%s::text, %s::bigint, %s::boolean, %s::boolean, %s::text)'
END_HOLD = 'select fencedlock."{}"(%s::text, %s::boolean)'
EXTEND_KEY = "select fencedlock.extend_key(%s, %s)"
# With this setting, the function extends nothing, and answers in the setting.
CLAIM_STATE = """with asked as (select set_config('fencedlock.claim_state', 'unknown', true)), answered as (select fencedlock.extend_key(%s, %s) from asked)
select current_setting('fencedlock.claim_state') from answered"""
FLOOR = "select fencedlock.floor(%s)"
TAKE = "select fencedlock.take(%s, %s, %s, %s)"
# True if a take would wait for a transaction that has this claim.
IS_KEY_LOCKED = """select exists (select from pg_catalog.pg_locks where locktype = 'advisory' and mode = 'ShareLock' and granted and objsubid = 1
  and (classid::bigint << 32 | objid::bigint) = pg_catalog.hashtextextended(%s, 0))"""
# True if the lock has no guard that enforces. It needs no privilege, and an opened guard counts as enforcing for a role that may not read its state.
MAY_SKIP_FENCE = """select count(*) = 0 from pg_catalog.pg_proc g
  join pg_catalog.pg_namespace n on n.oid = g.pronamespace and n.nspname = 'fencedlock'
  join pg_catalog.pg_proc j on j.pronamespace = n.oid and j.proname = (left(g.proname, -5) || 'judge')::name
  left join pg_catalog.pg_class o on o.relnamespace = n.oid and o.relname = (left(g.proname, -5) || 'opened')::name
 where exists (select from pg_catalog.pg_trigger t where t.tgfoid = g.oid and t.tgenabled <> 'D')
   and strpos(g.prosrc || j.prosrc, quote_literal(%s::text || '=')) > 0
   and strpos(j.prosrc, 'errcode = ''FL001''') > 0 and strpos(j.prosrc, 'return; raise exception') = 0
   and case when has_table_privilege(o.oid, 'select') then pg_sequence_last_value(o.oid) end is distinct from 1"""

NOT_IDLE = "a fence is taken in a transaction of its own: give fences() a function that returns an idle connection"

NOT_OWNER = "FL002"
FENCE_MOVED = "FL004"
NO_GUARD = ("3F000", "42883")
TOO_MANY_ROWS = "21000"

MYSQL_CLEAR_CLAIM = "set @fencedlock_claim = null"
MYSQL_TICKET = "call fencedlock.ticket(%s)"
MYSQL_BEGIN_HOLD = "call fencedlock.begin_hold(%s, %s, %s, %s, %s)"
MYSQL_END_HOLD = "call fencedlock.end_hold(%s, %s, %s)"
MYSQL_EXTEND_KEY = "call fencedlock.extend_key(%s, %s)"
MYSQL_CLAIM_STATE = "call fencedlock.claim_state(%s, %s)"
MYSQL_ENTER = "call fencedlock.enter({})"
# For a caller that examines the snapshot itself. MariaDB's snapshot isolation would roll the transaction back, even where nothing is enforced.
_WITHOUT_CONFLICT = "/*M!110402 set statement innodb_snapshot_isolation = 0 for */ "
MYSQL_ENTER_WITHOUT_CONFLICT = _WITHOUT_CONFLICT + MYSQL_ENTER
# It begins a transaction and enters. Like BEGIN, it would commit an open one.
MYSQL_BEGIN_CHECKED = _WITHOUT_CONFLICT + "call fencedlock.begin_checked({})"
# It also clears the claim.
MYSQL_COMMIT_CHECKED = "call fencedlock.commit_checked()"
# The claims that are older than every snapshot that the session has or will have.
MYSQL_FRESH = "cast(@fencedlock_fresh_claim as binary)"
MYSQL_IS_FRESH = f"locate(concat(x'0a', {{}}, x'0a'), concat(x'0a', {MYSQL_FRESH}, x'0a')) > 0"
# The start of the statement with which `check` asks whether its claims are fresh.
MYSQL_ASK_FRESH = "set @fencedlock_savepoints"
MYSQL_MAY_TAKE = "select count(*) > 0 from information_schema.routines where routine_schema = 'fencedlock' and routine_name = 'take_checked'"
# It needs the TRIGGER privilege.
MYSQL_HAS_TRIGGERS = """select count(*) > 0 from information_schema.triggers
 where left(trigger_name, 11) = 'fencedlock_' and locate(cast(concat(%s, '=') as binary), cast(action_statement as binary)) > 0"""
MYSQL_ISOLATION = "select /*M! @@session.tx_isolation */ /*!80000 @@session.transaction_isolation */"
# An enforcing guard with checked transactions refuses this claim of its lock, and does not count that.
MYSQL_NOBODY = "{}=0@0-0000000000000000-checked"
# Otherwise the fence may be skipped on MySQL if either is true. The first needs SELECT on the guard's tables.
MYSQL_HAS_NO_CLOSED_GUARD = """select count(*) = 0 from fencedlock.guards g left join fencedlock.openings o on o.guard = g.id
 where g.lock_name = cast(%s as binary) and not g.is_removed and o.guard is null"""
# The second looks for enforcing triggers. The user must be able to see them, or else the guards' functions, which have a parameter only in mode Observe.
MYSQL_SEES_NO_ENFORCING_GUARD = """select not exists (
    select 1 from information_schema.triggers
     where left(trigger_name, 11) = 'fencedlock_' and trigger_schema <> 'fencedlock' and locate('declare exit handler', action_statement) = 0
       and (locate('call fencedlock.', action_statement) > 0 or locate(cast(concat(%s, '=') as binary), cast(action_statement as binary)) > 0))
  and ((select max(sees_triggers and scope = '') or max(sees_triggers and database() like scope) and min(sees_triggers)
      and (coalesce(current_role(), 'NONE') = 'NONE'
        or not exists (select 1 from information_schema.routines where routine_schema = 'fencedlock')) from (
    select scope, max(privilege_type = 'TRIGGER') as sees_triggers from (
      select grantee, privilege_type, '' as scope from information_schema.user_privileges
      union all select grantee, privilege_type, table_schema from information_schema.schema_privileges
      union all select grantee, privilege_type, table_schema from information_schema.column_privileges
      union all select grantee, privilege_type, table_schema from information_schema.table_privileges where privilege_type <> 'TRIGGER') p
     where privilege_type in ('TRIGGER', 'INSERT', 'UPDATE', 'DELETE') and cast(replace(grantee, '''', '') as binary) = cast(current_user() as binary)
     group by scope) s) is true
  or (select count(*) > 0 and count(*) = 2 * count(parameter_name) from information_schema.parameters
       where specific_schema = 'fencedlock' and left(specific_name, 6) = 'check_'))"""
# A user without privileges on a missing procedure gets 1370.
_MYSQL_STATES = {30002: NOT_OWNER, 30004: FENCE_MOVED, 1242: TOO_MANY_ROWS, **dict.fromkeys((1044, 1049, 1305, 1370), NO_GUARD[0])}
_MYSQL_FENCES = re.compile(r"'(key_)?fences'")
_MYSQL_DRIVERS = ("pymysql", "MySQLdb", "asyncmy")
# Only the message tells this refusal from the others with NOT_OWNER.
_STALE_SNAPSHOT = "snapshot is older"

# The holder of a Lease may end with the suffix too, so the whole format of a key's claim must match.
_CHECKED_CLAIM = re.compile(r"[^=]+=[0-9]{1,16}@([0-9a-f-]{36}|[0-9]+-[0-9a-f]{16})-checked")


@functools.lru_cache(maxsize=256)
def function_name(lock: str, operation: str) -> str:
    """The name of one of a lock's own functions in the schema fencedlock."""
    return f"lock:{hashlib.sha256(lock.encode()).hexdigest()[:16]}:{operation}"


def checked(claims: str) -> str:
    """The claims that need `enter`, because their guard may have no triggers."""
    return "\n".join(filter(_CHECKED_CLAIM.fullmatch, claims.split("\n"))) if "-checked" in claims else ""


def literal(claims: str) -> str:
    escaped = re.sub(r"[^A-Za-z0-9_./=@-]", lambda match: f"\\U{ord(match[0]):08x}", claims)
    return f"E'{escaped}'"


def mysql_literal(claims: str) -> str:
    return f"x'{claims.encode().hex()}'" if claims else "null"


def sqlstate(error: BaseException | None) -> str | None:
    """The SQLSTATE of an error, or of the driver's error that a framework has wrapped in it."""
    while error is not None:
        match error.args if type(error).__module__.startswith(_MYSQL_DRIVERS) else ():
            case (int(number), str()) if number in _MYSQL_STATES:
                return _MYSQL_STATES[number]
            case _ if _is_fence_conflict(error):
                return NOT_OWNER
        match error.args if type(error).__module__.startswith("pg8000") else ():
            case ({"C": str(state)},):
                return state
        if isinstance(code := getattr(error, "sqlstate", None) or getattr(error, "pgcode", None), str):
            return code
        error = error.__cause__
    return None


def _is_fence_conflict(error: BaseException) -> bool:
    return type(error).__module__.startswith(_MYSQL_DRIVERS) and error.args[:1] == (1020,) and bool(_MYSQL_FENCES.search(str(error.args[-1])))


def is_fence_conflict(error: BaseException | None) -> bool:
    """Whether MariaDB's snapshot isolation reports that a fence has moved since the transaction's snapshot. A framework may have wrapped that."""
    return error is not None and (_is_fence_conflict(error) or is_fence_conflict(error.__cause__))


def is_outside_transaction(error: BaseException) -> bool:
    """For the error of SAVEPOINT or RELEASE. The states are PostgreSQL's, and those that MySQL's drivers give for a missing savepoint."""
    return sqlstate(error) in ("25P01", "3B001", NO_GUARD[0], "42000")


def lost_ownership(refusal: BaseException, context: str = "") -> LostOwnership:
    """The library's error for a guard's refusal. `context` precedes the guard's message."""
    if isinstance(refusal, LostOwnership):
        return type(refusal)(f"{context}{refusal}")
    if _STALE_SNAPSHOT in str(refusal):
        return stale_snapshot(f"{context}{refusal}")
    return LostOwnership(f"{context}{refusal}")


def stale_snapshot(detail: str) -> StaleSnapshot:
    return StaleSnapshot(f"{_must_change.PREFIX}the transaction began before its hold: begin the transaction inside the hold, or use READ COMMITTED: {detail}")


def as_refusal(error: BaseException) -> BaseException:
    """LostOwnership for a driver's error that is a refusal. Any other error is returned as it is."""
    if isinstance(error, LostOwnership) or sqlstate(error) != NOT_OWNER:
        return error
    refusal = lost_ownership(error)
    refusal.__cause__ = error
    return refusal


def raise_if_refused(error: BaseException) -> None:
    if (refusal := as_refusal(error)) is not error:
        raise refusal from error


@contextmanager
def refusals() -> Iterator[None]:
    """Raises a guard's refusal as LostOwnership."""
    try:
        yield
    except Exception as error:
        raise_if_refused(error)
        raise
