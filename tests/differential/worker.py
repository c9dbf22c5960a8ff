"""A worker's side of the SQL protocol. The unguarded database gets none of these statements."""

import hashlib
from contextlib import closing

from differential.compare import Outcome
from differential.guard import Guard
from differential.store import GUARDED, Connection, Store


class Worker:
    """Gets claims, and passes them to the guard."""

    def __init__(self, store: Store, guard: Guard) -> None:
        self._store, self._guard = store, guard
        self._taken: dict[Connection, str] = {}
        """The claim that MySQL's take has marked as fresh on a connection."""

    def acquire(self, connection: Connection, key: str, is_in_transaction: bool) -> str:
        """Acquires the Lease or takes a key, and returns the claim. A take needs another connection if this one has a transaction."""
        if not self._guard.setup.has_keys:
            return self._guard.acquire_lease()
        if not is_in_transaction:
            return self._take(connection, key)
        with closing(self._store.connect(GUARDED, "worker")) as other:
            return self._take(other, key)

    def pass_claim(self, connection: Connection, claim: str, is_in_transaction: bool) -> None:
        """Sets the claim before a transaction or a write, or removes it if it is empty."""
        if self._store.is_postgres:
            connection.require(f"set fencedlock.claim = '{claim}'")
        elif is_in_transaction or self._taken.get(connection) == claim:
            connection.require(f"set @fencedlock_claim = nullif('{claim}', '')")
        else:
            # Outside a transaction, the session has no snapshot that could be older than the claim.
            connection.require(f"set @fencedlock_claim = nullif('{claim}', ''), @fencedlock_fresh_claim = nullif('{claim}', '')")
            self._taken.pop(connection, None)

    def enter(self, connection: Connection, claim: str) -> Outcome:
        """Checks the open transaction. In PostgreSQL, the libraries call the lock's own function for a checked claim."""
        if self._store.is_postgres and claim.endswith("-checked"):
            function = f'fencedlock."lock:{hashlib.sha256(self._guard.lock.encode()).hexdigest()[:16]}:enter"'
            return connection.run(f"select set_config('fencedlock.claim', '{claim}', true), {function}('{claim}', false)")
        return connection.run(f"{'select' if self._store.is_postgres else 'call'} fencedlock.enter('{claim}')")

    def _take(self, connection: Connection, key: str) -> str:
        lock, take = self._guard.lock, "take_checked" if self._guard.setup.is_checked else "take_key"
        if not self._store.is_postgres:
            ticket = connection.value(f"call fencedlock.ticket('{lock}')")
            self._taken[connection] = str(connection.value(f"call fencedlock.{take}('{lock}', {ticket}, '{key}')"))
            return self._taken[connection]
        connection.require("begin isolation level read committed")
        ticket = connection.value(f"select fencedlock.ticket('{lock}')")
        claim = connection.value(f"select fencedlock.{take}('{lock}', {ticket}, '{key}')")
        connection.require("commit")
        return str(claim)
