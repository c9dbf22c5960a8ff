"""Django and Alembic install the guard, as an ordinary role that may create databases. It runs under Django's test runner."""

import io
import os
import sys
import tempfile
import threading
import unittest
import uuid
from pathlib import Path

import django
import fencedlock.alembic
import fencedlock.sqlalchemy
import psycopg
import sqlalchemy
from alembic.migration import MigrationContext
from alembic.operations import Operations
from django.conf import settings
from django.core.management import call_command
from django.db import connection
from django.test import TestCase, TransactionTestCase
from django.test.runner import DiscoverRunner
from fencedlock import Fences, FencingError, LostOwnership
from fencedlock.django import fences

LOCK, PORT, ROLE = "shop/billing", os.environ["DATABASE_PORT"], f"owner_{uuid.uuid4().hex}"
MIGRATION = f"""
import fencedlock.django
from django.db import migrations


class Migration(migrations.Migration):
    operations = [migrations.RunSQL("create table invoices (n int)", "drop table invoices"), fencedlock.django.InstallGuard("{LOCK}")]
"""


def epoch_of_a_hold(database: Fences) -> int:
    with database.hold(LOCK, "epoch", threading.Lock()) as hold:
        return int(hold.claim.partition("=")[2].partition("@")[0])


def bill() -> None:
    with fences().hold(LOCK, 7, threading.Lock(), require_check=True):
        connection.cursor().execute("insert into invoices values (1)")


class InOneTransaction(TestCase):
    def test_a_test_may_hold_a_key_twice(self) -> None:
        bill()
        bill()
        with connection.cursor() as cursor:
            cursor.execute("select count(*) from invoices")
            self.assertEqual(cursor.fetchone(), (2,))


class Django(TransactionTestCase):
    databases = "__all__"

    def test_the_guard_refuses_a_former_owner(self) -> None:
        with self.assertRaisesRegex(LostOwnership, "does not own its key"), fences().hold(LOCK, 7, threading.Lock()):
            fences().revoke(LOCK, 7)
            connection.cursor().execute("insert into invoices values (1)")

    def test_a_transaction_of_the_application_may_not_hold_a_key_twice(self) -> None:
        with self.assertRaisesRegex(FencingError, "earlier hold of the same key"), django.db.transaction.atomic():
            bill()
            bill()

    def test_reversing_the_migration_keeps_the_epochs(self) -> None:
        before = epoch_of_a_hold(fences())
        for using in ["default", "embedded"]:
            call_command("migrate", "billing", "zero", database=using, verbosity=0)
            call_command("migrate", "billing", database=using, verbosity=0)
        self.assertGreater(epoch_of_a_hold(fences()), before)

    def test_sqlmigrate_prints_the_guard(self) -> None:
        self.assertIn(fencedlock.guard_sql(LOCK).strip(), call_command("sqlmigrate", "billing", "0001", stdout=io.StringIO()))


class Alembic(unittest.TestCase):
    def upgrade(self, **options: object) -> None:
        context = MigrationContext.configure(**options)
        with Operations.context(context), context.begin_transaction():
            fencedlock.alembic.install_guard(LOCK)

    def create_database(self) -> sqlalchemy.Engine:
        name = f"alembic_{uuid.uuid4().hex}"
        admin.execute(f"create database {name} owner {ROLE}")
        engine = sqlalchemy.create_engine(f"postgresql+psycopg://{ROLE}:secret@127.0.0.1:{PORT}/{name}")
        self.addCleanup(engine.dispose)
        return engine

    def test_an_upgrade_installs_the_guard_and_a_second_keeps_the_epochs(self) -> None:
        engine, epochs = self.create_database(), []
        for _ in range(2):
            with engine.connect() as database:
                self.upgrade(connection=database)
            epochs.append(epoch_of_a_hold(fencedlock.sqlalchemy.fences(engine)))
        self.assertLess(*epochs)

    def test_the_offline_script_installs_the_guard(self) -> None:
        engine, script = self.create_database(), io.StringIO()
        self.upgrade(dialect_name="postgresql", opts={"as_sql": True, "output_buffer": script})
        with psycopg.connect(engine.url.set(drivername="postgresql").render_as_string(hide_password=False), autocommit=True) as database:
            database.execute(script.getvalue())
        self.assertGreater(epoch_of_a_hold(fencedlock.sqlalchemy.fences(engine)), 0)

    def test_sqlite_gets_nothing_and_mysql_an_error(self) -> None:
        script = io.StringIO()
        self.upgrade(dialect_name="sqlite", opts={"as_sql": True, "output_buffer": script})
        self.assertEqual(script.getvalue(), "")
        self.assertRaisesRegex(FencingError, "install-for-tests", self.upgrade, dialect_name="mysql", opts={"as_sql": True, "output_buffer": script})


with tempfile.TemporaryDirectory() as project, psycopg.connect(f"postgresql://postgres:postgres@127.0.0.1:{PORT}/postgres", autocommit=True) as admin:
    admin.execute(f"create role {ROLE} login createdb password 'secret'")
    (folder := Path(project, "billing/migrations")).mkdir(parents=True)
    (folder / "__init__.py").touch()
    (folder / "0001_initial.py").write_text(MIGRATION)
    sys.path.append(project)

    postgres = {"ENGINE": "django.db.backends.postgresql", "NAME": ROLE, "HOST": "127.0.0.1", "PORT": PORT, "USER": ROLE, "PASSWORD": "secret"}
    databases = {"default": postgres, "embedded": {"ENGINE": "django.db.backends.sqlite3"}}
    settings.configure(INSTALLED_APPS=["fencedlock.django.Config", "billing"], DATABASES=databases)
    django.setup()
    # The runner finally drops its database, which fails if the library has kept a connection to it.
    sys.exit(DiscoverRunner(interactive=False).run_tests(["__main__"]))
