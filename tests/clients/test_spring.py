"""The Spring Boot starter: its three locks, its properties, and the parts of Boot that use the DataSource."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import psycopg
import pytest
import test_checked
import test_locks
from libraries import RELEASE, Libraries
from servers import Postgres
from session import LANGUAGES, REPORT, Run, Session

pytestmark = pytest.mark.parametrize("access", [access for access in LANGUAGES if access.startswith("boot")])
each_lock = pytest.mark.parametrize("lock", ["shedlock", "redis", "registry"])
STARTER = "dev.fencedlock.spring.FencedLockAutoConfiguration"


class SpringRun(Run):
    """Also knows the table of JdbcLockRegistry. That stores a hash of the key, so it is emptied for each test."""

    def is_locked(self) -> bool:
        return super().is_locked() or self.database.execute("select from int_lock").rowcount > 0

    def expire(self) -> None:
        super().expire()
        self.database.execute("delete from int_lock")


@pytest.fixture
def run(database: psycopg.Connection, redis_ports: list[int]) -> Run:
    database.execute("""
        create table if not exists int_lock (
          lock_key char(36), region text, client_id char(36), created_date timestamp not null, expired_after timestamp, primary key (lock_key, region));
        delete from int_lock""")
    return SpringRun(database, redis_ports)


@pytest.fixture
def start(access: str, run: Run, postgres: Postgres, worker_port: Callable[[str], int]) -> Iterator[Callable[..., Session]]:
    """Starts an application with these lines in its application.yaml. With `failure`, it must refuse to start with that message."""
    with ExitStack() as stack:

        def open_session(*yaml: str, database: str = "scenarios", failure: str = "", port: int | None = None) -> Session:
            session = stack.enter_context(closing(Session(port or worker_port(LANGUAGES[access]))))
            assert failure in session.expect("error" if failure else "ok", "open", access, postgres.port, database, 3, "direct", *yaml)
            return session

        yield open_session


def assert_fenced(worker: Session, run: Run, lock: str = "shedlock") -> None:
    claim = worker.ok("hold", lock, REPORT, run.key)
    worker.ok("exec", run.insert("owner"))
    run.take()
    worker.lost("fail", run.insert("stale"))
    assert (run.rows(), run.is_locked()) == ([("owner", claim)], False)


@each_lock
def test_stall_takeover_and_release(connect: test_locks.Connect, run: Run, lock: str) -> None:
    test_locks.test_stall_takeover_and_release(connect, run, lock)


@each_lock
@pytest.mark.parametrize("route", ["pgbouncer"])
def test_nested_holds_send_all_claims(worker: Session, run: Run, lock: str) -> None:
    outer = worker.ok("hold", lock, REPORT, run.key)
    inner = worker.ok("hold", lock, REPORT, run.key + "2")
    worker.ok("exec", run.insert("autocommit"))
    worker.ok("begin")
    worker.ok("exec", run.insert("transaction"))
    worker.ok("commit")
    worker.ok("end")
    worker.ok("exec", run.insert("outer"))
    worker.ok("end")
    worker.ok("exec", run.insert("web"))
    assert run.rows() == [("autocommit", f"{outer}\n{inner}"), ("transaction", f"{outer}\n{inner}"), ("outer", outer), ("web", "")]


@pytest.mark.parametrize("lock", ["redis-renewed", "redis-waiting", "registry-waiting"])
def test_the_other_ways_to_wait(start: Callable[..., Session], run: Run, lock: str) -> None:
    assert_fenced(start(), run, lock)


@pytest.mark.parametrize(("lock", "profile"), [*((lock, "default") for lock in ["shedlock", "redis", "registry", "unlock"]), ("unlock", "wrapped")])
def test_a_transaction_around_a_lost_hold_keeps_its_claim(start: Callable[..., Session], run: Run, lock: str, profile: str) -> None:
    """JPA may send nothing until the commit. `unlock` is held with the bean Fences, and `wrapped` borrows no connection before that."""
    worker = start(f"spring.profiles.active: {profile}")
    worker.ok("spring-begin")
    worker.ok("hold", lock, REPORT, run.key)
    run.take()
    worker.end_lost_hold()
    assert not run.is_locked()
    worker.lost("exec-on", "wrapped" if profile == "wrapped" else "dataSource", run.insert("flushed late"))
    worker.ok("spring-rollback")
    worker.ok("exec", run.insert("web"))
    assert run.rows() == [("web", "")]


@pytest.mark.parametrize("settings", [(), ("fencedlock.fencing: off",)], ids=["on", "off"])
def test_a_failed_unlock_fails_the_transaction_around_the_hold(start: Callable[..., Session], run: Run, settings: tuple[str, ...]) -> None:
    """Also before JPA has sent a statement."""
    worker = start(*settings, database="postgres" if settings else "scenarios")
    worker.ok("spring-begin")
    worker.ok("hold", "redis", REPORT, run.key)
    run.expire()
    assert "IllegalMonitorStateException" in worker.expect("error", "end")
    worker.ok("spring-rollback")
    worker.ok("hold", "redis", REPORT, run.key)
    run.expire()
    # The last release only logs the lock's error outside a transaction.
    worker.expect("ok" if RELEASE else "error", "end")


@pytest.mark.parametrize("profile", ["wrapped", "routed", "keep-alive"])
def test_beans_that_wrap_other_beans(start: Callable[..., Session], run: Run, profile: str) -> None:
    assert_fenced(start(f"spring.profiles.active: {profile}"), run)


def test_every_data_source_of_the_database_carries_the_claim(start: Callable[..., Session], run: Run) -> None:
    start("spring.profiles.active: several", failure="set fencedlock.data-source")
    worker = start("spring.profiles.active: several", "fencedlock.data-source: dataSource")
    claim = worker.ok("hold", "shedlock", REPORT, run.key)
    worker.ok("exec-on", "plain", run.insert("second pool"))
    run.take()
    worker.lost("exec-on", "plain", run.insert("stale"))
    worker.ok("exec-on", "reports", "create table another_database (id int)")
    assert run.rows() == [("second pool", claim)]


@each_lock
def test_the_property_makes_an_idle_hold_fail(start: Callable[..., Session], run: Run, lock: str) -> None:
    worker = start("fencedlock.require-check: true")
    worker.ok("hold", lock, REPORT, run.key)
    assert "NothingCheckedException" in worker.expect("error", "end")
    assert not run.is_locked()
    assert_fenced(worker, run, lock)


def test_a_wrong_property_stops_the_start(start: Callable[..., Session]) -> None:
    for value in ["", "report", "a/b/c"]:
        start(f"fencedlock.lock: {value}", failure="set the property fencedlock.lock to the NAMESPACE/NAME")
    start("fencedlock.fencing: none", failure='must be on or off, not "none"')
    start("fencedlock.require-check: always", failure='to true or false, not "always"')


@pytest.mark.parametrize("off", ["off", '"off"'], ids=["a boolean in YAML", "a string"])
def test_the_property_turns_fencing_off_only_without_a_guard(start: Callable[..., Session], run: Run, off: str) -> None:
    assert "FENCEDLOCK_FENCING=off" in start(database="postgres").expect("error", "hold", "redis", REPORT, run.key)
    guarded = start(f"fencedlock.fencing: {off}")
    for lock in ["shedlock", "redis", "registry"]:
        assert "has an enforcing guard" in guarded.expect("error", "hold", lock, REPORT, run.key)
    assert not run.is_locked()
    assert start(f"fencedlock.fencing: {off}", database="postgres").ok("hold", "redis", REPORT, run.key) == ""
    assert run.is_locked()


@pytest.mark.slow
@pytest.mark.parametrize(("variable", "outcome"), [("on", "error"), ("", "ok")])
def test_the_variable_overrides_the_property_unless_it_is_empty(
    start: Callable[..., Session], run: Run, access: str, libraries: Libraries, redis_ports: list[int], variable: str, outcome: str
) -> None:
    with libraries.worker(LANGUAGES[access], {"FENCEDLOCK_FENCING": variable, "REDIS_PORTS": str(redis_ports[0])}) as port:
        start("fencedlock.fencing: off", database="postgres", port=port).expect(outcome, "hold", "redis", REPORT, run.key)


def test_ordinary_code_works_as_with_the_plain_lock(start: Callable[..., Session], checked_database: psycopg.Connection, redis_ports: list[int]) -> None:
    """A successor takes the key as soon as the hold has ended. One test has all programs, because JPA starts slowly."""
    worker = start("spring.profiles.active: everything", "spring.flyway.enabled: false", "spring.liquibase.enabled: false", database="checked")

    def play(steps: str, is_lost: bool = False) -> tuple[bool, list[str], list[str]]:
        """Returns whether the successor had to wait, the steps that were refused, and the rows."""
        run = Run(checked_database, redis_ports)
        item = worker.ok("persist", run.key, "first")
        commands = {
            "hold": ("hold", "redis", REPORT, run.key),
            "jpa-load": ("jpa-load", item),
            "jpa-change": ("jpa-change", "changed"),
            "requires-new": ("requires-new", run.insert("work")),
            "async": ("async", run.insert("follow-up")),
            "write": ("exec-on", "dataSource", run.insert("unrelated")),
        }
        inside, _, after = steps.partition(" end ")
        for step in inside.split():
            worker.ok(*commands.get(step, (step,)))
        if is_lost:
            run.take()
            worker.end_lost_hold()
        else:
            worker.ok("end")

        with test_checked.successor(run) as has_waited:
            outcomes = {step: worker.attempt(*commands.get(step, (step,)))[0] for step in after.split()}
        assert set(outcomes.values()) <= {"ok", "lost"}, outcomes
        return has_waited, [step for step, outcome in outcomes.items() if outcome == "lost"], test_checked.notes(run)

    assert play("jpa-begin jpa-load hold requires-new end write jpa-commit") == (False, [], ["first", "work", "unrelated"])
    assert play("jpa-begin jpa-load jpa-change hold requires-new end jpa-commit") == (False, [], ["changed", "work"])
    assert play("jpa-begin hold jpa-load end write jpa-commit") == (False, [], ["first", "unrelated"])
    assert play("jpa-begin jpa-load hold requires-new jpa-change end jpa-commit") == (True, [], ["changed", "work"])
    assert play("jpa-begin jpa-load hold requires-new jpa-remove end jpa-commit") == (True, [], ["work"])
    for before in ["jpa-load-tags", "jpa-drop-detail jpa-flush jpa-add-detail jpa-flush", "jpa-load-versioned jpa-force-increment"]:
        steps = f"jpa-begin jpa-load {before} hold requires-new end jpa-commit"
        assert play(steps) == (False, [], ["first", "work"]), steps
    assert play("jpa-begin jpa-load-versioned hold requires-new jpa-lock end jpa-commit") == (False, [], ["first", "work"])
    for before, change in [
        ("jpa-load-tags", "jpa-add-tag"),
        ("jpa-load-tags", "jpa-change-tag"),
        ("jpa-load-tags", "jpa-replace-tags"),
        ("jpa-load-parts", "jpa-add-part"),
        ("", "jpa-drop-detail"),
        ("jpa-drop-detail jpa-flush", "jpa-add-detail"),
        ("jpa-load-versioned", "jpa-force-increment"),
        ("jpa-load-tags jpa-load-versioned jpa-force-increment", "jpa-add-tag"),
        ("jpa-load-versioned jpa-force-increment jpa-load-versioned", "jpa-force-increment"),
        ("jpa-load-tags jpa-load-versioned jpa-force-increment", "jpa-detach-versioned jpa-add-tag"),
    ]:
        steps = f"jpa-begin jpa-load {before} hold requires-new {change} end jpa-commit"
        assert play(steps) == (True, [], ["first", "work"]), steps
        assert play(steps, is_lost=True) == (False, ["jpa-commit"], ["first", "work"]), steps
    play("jpa-begin jpa-load jpa-load-parts parts-hashed hold requires-new end jpa-commit")
    assert worker.ok("parts-hashed") == "0"
    assert play("hold async end async-join") == (False, [], ["first", "follow-up"])
    for steps in ["jpa-begin hold jpa-load jpa-change end jpa-commit", "jpa-begin jpa-load hold jpa-change end jpa-commit"]:
        assert play(steps) == (True, [], ["changed"]), steps
        assert play(steps, is_lost=True) == (False, ["jpa-commit"], ["first"]), steps
    assert play("jpa-begin hold jpa-load end jpa-commit", is_lost=True) == (False, ["jpa-commit"], ["first"])
    assert play("hold async end async-join", is_lost=True) == (False, ["async-join"], ["first"])


def test_a_shedlock_task_can_opt_out(start: Callable[..., Session], run: Run) -> None:
    worker = start(f"fencedlock.unfenced-tasks: [cleanup, '{run.key}']")
    worker.ok("hold", "shedlock", REPORT, run.key)
    worker.ok("exec", run.insert("unfenced"))
    assert (run.rows(), run.is_locked()) == ([("unfenced", "")], True)
    worker.ok("end")

    run.key += "other"
    assert_fenced(worker, run)


@pytest.fixture
def migrations(run: Run, postgres: Postgres, tmp_path: Path) -> Iterator[list[str]]:
    """The settings for one migration with each tool. Each writes its login into a table in the schema of the test."""
    schema = f"test_{run.key}"
    with postgres.connect("scenarios", "postgres") as admin:
        admin.execute(f"create role {schema} login password 'secret' in role shop; create schema {schema} authorization shop")
        admin.execute(f"alter default privileges for role {schema} in schema {schema} grant select on tables to shop")
        (tmp_path / "V1__login.sql").write_text(f"create table {schema}.by_flyway as select session_user::text")
        (tmp_path / "changelog.sql").write_text(
            f"--liquibase formatted sql\n--changeset test:1\ncreate table {schema}.by_liquibase as select session_user::text"
        )
        yield [
            "spring.profiles.active: everything",
            f"spring.flyway: {{schemas: {schema}, locations: 'filesystem:{tmp_path}', baseline-on-migrate: true, baseline-version: 0}}",
            f"spring.liquibase: {{liquibase-schema: {schema}, change-log: 'file:{tmp_path}/changelog.sql'}}",
        ]
        admin.execute(f"drop schema {schema} cascade; drop role {schema}")


@pytest.mark.parametrize(
    ("has_starter", "with_login"),
    [(True, "liquibase"), pytest.param(True, "flyway", marks=pytest.mark.slow), pytest.param(False, "liquibase", marks=pytest.mark.slow)],
)
def test_boot_works_as_without_the_starter(start: Callable[..., Session], run: Run, migrations: list[str], has_starter: bool, with_login: str) -> None:
    """Without the starter, as the defect twin, only the stale write has another result."""
    schema = f"test_{run.key}"
    login = [f"spring.{with_login}.user: {schema}", f"spring.{with_login}.password: secret"]
    worker = start(*migrations, *login, *([] if has_starter else [f"spring.autoconfigure.exclude: {STARTER}"]))
    for tool in ["flyway", "liquibase"]:
        assert worker.ok("query", f"table {schema}.by_{tool}") == (schema if tool == with_login else "shop")

    assert worker.ok("pool-size") == "3", "the bean is still a HikariDataSource"
    worker.ok("begin")
    gauges = ["jdbc.connections.active", "jdbc.connections.max", "hikaricp.connections.active", "hikaricp.connections.max"]
    assert [worker.ok("gauge", name) for name in gauges] == ["1.0", "3.0", "1.0", "3.0"]
    worker.ok("rollback")

    worker.ok("persist", run.key, "web")
    claim = worker.ok("hold", "shedlock", REPORT, run.key)
    worker.ok("persist", run.key, "owner")
    run.take()
    worker.expect("lost" if has_starter else "ok", "persist", run.key, "stale")
    assert run.rows() == ([("web", ""), ("owner", claim)] if has_starter else [("web", ""), ("owner", ""), ("stale", "")])
