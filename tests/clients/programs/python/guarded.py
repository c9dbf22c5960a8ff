"""What the programs that need a guard have in common. The servers are those of the scenarios."""

import contextvars
import os
import threading
import unittest
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from typing import Any

import fencedlock.mysql
import fencedlock.psycopg
import psycopg
import pymysql

LOCK = "test/report"
PORT, DATABASE, MYSQL_PORT = int(os.environ["DATABASE_PORT"]), os.environ["DATABASE"], int(os.environ["MYSQL_PORT"])
ADDRESS = f"shop:shop@127.0.0.1:{PORT}/{DATABASE}"
URL = f"postgresql://{ADDRESS}?sslmode=disable"
MYSQL_ADDRESS = f"shop@127.0.0.1:{MYSQL_PORT}/shop"
MYSQL_LOGIN = {"host": "127.0.0.1", "port": MYSQL_PORT, "user": "shop", "database": "shop"}
IS_CHECKED = DATABASE == "checked"
TAKE = "fencedlock.take_checked"


def on_another_thread[T](function: Callable[[], T]) -> T:
    """It inherits no hold."""
    with ThreadPoolExecutor(1) as threads:
        return contextvars.Context().run(threads.submit, function).result()


class Guarded(unittest.TestCase):
    """Each test has a key of its own."""

    is_mysql = False

    def setUp(self) -> None:
        self.key = uuid.uuid4().hex
        self.plain = self.enterContext(closing(self.connect(autocommit=True)))
        if self.is_mysql:
            self.fences = fencedlock.mysql.fences(lambda: fencedlock.mysql.install(self.connect()))
        else:
            self.fences = fencedlock.psycopg.fences(lambda: self.connect(cursor_factory=fencedlock.psycopg.Cursor))
        self.addCleanup(lambda: self.fences.close())

    def connect(self, **options: Any) -> Any:  # noqa: ANN401
        return pymysql.connect(**MYSQL_LOGIN | options, ssl_disabled=True) if self.is_mysql else psycopg.connect(URL, **options)

    def query(self, statement: str) -> list[tuple[Any, ...]]:
        with self.plain.cursor() as cursor:
            cursor.execute(statement)
            return list(cursor.fetchall()) if cursor.description else []

    def hold(self, key: str = "", **options: bool) -> fencedlock.Hold:
        return self.fences.hold(LOCK, self.key + key, threading.Lock(), **options)

    @contextmanager
    def lost_hold(self) -> Iterator[fencedlock.Hold]:
        """The block must let a successor take the key, and raise nothing itself."""
        with self.assertRaisesRegex(fencedlock.LostOwnership, "was lost before it ended"), self.hold() as hold:
            yield hold

    def take(self) -> str:
        """Takes the fence as a successor would."""
        verb = "call" if self.is_mysql else "select"
        ((ticket,),) = self.query(f"{verb} fencedlock.ticket('{LOCK}')")
        return self.query(f"{verb} {TAKE}('{LOCK}', {ticket}, '{self.key}')")[0][0]

    def insert(self, note: str) -> str:
        return f"insert into items (run, note) values ('{self.key}', '{note}')"

    def rows(self) -> list[tuple[str, str]]:
        return self.query(f"select note, claim from items where run = '{self.key}' order by id")
