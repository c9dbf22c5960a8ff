"""The statements and SQLSTATEs of PostgreSQL, in whose terms the protocol is written, and MySQL's equivalents."""

import enum
import functools
import hashlib
import re
from collections.abc import Iterator
from contextlib import contextmanager

from . import _must_change, _reads
from ._errors import FencingError, LostOwnership, StaleSnapshot

READ_COMMITTED = "set transaction isolation level read committed"
# The time at which a transaction began tells it from the connection's others, also after a rollback to a savepoint.
READ_TRANSACTION = "select extract(epoch from now()) || ' ' || coalesce(current_setting('fencedlock.claim', true), '')"
ENTER = "select extract(epoch from now())::text from fencedlock.enter(%s)"
# These two take the name of a lock's own function, which `enter` would have to find. The first also tells whether the database has it.
ENTER_AND_FIND = "select extract(epoch from now()) || ' ' || (to_regprocedure('{}(text,boolean)') is not null) from fencedlock.enter(%s)"
ENTER_DIRECTLY = "select extract(epoch from now())::text, {}(set_config('fencedlock.claim', %s, true), false)"
HAS_ENTER = """select exists (select from pg_catalog.pg_proc p join pg_catalog.pg_namespace n on n.oid = p.pronamespace
 where n.nspname = 'fencedlock' and p.proname in ('enter', 'take_checked'))"""
# Unlike READ_TRANSACTION, these take no snapshot. SHOW fails on a server connection that has never had the setting, so DEFINE_CLAIM must precede it.
DEFINE_CLAIM = "savepoint fencedlock; set local fencedlock.claim = ''; rollback to fencedlock; release fencedlock"
SHOW_CLAIM = "show fencedlock.claim"
TICKET = "select fencedlock.ticket(%s)"
TAKE_CHECKED = "select fencedlock.take_checked(%s, %s, %s)"
# Returns null if another take has one of the named locks.
TAKE_UNLESS_CROSSED = """select (select fencedlock.take_checked(%s, %s, %s)
  where (select bool_and(pg_try_advisory_xact_lock(hashtextextended(pair, 0))) from unnest(string_to_array(%s, ',')) pair))"""
EXTEND_KEY = "select fencedlock.extend_key(%s, %s)"
# A guard that does not know the setting extends the key instead, and refuses a lost claim.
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
MYSQL_CALLS = {
    TICKET: "call fencedlock.ticket(%s)",
    TAKE_CHECKED: "call fencedlock.take_checked(%s, %s, %s)",
    EXTEND_KEY: "call fencedlock.extend_key(%s, %s)",
    CLAIM_STATE: "call fencedlock.claim_state(%s, %s)",
}
MYSQL_ENTER = "call fencedlock.enter({})"
# For a caller that examines the snapshot itself. MariaDB's snapshot isolation would roll the transaction back, even where nothing is enforced.
MYSQL_ENTER_WITHOUT_CONFLICT = "/*M!110402 set statement innodb_snapshot_isolation = 0 for */ " + MYSQL_ENTER
# The claims that are older than every snapshot that the session has or will have.
MYSQL_FRESH = "cast(@fencedlock_fresh_claim as binary)"
MYSQL_IS_FRESH = f"locate(concat(x'0a', {{}}, x'0a'), concat(x'0a', {MYSQL_FRESH}, x'0a')) > 0"
# The start of the statement with which `check` asks whether its claims are fresh.
MYSQL_ASK_FRESH = "set @fencedlock_savepoints"
MYSQL_MAY_TAKE = "select count(*) > 0 from information_schema.routines where routine_schema = 'fencedlock' and routine_name = 'take_checked'"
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
  and ((select max(sees_triggers and scope = '') or max(sees_triggers and database() like scope) and min(sees_triggers) from (
    select scope, max(privilege_type = 'TRIGGER') as sees_triggers from (
      select grantee, privilege_type, '' as scope from information_schema.user_privileges
      union all select grantee, privilege_type, table_schema from information_schema.schema_privileges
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

_BLANK = r"(?:\s+|--[^\n]*\n|/\*[^*]*\*+(?:[^*/][^*]*\*+)*/)*+"
_TRANSACTION_CONTROL = re.compile(
    rf"^{_BLANK}(begin|start|end)\b|(^|;){_BLANK}((commit|abort|rollback)(\s+(work|transaction))?\s*(;|$)|(commit|abort|rollback)\b[^;]*;\s*\S)",
    re.IGNORECASE,
)
_MAINTENANCE = re.compile(rf"{_BLANK}(vacuum|reindex|(create|drop)\s+(unique\s+)?index)\b[^;]*;?\s*", re.IGNORECASE)
_DROPS_CLAIM = "BEGIN, COMMIT or ROLLBACK in SQL text would drop the claim: use the driver's transaction API"
_WITHOUT_SNAPSHOT = re.compile(r"\s*(set|lock|savepoint|release|show)\b[^;]*;?\s*(?P<rest>.*)", re.IGNORECASE | re.DOTALL)
# These four are for statements in lower case with single spaces.
_BEFORE_SNAPSHOT = re.compile(r"(begin|start|lock)\b|(re)?set (local |session )?transaction")
_ENDING = re.compile(r"(commit|end|abort|rollback|prepare transaction)\b")
_SETTING = re.compile(r"(set|reset|savepoint|release|show)\b")
_ROLLBACK_TO = re.compile(r"rollback( work| transaction)? to\b ?(savepoint\b ?)?(?P<name>.*)")
_END_IN_THE_MIDDLE = re.compile(r"(^|;)\s*(end|prepare\s+transaction)\b[^;]*;\s*\S", re.IGNORECASE)
# The END of such a function's body looks like a statement.
_ATOMIC_BODY = re.compile(r"\bbegin\s+atomic\s++(.*?;\s*+)??end\b", re.IGNORECASE | re.DOTALL)
_WRITE = re.compile(r"(^|;)\s*(insert|update|delete|merge|replace|truncate|call|copy)\b|[()]\s*(insert|update|delete|merge)\s", re.IGNORECASE)

_NOT_IN_NAME = r"(?<![0-9A-Za-z_$\x80-\U0010ffff])"
_QUOTE_START = re.compile(rf"""--|/\*|['"]|{_NOT_IN_NAME}(?:[eE]'|\$(?:[A-Za-z_\x80-\U0010ffff][0-9A-Za-z_\x80-\U0010ffff]*+)?\$)""")
_QUOTE_REST = {
    "--": re.compile(r"[^\n\r]*"),
    '"': re.compile(r'[^"]*+"'),
    # Whether a backslash escapes the quote depends on standard_conforming_strings.
    "'": re.compile(r"[^']*+(?<!\\)'"),
    "e'": re.compile(r"(?:[^'\\]++|\\.|'')*+'", re.DOTALL),
}
_COMMENT_MARK = re.compile(r"/\*|\*/")


class Moment(enum.Enum):
    """When a transaction is checked, relative to a statement."""

    BEFORE = enum.auto()
    AFTER = enum.auto()


def has_value(statement: str) -> bool:
    """For the statements that precede the application's."""
    return statement.startswith(("select ", "show "))


def finds_function(statement: str) -> bool:
    return statement.startswith(ENTER_AND_FIND.partition("{}")[0])


@functools.lru_cache(maxsize=256)
def enter_function(lock: str) -> str:
    return f'fencedlock."lock:{hashlib.sha256(lock.encode()).hexdigest()[:16]}:enter"'


def checked(claims: str) -> str:
    """The claims that need `enter`, because their guard may have no triggers."""
    return "\n".join(filter(_CHECKED_CLAIM.fullmatch, claims.split("\n"))) if "-checked" in claims else ""


def literal(claims: str) -> str:
    escaped = re.sub(r"[^A-Za-z0-9_./=@-]", lambda match: f"\\U{ord(match[0]):08x}", claims)
    return f"E'{escaped}'"


def set_claim(claims: str) -> str:
    """Unlike set_config, SET LOCAL takes no snapshot, so SET TRANSACTION and LOCK may follow it. It accepts no parameters."""
    return f"set local fencedlock.claim = {literal(claims)}"


def mysql_literal(claims: str) -> str:
    return f"x'{claims.encode().hex()}'" if claims else "null"


def _end_of_quote(sql: str, opening: re.Match[str]) -> int | None:
    """The position after a literal, quoted name or comment. None if it has no certain end."""
    if opening[0] == "/*":
        depth = 1
        for mark in _COMMENT_MARK.finditer(sql, opening.end()):
            depth += 1 if mark[0] == "/*" else -1
            if depth == 0:
                return mark.end()
        return None
    if opening[0].startswith("$"):
        closing = sql.find(opening[0], opening.end())
        return None if closing < 0 else closing + len(opening[0])
    rest = _QUOTE_REST[opening[0].lower()].match(sql, opening.end())
    return rest.end() if rest else None


def _code(sql: str) -> str:
    """Empties literals and quoted names, and removes comments. From one without a certain end, everything counts as code."""
    parts, position = [], 0
    while (opening := _QUOTE_START.search(sql, position)) and (end := _end_of_quote(sql, opening)):
        parts += [sql[position : opening.start()], " " if opening[0] in ("--", "/*") else "''"]
        position = end
    return "".join(parts) + sql[position:]


def needs_claim(statement: str) -> bool:
    """False for maintenance, which writes no rows and may be unable to run in a transaction. Refuses a statement that would drop the claim."""
    code = _code(statement)
    if _TRANSACTION_CONTROL.search(code) or _END_IN_THE_MIDDLE.search(_ATOMIC_BODY.sub("", code)):
        raise FencingError(_DROPS_CLAIM)
    return not _MAINTENANCE.fullmatch(code)


def repeated(statement: str) -> str:
    """The text that stands for `executemany`, where a statement's end precedes its next start."""
    return f"{statement}\n;{statement}" if ";" in statement else statement


def after_setting(statement: str) -> str | None:
    """None, unless the text begins with a statement such as SET or LOCK, which may have to precede every query. Then the statements after that one."""
    match = _WITHOUT_SNAPSHOT.match(_code(statement))
    return match["rest"] if match else None


def check_after_hold(statement: str) -> Moment | None:
    """None if the text runs no query in the open transaction. Refuses text that continues after it may have undone the check.

    The check takes the snapshot, which LOCK and SET TRANSACTION must precede. It may follow them and their writes, unless the text also commits:
    a claim that is current then has been so all the time. Nor may it follow a savepoint after a write,
    because a rollback to that would undo only the refusal.
    """
    parts = [" ".join(words) for part in _code(statement).lower().split(";") if (words := part.split())]
    for index, part in enumerate(parts[:-1]):
        if (rollback := _ROLLBACK_TO.match(part)) and f"savepoint {rollback['name']}" not in parts[:index]:
            raise FencingError(_DROPS_CLAIM)
    parts = [part for part in parts if not _ROLLBACK_TO.match(part)]
    end = next((index for index, part in enumerate(parts) if _ENDING.match(part)), len(parts))
    query = next((index for index, part in enumerate(parts[:end]) if not (_SETTING.match(part) or _BEFORE_SNAPSHOT.match(part))), None)
    if query is None:
        return None
    may_keep_writes = end < len(parts) or any(part.startswith("savepoint") for part in parts[query:])
    return Moment.AFTER if not may_keep_writes and any(map(_BEFORE_SNAPSHOT.match, parts[:query])) else Moment.BEFORE


def is_read(statement: str) -> bool:
    return _reads.is_read(_code(statement))


def is_write(statement: str) -> bool:
    """A guess from the text, for simulated losses only."""
    return bool(_WRITE.search(_code(statement)))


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


def raise_if_refused(error: BaseException | None) -> None:
    if error is not None and not isinstance(error, LostOwnership) and sqlstate(error) == NOT_OWNER:
        raise lost_ownership(error) from error


@contextmanager
def refusals() -> Iterator[None]:
    """Raises a guard's refusal as LostOwnership."""
    try:
        yield
    except Exception as error:
        raise_if_refused(error)
        raise
