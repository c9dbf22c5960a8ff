"""The control plane: etcd and an API server."""

import json
import os
import shutil
import signal
from contextlib import suppress
from functools import partial
from pathlib import Path

from campaign.disk import Snapshot
from campaign.process import Process, Timeout, until


class Plane:
    """Both processes, and their data."""

    def __init__(self, tools: Path, folder: Path, logs: Path) -> None:
        self.folder, self._logs = folder, logs
        self._snapshot = Snapshot(folder / "etcd")
        command = [str(tools / "controlplane"), "--dir", str(folder)]
        self._process = Process("controlplane", command, logs / "plane.log", env={"KUBEBUILDER_ASSETS": str(tools)}, talks=True)
        ready = json.loads(self._process.pipes[1].readline())
        self._pids: dict[str, int] = ready["pids"]
        self.etcd: str = ready["etcd"]

    def send(self, name: str, number: signal.Signals) -> None:
        """Sends a signal to `etcd` or to `apiserver`."""
        with suppress(ProcessLookupError):
            os.kill(self._pids[name], number)

    def _order(self, command: str) -> None:
        into, out = self._process.pipes
        print(command, file=into, flush=True)
        said = json.loads(out.readline())
        if "error" in said:
            raise Timeout(f"{command}: {said['error']}")
        self._pids = said["pids"]

    def _start(self, command: str) -> None:
        """Starts what was stopped. Once more where that fails: somebody's connection may have had the port for a moment."""
        try:
            self._order(command)
        except Timeout:
            self._order("stop")
            self._order("start")

    def restart_apiserver(self) -> None:
        """Starts the API server anew."""
        self._order("stop-apiserver")
        self._start("start-apiserver")

    def copy(self) -> None:
        """Keeps a copy of etcd's data as it is."""
        self._snapshot.take(partial(self.send, "etcd"))

    def restore(self) -> None:
        """Brings back the copy."""
        self._order("stop")
        self._snapshot.restore()
        self._start("start")

    def end(self) -> None:
        """Ends both, and keeps their logs."""
        # It ends with its input, and takes its own children along.
        self._process.pipes[0].close()
        with suppress(Timeout):
            until("the control plane to end", lambda: not self._process.runs(), 20)
        self._process.kill()
        for log in self.folder.glob("*.log"):
            shutil.copy(log, self._logs)
