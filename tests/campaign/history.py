"""The history: what happened, a JSON object a line, appended as it happens by every process of the campaign.

Each line is one write(2) to a file that was opened for appending, so lines of several processes never mix, and one that was killed loses nothing that it had said.
"""

import json
import os
import time
import traceback
from pathlib import Path
from typing import Any

Event = dict[str, Any]


class History:
    """One process's end of the history."""

    def __init__(self, path: Path, by: str) -> None:
        self._file = os.open(path, os.O_APPEND | os.O_CREAT | os.O_WRONLY, 0o644)
        self._by = by

    def add(self, what: str, **more: object) -> None:
        """Appends an event. Its time is the machine's monotonic clock, one for all processes."""
        event = {"at": round(time.monotonic(), 3), "by": self._by, "what": what, **more}
        os.write(self._file, (json.dumps(event, separators=(",", ":")) + "\n").encode())

    def add_failure(self, lock: str, error: BaseException | None) -> None:
        """Records a failure of the harness, with its traceback."""
        self.add("broken", lock=lock, why="".join(traceback.format_exception(error)))


def read(path: Path) -> list[Event]:
    """All events, in the order in which they were appended."""
    with path.open(encoding="utf-8") as lines:
        return [json.loads(line) for line in lines]
