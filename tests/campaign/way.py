"""What can happen to all that one process sends another."""

import os
import signal
import subprocess
import sys
from pathlib import Path

from campaign.process import Process, port

CUT = os.environ.get("CAMPAIGN_CUT", "")
"""The set of ports whose packets are dropped, in the campaign's own network namespace (hack/test/campaign.sh). Only root can have that."""


class Way(Process):
    """A relay, and the ports at its near end."""

    def __init__(self, name: str, targets: tuple[int, ...], log: Path) -> None:
        ways = {port(): target for target in targets}
        self.ports = list(ways)
        command = [sys.executable, "-m", "campaign.relay", *(f"{near}:{far}" for near, far in ways.items())]
        super().__init__(f"relay-{name}", command, log, env={"PYTHONPATH": str(Path(__file__).resolve().parent.parent)})

    def _ports(self, change: str) -> str:
        return f"{change} element {CUT} {{ {', '.join(map(str, self.ports))} }}"

    def cut(self) -> None:
        """Lets nothing through, in either direction. Nobody is told, and whoever sends tries again."""
        if CUT:
            subprocess.run(["nft", self._ports("add")], check=True)
        else:
            self.send(signal.SIGSTOP)

    def join(self) -> None:
        """Ends that. What a dead relay had sent never arrives."""
        if CUT and self.runs():
            # Added first: it may have been cut twice, and be whole already.
            subprocess.run(["nft", f"{self._ports('add')}; {self._ports('delete')}"], check=True)
        else:
            self.send(signal.SIGCONT)

    def slow(self) -> None:
        """From now on everything takes a while."""
        self.tell(signal.SIGUSR1)

    def hurry(self) -> None:
        """Ends that."""
        self.tell(signal.SIGUSR2)

    def reset(self) -> None:
        """Breaks every connection, with what is under way."""
        self.tell(signal.SIGHUP)

    def black_hole(self) -> None:
        """Makes every established connection silently dead. New ones work."""
        self.tell(signal.SIGURG)
