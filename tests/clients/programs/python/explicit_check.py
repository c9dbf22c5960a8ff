"""`check` with connections that the library does not see."""

import asyncio
import unittest
from contextlib import closing, nullcontext

import aiomysql
import asyncpg
import fencedlock.mysql
import fencedlock.psycopg
import pg8000.dbapi
import pymysql
from fencedlock import FencingError, LostOwnership, StaleSnapshot
from fencedlock.testing import lose_ownership
from guarded import DATABASE, IS_CHECKED, LOCK, MYSQL_LOGIN, PORT, URL, Guarded, on_another_thread


class Check(Guarded):
    def setUp(self) -> None:
        super().setUp()
        database = self.connect() if self.is_mysql else pg8000.dbapi.connect("shop", "127.0.0.1", DATABASE, PORT, "shop")
        self.database = self.enterContext(closing(database))
        self.execute = self.database.cursor().execute

    def test_only_the_owner_writes_and_no_claim_stays(self) -> None:
        with self.assertRaisesRegex(LostOwnership, "before it ended"), self.hold(require_check=True) as hold:
            self.assertEqual(on_another_thread(lambda: hold.check(self.execute, lambda: (self.execute(self.insert("owner")), "result")[1])), "result")
            self.database.commit()
            self.take()
            self.assertRaises(LostOwnership, hold.check, self.execute, lambda: self.execute(self.insert("stale")))
            self.database.rollback()
        self.execute(self.insert("web"))
        self.database.commit()
        self.assertEqual(self.rows(), [("owner", hold.claim), ("web", "")])

    def test_the_stale_write_lands_without_it(self) -> None:
        """The defect twin."""
        with self.assertLogs("fencedlock") as log, self.lost_hold():
            self.take()
            self.execute(self.insert("stale"))
            self.database.commit()
        self.assertEqual(self.rows(), [("stale", "")])
        self.assertIn("no statement was checked", log.output[0])

    def test_the_check_of_another_hold_does_not_remove_the_claim(self) -> None:
        def work() -> None:
            second.check(self.execute, lambda: self.execute(self.insert("both")))
            self.execute(self.insert("first"))

        self.execute("set session transaction isolation level read committed")
        self.database.commit()
        with self.hold() as first, self.hold("other") as second:
            first.check(self.execute, lambda: None)
            self.database.commit()
        first.check(self.execute, work)
        self.database.commit()
        self.assertEqual([first.claim in claims.split() for _, claims in self.rows()], [True, True])

    def test_autocommit_mode_is_rejected(self) -> None:
        with self.assertRaisesRegex(FencingError, "needs an open transaction"), self.hold() as hold:
            hold.check(self.plain.cursor().execute, lambda: self.query(self.insert("unchecked")))
        self.assertEqual(self.rows(), [])

    def test_a_commit_in_the_work_is_reported(self) -> None:
        with self.hold() as hold, self.assertRaisesRegex(FencingError, "ended inside check") if IS_CHECKED or not self.is_mysql else nullcontext():
            hold.check(self.execute, self.database.commit)

    def test_a_simulated_loss_is_raised(self) -> None:
        with lose_ownership(LOCK), self.assertRaises(LostOwnership), self.hold() as hold:
            hold.check(self.execute, self.fail)


class CheckOnMySql(Check):
    is_mysql = True
    # The warning is logged once per process.
    test_the_stale_write_lands_without_it = None

    def test_a_refusal_that_is_caught_lets_nothing_commit(self) -> None:
        with self.lost_hold() as hold:
            self.take()
            self.execute(f"insert into unguarded (run) values ('{self.key}')")
            self.assertRaises(LostOwnership, hold.check, self.execute, lambda: self.execute(self.insert("stale")))
            self.assertRaisesRegex(pymysql.Error, "READ ONLY", self.execute, self.insert("later"))
            self.database.commit()
        self.execute(self.insert("web"))
        self.database.commit()
        self.assertEqual((self.query(f"select 1 from unguarded where run = '{self.key}'"), self.rows()), ([], [("web", "")]))

    def test_a_snapshot_from_before_the_take_is_refused(self) -> None:
        for level, expectation in [("repeatable read", self.assertRaises(StaleSnapshot)), ("read committed", nullcontext())]:
            self.execute(f"set session transaction isolation level {level}")
            self.execute("select count(*) from unguarded")
            with expectation, self.hold() as hold:
                hold.check(self.execute, lambda level=level: self.execute(self.insert(level)))
            self.database.commit()
        self.assertEqual(self.rows(), [("read committed", hold.claim)])

    def test_a_takeover_after_the_snapshot_is_no_stale_snapshot(self) -> None:
        with self.lost_hold() as hold:
            hold.check(self.execute, lambda: None)
            self.database.commit()
            self.execute("select count(*) from unguarded")
            self.take()
            with self.assertRaises(LostOwnership) as raised:
                hold.check(self.execute, lambda: self.execute(self.insert("stale")))
        self.assertIs(type(raised.exception), LostOwnership)

    def test_it_may_follow_a_check_or_a_statement_that_the_library_has_seen(self) -> None:
        fenced = self.enterContext(closing(fencedlock.mysql.install(self.connect())))
        with self.hold() as hold:
            hold.check(self.execute, lambda: self.execute("select count(*) from unguarded"))
            fenced.cursor().execute(self.insert("seen"))
            for database in [self.database, fenced]:
                execute = database.cursor().execute
                hold.check(execute, lambda execute=execute: execute(self.insert("checked")))
                database.commit()
        self.assertEqual([note for note, _ in self.rows()], ["seen", "checked", "checked"])

    if IS_CHECKED:

        def test_work_that_ends_the_transaction_is_reported(self) -> None:
            with self.hold() as hold:
                for work in [self.database.commit, lambda: self.execute("drop table if exists missing")]:
                    self.assertRaisesRegex(FencingError, "ended inside check", hold.check, self.execute, work)
                    self.database.rollback()
            self.execute(self.insert("web"))
            self.database.commit()
            self.assertEqual(self.rows(), [("web", "")])

    def test_only_triggers_need_the_work(self) -> None:
        with self.assertRaisesRegex(FencingError, "not from the owner" if IS_CHECKED else "second argument"), self.hold() as hold:
            hold.check(self.execute)
            self.execute(self.insert("owner"))
            self.database.commit()
            self.take()
            hold.check(self.execute)
        self.assertEqual(self.rows(), [("owner", "")] if IS_CHECKED else [])


class WithoutWork(Guarded, unittest.IsolatedAsyncioTestCase):
    async def test_the_rest_of_the_transaction_is_checked(self) -> None:
        database = await asyncpg.connect(URL)
        self.addAsyncCleanup(database.close)
        with self.assertRaises(LostOwnership):
            async with self.hold() as hold:
                for note in ["owner", "stale"]:
                    async with database.transaction():
                        await hold.acheck(database.execute)
                        await database.execute(self.insert(note))
                    self.take()
        self.assertEqual(self.rows(), [("owner", hold.claim)])

    def test_fencing_off_sends_nothing(self) -> None:
        fences = fencedlock.psycopg.fences(lambda: self.connect(cursor_factory=fencedlock.psycopg.Cursor), fencing="off")
        with fences.hold("test/none", "", nullcontext()) as hold:
            self.assertEqual(hold.check(self.fail, lambda: "result"), "result")


class CheckWithAiomysql(Guarded, unittest.IsolatedAsyncioTestCase):
    is_mysql = True

    async def test_a_take_lets_the_event_loop_end_the_transaction_that_it_waits_for(self) -> None:
        fences = fencedlock.mysql.async_fences(lambda: fencedlock.mysql.install(self.connect()))
        login = dict(MYSQL_LOGIN)
        database = await aiomysql.connect(db=login.pop("database"), **login)
        self.addCleanup(database.close)
        execute = (await database.cursor()).execute

        async def hold_once() -> fencedlock.Hold:
            async with fences.hold(LOCK, self.key, nullcontext()) as hold:
                return hold

        former = await hold_once()
        await former.acheck(execute, lambda: execute(self.insert("owner")))
        take = asyncio.create_task(hold_once())
        while not self.query("show global status where variable_name = 'Innodb_row_lock_current_waits' and value > 0"):
            await asyncio.wait([take], timeout=0.01)
            self.assertFalse(take.done())
        await database.commit()
        await take
        with self.assertRaises(LostOwnership):
            await former.acheck(execute, lambda: execute(self.insert("stale")))
        await database.commit()
        self.assertEqual(self.rows(), [("owner", former.claim)])


unittest.main()
