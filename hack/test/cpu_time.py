"""Runs a command on Linux, and writes the CPU seconds of all its descendants to a file.

The shell's `time` misses the tests' servers, which detach or outlive their parents. This process adopts them.

usage: python3 hack/test/cpu_time.py FILE COMMAND…
"""

import contextlib
import ctypes
import os
import signal
import sys
import time
from pathlib import Path

PR_SET_CHILD_SUBREAPER = 36
# The servers stop by themselves, shortly after the test that started them.
SHUTDOWN_SECONDS = 5


def run(command: list[str]) -> int:
    """Returns the command's exit code, and reaps the adopted processes that end before it."""
    child = os.posix_spawnp(command[0], command, os.environ, setsigdef=[signal.SIGPIPE, signal.SIGXFSZ])
    while True:
        pid, status = os.wait()
        if pid == child:
            return os.waitstatus_to_exitcode(status)


def reap_remaining() -> None:
    deadline = time.monotonic() + SHUTDOWN_SECONDS
    with contextlib.suppress(ChildProcessError):
        while time.monotonic() < deadline:
            if os.waitpid(-1, os.WNOHANG)[0] == 0:
                time.sleep(0.05)


def main() -> int:
    # Ctrl-C ends this process without a traceback.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)

    code = run(sys.argv[2:])
    reap_remaining()

    times = os.times()
    Path(sys.argv[1]).write_text(f"{round(times.children_user + times.children_system)}\n", encoding="utf-8")
    return code


if __name__ == "__main__":
    sys.exit(main())
