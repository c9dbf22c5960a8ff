"""Each real lock, with the races between acquiring it and taking its fence."""

from collections.abc import Callable

import pytest
from libraries import languages
from servers import Postgres, eventually
from session import LANGUAGES, MAIN, ORDERED, REPORT, Run, Session

Connect = Callable[..., Session]
# "redis" is redis-py, Redisson or redsync. "redlock" is redsync on three servers.
LOCKS = [(access, lock) for access in [*MAIN, "psycopg-async"] for lock in languages()[LANGUAGES[access]].locks]
each_lock = pytest.mark.parametrize(("access", "lock"), LOCKS)
each_language = pytest.mark.parametrize("access", MAIN)
pytestmark = pytest.mark.parametrize("route", ["direct"])


@each_lock
def test_stall_takeover_and_release(connect: Connect, run: Run, lock: str) -> None:
    first, second = connect(), connect()
    former = first.ok("hold", lock, REPORT, run.key)
    second.expect("busy", "hold", lock, REPORT, run.key)
    first.ok("exec", run.insert("before"))
    run.expire()
    current = second.ok("hold", lock, REPORT, run.key)
    first.lost("fail", run.insert("stale"))
    second.ok("exec", run.insert("after"))
    second.ok("end")
    assert (run.rows(), run.is_locked()) == ([("before", former), ("after", current)], False)


@each_lock
@pytest.mark.parametrize("overtaken", [False, True], ids=["by a late take", "by a successor"])
def test_a_take_that_loses_a_race(connect: Connect, run: Run, postgres: Postgres, lock: str, overtaken: bool) -> None:
    """An owner repeats its take after a former owner's late one. A worker that has lost the lock leaves its successor alone."""
    worker = connect()
    with postgres.connect("scenarios") as rival, rival.transaction():
        (rivals,) = rival.execute(run.take_statement()).fetchone()
        worker.send("hold", lock, REPORT, run.key)
        eventually("the take to wait", run.lock_waits_of_takes)
        if overtaken:
            for server in run.redis:
                kind = server.type(run.key)
                if server.delete(run.key):
                    server.hset(run.key, "rival", 1) if kind == b"hash" else server.set(run.key, "rival")
            run.database.execute("update locks set owner = 'rival' where key = %s", [run.key])
            run.database.execute("update shedlock set locked_by = 'rival' where name = %s", [run.key])
    outcome, claim = worker.answer()
    assert (outcome, run.is_current(rivals), run.is_locked()) == ("busy" if overtaken else "ok", overtaken, True), claim
    assert overtaken or run.is_current(claim)


@each_language
def test_the_ticket_is_read_before_the_lock_is_acquired(worker: Session, run: Run) -> None:
    successor = f"update locks set owner = ({run.take_statement()}) where key = '{run.key}'"
    run.database.execute("insert into after_acquire values (%s, %s)", [run.key, successor])
    worker.expect("busy", "hold", "row", REPORT, run.key)
    assert run.is_current(run.database.execute("select owner from locks where key = %s", [run.key]).fetchone()[0])


@each_language
def test_a_token_from_before_a_recovery_is_not_used(worker: Session, run: Run, postgres: Postgres) -> None:
    with postgres.connect("scenarios", "postgres") as admin:
        (sequence,) = admin.execute(
            "select format('fencedlock.%%I', regexp_replace(proname, 'take$', 'floor')) from pg_proc where prosrc like %s", [f"\n-- Lock '{ORDERED}'%"]
        ).fetchone()
        admin.execute(f"grant update on sequence {sequence} to shop")
    floor, token = run.database.execute("select fencedlock.floor(%s) + 1000, nextval('tokens')", [ORDERED]).fetchone()
    run.database.execute("insert into after_acquire values (%s, %s)", [run.key, f"select setval('{sequence}', {floor})"])
    assert worker.ok("hold", "ordered", ORDERED, run.key).startswith(f"{ORDERED}={floor + token + 2}@"), "the second acquisition's token"


@each_language
def test_a_failed_take_releases_the_lock(worker: Session, run: Run) -> None:
    run.key += "x" * 1024
    assert "longer than 1024 bytes" in worker.expect("error", "hold", "redis", REPORT, run.key)
    assert not run.is_locked()


@pytest.mark.parametrize("access", ["pgx"])
def test_two_redlock_owners_do_not_both_write(connect: Connect, run: Run) -> None:
    """The first owner has only a majority, and one of its servers loses its data."""
    first, second = connect(), connect()
    run.redis[2].set(run.key, "unreachable")
    first.ok("hold", "redlock", REPORT, run.key)
    run.redis[2].delete(run.key)
    run.redis[1].delete(run.key)
    current = second.ok("hold", "redlock", REPORT, run.key)
    first.lost("exec", run.insert("first"))
    second.ok("exec", run.insert("second"))
    assert run.rows() == [("second", current)]
