"""Features of a single driver through which a claim could be lost."""

from collections.abc import Callable

import pytest
from libraries import Libraries
from session import EVERY_GUARD, REPORT, Run, Session

pytestmark = pytest.mark.parametrize("route", ["direct"])


@pytest.mark.parametrize(
    ("access", "command"),
    [("psycopg", "pipeline"), ("psycopg", "stream"), ("psycopg-async", "stream"), ("jdbc", "fetch"), ("jdbc", "metadata"), ("pgx", "savepoint")],
)
@pytest.mark.parametrize("guard", EVERY_GUARD)
def test_other_ways_to_run_a_statement(worker: Session, run: Run, command: str) -> None:
    claim = worker.ok("hold", "redis", REPORT, run.key)
    statement = f"insert into items (run, note) select '{run.key}', 'row' from generate_series(1, 3) returning note"
    assert worker.ok(command, statement) == "3"
    run.take()
    worker.lost(command, statement)
    assert run.rows() == [("row", claim)] * 3


@pytest.mark.parametrize("access", ["psycopg", "psycopg-async", "jdbc"])
def test_workers_that_share_a_connection_keep_their_own_claims(worker: Session, run: Run) -> None:
    """Each of four threads or tasks writes its own claim as the note, 50 times, while the others do the same."""
    worker.ok("share", run.key)
    rows = run.rows()
    assert len(rows) == 200 and all(note == claim for note, claim in rows)


@pytest.mark.parametrize("access", ["psycopg", "psycopg-async", "jdbc"])
def test_a_task_of_the_owner_does_not_reenter(worker: Session, run: Run) -> None:
    worker.ok("hold", "row", REPORT, run.key)
    worker.ok("spawn-hold", "row", REPORT, run.key, run.insert("concurrent"))
    worker.expect("busy", "join")


@pytest.mark.parametrize("access", ["psycopg"])
def test_a_forked_child_of_the_owner_does_not_reenter(connect: Callable[..., Session], run: Run, libraries: Libraries, redis_ports: list[int]) -> None:
    # In the shared worker, the child could inherit a mutex that another session's thread holds.
    with libraries.worker("python", {"REDIS_PORTS": str(redis_ports[0])}) as port:
        worker = connect(port=port)
        worker.ok("hold", "redis", REPORT, run.key)
        assert worker.ok("fork-hold", REPORT, run.key) == "busy"


@pytest.mark.parametrize("access", ["psycopg", "django", "jdbc"])
def test_an_unfenced_set_up_is_rejected(worker: Session, access: str) -> None:
    remedy = {"psycopg": "cursor_factory", "django": "INSTALLED_APPS", "jdbc": "FencedDataSource"}
    assert remedy[access] in worker.expect("error", "unfenced")


@pytest.mark.parametrize("access", ["jdbc"])
class TestJdbc:
    @pytest.mark.parametrize("guard", EVERY_GUARD)
    def test_a_batch_keeps_the_claim_under_which_it_was_filled(self, worker: Session, run: Run) -> None:
        worker.ok("prepare", run.insert("queued"))
        for next_hold in [False, True]:
            worker.ok("hold", "redis", REPORT, run.key)
            worker.ok("add-batch")
            worker.ok("end")
            claim = worker.ok("hold", "redis", REPORT, run.key) if next_hold else run.take()
            worker.lost("execute-batch")
        worker.ok("add-batch")
        worker.ok("execute-batch")
        assert run.rows() == [("queued", claim)]

    @pytest.mark.parametrize("guard", EVERY_GUARD)
    def test_an_updatable_result_set_carries_the_claim(self, worker: Session, run: Run) -> None:
        claim = worker.ok("hold", "redis", REPORT, run.key)
        worker.ok("insert-row", run.key)
        run.take()
        worker.lost("insert-row", run.key)
        assert run.rows() == [(None, claim)]

    def test_the_driver_is_not_unwrapped_in_autocommit_mode(self, worker: Session, run: Run) -> None:
        worker.ok("unwrap")
        worker.ok("hold", "redis", REPORT, run.key)
        assert "setAutoCommit(false)" in worker.expect("error", "unwrap")

    def test_shedlock_keeps_the_claim_when_it_extends_and_does_not_reenter(self, worker: Session, run: Run) -> None:
        claim = worker.ok("hold", "shedlock", REPORT, run.key)
        worker.ok("extend-shedlock")
        worker.expect("busy", "hold", "shedlock", REPORT, run.key)
        worker.ok("exec", run.insert("extended"))
        worker.ok("end-on-another-thread")
        worker.ok("exec", run.insert("after"))
        assert (run.rows(), run.is_locked()) == ([("extended", claim), ("after", "")], False)


@pytest.mark.parametrize("access", ["pgx", "sql"])
def test_a_transaction_keeps_the_claims_of_the_context_that_began_it(connect: Callable[..., Session], run: Run) -> None:
    worker = connect(single=True)
    worker.ok("hold", "redis", REPORT, run.key)
    run.take()
    worker.ok("begin")
    worker.lost("exec-without-context", run.insert("stale"))
    worker.ok("rollback")
    worker.ok("exec-without-context", run.insert("after the transaction"))
    assert run.rows() == [("after the transaction", "")]
