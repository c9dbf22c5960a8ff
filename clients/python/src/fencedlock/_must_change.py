"""Reports code that an enforcing guard rejects. Where nothing is enforced, that is a warning."""

import os
import sys
import traceback
from collections.abc import Callable

from . import _warnings
from ._errors import FencingError

PREFIX = "the code must change: "

# The packages between the application and this library.
_FRAMEWORKS = {"fencedlock", "django", "sqlalchemy", "psycopg", "psycopg2", "asyncpg", "pymysql", "MySQLdb", *sys.stdlib_module_names}
# Integrations add functions that tell whether a test framework has put a transaction around the caller.
test_transactions: list[Callable[[], bool]] = []


def is_in_test() -> bool:
    return any(is_open() for is_open in test_transactions)


def report_transaction(error: FencingError) -> None:
    """For a transaction that spans several holds, where nothing is enforced. That of a test framework does not exist in production."""
    if not is_in_test():
        report(error, is_enforced=False)


def report(error: FencingError, is_enforced: bool) -> None:
    """Raises the error if the guard enforces or a test asks for that. Otherwise logs it, once for each line of the application."""
    if is_enforced or os.environ.get("FENCEDLOCK_STRICT") == "true":
        raise error

    _warnings.once(f"fencedlock: {error} (at {_caller()}). It can fail in production")


def _caller() -> str:
    for frame, line in traceback.walk_stack(None):
        if frame.f_globals.get("__name__", "").partition(".")[0] not in _FRAMEWORKS:
            return f"{frame.f_code.co_filename}:{line}"
    return "an unknown line"
