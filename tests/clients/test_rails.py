"""A Rails application with the built gem in its Gemfile. Its own tests, in workers/ruby/app/test, cover what is particular to Active Record."""

import os
import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
from languages.ruby import gem_path
from libraries import RELEASE, WORKERS
from servers import ROOT, TIMEOUT, MySql, Postgres, boundary, remove_guard, run
from session import LOCK_BEGIN, LOCK_TICKET, REPORT, newer

RailsTest = Callable[..., None]
FILES = {"triggers": "fenced check ending threads connections", "checked": "fenced check ending threads connections checked"}


def mysql_url(mysql: MySql, user: str = "shop") -> str:
    return f"mysql2://{user}@127.0.0.1:{mysql.port}/{user}?encoding=utf8mb4"


@pytest.fixture
def application(tmp_path: Path) -> Path:
    return shutil.copytree(WORKERS / "ruby/app", tmp_path / "app")


def environment_for(directory: Path, **variables: str) -> dict[str, str]:
    inherited = {variable: value for variable, value in os.environ.items() if variable not in ("FENCEDLOCK_FENCING", "DATABASE_URL")}
    return inherited | {"GEM_PATH": gem_path(directory)} | variables


@pytest.fixture
def rails_test(directory: Path, application: Path, guard: str) -> RailsTest:
    if RELEASE:
        # The last release's tests also run its recipe, of which users may have a copy.
        (application / "fence.rb").write_text(run("git", "show", f"{RELEASE}:examples/recipes/fence.rb", cwd=ROOT))

    def run_files(names: str, rails_env: str, url: str, unguarded_url: str = "") -> None:
        environment = environment_for(directory, RAILS_ENV=rails_env, SHOP_URL=url, UNGUARDED_URL=unguarded_url, GUARD=guard)
        files = [f"-r./test/{name}_test" for name in names.split() if not RELEASE or (application / f"test/{name}_test.rb").exists()]
        output = run("ruby", *files, "-e", "", cwd=application, env=environment, timeout=5 * TIMEOUT)
        assert re.search(r"^[1-9]\d* runs, .* 0 failures, 0 errors, 0 skips$", output, re.MULTILINE), output

    return run_files


@pytest.mark.parametrize("guard", FILES)
def test_rails_on_postgres(rails_test: RailsTest, postgres: Postgres, guard: str, request: pytest.FixtureRequest) -> None:
    database = request.getfixturevalue("checked_database" if guard == "checked" else "database")
    rails_test(FILES[guard], "production", postgres.url(database.info.dbname), postgres.url("postgres"))


@pytest.mark.parametrize("guard", FILES)
def test_rails_on_mysql(rails_test: RailsTest, guard: str, request: pytest.FixtureRequest) -> None:
    mysql = request.getfixturevalue("checked_mysql" if guard == "checked" else "mysql")
    rails_test(FILES[guard], "production", mysql_url(mysql), mysql_url(mysql, "stranger"))


def test_rails_with_fencing_off_on_sqlite(rails_test: RailsTest, tmp_path: Path) -> None:
    rails_test("off", "test", f"sqlite3:{tmp_path}/shop.sqlite3")


@newer("do not report a removed guard")
def test_rails_after_the_guard_was_removed(rails_test: RailsTest, postgres: Postgres) -> None:
    postgres.create("rails_removed")
    postgres.guard("rails_removed", boundary("Postgres", REPORT, transactions={}, writerRoles=["shop"]))
    remove_guard(postgres.url("rails_removed", "postgres"), REPORT)
    rails_test("removed", "production", postgres.url("rails_removed"))


def rake(directory: Path, application: Path, url: str, *tasks: str, **variables: str) -> subprocess.CompletedProcess[str]:
    environment = environment_for(directory, RAILS_ENV="staging", SHOP_URL=url, **variables)
    command = ["ruby", "-rbundler/setup", "-rrake", "-e", "Rake.application.run", *tasks]
    return subprocess.run(command, cwd=application, env=environment, capture_output=True, text=True, timeout=5 * TIMEOUT)


@newer("cannot install a guard")
@pytest.mark.parametrize("schema_format", ["ruby", "sql"])
def test_rails_installs_the_guard_in_a_migration_and_from_the_dump(
    rails_test: RailsTest, directory: Path, application: Path, postgres: Postgres, schema_format: str
) -> None:
    migrated, loaded, role = (f"rails_{schema_format}_{name}" for name in ["migrated", "loaded", "worker"])
    for database in [migrated, loaded]:
        postgres.create(database)
    with postgres.connect("postgres", "postgres") as admin:
        admin.execute(f"create role {role} login password '{role}'")

    def run_tasks(database: str, *tasks: str) -> None:
        result = rake(directory, application, postgres.url(database), *tasks, SCHEMA_FORMAT=schema_format, WORKER_ROLE=role)
        assert result.returncode == 0, result.stdout + result.stderr

    def take(database: str) -> str:
        with postgres.connect(database, role) as connection:
            claim = connection.execute(f"""select fencedlock."{LOCK_BEGIN}"('key', fencedlock."{LOCK_TICKET}"(), false, true, null)""").fetchone()[0]
        return claim.split()[-1]

    run_tasks(migrated, "db:migrate")
    claim = take(migrated)
    run_tasks(migrated, "db:rollback", "db:migrate")
    with postgres.connect(migrated) as connection:
        connection.execute("select fencedlock.enter(%s)", [claim])

    run_tasks(loaded, "db:schema:load")
    assert take(loaded).startswith(f"{REPORT}=")
    rails_test("migrated", "production", postgres.url(loaded))


@newer("cannot install a guard")
def test_rails_migrates_on_sqlite_without_a_guard(directory: Path, application: Path, tmp_path: Path) -> None:
    result = rake(directory, application, f"sqlite3:{tmp_path}/shop.sqlite3", "db:migrate")
    assert result.returncode == 0, result.stderr

    schema = (application / "db/schema.rb").read_text()
    assert ("create_table" in schema, "fencedlock" in schema) == (True, False)


def assert_same_as_without_the_gem(directory: Path, url: str) -> None:
    environment = os.environ | {"GEM_PATH": gem_path(directory), "FENCEDLOCK_FENCING": "off"}
    plain, outside, off = run("ruby", WORKERS / "ruby/transcript.rb", url, env=environment, timeout=5 * TIMEOUT).split("\f\n")
    assert "ROLLBACK TO SAVEPOINT" in plain
    assert outside == plain
    assert off == plain


def test_rails_on_postgres_is_unchanged_outside_a_hold_and_with_fencing_off(directory: Path, postgres: Postgres) -> None:
    postgres.create("rails_transcript")
    assert_same_as_without_the_gem(directory, postgres.url("rails_transcript"))


def test_rails_on_mysql_is_unchanged_outside_a_hold_and_with_fencing_off(directory: Path, mysql: MySql) -> None:
    assert_same_as_without_the_gem(directory, mysql_url(mysql, "stranger"))


@pytest.mark.slow
def test_rails_with_fencing_off_on_postgres(rails_test: RailsTest, postgres: Postgres) -> None:
    postgres.create("rails_test")
    rails_test("off", "test", postgres.url("rails_test"))
