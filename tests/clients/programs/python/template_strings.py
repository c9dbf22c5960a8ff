"""A template string of psycopg 3 follows the same rules as the SQL text that it stands for."""

import unittest
from contextlib import closing

import fencedlock.psycopg
from fencedlock import FencingError, LostOwnership
from guarded import Guarded
from psycopg import sql


class Templates(Guarded):
    def setUp(self) -> None:
        super().setUp()
        self.database = self.enterContext(closing(self.connect(autocommit=True, cursor_factory=fencedlock.psycopg.Cursor)))

    def test_it_cannot_end_its_transaction(self) -> None:
        note, nested, composed = "unchecked", t"commit", sql.SQL("commit")
        write = t"insert into items (run, note) values ({self.key:l}, {note:l})"
        with self.hold():
            for start in [t"commit", t"{nested:q}", t"{composed:q}"]:
                self.assertRaisesRegex(FencingError, "transaction API", self.database.execute, start + t"; " + write)
        self.assertEqual(self.rows(), [])

    def test_a_rollback_to_a_savepoint_repeats_the_check(self) -> None:
        name = "early"
        with self.lost_hold(), self.assertRaisesRegex(LostOwnership, "does not own"), self.database.transaction():
            self.database.execute(t"savepoint {name:i}")
            self.database.execute(self.insert("undone"))
            self.database.execute(t"rollback to {name:i}")
            self.take()
            self.database.execute(self.insert("stale"))
        self.assertEqual(self.rows(), [])

    def test_its_values_are_not_taken_for_sql(self) -> None:
        note = "'; commit; select 1"
        write = t"insert into items (run, note) values ({self.key}, {note})"
        with self.lost_hold() as hold:
            self.database.execute(write)
            self.take()
            self.assertRaises(LostOwnership, self.database.execute, write)
        self.assertEqual(self.rows(), [(note, hold.claim)])


unittest.main()
