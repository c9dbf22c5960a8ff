"""The adapters for ShedLock 4 and Redisson 3. The shared scenarios cover the rest of the library with these versions."""

import pytest
import test_drivers
import test_locks
from session import Run, Session

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("access", ["jdbc-older"])]


@pytest.mark.parametrize("lock", ["shedlock", "redis"])
def test_stall_takeover_and_release(connect: test_locks.Connect, run: Run, lock: str) -> None:
    test_locks.test_stall_takeover_and_release(connect, run, lock)


def test_shedlock_extends(worker: Session, run: Run) -> None:
    test_drivers.TestJdbc().test_shedlock_keeps_the_claim_when_it_extends_and_does_not_reenter(worker, run)
