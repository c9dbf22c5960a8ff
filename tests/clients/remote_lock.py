"""The locks that a test keeps for its workers, which call them through the kinds `remote…` of the command `hold`."""

import threading
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Protocol

from servers import TIMEOUT

# The text of the error that a worker's lock raises if `release` returns False.
EXPIRED = "the lock has expired"


class RemoteLock(Protocol):
    def acquire(self) -> bool:
        """Returns False if the lock is busy."""

    def release(self) -> bool:
        """Returns False if the lock has expired."""


@dataclass
class ScriptedLock:
    """Answers as the test says, and records its calls. By default it grants each one, as a re-entrant lock does for its owner."""

    has_expired: bool = False
    # What happens once, before the worker learns that it has the lock. It stands for a wait, or for a stall directly after the acquisition.
    meanwhile: Callable[[], object] | None = None
    # True if the lock is busy from the second acquisition on.
    is_granted_once: bool = False
    calls: list[str] = field(default_factory=list)

    def acquire(self) -> bool:
        self.calls.append("acquire")
        is_first = self.calls.count("acquire") == 1
        if is_first and self.meanwhile:
            self.meanwhile()
        return is_first or not self.is_granted_once

    def release(self) -> bool:
        self.calls.append("release")
        return not self.has_expired


class FairLock:
    """Its callers wait, and get it in the order of their arrival. Each must be a thread of its own."""

    def __init__(self) -> None:
        self.acquisitions = 0
        self.queue: deque[int] = deque()
        self._changed = threading.Condition()

    def acquire(self) -> bool:
        with self._changed:
            self.queue.append(threading.get_ident())
            assert self._changed.wait_for(lambda: self.queue[0] == threading.get_ident(), TIMEOUT), "the lock was not released"
            self.acquisitions += 1
        return True

    def release(self) -> bool:
        with self._changed:
            assert self.queue.popleft() == threading.get_ident(), "only the owner releases the lock"
            self._changed.notify_all()
        return True
