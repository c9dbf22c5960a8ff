"""The drivers' own features on a guard without triggers."""

# The drivers have no common type.
# ruff: noqa: ANN401

import itertools
import unittest
from contextlib import closing, nullcontext
from typing import Any

import fencedlock.mysql
import fencedlock.psycopg
import fencedlock.psycopg2
import MySQLdb
import psycopg
import psycopg2
import pymysql
from fencedlock import FencingError, LostOwnership, NothingChecked, StaleSnapshot
from guarded import MYSQL_LOGIN, URL, Guarded


class Postgres(Guarded):
    def setUp(self) -> None:
        super().setUp()
        self.database = self.enterContext(closing(self.connect(autocommit=True, cursor_factory=fencedlock.psycopg.Cursor)))

    def test_a_database_without_a_guard_works_and_is_reported(self) -> None:
        other = self.enterContext(closing(psycopg.connect(URL, dbname="postgres", cursor_factory=fencedlock.psycopg.Cursor)))
        with self.assertLogs("fencedlock") as log, self.assertRaises(NothingChecked), self.hold(require_check=True):
            self.assertEqual([other.execute("select 1").fetchone() for _ in range(2)], [(1,)] * 2)
        self.assertEqual(other.execute("select 1").fetchone(), (1,))
        self.assertIn("finds no guard", *log.output)

    def test_a_hold_that_has_only_locked_a_table_checks_the_rest_of_its_transaction(self) -> None:
        with self.assertRaises(LostOwnership), self.database.transaction():
            with self.hold():
                self.database.execute("lock table items in row share mode")
            self.take()
            self.database.execute(self.insert("stale"))

    def test_a_savepoint_of_the_driver_does_not_end_the_check(self) -> None:
        with self.assertRaises(LostOwnership), self.database.transaction():
            with self.database.transaction(force_rollback=True), self.hold():
                self.database.execute(self.insert("undone"))
            self.take()
            self.database.execute(self.insert("stale"))

    def test_several_statements_after_the_hold_do_not_escape_the_check(self) -> None:
        lock = "lock table items in row share mode"
        late = [lock, "set transaction read write", "begin", "savepoint own; rollback to own", f"{lock}; {self.insert('stale')}; commit"]
        for start in ["set local work_mem = '1MB'", "savepoint late", "rollback to early", "savepoint late; rollback to savepoint early", *late]:
            with self.assertRaisesRegex(FencingError, "transaction API" if "early" in start else "FL002|own"), self.database.transaction():
                self.database.execute("savepoint early")
                with self.hold():
                    self.database.execute(self.insert("undone"))
                self.database.execute("rollback to early")
                self.take()
                self.database.execute(f"{start}; {self.insert('stale')}")
        with self.database.transaction():
            self.database.execute(f"savepoint own; rollback to own; {self.insert('web')}")
        self.assertEqual(self.rows(), [("web", "")])

    def test_psycopg2_gets_a_transaction_after_text_has_ended_its_own(self) -> None:
        database = self.enterContext(closing(psycopg2.connect(URL, connection_factory=fencedlock.psycopg2.Connection)))
        with self.hold() as hold, database.cursor() as cursor:
            cursor.execute("select 1; end")
            cursor.execute(self.insert("held"))
            self.assertEqual(self.rows(), [])
            database.commit()
        self.assertEqual(self.rows(), [("held", hold.claim)])

    def test_the_next_transaction_may_set_its_isolation_level(self) -> None:
        with self.hold():
            self.database.execute("select 1")
        with self.database.transaction():
            self.database.execute("set transaction isolation level serializable; select 1")
            self.database.execute(self.insert("web"))
        self.assertEqual(self.rows(), [("web", "")])

    def test_end_in_the_middle_is_rejected(self) -> None:
        with self.assertRaisesRegex(FencingError, "transaction API"), self.hold():
            self.database.execute(f"select 1; end; {self.insert('unchecked')}")

    def test_a_repeated_statement_cannot_end_its_transaction(self) -> None:
        other = self.enterContext(closing(psycopg2.connect(URL, connection_factory=fencedlock.psycopg2.Connection)))
        with self.hold():
            for database, ending in itertools.product([self.database, other], ["end", "commit and chain"]):
                self.assertRaisesRegex(FencingError, "transaction API", database.cursor().executemany, f"{self.insert('row')}; {ending}", [(), ()])
            other.cursor().executemany(f"{self.insert('row')};", [(), ()])
            other.commit()
        self.assertEqual(len(self.rows()), 2)

    def test_a_statement_that_travels_with_its_check_has_the_drivers_results(self) -> None:
        def results(connection: Any) -> list[object]:
            cursor, seen = connection.cursor(), []
            for statement, values in [("select %s::int, '100%%'", [7]), (b"select '100%'", None), ("select 1 / %s", [0]), ("select %s", [object()])]:
                try:
                    cursor.execute(statement, values)
                    seen.append((cursor.rowcount, cursor.statusmessage, getattr(cursor, "query", None), cursor.fetchall()))
                except Exception as error:
                    seen.append(type(error))
            return seen

        other = self.enterContext(closing(psycopg2.connect(URL, connection_factory=fencedlock.psycopg2.Connection)))
        other.autocommit = True
        expected = [results(self.database), results(other)]
        with self.hold(require_check=True):
            self.assertEqual([results(self.database), results(other)], expected)
            self.assertEqual(self.database.execute("select %s::int", [7], binary=True, prepare=True).fetchall(), [(7,)])

    def test_a_statement_that_the_driver_rejects_does_not_count_as_checked(self) -> None:
        for database in [self.connect(cursor_factory=fencedlock.psycopg.Cursor), psycopg2.connect(URL, connection_factory=fencedlock.psycopg2.Connection)]:
            with closing(database), self.lost_hold():
                database.cursor().execute("select 1")
                self.assertRaisesRegex(Exception, "adapt", database.cursor().execute, "insert into items (note) values (%s)", [object()])
                self.take()
                self.assertRaises(LostOwnership, database.cursor().execute, self.insert("stale"))

    def test_only_a_rollback_of_the_driver_repeats_the_check(self) -> None:
        calls = "select coalesce(sum(calls), 0) from pg_stat_xact_user_functions where funcname like 'lock:%:enter'"
        admin = self.enterContext(closing(psycopg.connect(URL, user="postgres", password="postgres", cursor_factory=fencedlock.psycopg.Cursor)))
        admin.execute("set track_functions = 'all'")
        with self.hold():
            with admin.transaction(force_rollback=True):
                admin.execute(self.insert("undone"))
            for _ in range(3):
                admin.execute(self.insert("kept"))
            self.assertEqual(admin.execute(calls).fetchone(), (2,))


class PyMySql(Guarded):
    is_mysql = True
    driver: Any = pymysql

    def open(self, **options: object) -> Any:
        flags = {"client_flag": pymysql.constants.CLIENT.MULTI_STATEMENTS, "ssl_disabled": True} if self.driver is pymysql else {}
        return self.enterContext(closing(self.driver.connect(**MYSQL_LOGIN | flags | options)))

    def setUp(self) -> None:
        super().setUp()
        self.database = fencedlock.mysql.install(self.open(autocommit=True))
        self.execute = self.database.cursor().execute

    def test_results_in_autocommit_mode_are_those_of_the_driver(self) -> None:
        def results(connection: Any, statement: str) -> list[object]:
            with connection.cursor() as cursor:
                seen: list[object] = [cursor.execute(statement)]
                while len(seen) == 1 or cursor.nextset():
                    seen.append((cursor.rowcount, cursor.warning_count, cursor.description or bool(cursor.lastrowid), list(cursor.fetchall())))
                return seen

        statements = [self.insert("one"), "select 1 / 0", "show warnings", f"call add_item_between_results('{self.key}')", f"{self.insert('two')}; select 2"]
        plain = self.open(autocommit=True)
        # MySQL's COMMIT clears the list of warnings. Their number is still compared.
        if "MariaDB" not in plain.get_server_info():
            statements.remove("show warnings")
        expected = [results(plain, statement) for statement in statements]
        with self.hold(allow_procedures=True) as hold:
            self.assertEqual([results(self.database, statement) for statement in statements], expected)
        self.assertEqual([claim for _, claim in self.rows()], [""] * 3 + [hold.claim] * 3)

    def test_a_statement_commits_although_its_results_are_not_read(self) -> None:
        with self.hold(allow_procedures=True):
            for count, next_call in enumerate([self.database.ping, self.database.commit, lambda: self.execute("select 1")], 1):
                self.execute(f"call add_item_between_results('{self.key}')")
                self.assertEqual(len(self.rows()), count)
                next_call()

    def test_a_statement_in_autocommit_mode_keeps_the_settings_for_the_next_transaction(self) -> None:
        with self.hold():
            self.execute(self.insert("first"))
            self.execute("set transaction read only")
            self.assertRaisesRegex(self.driver.Error, "READ ONLY", self.execute, self.insert("rejected"))
            self.execute(self.insert("second"))
        self.assertEqual([note for note, _ in self.rows()], ["first", "second"])

    def test_an_unbuffered_cursor(self) -> None:
        with self.hold(), self.database.cursor(self.driver.cursors.SSCursor) as cursor:
            if self.driver is pymysql:
                self.assertRaisesRegex(FencingError, "begin a transaction", cursor.execute, "select 1")
                self.database.begin()
            cursor.execute("select 1 union select 2")
            self.assertEqual(list(cursor.fetchall()), [(1,), (2,)])

    def test_the_statement_after_a_deadlock_in_a_streamed_result_is_checked(self) -> None:
        table, rival = f"rows_{self.key}", self.open().cursor()
        self.query(f"create table {table} (id int primary key, padding mediumtext)")
        # The first row fills the server's buffer, so the client gets it before the statement waits.
        self.query(f"insert into {table} values (1, repeat('x', 100000)), (2, repeat('x', 100000)), (3, '')")
        # The server rolls back the transaction that has written less.
        rival.executemany(f"insert into {table} values (%s, '')", [(number,) for number in range(10, 30)])
        rival.execute(f"update {table} set padding = 'locked' where id = 3")
        with self.lost_hold(), self.database.cursor(self.driver.cursors.SSCursor) as cursor:
            self.database.begin()
            cursor.execute(f"select * from {table} order by id for update")
            rival.execute(f"update {table} set padding = 'deadlock' where id = 1")
            self.assertRaisesRegex(self.driver.Error, "Deadlock", cursor.fetchall)
            self.take()
            self.assertRaises(LostOwnership, self.execute, self.insert("stale"))

    def test_text_after_the_hold_cannot_continue_after_a_rollback_to_a_savepoint(self) -> None:
        self.database.begin()
        self.execute("savepoint early")
        with self.hold():
            self.execute(self.insert("held"))
        self.assertRaisesRegex(FencingError, "transaction API", self.execute, f"rollback to early; {self.insert('unchecked')}")

    def test_the_statement_after_a_procedure_that_commits_is_checked(self) -> None:
        self.query(f"create procedure commit_{self.key}() commit")
        for begin in [self.database.begin, lambda: self.database.autocommit(False)]:
            with self.assertRaisesRegex(LostOwnership, "before it ended"), self.hold(allow_procedures=True):
                begin()
                self.execute(f"call commit_{self.key}()")
                self.take()
                self.assertRaises(LostOwnership, self.execute, self.insert("stale"))
                self.database.rollback()

    def test_a_transaction_that_began_unseen_is_not_committed(self) -> None:
        self.execute("set session transaction isolation level read committed")
        self.execute("/* unseen */ begin")
        self.execute(self.insert("before"))
        with self.hold():
            self.execute(self.insert("held"))
        self.database.rollback()
        self.assertEqual(self.rows(), [])

    def test_the_isolation_level_of_one_transaction_counts(self) -> None:
        cases = [("repeatable read", "read committed", nullcontext()), ("read committed", "serializable", self.assertRaises(StaleSnapshot))]
        for session, own, expectation in cases:
            self.execute(f"set session transaction isolation level {session}")
            self.execute(f"set transaction isolation level {own}")
            self.database.begin()
            self.execute("select 1")
            with expectation, self.hold():
                self.execute(self.insert("held"))
            self.database.rollback()

    def test_ddl_is_rejected_wherever_it_hides(self) -> None:
        with self.hold():
            for statement in ["/*!50001 drop table missing */", "# a\nDROP\ttable missing", "set autocommit = 1; select 1", "rollback to s; select 1"]:
                self.assertRaisesRegex(FencingError, "outside the hold", self.execute, statement)
            self.execute("set sql_mode = 'NO_BACKSLASH_ESCAPES'")
            self.assertRaisesRegex(FencingError, "outside the hold", self.execute, r"select '\'; drop table missing; select '\'")

    def test_a_procedure_is_rejected_wherever_it_hides(self) -> None:
        call = f"call add_item('{self.key}', 'called')"
        with self.hold():
            for statement in [call, f"/* tag */ {call.upper()}", f"select 1; {call}"]:
                self.assertRaisesRegex(FencingError, "allow_procedures", self.execute, statement)
            self.assertRaisesRegex(FencingError, "allow_procedures", self.database.cursor().callproc, "add_item", [self.key, "called"])
        self.execute(call)
        self.assertEqual(self.rows(), [("called", "")])

    def test_a_user_who_finds_no_guard_works_as_before(self) -> None:
        other = fencedlock.mysql.install(self.open(user="stranger", database="stranger", autocommit=True))
        with self.assertRaises(NothingChecked), self.hold(require_check=True):
            other.cursor().execute(f"create table t{self.key} (n int)")


class MySqlClient(PyMySql):
    driver = MySQLdb


# The warning is logged once per process, so the test that expects it runs first.
unittest.main(defaultTest=["Postgres", "PyMySql", "MySqlClient"])
