"""Tells from its text that a statement only reads. Whatever this cannot tell counts as a write."""

import re

_QUERY = re.compile(r"[\s(]*(select|with|values|table)\b")
_WRITING = re.compile(r"\b(insert|update|delete|merge|into|share)\b|;\s*\S")
_WITHOUT_ROWS = re.compile(r"\s*(savepoint|release|show|rollback(\s+(work|transaction))?\s+to|set\s+(local|transaction))\b[^;(]*[\s;]*")
_CALL = re.compile(r"([^\s(),=<>!+*/%|&:\[-]+)\s*\(")
# The keywords and built-in functions that may precede a parenthesis. Any other function may write.
_HARMLESS = frozenset(
    """
    all and any array as between by case cast distinct else except exists filter from having in index intersect join lateral like limit
    materialized not offset on or over row select some then union using values when where
    abs array_agg avg char coalesce concat count date date_trunc decimal extract greatest group_concat if ifnull json_agg json_build_object
    jsonb_agg jsonb_build_object least length lower max min now nullif numeric rank round row_number string_agg substring sum timestamp
    to_char trim upper varchar
    """.split()  # noqa: SIM905
)


def is_read(code: str) -> bool:
    """`code` is a statement without its literals, quoted names and comments."""
    code = code.lower()
    if _WITHOUT_ROWS.fullmatch(code):
        return True
    return bool(_QUERY.match(code)) and not _WRITING.search(code) and _HARMLESS.issuperset(_CALL.findall(code))
