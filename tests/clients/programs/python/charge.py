"""Charges one invoice under a Redis lock, for test_ledger.py. With the argument `twin`, it asks the provider instead of the ledger, and sends no key."""

import os
import sys
from contextlib import nullcontext
from datetime import timedelta
from urllib.request import Request, urlopen

import fencedlock.psycopg
import psycopg
import redis
from fencedlock.ledger import Confirmed


def ask(method: str, key: str | None = None) -> str:
    with urlopen(Request(os.environ["PROVIDER_URL"], headers={"Idempotency-Key": key} if key else {}, method=method), timeout=120) as response:
        return response.read().decode()


invoice = os.environ["INVOICE"]
lock = redis.Redis.from_url(os.environ["REDIS_URL"]).lock(invoice, timeout=600, blocking=False)
with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, cursor_factory=fencedlock.psycopg.Cursor) as connection:
    fences = fencedlock.psycopg.fences(lambda: nullcontext(connection))
    with fences.hold("test/payments", invoice, lock):
        if sys.argv[1:] != ["twin"]:
            ledger = fences.ledger(os.environ["SCHEMA"], os.environ["TABLE"])
            print(ledger.perform(invoice, lambda attempt: Confirmed(ask("POST", attempt.key)), key=f"charge-{invoice}", key_ttl=timedelta(hours=1)))
        elif ask("GET") == "0":
            ask("POST")
