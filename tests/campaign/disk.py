"""A disk that can be full, and backups of a server's files."""

import os
import shutil
import signal
import subprocess
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path


def replace_folder(target: Path, source: Path) -> None:
    """Makes `target` a copy of `source`, with its owners and modes."""
    shutil.rmtree(target, ignore_errors=True)
    subprocess.run(["cp", "--archive", str(source), str(target)], check=True)


class Snapshot:
    """Copies of a server's folders, as a crash would leave them. Each is kept next to its folder."""

    def __init__(self, *folders: Path) -> None:
        self._copies = {folder: folder.with_suffix(".copy") for folder in folders}

    def take(self, send: Callable[[signal.Signals], None]) -> None:
        """Renews the copies while the server is paused."""
        send(signal.SIGSTOP)
        try:
            for folder, copy in self._copies.items():
                replace_folder(copy, folder)
        finally:
            send(signal.SIGCONT)

    def restore(self) -> None:
        """Brings back the copies. The server must not be running."""
        for folder, copy in self._copies.items():
            replace_folder(folder, copy)


class Disk:
    """A folder with a file system of its own, in the campaign's own mount namespace (hack/test/campaign.sh). Only root can have that."""

    def __init__(self, folder: Path, mebibytes: int) -> None:
        folder.mkdir()
        self._folder = folder
        self._filler = folder / "filler"
        self._is_own = os.getuid() == 0
        if self._is_own:
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={mebibytes}m,mode=755", "campaign", str(folder)], check=True)

    def fill(self) -> bool:
        """Leaves no room. Says whether that is possible here."""
        if self._is_own:
            with self._filler.open("wb", buffering=0) as filler, suppress(OSError):
                while True:
                    filler.write(bytes(1 << 20))
        return self._is_own

    def make_room(self) -> None:
        """Ends that."""
        self._filler.unlink(missing_ok=True)

    def end(self) -> None:
        """Removes the file system."""
        if self._is_own:
            subprocess.run(["umount", "--lazy", str(self._folder)], check=False)
