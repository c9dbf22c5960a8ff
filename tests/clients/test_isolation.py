"""The guard's calls need READ COMMITTED. They work if a PostgreSQL database has another default, and leave that to the application."""

from collections.abc import Iterator

import fixtures
import pytest
from remote_lock import ScriptedLock
from session import REPORT, Run, newer
from test_scenarios import Connect, hold

pytestmark = [pytest.mark.parametrize("route", ["direct"]), newer("have neither an end call nor revoke")]
guard = fixtures.checked_guard


@pytest.fixture(params=["repeatable read", "serializable"])
def level(request: pytest.FixtureRequest, run: Run) -> Iterator[str]:
    run.database.execute(f"alter database checked set default_transaction_isolation = '{request.param}'")
    yield request.param
    run.database.execute("alter database checked reset default_transaction_isolation")


@pytest.mark.everywhere
def test_each_call_works_at_another_default_level(level: str, connect: Connect, run: Run) -> None:
    worker, other = connect(single=True), connect(single=True)
    hold(worker, run)
    worker.ok("exec", run.insert("autocommit"))
    worker.ok("begin")
    assert worker.ok("query", "select current_setting('transaction_isolation')") == level
    worker.ok("exec", run.insert("transaction"))
    worker.ok("commit")
    worker.ok("end")

    worker.lock = lock = ScriptedLock()
    worker.ok("hold", "remote-waiting", REPORT, run.key)
    assert lock.calls == ["acquire"], "the end call has freed the key"
    other.ok("revoke", REPORT, run.key)
    worker.lost("exec", run.insert("stale"))
    worker.lost("end")

    assert worker.ok("query", "select current_setting('transaction_isolation')") == level
    assert run.notes() == ["autocommit", "transaction"]
