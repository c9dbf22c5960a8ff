"""Each library's example passes `fencedlock drill` at every point. Its defect twin has the plain lock, and fails."""

import os
import shutil
from pathlib import Path

import fixtures
import pytest
import servers
from drills import Drill, delete_key, jdbc_url, psql
from languages import go, node, ruby
from libraries import WORKERS, Libraries
from session import Run
from test_examples import PRICE, Django, copy_example

guard = fixtures.checked_guard


def django_drill(fenced: bool, directory: Path, libraries: Libraries, postgres: servers.Postgres, run: Run, redis_port: int) -> Drill:
    """The example keeps its own guard, which has triggers. The fenced example and its twin each bill in a database of their own."""
    database = f"shop_{run.key}"
    postgres.create(database)
    settings = {"REDIS_URL": f"redis://127.0.0.1:{redis_port}", "PRICE_URL": f"data:,{PRICE}", "LOCK_SECONDS": "600", "FENCEDLOCK_FENCING": ""}
    with postgres.connect(database) as shop:
        django = Django(copy_example("django", directory, fenced), shop, PYTHONPATH=libraries.python_path if fenced else "", **settings)
        django.run("migrate")
        shop.execute("insert into shop_customer values (1, 0, 'EUR')")
    impatient = django.manifest.replace("    writerRoles:", "    patience: 1s\n    writerRoles:")
    assert impatient != django.manifest
    postgres.guard(database, impatient)

    return Drill(
        [*django.manage, "bill", 1, "2027-01"],
        django.env,
        via=["PGHOST", "REDIS_URL"],
        reset=psql(postgres, database, "delete from shop_invoice; update shop_customer set balance = 0"),
        expire=delete_key(redis_port, "bill:1"),
        check=f"""test "$({psql(postgres, database, "select balance, (select count(*) from shop_invoice) from shop_customer")})" = '{PRICE}|1'""",
    )


def rebuild_command(language: str, libraries: Libraries) -> list[object]:
    match language:
        case "java":
            return [*libraries.command("java")[:-1], "Rebuild"]
        case "go":
            return [go.build(go.worker_module(libraries) / "rebuild", "rebuild", "build")]
        case "node":
            return ["node", node.application(libraries.directory, "node-frameworks") / "rebuild.mjs"]
        case _:
            return ["env", f"GEM_PATH={ruby.gem_path(libraries.directory)}", "ruby", shutil.copy(WORKERS / "ruby/rebuild.rb", libraries.directory)]


def rebuild_drill(language: str, fenced: bool, libraries: Libraries, postgres: servers.Postgres, run: Run, redis_port: int) -> Drill:
    """The programs hold the lock test/impatient, whose guard has checked transactions."""
    database = run.database.info.dbname
    url = jdbc_url(postgres, database) if language == "java" else postgres.url(database)
    settings = {"DATABASE_URL": url, "REDIS_URL": f"redis://127.0.0.1:{redis_port}"}
    rows = f"from items where run = '{run.key}'"
    return Drill(
        [*rebuild_command(language, libraries), run.key, *([] if fenced else ["twin"])],
        os.environ | settings | {"FENCEDLOCK_FENCING": ""},
        via=list(settings),
        reset=psql(postgres, database, f"delete {rows}"),
        expire=delete_key(redis_port, f"report:{run.key}"),
        check=f'test "$({psql(postgres, database, f"select count(*) {rows}")})" = 1',
    )


# Redisson takes seconds to start, twice for each point.
@pytest.fixture(params=["django", pytest.param("java", marks=pytest.mark.slow), "go", "node", "ruby"])
def drill(
    request: pytest.FixtureRequest, fenced: bool, tmp_path: Path, libraries: Libraries, postgres: servers.Postgres, run: Run, redis_ports: list[int]
) -> Drill:
    if request.param == "django":
        return django_drill(fenced, tmp_path, libraries, postgres, run, redis_ports[0])
    return rebuild_drill(request.param, fenced, libraries, postgres, run, redis_ports[0])


@pytest.mark.parametrize("fenced", [True], ids=["fenced"])
def test_the_example_passes_at_every_point(drill: Drill) -> None:
    drill.passes_at_every_point()


@pytest.mark.parametrize("fenced", [False], ids=["unfenced"])
def test_the_example_fails_with_the_plain_lock(drill: Drill) -> None:
    drill.fails()
