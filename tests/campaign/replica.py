"""A controller replica: a worker that runs as its own pod, and whose writes the guard identifies by token.

Like a client-go controller, it leads at most once and exits shortly after losing the Lease. SIGHUP makes it stop
following the Lease and keep writing, like a leader whose election loop hangs. SIGURG makes it send one slow request.
"""

import json
import os
import signal
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import NoReturn

from campaign.kube import Kube, Object, Refused, Unreachable, path_of
from campaign.manifests import SLOW_OBJECT
from campaign.worker import Worker

SHUTDOWN_SECONDS = 1.0
"""How long a replica keeps writing after it lost the Lease."""

WRITE_SECONDS = 0.1
"""The minimum duration of a write, which limits the load on the API server."""


class Replica(Worker):
    """One process of the controller."""

    has_run_for_election = False
    hangs = False

    def run(self) -> None:
        signal.signal(signal.SIGHUP, self._hang)
        signal.signal(signal.SIGURG, lambda *_: threading.Thread(target=self._write_slowly, daemon=True).start())
        super().run()

    def _write_slowly(self) -> None:
        with suppress(Unreachable, Refused):
            Kube(Path(self.servers.kubeconfig), timeout=60).merge(path_of("configmaps", SLOW_OBJECT), {"data": {"writer": self.name}})

    def _hang(self, *_: object) -> None:
        self.hangs = True

    def compete(self) -> None:
        if self.hangs:
            return
        was_leader = self.term is not None
        super().compete()
        if was_leader and self.term is None:
            self._exit()

    def acquire(self, lease: Object) -> None:
        # An earlier attempt may have begun a term unnoticed, and a process gets no grant for a second one.
        if self.has_run_for_election:
            self._exit()
        self.has_run_for_election = True
        super().acquire(lease)

    def pause(self) -> float:
        return max(super().pause(), WRITE_SECONDS)

    def _exit(self) -> NoReturn:
        time.sleep(SHUTDOWN_SECONDS)
        os._exit(0)


if __name__ == "__main__":
    Replica(json.loads(sys.argv[1])).run()
