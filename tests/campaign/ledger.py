"""Operations at a receiver that refuses nobody, each written down before it is made: docs/operation-ledger.md."""

import json

import psycopg

from campaign.kube import Object
from campaign.postgres_client import connect
from campaign.writers import Failed, Owner, Stale, claim

TABLE = "operations"


def declaration(lock: str) -> Object:
    """The boundary that the ledger belongs to. It is declared to nobody: what is looked at is the ledger."""
    ledger = {"connection": {"secretKeyRef": {"name": "servers", "key": "postgres"}}, "schema": "public", "table": TABLE}
    spec = {"lockRef": {"name": lock}, "type": "External", "external": {"receiver": "the campaign", "ledger": ledger}}
    return {"kind": "WriteBoundary", "apiVersion": "fencedlock.dev/v1alpha1", "metadata": {"name": "receiver"}, "spec": spec}


def prepare(admin: psycopg.Connection, printed: str) -> None:
    """Makes the ledger from what `fencedlock ledger print` says, as the tables' owner."""
    admin.execute("grant create on schema public to ledger_owner; set role ledger_owner")
    admin.execute(printed.encode())
    admin.execute("reset role")


class Ledger:
    """One owner's connection. Work items are numbers, the same for every owner."""

    def __init__(self, url: str, lock: str, owner: Owner | None) -> None:
        try:
            self._database = connect(url, options=claim(lock, owner))
        except psycopg.Error as error:
            raise Failed(str(error)) from error

    def _ask(self, query: str, *values: object) -> list[tuple[str, ...]]:
        try:
            found = self._database.execute(query.encode(), values)
            return found.fetchall() if found.description else []
        except psycopg.Error as error:
            if error.sqlstate in ("FL001", "FL002"):
                raise Stale from error
            raise Failed(f"{error.sqlstate}: {error}") from error

    def open(self) -> list[int]:
        """What there is to do: the last item that somebody began, and the next one."""
        count = int(self._ask(f"select count(*) from {TABLE}")[0][0])
        return [item for item in (count, count + 1) if item]

    def begin(self, item: int) -> bool:
        """Whether this owner has to send the item. By then it is written down that it does."""
        verdict, attempt, *_ = self._ask(f"select * from {TABLE}_begin(%s, null, null, %s)", str(item), json.dumps({"item": item}))[0]
        if verdict != "send":
            return False
        self._ask(f"select {TABLE}_sent(%s, %s)", str(item), attempt)
        return True

    def end(self, item: int) -> None:
        """The receiver has done it."""
        self._ask(f"select {TABLE}_ended(%s, 1, 'confirmed', 'done')", str(item))

    def states(self) -> dict[str, str]:
        """Every item, and what the ledger knows of it."""
        return {item: state for item, state in self._ask(f"select work_item, state from {TABLE}")}

    def close(self) -> None:
        self._database.close()
