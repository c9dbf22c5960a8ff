"""Processes of the world. Each is killed by the kernel when the campaign ends, however it ends."""

import os
import re
import signal
import socket
import subprocess
import random
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import IO


class Timeout(Exception):
    """A condition did not come true: the world is broken, or the product is."""


def until(what: str, is_so: Callable[[], object], limit: float = 60) -> float:
    """Waits for a condition, and says for how long."""
    began = checked_at = time.monotonic()
    while not is_so():
        now = time.monotonic()
        if now - began > limit:
            raise Timeout(f"waited {limit} s for {what}")
        # A check that opens connections would otherwise take a core from the processes that it waits for.
        time.sleep(min(max(0.02, 3 * (now - checked_at)), 0.5))
        checked_at = time.monotonic()
    return time.monotonic() - began


def port() -> int:
    """A port that nobody listens on, below those that the kernel gives to outgoing connections."""
    while True:
        number = random.SystemRandom().randrange(12000, 32000)
        with socket.socket() as probe, suppress(OSError):
            probe.bind(("127.0.0.1", number))
            return number


class Process:
    """A program that runs, with all that it started."""

    def __init__(self, name: str, command: list[str], log: Path, user: str = "", env: dict[str, str] | None = None, talks: bool = False) -> None:
        self.name = name
        # The signal comes when the thread ends that started the process, so only the campaign's main thread starts any.
        become = ["--reuid", user, "--regid", user, "--init-groups"] if user else []
        with log.open("a") as out:
            self._process = subprocess.Popen(
                ["setpriv", *become, "--pdeathsig", "KILL", "--", *command],
                stdin=subprocess.PIPE if talks else subprocess.DEVNULL,
                stdout=subprocess.PIPE if talks else out,
                stderr=out,
                env=os.environ | (env or {}),
                text=True,
                start_new_session=True,  # Ctrl-C is for the campaign
            )

    @property
    def pid(self) -> int:
        """Its process id."""
        return self._process.pid

    @property
    def pipes(self) -> tuple[IO[str], IO[str]]:
        """Its standard input and output, when it talks."""
        assert self._process.stdin and self._process.stdout
        return self._process.stdin, self._process.stdout

    def runs(self) -> bool:
        """Whether it has not ended."""
        return self._process.poll() is None

    def size(self) -> dict[str, int]:
        """Its memory in MiB, and its open connections."""
        memory = re.search(r"VmRSS:\s+(\d+)", Path(f"/proc/{self.pid}/status").read_text())
        connections = 0
        for file in Path(f"/proc/{self.pid}/fd").iterdir():
            with suppress(OSError):
                connections += os.readlink(file).startswith("socket:")
        return {"memory": int(memory[1]) // 1024 if memory else 0, "connections": connections}

    def _family(self) -> list[int]:
        found = [self._process.pid]
        for pid in found:
            with suppress(OSError):
                found += [int(child) for task in Path(f"/proc/{pid}/task").iterdir() for child in (task / "children").read_text().split()]
        return found

    def send(self, number: signal.Signals) -> None:
        """Sends a signal to it and to all that it started."""
        if self.runs():
            for pid in self._family():
                with suppress(ProcessLookupError):
                    os.kill(pid, number)

    def tell(self, number: signal.Signals) -> None:
        """Sends a signal to it alone."""
        if self.runs():
            self._process.send_signal(number)

    def shut_down(self) -> None:
        """Asks it to end, and waits for that."""
        self.tell(signal.SIGTERM)
        until(f"{self.name} to shut down", lambda: not self.runs())

    def kill(self) -> None:
        """Ends it, and waits for that."""
        self.send(signal.SIGKILL)
        self._process.wait()
