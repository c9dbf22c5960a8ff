"""Adds fencing tokens to the locks that an application already has.

Get a `Fences` from the module `django`, `sqlalchemy`, `psycopg`, `psycopg2`, `asyncpg` or `mysql` of this package, then:

    with fences.hold("prod/report", report_id, redis.lock(f"report:{report_id}", timeout=30)):
        rebuild(report_id)
"""

import importlib

from ._claims import claim, forwarded, propagate
from ._errors import CrossedKeys, FencingError, InvalidClaim, LostOwnership, NotAcquired, NothingChecked, StaleSnapshot
from ._fences import Fences
from ._hold import Hold
from ._locks import Lock, OrderedLock
from ._migration import guard_sql
from ._threads import inherit

# This module wraps ThreadPoolExecutor.submit. Under `-X lazy_imports=all`, the import above would wait for the first use of `inherit`.
importlib.import_module("._threads", __name__)

__all__ = [
    "CrossedKeys",
    "Fences",
    "FencingError",
    "Hold",
    "InvalidClaim",
    "Lock",
    "LostOwnership",
    "NotAcquired",
    "NothingChecked",
    "OrderedLock",
    "StaleSnapshot",
    "claim",
    "forwarded",
    "guard_sql",
    "inherit",
    "propagate",
]
