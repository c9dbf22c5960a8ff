"""What a statement does to a transaction of PostgreSQL, as far as its text shows."""

import functools
import re

from . import _reads

_MAX_CACHED_LENGTH = 4096

# Comments remain in the code after a literal without a certain end.
_BLANK = r"(?:\s+|--[^\n]*\n|/\*[^*]*\*+(?:[^*/][^*]*\*+)*/)*+"
_SEPARATOR = re.compile(f";{_BLANK}")
_TRANSACTION_CONTROL = re.compile(
    rf"^\s*(begin|start|end)\b|(^|;){_BLANK}((commit|abort|rollback)(\s+(work|transaction))?\s*(;|$)|(commit|abort|rollback)\b[^;]*;\s*\S)", re.IGNORECASE
)
_END_IN_THE_MIDDLE = re.compile(r"(^|;)\s*(end|prepare\s+transaction)\b[^;]*;\s*\S", re.IGNORECASE)
# The END of such a function's body looks like a statement.
_ATOMIC_BODY = re.compile(r"\bbegin\s+atomic\s++(.*?;\s*+)??end\b", re.IGNORECASE | re.DOTALL)
_MAINTENANCE = re.compile(
    r"\s*(vacuum|reindex|(create|drop)\s+(unique\s+)?index|alter\s+table\b[^;]*\bdetach\s+partition\b[^;]*\bconcurrently)\b[^;]*;?\s*", re.IGNORECASE
)
_WRITE = re.compile(r"(^|;)\s*(insert|update|delete|merge|replace|truncate|call|copy)\b|[()]\s*(insert|update|delete|merge)\s", re.IGNORECASE)
_UNDOING = re.compile(rf"(^|;){_BLANK}(commit|end|abort|rollback|prepare|reset|discard|set\s+(\w+\s+)?fencedlock)\b", re.IGNORECASE)

# These are for the first words of a statement, in lower case with single spaces.
_PLAIN = re.compile(r"\(|(select|insert|update|delete|merge|with|values|table)\b")
_WITHOUT_QUERY = re.compile(r"(set|reset|savepoint|release|show|begin|start|lock|rollback)\b")
_BEFORE_SNAPSHOT = re.compile(r"lock\b|set (local |session )?transaction")
_COMMIT = re.compile(r"(commit|end|prepare transaction)\b")
_ENDING = re.compile(rf"{_COMMIT.pattern}|(abort|rollback)\b(?!( work| transaction)? to\b)")
_ROLLBACK_TO = re.compile(r"rollback( work| transaction)? to\b ?(savepoint\b ?)?(?P<name>.*)")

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


class Statement:
    """Text with one or more statements."""

    def __init__(self, text: str) -> None:
        self._code = _code(text)
        parts = [" ".join(words[:6]).lower() for part in _SEPARATOR.split(self._code) if (words := part.split(maxsplit=6))]
        first = parts[0] if parts else ""
        end = next((index for index, part in enumerate(parts) if _ENDING.match(part)), len(parts))

        # One query or write, which cannot end its transaction.
        self.is_plain = ";" not in self._code.rstrip("; \t\r\n") and bool(_PLAIN.match(first))
        # False if it neither reads nor writes a table before its transaction ends.
        self.has_query = not all(map(_WITHOUT_QUERY.match, parts[:end]))
        # It may fire deferred triggers.
        self.completes_writes = any(_COMMIT.match(part) or part.startswith("set constraints") for part in parts)
        self.is_ending = len(parts) == 1 and end == 0
        # The server may have forgotten the claims afterwards.
        self.may_undo_check = not self.is_plain and bool(_UNDOING.search(self._code))
        # It must precede the transaction's first query.
        self.precedes_snapshot = bool(_BEFORE_SNAPSHOT.match(first))
        # It continues after a rollback to a savepoint that may be older than the check.
        self.escapes_check = any(
            (rollback := _ROLLBACK_TO.match(part)) and f"savepoint {rollback['name']}" not in parts[:index] for index, part in enumerate(parts[:-1])
        )

    @functools.cached_property
    def controls_transaction(self) -> bool:
        return not self.is_plain and bool(_TRANSACTION_CONTROL.search(self._code) or _END_IN_THE_MIDDLE.search(_ATOMIC_BODY.sub("", self._code)))

    @functools.cached_property
    def is_maintenance(self) -> bool:
        """It writes no rows, and may be unable to run in a transaction."""
        return bool(_MAINTENANCE.fullmatch(self._code))

    @functools.cached_property
    def is_read(self) -> bool:
        return _reads.is_read(self._code)

    @property
    def is_write(self) -> bool:
        """A guess, for simulated losses only."""
        return bool(_WRITE.search(self._code))


_parse_short = functools.lru_cache(maxsize=256)(Statement)


def parse(text: str) -> Statement:
    return _parse_short(text) if len(text) <= _MAX_CACHED_LENGTH else Statement(text)


def repeated(text: str) -> str:
    """The text that stands for `executemany`, where a statement's end precedes its next start."""
    return f"{text}\n;{text}" if ";" in text else text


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
