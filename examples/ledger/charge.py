"""A payment that is recorded before it is made: the operation ledger of fencedlock, from Python.

    pip install 'psycopg[binary]'
    fencedlock run --lock payments -- python charge.py invoice-17 4200

`fencedlock run` sets the claim of the lock's owner in PGOPTIONS; libpq, and so psycopg, carries it. Run again after a crash, the same
command finds out what may be done: nothing is sent twice without a key that the provider remembers.

LEDGER names the ledger's table, DATABASE_URL its database, PROVIDER the provider, which answers a charge that it has made with its name:
{"charge": "ch_42"}. Ends with 0 when the charge is made, 3 when this process
does not own the lock any more, 4 when somebody has to find out what became of an attempt (`fencedlock ledger list`), 5 when the provider
said that nothing was charged.
"""

import http.client
import json
import os
import sys
import time
import urllib.error
import urllib.request
from typing import Any

import psycopg
from psycopg import sql

LEDGER = os.environ.get("LEDGER", "payment_operations")
PROVIDER = os.environ.get("PROVIDER", "https://payments.example/charges")


def step(connection: psycopg.Connection, function: str, *arguments: object) -> Any:
    """One step of the ledger, committed. Nothing may be sent before the step that says so has returned."""
    call = sql.SQL("select * from {}({})").format(
        sql.Identifier(f"{LEDGER}_{function}"), sql.SQL(", ").join(sql.Placeholder() * len(arguments))
    )
    deadline = time.monotonic() + 15
    while True:
        try:
            with connection.transaction():
                return connection.execute(call, arguments).fetchone()
        except psycopg.errors.SerializationFailure:
            # The database has restarted, and the operator has not readmitted this owner yet.
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)


class Unredirected(urllib.request.HTTPRedirectHandler):
    """A POST that is redirected arrives as a GET, and its answer says nothing of a charge."""

    def redirect_request(self, *_: Any) -> None:
        return None


def names_a_charge(status: int, said: str) -> bool:
    """Whether an answer says that the charge is made. A 202 says that it may be later, and an error can come with a 200 as well."""
    try:
        answer = json.loads(said)
    except ValueError:
        return False
    return status in (200, 201) and isinstance(answer, dict) and bool(answer.get("charge")) and not answer.get("error")


def send(key: str, request: dict[str, str | int]) -> tuple[str, str]:
    """Asks the provider: what came of it, and what it said. Only an answer that says so is a success or a failure."""
    asked = urllib.request.Request(PROVIDER, json.dumps(request).encode(), {"Idempotency-Key": key, "Content-Type": "application/json"})
    try:
        with urllib.request.build_opener(Unredirected).open(asked, timeout=30) as answer:
            said = answer.read().decode(errors="replace")
            return ("confirmed", said) if names_a_charge(answer.status, said) else ("unknown", f"{answer.status} {said}")
    except urllib.error.HTTPError as refusal:
        # 402 says that nothing was charged. Anything else does not say what happened.
        return ("failed" if refusal.code == 402 else "unknown"), f"{refusal.code} {refusal.reason}"
    except (OSError, http.client.HTTPException) as broken:
        return "unknown", str(broken)


def charge(connection: psycopg.Connection, invoice: str, cents: int) -> int:
    # The key names the work, and not the owner: the next owner has to use the same.
    key = f"charge-{invoice}"
    request: dict[str, str | int] = {"invoice": invoice, "cents": cents}
    verdict, attempt, key, answer = step(connection, "begin", invoice, key, "24 hours", json.dumps(request))
    if verdict == "done":
        print(f"{invoice} was charged before: {answer}")
        return 0
    if verdict == "unsettled":
        try:
            step(connection, "resent", invoice, attempt)
        except psycopg.Error as error:
            if error.sqlstate != "FL003":
                raise
            print(f"{invoice}: {error.diag.message_primary}", file=sys.stderr)
            return 4
    else:
        step(connection, "sent", invoice, attempt)
    outcome, said = send(key, request)
    if verdict == "unsettled" and outcome == "failed":
        outcome = "unknown"  # A refusal of the repeated request says nothing of the first one.
    step(connection, "ended", invoice, attempt, outcome, said)
    print(f"{invoice}: {outcome}: {said}")
    return {"confirmed": 0, "unknown": 4, "failed": 5}[outcome]


if __name__ == "__main__":
    with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as database:
        try:
            sys.exit(charge(database, sys.argv[1], int(sys.argv[2])))
        except psycopg.Error as error:
            if error.sqlstate not in ("FL001", "FL002"):
                raise
            print(error.diag.message_primary, file=sys.stderr)
            sys.exit(3)
