"""Interrupts the calls that pass their time limit. All share one thread, because starting a thread costs more than a call."""

import os
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

# No limit is shorter than this, so a new call need not wake the thread.
_MAX_SLEEP_SECONDS = 1


class _Watchdog:
    """Its thread ends when it wakes up and finds no call."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._mutex = threading.Lock()
        self._deadlines: dict[Callable[[], object], float] = {}
        self._is_running = False

    def add(self, interrupt: Callable[[], object], seconds: float) -> None:
        with self._mutex:
            if not self._is_running:
                threading.Thread(target=self._run, name="fencedlock", daemon=True).start()
                self._is_running = True
            self._deadlines[interrupt] = time.monotonic() + seconds

    def remove(self, interrupt: Callable[[], object]) -> None:
        with self._mutex:
            self._deadlines.pop(interrupt, None)

    def _run(self) -> None:
        while True:
            with self._mutex:
                if not self._deadlines:
                    self._is_running = False
                    return
                interrupt, deadline = min(self._deadlines.items(), key=lambda entry: entry[1])

            if (remaining := deadline - time.monotonic()) > 0:
                time.sleep(min(remaining, _MAX_SLEEP_SECONDS))
            else:
                self.remove(interrupt)
                interrupt()


_watchdog = _Watchdog()
# A forked child has neither the thread nor its parent's calls.
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_watchdog.reset)


@contextmanager
def interrupting_after(seconds: float, interrupt: Callable[[], object]) -> Iterator[None]:
    """Calls `interrupt` from another thread, unless the block ends in time. It must be this block's own, raise nothing, and may come just after it."""
    _watchdog.add(interrupt, seconds)
    try:
        yield
    finally:
        _watchdog.remove(interrupt)
