"""What every database integration of every library must do, directly and behind PgBouncer, with and without triggers."""

from collections.abc import Callable

import fixtures
import pytest
from libraries import RELEASE, Libraries, languages
from session import IMPATIENT, LANGUAGES, MAIN, ORDERED, REPORT, Run, Session, knows_owner, message

Connect = Callable[..., Session]
direct = pytest.mark.parametrize("route", ["direct"])

guard = fixtures.every_guard


def hold(session: Session, run: Run, name: str = REPORT) -> str:
    return session.ok("hold", "redis", name, run.key)


@pytest.mark.core
@pytest.mark.core_with_variations
def test_a_stalled_worker_is_refused_after_a_takeover(connect: Connect, run: Run, access: str) -> None:
    first, second = connect(), connect()
    former = hold(first, run)
    first.ok("exec", run.insert("before"))
    run.expire()
    current = hold(second, run)
    for command in run.writes(access):
        assert run.REFUSAL in first.lost(*command)
    first.lost_in_transaction("exec", run.insert("in a transaction"))
    first.end_lost_hold()
    assert run.is_locked(), "the former owner must not release its successor's lock"
    second.ok("exec", run.insert("after"))
    assert run.rows() == [("before", former), ("after", current)]


def test_the_stalled_write_lands_without_a_hold(worker: Session, run: Run) -> None:
    """The defect twin: with one role, nothing but the claim stands between a former owner and the table."""
    run.take()
    worker.ok("exec", run.insert("stale"))
    assert run.rows() == [("stale", "")]


@pytest.mark.core
@pytest.mark.core_with_variations
def test_every_write_carries_the_claim(worker: Session, run: Run, access: str) -> None:
    claim = hold(worker, run)
    commands = run.writes(access)
    for command in commands:
        worker.ok(*command)
    expected = [(command[0], claim) for command in commands]
    assert run.rows() == expected, "autocommit"
    for ending in ["rollback", "commit"]:
        worker.ok("begin")
        for command in commands:
            worker.ok(*command)
        assert run.rows() == expected
        worker.ok(ending)
    assert run.rows() == expected * 2


@pytest.mark.everywhere
def test_the_next_user_of_a_connection_gets_no_claim(connect: Connect, run: Run, access: str) -> None:
    worker, neighbour = connect(single=True), connect(single=True)
    backends = set()

    def assert_clean() -> None:
        query = f"select concat({run.SESSION_ID}, ' ', {run.CLAIM})"
        backend, claim = worker.ok("other", query).split(" ", 1)
        assert claim == neighbour.ok("query", query).split(" ", 1)[1] == ""
        backends.add(backend)

    hold(worker, run)
    for command in run.writes(access):
        worker.ok(*command)
        assert_clean()
    for ending in ["commit", "rollback"]:
        worker.ok("begin")
        worker.ok("exec", run.insert(ending))
        worker.ok(ending)
        assert_clean()
    assert len(backends) == 1, "the connection was reused"
    worker.expect("error", "exec", run.FAILURE)
    assert_clean()
    run.take()
    worker.lost("exec", run.insert("refused"))
    assert_clean()
    worker.end_lost_hold()
    worker.ok("exec", run.insert("web"))
    assert run.rows()[-1] == ("web", "")


def test_lost_ownership_is_never_retried_under_a_new_claim(worker: Session, run: Run) -> None:
    former = hold(worker, run)
    run.expire()
    successor = run.take()
    worker.lost("exec", run.insert("first attempt"))
    assert worker.reenter(REPORT, run.key) == former, "re-entry keeps the claim, although the lock has granted it"
    worker.lost("fail", run.insert("second attempt"))
    worker.lost("fail", run.insert("third attempt"))
    assert (run.rows(), run.is_current(successor), run.is_locked()) == ([], True, False)
    claim = hold(worker, run)
    worker.ok("exec", run.insert("new work"))
    assert run.rows() == [("new work", claim)]


def test_reentry_ends_with_the_outermost_hold(worker: Session, run: Run) -> None:
    claim = hold(worker, run)
    assert worker.reenter(REPORT, run.key) == claim
    worker.ok("exec", run.insert("inner"))
    worker.ok("end")
    assert run.is_locked()
    worker.ok("exec", run.insert("outer"))
    assert run.FAILURE_MESSAGE in worker.expect("error", "fail", run.FAILURE)
    assert (run.rows(), run.is_locked()) == ([("inner", claim), ("outer", claim)], False)


@pytest.mark.everywhere
def test_nested_holds_send_all_claims(worker: Session, run: Run) -> None:
    outer = hold(worker, run)
    inner = worker.ok("hold", "redis", REPORT, run.key + "'; \\ é")
    worker.ok("exec", run.insert("both"))
    worker.ok("end")
    worker.ok("exec", run.insert("outer"))
    assert run.rows() == [("both", f"{outer}\n{inner}"), ("outer", outer)]
    worker.ok("hold", "redis", IMPATIENT, run.key + "2")
    run.take()
    worker.lost("exec", run.insert("the outer claim is stale"))


@pytest.mark.triggers
def test_a_rollback_to_a_savepoint_from_before_the_hold_keeps_the_claim(worker: Session, run: Run) -> None:
    worker.ok("begin")
    worker.ok("exec", "savepoint early")
    claim = hold(worker, run)
    assert run.is_current(claim), "the take commits although a transaction is open"
    worker.expect("error", "exec", run.FAILURE)
    worker.ok("exec", "rollback to savepoint early")
    run.take()
    worker.lost("exec", run.insert("stale"))


@pytest.mark.triggers
def test_a_transaction_that_outlives_its_hold_is_still_checked(worker: Session, run: Run) -> None:
    """An ORM writes its changes at COMMIT."""
    worker.ok("begin")
    hold(worker, run)
    worker.ok("query", "select concat('', count(*)) from items")
    worker.ok("end")
    run.take()
    worker.lost("exec", run.insert("flushed late"))


def test_a_refusal_during_commit_is_lost_ownership(worker: Session, run: Run) -> None:
    hold(worker, run)
    run.take()
    statement = f"insert into deferred values ('{run.key}')"
    worker.lost("exec", statement)
    worker.lost("query", statement + " returning run")
    assert run.rows() == []


def hold_two_keys(worker: Session, run: Run, statement: str, is_taken_over: bool) -> set[str]:
    """Begins a transaction, runs the statement in a first hold, and goes on in a second. Returns both claims."""
    worker.ok("begin")
    first = hold(worker, run)
    worker.ok("exec", statement)
    worker.ok("end")
    if is_taken_over:
        run.take()
    second = worker.ok("hold", "redis", REPORT, run.key + "2")
    worker.ok("exec", "savepoint attempt")
    worker.expect("error", "exec", run.FAILURE)
    worker.ok("exec", "rollback to savepoint attempt")
    assert worker.ok("query", f"select {run.CLAIM}") == second, "a statement in a hold carries only that hold's claims"
    worker.ok("end")
    return {first, second}


@pytest.mark.everywhere
@direct
@pytest.mark.triggers
def test_a_commit_carries_the_claims_of_all_its_holds(worker: Session, run: Run, access: str) -> None:
    statement = f"insert into deferred values ('{run.key}')"
    hold_two_keys(worker, run, statement, is_taken_over=True)
    # The library does not see a commit of psycopg itself.
    assert run.REFUSAL in worker.expect("error" if access.startswith("psycopg") else "lost", "commit")
    claims = hold_two_keys(worker, run, statement, is_taken_over=False)
    worker.ok("commit")
    assert [set(claim.split("\n")) for _, claim in run.rows()] == [claims], "and none of the earlier transaction"


@pytest.mark.triggers
def test_a_late_flush_carries_the_claims_of_all_its_holds(worker: Session, run: Run) -> None:
    hold_two_keys(worker, run, "select 1", is_taken_over=True)
    worker.lost("exec", run.insert("flushed late"))


@direct
@pytest.mark.parametrize(
    ("access", "setting"),
    [
        *((access, "lock table items in row share mode") for access in ("psycopg", "psycopg-async", "sqlalchemy-psycopg2", "asyncpg")),
        ("psycopg", "set local lock_timeout = '1min'; select 1"),
    ],
)
def test_a_hold_that_begins_with_a_setting_adds_its_claim(worker: Session, run: Run, setting: str) -> None:
    worker.ok("begin")
    first = hold(worker, run)
    # Without triggers, a transaction does not keep the claim of a hold that has only read and has ended cleanly.
    worker.ok("exec", run.insert("first") if run.is_checked else "select 1")
    worker.ok("end")
    second = worker.ok("hold", "redis", REPORT, run.key + "2")
    worker.ok("exec", setting)
    worker.ok("end")
    assert set(worker.ok("query", f"select {run.CLAIM}").split()) == {first, second}


@direct
@pytest.mark.parametrize("access", ["jdbc"])
@pytest.mark.triggers
def test_a_late_copy_carries_the_claims_of_all_its_holds(worker: Session, run: Run) -> None:
    hold_two_keys(worker, run, "select 1", is_taken_over=True)
    outcome, value = worker.attempt("copy", run.key, "copied late")
    assert outcome in ("lost", "error")
    assert run.REFUSAL in value


@direct
@pytest.mark.parametrize("access", ["jdbc"])
@pytest.mark.triggers
def test_a_commit_in_sql_text_ends_the_claims_of_all_holds(worker: Session, run: Run) -> None:
    hold_two_keys(worker, run, "select 1", is_taken_over=False)
    worker.ok("exec", "commit")
    assert worker.ok("query", f"select {run.CLAIM}") == ""


@direct
def test_a_hold_after_another_can_set_its_isolation_level(connect: Connect, run: Run) -> None:
    worker = connect(single=True)
    for _ in range(2):
        hold(worker, run)
        worker.ok("begin")
        worker.ok("exec", "set transaction isolation level serializable")
        worker.ok("exec", run.insert("serializable"))
        worker.ok("commit")
        worker.ok("end")
    assert len({claim for _, claim in run.rows()} - {""}) == 2


def stall_in_a_request(worker: Session, run: Run, lock: str = "redis") -> None:
    """A transaction surrounds the hold, and commits unless that fails, as with ATOMIC_REQUESTS. The lock expires, and no successor takes the fence."""
    worker.ok("begin")
    worker.ok("hold", lock, REPORT, run.key)
    worker.ok("exec", run.insert("stale"))
    run.expire()
    outcome, value = worker.attempt("end")
    assert outcome in ("ok", "error"), value
    worker.ok("commit" if outcome == "ok" else "rollback")


@pytest.mark.core
@direct
def test_a_failed_release_fails_the_open_transaction(worker: Session, run: Run) -> None:
    stall_in_a_request(worker, run)
    assert run.rows() == []

    claim = hold(worker, run)
    worker.ok("begin")
    worker.ok("exec", run.insert("committed"))
    worker.ok("commit")
    run.expire()
    # The last release's libraries only log the lock's error here.
    worker.expect("ok" if RELEASE else "error", "end")
    assert run.rows() == [("committed", claim)], "committed work stands"


@direct
@pytest.mark.parametrize("access", ["psycopg", "pgx"])
def test_the_stale_transaction_commits_if_the_release_hides_its_failure(worker: Session, run: Run) -> None:
    """The defect twin: releasing an expired lock row reports nothing, and the guard admits the claim."""
    stall_in_a_request(worker, run, "row")
    assert [note for note, _ in run.rows()] == ["stale"]


@pytest.mark.triggers
def test_a_failed_release_hides_no_error_of_the_block(worker: Session, run: Run) -> None:
    for outcome, statement, text in [("error", run.FAILURE, run.FAILURE_MESSAGE), ("lost", run.insert("stale"), run.REFUSAL)]:
        worker.ok("begin")
        hold(worker, run)
        run.expire()
        run.take()
        assert text in worker.expect(outcome, "fail", statement)
        worker.ok("rollback")


@direct
def test_a_stall_inside_a_transaction_ends_it(worker: Session, run: Run) -> None:
    hold(worker, run, IMPATIENT)
    worker.ok("begin")
    worker.ok("exec", run.insert("uncommitted"))
    run.take(IMPATIENT)
    worker.expect("error", "commit")
    worker.lost("exec", run.insert("on a new connection"))
    assert run.rows() == []


def test_a_new_connection_gets_the_claim(connect: Connect, run: Run) -> None:
    worker = connect(single=True)
    claim = hold(worker, run)
    run.terminate(run.session_id(worker))
    assert any(worker.attempt("exec", run.insert("reconnected"))[0] == "ok" for _ in range(3))
    assert run.rows() == [("reconnected", claim)]


@direct
def test_a_prepared_statement_carries_the_claim_of_each_execution(connect: Connect, run: Run) -> None:
    worker = connect()
    first = hold(worker, run)
    worker.ok("prepare", run.insert("prepared"))
    # Drivers prepare on the server after five executions.
    for _ in range(7):
        worker.ok("run")
    worker.ok("end")
    worker.ok("run")
    second = hold(worker, run)
    worker.ok("run")
    run.take()
    worker.lost("run")
    assert [claim for _, claim in run.rows()] == [first] * 7 + ["", second]


@pytest.mark.everywhere
def test_a_propagated_task_keeps_the_claim_after_the_hold(worker: Session, run: Run) -> None:
    claim = hold(worker, run)
    worker.ok("spawn", run.insert("task"))
    worker.ok("join")
    worker.ok("propagate", run.insert("late"))
    worker.ok("end")
    hold(worker, run)
    worker.lost("join")
    assert run.rows() == [("task", claim)]


def test_a_task_that_holds_the_key_later_acquires_the_lock_itself(worker: Session, run: Run) -> None:
    former = hold(worker, run)
    worker.ok("spawn-hold", "redis", REPORT, run.key, run.insert("new work"))
    worker.ok("end")
    worker.ok("join")
    ((_, claim),) = run.rows()
    assert claim != former and run.is_current(claim)


def test_a_task_cannot_renew_the_claim_of_a_running_hold(worker: Session, run: Run, access: str) -> None:
    """A library that knows no owners takes the task's hold for that of a new owner."""
    former = hold(worker, run)
    run.expire()
    run.take()
    worker.ok("spawn-hold", "redis", REPORT, run.key, run.insert("task"))
    is_new_owner = not (knows_owner(access) or RELEASE)
    worker.expect("ok" if is_new_owner else "lost", "join")
    worker.lost("exec", run.insert("stale"))

    assert [(note, former in claim) for note, claim in run.rows()] == [("task", False)] * is_new_owner


@direct
def test_sql_that_would_drop_the_claim_is_rejected(worker: Session, run: Run, access: str) -> None:
    hold(worker, run)
    run.take()
    stale = run.insert("stale")
    endings = ["commit", "commit and chain", "select 1; rollback work", "rollback to s"]
    controls = ["BEGIN", "/* tag */ start transaction", "/** a * tag **/ start transaction", "commit"]
    if languages()[LANGUAGES[access]].has_sql_transactions:
        for statement in controls:
            worker.ok("exec", statement)
            worker.lost("exec", stale)
            worker.ok("exec", "rollback")
        controls = []
    for statement in [*controls, *(f"{ending}; {stale}" for ending in endings)]:
        assert "transaction API" in worker.expect("error", "exec", statement)
    # These integrations prepare each statement, so the server accepts only one.
    is_prepared_first = "sqlalchemy-asyncpg" in access or (access == "asyncpg" and not run.is_checked)
    outcome, text = ("error", "multiple commands") if is_prepared_first else ("lost", run.REFUSAL)
    assert text in worker.expect(outcome, "exec", f"create index on deferred (run); {stale}")
    assert run.rows() == []


@direct
def test_quoted_text_is_not_transaction_control(worker: Session, run: Run) -> None:
    claim = hold(worker, run)
    quoted = [
        "'a; commit; b'",
        "'it''s; commit; b'",
        r"E'it\'s ''; commit; b'",
        "$$a; commit; b$$",
        "$é$ $$; commit; b $é$",
        '1 as "a; commit; b"',
        "1 /* a /* b */ ; commit; c */",
        "1 -- a; commit; b",
    ]
    for text in quoted:
        worker.ok("exec", f"select {text}")
    worker.ok("exec", run.insert("a; rollback; b"))
    assert run.rows() == [("a; rollback; b", claim)]

    # No quote hides the statements after it.
    for text in [*quoted[:-1], "1 as a$b$", "1 as \"'\"", "'--'", "'/*'", "1 /* ' */", r"name'\'"]:
        assert "transaction API" in worker.expect("error", "exec", f"select {text}; /* c */ commit; select '' as a$b$"), text
    # Without standard_conforming_strings, this is three statements.
    assert "transaction API" in worker.expect("error", "exec", r"select '\''; commit; select '\''")


@direct
def test_a_procedure_that_commits_fails_in_a_hold(worker: Session, run: Run) -> None:
    procedure = f"batches_{run.key}"
    run.database.execute(f"create procedure {procedure}() language plpgsql as $$ begin {run.insert('batch')}; commit; end $$")
    hold(worker, run)
    for statement in [f"call {procedure}()", f"do $$ begin {run.insert('block')}; commit; end $$"]:
        assert "invalid transaction termination" in worker.expect("error", "exec", statement)
    assert run.rows() == []


@direct
def test_maintenance_and_isolation_levels_work_inside_a_hold(worker: Session, run: Run) -> None:
    claim = hold(worker, run)
    worker.ok("exec", "vacuum shedlock")
    worker.ok("begin")
    worker.ok("exec", "set transaction isolation level serializable")
    worker.ok("exec", run.insert("serializable"))
    worker.ok("commit")
    assert run.rows() == [("serializable", claim)]


@direct
def test_a_take_ignores_the_default_isolation_level(connect: Connect, run: Run) -> None:
    run.database.execute(f"alter database {run.database.info.dbname} set default_transaction_isolation = serializable")
    try:
        worker = connect(single=True)
        assert run.is_current(hold(worker, run))
    finally:
        run.database.execute(f"alter database {run.database.info.dbname} reset default_transaction_isolation")


@pytest.mark.core
def test_extend_restarts_the_retention_of_a_current_claim(worker: Session, run: Run) -> None:
    epoch = hold(worker, run).partition("=")[2].partition("@")[0]
    with run.connect("postgres") as admin:
        tables = admin.execute("select attrelid::regclass::text from pg_attribute where attname = 'extended_at'").fetchall()

        def extensions() -> int:
            return sum(admin.execute(f"select from {table} where epoch = {epoch}").rowcount for (table,) in tables)

        before = extensions()
        worker.ok("extend")
        assert extensions() == before + 1
    run.take()
    worker.lost("extend")


@pytest.mark.core
@pytest.mark.triggers
def test_an_ordered_token_fences_its_predecessor(connect: Connect, run: Run) -> None:
    first, second = connect(), connect()
    former = first.ok("hold", "ordered", ORDERED, run.key)
    second.expect("busy", "hold", "ordered", ORDERED, run.key)
    first.ok("exec", run.insert("before"))
    run.expire()
    current = second.ok("hold", "ordered", ORDERED, run.key)
    first.lost("exec", run.insert("stale"))
    second.ok("exec", run.insert("after"))
    assert run.rows() == [("before", former), ("after", current)]


@direct
@pytest.mark.triggers
def test_a_missing_guard_is_reported_before_the_lock_is_acquired(connect: Connect, run: Run) -> None:
    assert message("no_guard", lock=REPORT) in connect(database="postgres").expect("error", "hold", "redis", REPORT, run.key)
    unknown = "issues no epochs" if RELEASE else message("no_guard", lock="test/misspelled")
    assert unknown in connect().expect("error", "hold", "redis", "test/misspelled", run.key)
    assert not run.is_locked()


@pytest.mark.parametrize(("access", "route"), [(access, "pgbouncer") for access in [*MAIN, "django"]])
def test_the_claim_of_fencedlock_run_reaches_every_thread(connect: Connect, run: Run, access: str, libraries: Libraries, redis_ports: list[int]) -> None:
    claim = run.take()
    # A Lease's holder may contain any printable character.
    odd = "test/lease=7@it's \\ \"%s\" ? {é😀}"
    with libraries.worker(LANGUAGES[access], {"FENCEDLOCK_CLAIM": f"{claim}\n{odd}", "REDIS_PORTS": str(redis_ports[0]), "LC_ALL": "C.UTF-8"}) as port:
        worker = connect(port=port)
        worker.ok("other", run.insert("any thread") + " returning note")
        inner = worker.ok("hold", "row", REPORT, run.key + "2")
        worker.ok("exec", run.insert("in a hold"))
        run.take()
        worker.lost("exec", run.insert("stale"))
    assert run.rows() == [("any thread", f"{claim}\n{odd}"), ("in a hold", f"{claim}\n{odd}\n{inner}")]
