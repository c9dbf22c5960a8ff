"""The shared scenarios on MariaDB or MySQL, and those for a claim that outlives its transaction and a refusal that undoes only its statement."""

import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import fixtures
import pymysql
import pytest
import test_scenarios as shared
from libraries import RELEASE, Libraries
from servers import MySql, eventually
from session import LEADER, MYSQL_LANGUAGES, MYSQL_MAIN, ORDERED, REPORT, MySqlRun, Session, message, newer
from test_scenarios import Connect, hold

each_language = pytest.mark.parametrize("access", MYSQL_MAIN)

guard = fixtures.every_guard
access = fixtures.only_mysql


@pytest.fixture
def route() -> str:
    return "direct"


@pytest.fixture
def mysql(request: pytest.FixtureRequest, guard: str) -> MySql:
    return request.getfixturevalue("checked_mysql" if guard == "checked" else "mysql")


@pytest.fixture
def run(mysql: MySql, redis_ports: list[int]) -> MySqlRun:
    return MySqlRun(mysql, redis_ports)


test_a_stalled_worker_is_refused_after_a_takeover = shared.test_a_stalled_worker_is_refused_after_a_takeover
test_the_stalled_write_lands_without_a_hold = shared.test_the_stalled_write_lands_without_a_hold
test_every_write_carries_the_claim = shared.test_every_write_carries_the_claim
test_the_next_user_of_a_connection_gets_no_claim = shared.test_the_next_user_of_a_connection_gets_no_claim
test_lost_ownership_is_never_retried_under_a_new_claim = shared.test_lost_ownership_is_never_retried_under_a_new_claim
test_reentry_ends_with_the_outermost_hold = shared.test_reentry_ends_with_the_outermost_hold
test_nested_holds_send_all_claims = shared.test_nested_holds_send_all_claims
test_a_rollback_to_a_savepoint_from_before_the_hold_keeps_the_claim = shared.test_a_rollback_to_a_savepoint_from_before_the_hold_keeps_the_claim
test_a_transaction_that_outlives_its_hold_is_still_checked = shared.test_a_transaction_that_outlives_its_hold_is_still_checked
test_a_late_flush_carries_the_claims_of_all_its_holds = shared.test_a_late_flush_carries_the_claims_of_all_its_holds
test_a_failed_release_fails_the_open_transaction = shared.test_a_failed_release_fails_the_open_transaction
test_a_failed_release_hides_no_error_of_the_block = shared.test_a_failed_release_hides_no_error_of_the_block
test_a_new_connection_gets_the_claim = shared.test_a_new_connection_gets_the_claim
test_a_prepared_statement_carries_the_claim_of_each_execution = shared.test_a_prepared_statement_carries_the_claim_of_each_execution
test_a_propagated_task_keeps_the_claim_after_the_hold = shared.test_a_propagated_task_keeps_the_claim_after_the_hold
test_a_task_that_holds_the_key_later_acquires_the_lock_itself = shared.test_a_task_that_holds_the_key_later_acquires_the_lock_itself
test_a_task_cannot_renew_the_claim_of_a_running_hold = shared.test_a_task_cannot_renew_the_claim_of_a_running_hold


def unguarded_insert(run: MySqlRun) -> str:
    return f"insert into shop.unguarded (run) values ('{run.key}')"


def unguarded_rows(run: MySqlRun) -> int:
    return len(run.server.query(f"select 1 from shop.unguarded where run = '{run.key}'"))


@pytest.mark.triggers
def test_a_claim_that_is_set_without_the_library_leaks(connect: Connect, run: MySqlRun) -> None:
    """The defect twin: neither the server, the driver nor the pool removes the variable."""
    worker, claim = connect(single=True), run.take()
    worker.ok("begin")
    worker.ok("exec", f"set @fencedlock_claim = '{claim}'")
    worker.ok("rollback")
    worker.ok("other", f"call add_item('{run.key}', 'web')")
    assert run.rows() == [("web", claim)]


@pytest.mark.core
@pytest.mark.triggers
@pytest.mark.core_with_variations
def test_a_refusal_aborts_its_transaction(connect: Connect, run: MySqlRun) -> None:
    worker = connect(single=True)
    hold(worker, run)
    worker.ok("begin")
    worker.ok("exec", unguarded_insert(run))
    run.take()
    worker.lost("exec", run.insert("stale"))
    worker.lost("exec", unguarded_insert(run))
    worker.lost("commit")
    assert (run.rows(), unguarded_rows(run)) == ([], 0)
    worker.end_lost_hold()
    worker.ok("exec", run.insert("web"))
    assert (run.rows(), unguarded_rows(run)) == ([("web", "")], 0)


@pytest.mark.triggers
def test_a_refused_transaction_commits_without_the_library(run: MySqlRun, mysql: MySql) -> None:
    """The defect twin."""
    with mysql.connect("shop") as connection, connection.cursor() as cursor:
        cursor.execute("use shop")
        cursor.execute("set @fencedlock_claim = %s", [run.take()])
        connection.begin()
        cursor.execute(unguarded_insert(run))
        run.take()
        with pytest.raises(pymysql.OperationalError, match=run.REFUSAL):
            cursor.execute(run.insert("stale"))
        connection.commit()
    assert unguarded_rows(run) == 1


@pytest.mark.triggers
def test_a_refusal_after_a_first_result_aborts_its_transaction(worker: Session, run: MySqlRun, access: str) -> None:
    claim = hold(worker, run)
    call = f"call add_item_between_results('{run.key}')"
    worker.ok("exec", call)
    worker.ok("begin")
    worker.ok("exec", unguarded_insert(run))
    run.take()
    # SQLAlchemy only logs an error that follows the first result.
    worker.expect("ok" if access.startswith("sqlalchemy") else "lost", "exec", call)
    worker.lost("commit")
    assert (run.rows(), unguarded_rows(run)) == ([("between", claim)], 0)


def test_a_stall_inside_a_transaction_ends_it(worker: Session, run: MySqlRun) -> None:
    hold(worker, run)
    worker.ok("begin")
    worker.ok("exec", run.insert("uncommitted"))
    stalled, waits = run.session_id(worker), run.lock_waits()
    with ThreadPoolExecutor() as threads:
        successor = threads.submit(run.take)
        eventually("the take to wait", lambda: run.lock_waits() > waits)
        # As the operator does after `patience`.
        run.terminate(stalled)
    assert run.is_current(successor.result())
    worker.expect("error", "commit")
    worker.lost("exec", run.insert("on a new connection"))
    assert run.rows() == []


def test_an_interrupted_statement_leaves_no_claim(connect: Connect, run: MySqlRun, access: str, mysql: MySql) -> None:
    worker = connect(single=True)
    hold(worker, run)
    session = run.session_id(worker)
    with mysql.connect() as blocker, blocker.cursor() as cursor:
        blocker.begin()
        cursor.execute(unguarded_insert(run))
        waits = run.lock_waits()
        worker.send("exec-until-cancelled" if access == "sql-mysql" else "exec", f"delete from unguarded where run = '{run.key}'")
        eventually("the statement to wait", lambda: run.lock_waits() > waits)
        if access == "sql-mysql":
            worker.send("cancel")
        else:
            mysql.query(f"kill query {session}")
        assert worker.answer()[0] == "error"
    worker.ok("other", f"call add_item('{run.key}', 'web')")
    assert run.rows() == [("web", "")]


def assert_the_next_user_commits_without_a_claim(worker: Session, run: MySqlRun) -> None:
    """The pool has one connection. The row would stay invisible in a transaction that was left open there."""
    before = run.rows()
    worker.ok("other", f"call add_item('{run.key}', 'web')")
    assert run.rows() == [*before, ("web", "")]


@newer("do not call begin_checked")
@pytest.mark.core
@pytest.mark.parametrize("guard", ["checked"])
def test_a_statement_in_autocommit_mode_fails_on_an_outdated_guard(connect: Connect, run: MySqlRun) -> None:
    worker = connect(single=True)
    claim = hold(worker, run)
    with run.without_routines("begin_checked", "commit_checked"):
        for _ in range(2):
            worker.expect("error", "exec", run.insert("unchecked"))
        assert run.rows() == []
        assert_the_next_user_commits_without_a_claim(worker, run)

    worker.ok("exec", run.insert("checked"))
    assert run.rows() == [("web", ""), ("checked", claim)]


@pytest.mark.core
@pytest.mark.parametrize("guard", ["checked"])
def test_a_statement_in_autocommit_mode_leaves_nothing_on_its_connection(connect: Connect, run: MySqlRun) -> None:
    worker = connect(single=True)
    claim = hold(worker, run)
    worker.ok("exec", run.insert("held"))
    assert_the_next_user_commits_without_a_claim(worker, run)

    assert run.FAILURE_MESSAGE in worker.expect("error", "exec", run.FAILURE)
    assert_the_next_user_commits_without_a_claim(worker, run)

    run.take()
    worker.lost("exec", run.insert("stale"))
    assert_the_next_user_commits_without_a_claim(worker, run)
    assert run.rows() == [("held", claim), *[("web", "")] * 3]


def read_counter(worker: Session, run: MySqlRun) -> int:
    return int(worker.ok("query", f"select concat('', n) from counters where run = '{run.key}'"))


def write_counter(run: MySqlRun, value: int) -> str:
    return f"update counters set n = {value} where run = '{run.key}'"


def begin_and_read(worker: Session, run: MySqlRun, isolation: str) -> None:
    """Any read opens the snapshot, such as the one that lists the work."""
    run.server.query(f"insert into shop.counters values ('{run.key}', 0)", "shop")
    worker.ok("begin")
    worker.ok("exec", f"set session transaction isolation level {isolation}")
    worker.ok("rollback")
    worker.ok("begin")
    worker.ok("query", "select concat('', count(*)) from unguarded")


def increment_as_previous_owner(run: MySqlRun, claim: str) -> None:
    run.server.script(f"use shop; set @fencedlock_claim = '{claim}'; update counters set n = n + 1 where run = '{run.key}'", "shop")


def assert_refused_for_its_snapshot(worker: Session, *command: str) -> None:
    message = worker.expect("stale-snapshot", *command)
    assert "snapshot is older" in message
    assert "begin the transaction inside the hold, or use READ COMMITTED" in message


@pytest.fixture(params=[False, True], ids=["plain snapshots", "snapshot isolation"])
def is_isolated(request: pytest.FixtureRequest, mysql: MySql) -> Iterator[bool]:
    """Sets innodb_snapshot_isolation for new connections, whatever the server's default. It must precede the fixture `worker`."""
    if request.param and "MYSQL_SERVER" in os.environ:
        pytest.skip("only MariaDB has innodb_snapshot_isolation")
    if request.param and RELEASE:
        pytest.skip("the last release's libraries take each conflict on a fence for lost ownership")
    with mysql.snapshot_isolation(request.param):
        yield request.param


def write_from_old_snapshot(run: MySqlRun, is_isolated: bool) -> str:
    """Snapshot isolation refuses an update of a changed row before any trigger runs, so there the write that reaches the guard is an insert."""
    return f"insert into counters values ('{run.key[1:]}', 1)" if is_isolated else write_counter(run, 1)


@pytest.mark.core
@pytest.mark.triggers
@pytest.mark.core_with_variations
def test_a_snapshot_from_before_the_hold_loses_no_update(is_isolated: bool, worker: Session, run: MySqlRun) -> None:
    begin_and_read(worker, run, "repeatable read")
    worker.ok("exec", unguarded_insert(run))
    increment_as_previous_owner(run, run.take())
    hold(worker, run)
    # The hold has neither committed the transaction nor changed its isolation level.
    assert (read_counter(worker, run), unguarded_rows(run)) == (0, 0)
    assert_refused_for_its_snapshot(worker, "exec", write_from_old_snapshot(run, is_isolated))
    assert_refused_for_its_snapshot(worker, "exec", unguarded_insert(run))
    worker.ok("end")
    assert_refused_for_its_snapshot(worker, "commit")
    assert unguarded_rows(run) == 0

    # The first remedy.
    hold(worker, run)
    worker.ok("begin")
    worker.ok("exec", write_counter(run, read_counter(worker, run) + 1))
    worker.ok("commit")
    assert read_counter(worker, run) == 2


def test_read_committed_allows_a_read_before_the_hold(worker: Session, run: MySqlRun) -> None:
    begin_and_read(worker, run, "read committed")
    increment_as_previous_owner(run, run.take())
    hold(worker, run)
    worker.ok("exec", write_counter(run, read_counter(worker, run) + 1))
    worker.ok("end")
    worker.ok("commit")
    assert read_counter(worker, run) == 2


@pytest.mark.parametrize("order", [("hold", "begin"), ("begin", "hold")], ids=" then ".join)
def test_a_write_starts_no_snapshot(connect: Connect, run: MySqlRun, mysql: MySql, order: tuple[str, str]) -> None:
    worker = connect()
    worker.ok("begin")
    worker.ok("exec", "set session transaction isolation level repeatable read")
    worker.ok("rollback")
    for rows in [1, 2]:
        for step in order:
            hold(worker, run) if step == "hold" else worker.ok("begin")
        worker.ok("exec", run.insert("first"))
        mysql.query(unguarded_insert(run))
        assert int(worker.ok("query", f"select concat('', count(*)) from unguarded where run = '{run.key}'")) == rows
        worker.ok("commit")
        worker.ok("end")


def test_a_take_leaves_no_snapshot_on_its_connection(connect: Connect, run: MySqlRun, mysql: MySql) -> None:
    worker = connect(single=True)
    for note in ["first", "second"]:
        hold(worker, run)
        worker.ok("extend")
        mysql.query(unguarded_insert(run))
        worker.ok("begin")
        assert int(worker.ok("query", f"select concat('', count(*)) from unguarded where run = '{run.key}'")) == unguarded_rows(run)
        worker.ok("exec", run.insert(note))
        worker.ok("commit")
        worker.ok("end")
    assert [note for note, _ in run.rows()] == ["first", "second"]


@pytest.mark.parametrize("access", ["sqlalchemy-pymysql", "jdbc-mariadb", "sql-mysql", "rails-mysql"])
@pytest.mark.triggers
def test_a_snapshot_from_before_a_grant_loses_no_update(is_isolated: bool, worker: Session, run: MySqlRun, access: str, mysql: MySql) -> None:
    epoch = mysql.epoch(LEADER) + 2
    previous, claim = f"{LEADER}={epoch - 1}@previous", f"{LEADER}={epoch}@worker"
    mysql.activate(LEADER, epoch - 1, previous)
    begin_and_read(worker, run, "repeatable read")
    increment_as_previous_owner(run, previous)
    mysql.activate(LEADER, epoch, claim)
    worker.ok("claim", claim.encode().hex())
    assert read_counter(worker, run) == 0
    assert_refused_for_its_snapshot(worker, "exec", write_from_old_snapshot(run, is_isolated))
    worker.ok("end")
    worker.ok("rollback")
    worker.ok("claim", claim.encode().hex())
    worker.ok("begin")
    worker.ok("exec", write_counter(run, read_counter(worker, run) + 1))
    worker.ok("commit")
    assert read_counter(worker, run) == 2

    # A later grant is no fault of the code.
    worker.ok("begin")
    read_counter(worker, run)
    mysql.activate(LEADER, epoch + 1, f"{LEADER}={epoch + 1}@successor")
    worker.lost("exec", write_counter(run, 3))


@pytest.mark.parametrize("is_isolated", [True], indirect=True)
@pytest.mark.triggers
def test_a_conflict_on_the_applications_row_stays_the_servers_error(is_isolated: bool, worker: Session, run: MySqlRun) -> None:
    """The application gets the same error without a guard, and may retry the transaction."""
    begin_and_read(worker, run, "repeatable read")
    worker.ok("exec", unguarded_insert(run))
    increment_as_previous_owner(run, run.take())
    hold(worker, run)
    assert "Record has changed" in worker.expect("error", "exec", write_counter(run, read_counter(worker, run) + 1))
    worker.ok("end")
    worker.ok("rollback")

    hold(worker, run)
    worker.ok("begin")
    worker.ok("exec", write_counter(run, read_counter(worker, run) + 1))
    worker.ok("commit")
    assert (read_counter(worker, run), unguarded_rows(run)) == (2, 0)


@pytest.mark.parametrize("is_isolated", [True], indirect=True)
@pytest.mark.triggers
def test_an_old_snapshot_of_a_former_owner_is_lost_ownership(is_isolated: bool, worker: Session, run: MySqlRun) -> None:
    begin_and_read(worker, run, "repeatable read")
    hold(worker, run)
    run.take()
    worker.lost("exec", run.insert("stale"))
    worker.end_lost_hold()
    worker.lost("commit")
    assert run.rows() == []


@pytest.mark.parametrize("access", ["pymysql", "sql-mysql"])
@pytest.mark.triggers
def test_a_snapshot_that_sql_text_began_is_refused(is_isolated: bool, connect: Connect, run: MySqlRun) -> None:
    worker = connect(single=True)
    worker.ok("exec", "set session transaction isolation level repeatable read")
    worker.ok("exec", "/* unseen */ start transaction with consistent snapshot")
    claim = run.take()
    worker.ok("claim", claim.encode().hex())
    assert_refused_for_its_snapshot(worker, "exec", run.insert("early"))


@pytest.mark.skipif("MYSQL_SERVER" in os.environ, reason="only MariaDB has innodb_snapshot_isolation")
@pytest.mark.triggers
def test_a_snapshot_from_before_the_takeover_is_lost_ownership(connect: Connect, run: MySqlRun, mysql: MySql) -> None:
    worker = connect(single=True)
    hold(worker, run)
    mysql.query(unguarded_insert(run))
    update = f"update shop.unguarded set amount = amount + 1 where run = '{run.key}'"
    for outcome, meanwhile, statement in [("error", lambda: mysql.query(update), update), ("lost", run.take, run.insert("stale"))]:
        worker.ok("exec", "set session innodb_snapshot_isolation = on, tx_isolation = 'repeatable-read'")
        worker.ok("begin")
        worker.ok("query", "select concat('', count(*)) from items")
        meanwhile()
        assert "Record has changed" in worker.expect(outcome, "exec", statement)
        worker.ok("rollback")
    assert run.rows() == []


@pytest.mark.parametrize("overtaken", [False, True], ids=["by a late take", "by a successor"])
@pytest.mark.triggers
def test_a_take_that_loses_a_race(worker: Session, run: MySqlRun, mysql: MySql, overtaken: bool) -> None:
    """A former owner's open transaction holds up the rival's take, and then the worker's."""
    with ThreadPoolExecutor() as threads, mysql.connect("shop") as former, former.cursor() as cursor:
        cursor.execute("use shop")
        cursor.execute("set @fencedlock_claim = %s", [run.take()])
        former.begin()
        cursor.execute(run.insert("former"))
        waits = run.lock_waits()
        rival = threads.submit(run.take)
        eventually("the rival's take to wait", lambda: run.lock_waits() > waits)
        worker.send("hold", "redis", REPORT, run.key)
        eventually("the worker's take to wait", lambda: run.lock_waits() > waits + 1)
        if overtaken:
            server = run.redis[0]
            kind = server.type(run.key)
            server.delete(run.key)
            server.hset(run.key, "rival", 1) if kind == b"hash" else server.set(run.key, "rival")
    outcome, claim = worker.answer()
    assert (outcome, run.is_current(rival.result()), run.is_locked()) == ("busy" if overtaken else "ok", overtaken, True), claim
    assert overtaken or run.is_current(claim)


@pytest.mark.core
def test_extend_restarts_the_retention_of_a_current_claim(worker: Session, run: MySqlRun, mysql: MySql) -> None:
    hold(worker, run)
    extensions = "select id from fencedlock.key_extensions"
    before = len(mysql.query(extensions))
    worker.ok("extend")
    assert len(mysql.query(extensions)) == before + 1
    run.take()
    worker.lost("extend")


@pytest.mark.triggers
def test_what_cannot_be_fenced_is_reported_before_the_lock_is_acquired(connect: Connect, run: MySqlRun, mysql: MySql) -> None:
    worker = connect()
    assert message("no_guard", lock=REPORT) in connect(database="stranger").expect("error", "hold", "redis", REPORT, run.key)
    assert "issues no epochs" in worker.expect("error", "hold", "redis", "test/misspelled", run.key)
    assert "ordered tokens" in worker.expect("error", "hold", "ordered", ORDERED, run.key)
    mysql.query("drop procedure fencedlock.ticket")
    try:
        assert message("no_guard", lock=REPORT) in worker.expect("error", "hold", "redis", REPORT, run.key)
    finally:
        mysql.create_procedures()
    assert not run.is_locked()


@each_language
@pytest.mark.slow
def test_the_claim_of_fencedlock_run_reaches_every_thread(connect: Connect, run: MySqlRun, access: str, libraries: Libraries, redis_ports: list[int]) -> None:
    # A Lease's holder may contain any printable character.
    claims = run.take() + "\ntest/lease=7@it's \\ \"%s\" ? {é😀}"
    with libraries.worker(MYSQL_LANGUAGES[access], {"FENCEDLOCK_CLAIM": claims, "REDIS_PORTS": str(redis_ports[0]), "LC_ALL": "C.UTF-8"}) as port:
        worker = connect(port=port)
        worker.ok("other", f"select add_note('{run.key}', 'any thread')")
        run.take()
        worker.lost("exec", run.insert("stale"))
    assert run.rows() == [("any thread", claims)]


@pytest.mark.parametrize("access", ["pymysql"])
@pytest.mark.triggers
def test_an_unfenced_set_up_is_rejected(worker: Session) -> None:
    assert "fencedlock.mysql.install" in worker.expect("error", "unfenced")


@pytest.mark.parametrize("access", ["django-mysqlclient"])
def test_the_commit_hooks_of_a_refused_transaction_never_run(worker: Session, run: MySqlRun) -> None:
    hold(worker, run)
    run.take()
    worker.ok("begin")
    worker.ok("on-commit", run.insert("refused"))
    worker.lost("exec", run.insert("stale"))
    worker.lost("commit")
    worker.end_lost_hold()
    worker.ok("begin")
    worker.ok("on-commit", run.insert("next"))
    worker.ok("commit")
    assert run.rows() == [("next", "")]


@pytest.mark.parametrize("access", ["jdbc-mariadb", pytest.param("jdbc-mysql", marks=pytest.mark.triggers)])
def test_a_connection_that_is_closed_through_its_unread_rows_loses_the_claim(connect: Connect, run: MySqlRun) -> None:
    worker = connect(single=True)
    hold(worker, run)
    worker.ok("abandon-rows", "select 1 union select 2 union select 3")
    worker.ok("other", run.insert("web"))
    assert run.rows() == [("web", "")]


@pytest.mark.parametrize("access", ["sql-mysql"])
def test_parameters_and_several_result_sets(worker: Session, run: MySqlRun) -> None:
    claim = worker.hold_with_procedures(REPORT, run.key)
    commands = [("bind", "insert into items (run, note) values (?, 'bound')", run.key), ("result-sets", f"call add_item_between_results('{run.key}')")]
    assert [worker.ok(*command) for command in commands] == ["", "2"]
    run.take()
    for command in commands:
        worker.lost(*command)
    assert run.rows() == [("bound", claim), ("between", claim)]


@pytest.mark.parametrize("access", ["pymysql", "django-mysqlclient"])
def test_the_claim_follows_a_transaction_in_sql_text(worker: Session, run: MySqlRun) -> None:
    hold(worker, run)
    worker.ok("exec", "START TRANSACTION")
    worker.ok("exec", run.insert("held"))
    worker.ok("end")
    worker.ok("exec", run.insert("same transaction"))
    worker.ok("exec", "commit")
    worker.ok("exec", run.insert("web"))
    assert {note: bool(claim) for note, claim in run.rows()} == {"held": True, "same transaction": True, "web": False}
