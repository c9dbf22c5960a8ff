"""Finds two transactions that each have written under the key that the other one wants (docs/development/design.md, The rule of a hold)."""

import hashlib
from collections.abc import Sequence

from . import _claims, _sql

CROSSED = "two transactions have written under keys of {} in opposite orders: roll back and retry, or give each key its own transaction"
OPPOSITE = "transactions write under keys of {} in opposite orders: sort the keys, or give each key its own transaction"

# A transaction may have written under thousands of keys. Only its last ones count.
_MAX_EARLIER_KEYS = 16
_MAX_REMEMBERED = 10_000

LockAndKey = tuple[str, str]
_orders: set[tuple[LockAndKey, LockAndKey]] = set()


def pairs(earlier: Sequence[_claims.Scope], wanted: LockAndKey) -> str:
    """The names of the database's locks that a take must get first, with commas. They are the same for both orders, and in all libraries."""
    locked = [scope.lock_and_key for scope in earlier if scope.lock_and_key and _sql.checked(scope.claim)]
    return ",".join(_name(key, wanted) for key in locked[-_MAX_EARLIER_KEYS:])


def _name(*keys: LockAndKey) -> str:
    digests = sorted(hashlib.sha256(f"{name}={key}".encode()).hexdigest()[:24] for name, key in keys)
    return "fencedlock " + "".join(digests)


def reverses_an_order(earlier: Sequence[_claims.Scope], wanted: Sequence[LockAndKey]) -> bool:
    """Remembers the order of these keys, and tells whether this process has used the opposite one."""
    keys = [scope.lock_and_key for scope in earlier[-_MAX_EARLIER_KEYS:] if scope.lock_and_key]
    orders = [(first, second) for first in keys for second in wanted if first != second]
    if len(_orders) > _MAX_REMEMBERED:
        _orders.clear()
    _orders.update(orders)
    return any((second, first) in _orders for first, second in orders)
