"""Runs a command on Linux, ends it if it hangs, and writes the CPU seconds of all its descendants to a file.

The tests' servers detach or outlive their parents, so the shell's `time` and `timeout` miss them. This process adopts them.
A command hangs if it prints nothing for SILENCE_SECONDS, by default 30 minutes. Its processes are then listed and killed.

usage: [SILENCE_SECONDS=N] python3 hack/test/supervise.py FILE COMMAND…
"""

import contextlib
import ctypes
import os
import select
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

PR_SET_CHILD_SUBREAPER = 36
# The servers stop by themselves, shortly after the test that started them.
SHUTDOWN_SECONDS = 5


def descendants(pid: int, depth: int = 0) -> list[tuple[int, str]]:
    """Returns the ID and the indented command line of each process below `pid`."""
    found = []
    for children in Path(f"/proc/{pid}/task").glob("*/children"):
        with contextlib.suppress(OSError):
            for child in map(int, children.read_text(encoding="utf-8").split()):
                arguments = Path(f"/proc/{child}/cmdline").read_text(encoding="utf-8", errors="replace")
                found.append((child, "  " * depth + " ".join(arguments.replace("\0", " ").split())[:160]))
                found += descendants(child, depth + 1)
    return found


def forward_output(pipe: int, silence: float) -> bool:
    """Copies the output until its last writer has closed it. Returns False if it had to end a command that hangs."""
    while select.select([pipe], [], [], silence)[0]:
        if not (output := os.read(pipe, 65536)):
            return True
        sys.stdout.buffer.write(output)
        sys.stdout.buffer.flush()

    processes = descendants(os.getpid())
    print(*(line for _, line in processes), f"The processes above printed nothing for {silence:.0f} s, and are killed.", sep="\n", flush=True)
    for pid, _ in processes:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    return False


def wait_for(child: int) -> int:
    """Returns the child's exit code, and reaps the adopted processes that end before it."""
    while True:
        pid, status = os.wait()
        if pid == child:
            return os.waitstatus_to_exitcode(status)


def run(command: list[str], silence: float) -> int:
    """Returns the command's exit code, or 1 if it hangs."""
    reader, writer = os.pipe()
    redirections = [(os.POSIX_SPAWN_DUP2, writer, 1), (os.POSIX_SPAWN_DUP2, writer, 2)]
    child = os.posix_spawnp(command[0], command, os.environ, file_actions=redirections, setsigdef=[signal.SIGPIPE, signal.SIGXFSZ])
    os.close(writer)

    with ThreadPoolExecutor() as threads:
        code = threads.submit(wait_for, child)
        try:
            return code.result() if forward_output(reader, silence) else 1
        finally:
            # If our own output is closed, the command must not block on a pipe that nobody reads.
            os.close(reader)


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

    code = run(sys.argv[2:], float(os.environ.get("SILENCE_SECONDS", "1800")))
    reap_remaining()

    times = os.times()
    Path(sys.argv[1]).write_text(f"{round(times.children_user + times.children_system)}\n", encoding="utf-8")
    return code


if __name__ == "__main__":
    sys.exit(main())
