"""Which pools inherit a claim. It runs with and without the interpreter's options for lazy imports and for threads that inherit a context."""

import os
import unittest
from concurrent.futures import InterpreterPoolExecutor, ThreadPoolExecutor

import fencedlock
import fencedlock.psycopg
import psycopg

URL = f"postgresql://shop:shop@127.0.0.1:{os.environ['DATABASE_PORT']}/postgres"
CLAIM = "test/lease=1@worker"


def sent_claim() -> str:
    with psycopg.connect(URL, cursor_factory=fencedlock.psycopg.Cursor) as database:
        return database.execute("select coalesce(current_setting('fencedlock.claim', true), '')").fetchone()[0]


class Interpreters(InterpreterPoolExecutor):
    """An application's own subclass."""


class ThreadPool(unittest.TestCase):
    def test_a_task_has_the_claim_and_its_thread_does_not_keep_it(self) -> None:
        with ThreadPoolExecutor(1) as pool:
            with fencedlock.claim(CLAIM):
                self.assertEqual(pool.submit(sent_claim).result(), CLAIM)
            self.assertEqual(pool.submit(sent_claim).result(), "")


class InterpreterPool(unittest.TestCase):
    def test_it_works_but_does_not_count_as_inheriting(self) -> None:
        for kind in [InterpreterPoolExecutor, Interpreters]:
            with kind(1) as pool, fencedlock.claim(CLAIM):
                self.assertEqual(pool.submit(abs, -1).result(), 1)
                self.assertRaisesRegex(TypeError, "one interpreter", fencedlock.inherit, pool)


# The use of `inherit` would import its module, so that test runs last.
unittest.main(defaultTest=["ThreadPool", "InterpreterPool"])
