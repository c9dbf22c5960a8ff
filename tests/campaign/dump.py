"""A logical backup, and its load in place by the server's own client."""

import subprocess
import tempfile
from collections.abc import Callable
from dataclasses import dataclass

PAUSED = "the load has reached the rows"


@dataclass(frozen=True)
class Dump:
    """A script that drops and creates everything."""

    script: str
    rows: str
    """The text with which the rows of a guarded table begin. That table exists by then, without its triggers."""
    client: list[str]
    """A command that runs its input, prints each result at once, and continues after an error."""

    def load(self, before_rows: Callable[[], None]) -> str:
        """Runs the script, with a pause for `before_rows`. Returns the errors."""
        head, mark, tail = self.script.partition(self.rows)
        assert mark, f"the dump lacks {self.rows!r}"

        with tempfile.TemporaryFile("w+") as errors:
            with subprocess.Popen(self.client, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True) as client:
                assert client.stdin and client.stdout
                print(head, f"select '{PAUSED}';", sep="\n", file=client.stdin, flush=True)
                if any(PAUSED in line for line in client.stdout):
                    before_rows()
                client.communicate(mark + tail)
            errors.seek(0)
            return errors.read() or (f"the client ended with {client.returncode}" if client.returncode else "")
