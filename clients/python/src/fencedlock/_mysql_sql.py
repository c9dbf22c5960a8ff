"""What a statement does to a transaction of MySQL, as far as its text shows."""

import enum
import re
from collections.abc import Callable

from . import _reads

# Comments that the server runs, such as /*!80000 … */, count as code.
_BLANK = r"\s+|(?:--(?=\s)|#)[^\n]*|/\*(?!M?!).*?\*/"
_START = rf"(?:{_BLANK})*+"
_FLAGS = re.IGNORECASE | re.DOTALL
_QUOTED = {
    True: re.compile(rf"""(?P<literal>'(?:[^'\\]++|\\.)*+'|"(?:[^"\\]++|\\.)*+"|`[^`]*+`)|{_BLANK}|/\*M?!\d*|\*/""", _FLAGS),
    False: re.compile(rf"""(?P<literal>'[^']*+'|"[^"]*+"|`[^`]*+`)|{_BLANK}|/\*M?!\d*|\*/""", _FLAGS),
}
_QUERY = re.compile(rf"{_START}(\(|(select|insert|update|delete|replace|with|values|do)\b)", _FLAGS)
_WRITE = re.compile(rf"{_START}(insert|update|delete|replace)\b", _FLAGS)
_SETTING = re.compile(rf"{_START}(savepoint|release|show\s+(warnings|errors)|set(?!{_START}(statement|password|default\s+role)\b))\b[^(;]*[\s;]*", _FLAGS)
# MariaDB accepts this before any statement.
_OWN_SETTINGS = re.compile(r"^(set statement .*?\bfor\b ?)+", _FLAGS)
_CHANGES_CHECK = re.compile(r"autocommit|@fencedlock", _FLAGS)
_CONTROL = re.compile(r"(begin(?! not\b)|start transaction|commit|rollback|xa)\b", _FLAGS)
_IMPLICIT_COMMIT = re.compile(
    r"((create( or replace)?|drop)\b(?! (or replace )?temporary | prepare )|alter|rename|truncate|grant|revoke|(un)?lock|(un)?install"
    r"|(analyze|check|optimize|repair)( \w+)? tables?|flush|reset|cache|load index|change|(start|stop) (slave|replica|all)|set (password|default role))\b",
    _FLAGS,
)
# MariaDB runs compound statements outside routines too.
_INDIRECT = re.compile(r"(call|execute|begin not|if|case|loop|while|repeat|for|declare)\b", _FLAGS)
# The guard's own procedures do not count. A compound statement may call one anywhere.
_CALL = re.compile(r"(?<![\w.@$])call\b(?!\s+fencedlock\.)", _FLAGS)
_NEXT_ISOLATION = re.compile(rf"{_START}set\s+transaction\b[^;]*\bisolation\s+level\s+(?P<level>\w+)", _FLAGS)


class Kind(enum.Enum):
    # It may read or write.
    QUERY = enum.auto()
    # It runs other statements, which may commit.
    INDIRECT = enum.auto()
    # It reads and writes no table.
    SETTING = enum.auto()
    # It only begins or ends a transaction, or rolls back to a savepoint.
    CONTROL = enum.auto()
    # It does its work after it has ended the transaction, and with it the check.
    COMMITS = enum.auto()


def kind(text: str, backslash_escapes: Callable[[], bool]) -> Kind:
    """The drivers have already inserted the parameters, so only text with several statements or an unusual start is read in full."""
    if _QUERY.match(text) and _is_single(text):
        return Kind.QUERY
    statements = [_OWN_SETTINGS.sub("", " ".join(words)) for part in _code(text, backslash_escapes()).split(";") if (words := part.split())]
    if len(statements) == 1 and _CONTROL.match(statements[0]):
        return Kind.CONTROL
    if any(_IMPLICIT_COMMIT.match(part) or (len(statements) > 1 and _may_end_check(part)) for part in statements):
        return Kind.COMMITS
    if any(map(_INDIRECT.match, statements)):
        return Kind.INDIRECT
    return Kind.SETTING if all(map(is_setting, statements)) else Kind.QUERY


def is_read(text: str, backslash_escapes: Callable[[], bool]) -> bool:
    return not _WRITE.match(text) and _reads.is_read(_code(text, backslash_escapes()))


def calls_procedure(text: str, backslash_escapes: Callable[[], bool]) -> bool:
    return kind(text, backslash_escapes) is Kind.INDIRECT and bool(_CALL.search(_code(text, backslash_escapes())))


def _code(text: str, backslash_escapes: bool) -> str:
    return _QUOTED[backslash_escapes].sub(lambda match: "''" if match["literal"] else " ", text)


def _may_end_check(statement: str) -> bool:
    return bool(_CONTROL.match(statement) or (is_setting(statement) and _CHANGES_CHECK.search(statement)))


def _is_single(text: str) -> bool:
    return ";" not in text or ";" not in text.rstrip("; \t\r\n")


def is_setting(text: str) -> bool:
    return bool(_SETTING.fullmatch(text))


def keeps_transaction(text: str) -> bool:
    """True if the statement, unless it fails, certainly leaves the transaction and its check as they are. It is cheap enough for every statement."""
    return bool(_QUERY.match(text) and _is_single(text)) or (is_setting(text) and not _CHANGES_CHECK.search(text))


def next_isolation(text: str) -> str | None:
    """The first word of the level that SET TRANSACTION gives the next transaction. No variable shows it."""
    match = _NEXT_ISOLATION.match(text)
    return match["level"] if match else None
