"""Runs `fencedlock drill` on a program that does one job under a Redis lock, and exits."""

import functools
import json
import os
import shlex
import shutil
import subprocess
from dataclasses import dataclass
from typing import Any

import servers


@functools.cache
def find_psql(postgres: servers.Postgres) -> str:
    """Prefers the server's own. On Debian, the one in PATH is a slow Perl wrapper, and a drill runs its check many times for each point."""
    with postgres.connect("postgres", "postgres") as admin:
        (directory,) = admin.execute("select setting from pg_config where name = 'BINDIR'").fetchone()
    return shutil.which("psql", path=directory) or "psql"


def psql(postgres: servers.Postgres, database: str, statement: str, role: str = "shop") -> str:
    """Shell text that runs the statement, and prints its result."""
    return shlex.join([find_psql(postgres), "--no-psqlrc", "--tuples-only", "--no-align", postgres.url(database, role), "--command", statement])


def delete_key(redis_port: int, key: str) -> str:
    return shlex.join(["redis-cli", "-p", str(redis_port), "del", key])


def jdbc_url(postgres: servers.Postgres, database: str) -> str:
    return f"jdbc:postgresql://127.0.0.1:{postgres.port}/{database}?user=shop&password=shop&sslmode=disable"


@dataclass(frozen=True)
class Drill:
    """The program, and the values of the drill's flags."""

    command: list[object]
    environment: dict[str, str]
    via: list[str]
    reset: str
    expire: str
    check: str

    def run(self, *options: object) -> dict[str, Any]:
        """Returns the report, and prints it for a test that fails."""
        relays = [word for name in self.via for word in ["--via", name]]
        flags = [*relays, "--reset", self.reset, "--expire", self.expire, "--fixed-input", "--check", self.check, *options]
        command = [os.environ["FENCEDLOCK"], "drill", *flags, "-o", "json", "--", *self.command]
        with servers.process(*command, env=self.environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as drill:
            report = json.loads(drill.communicate()[0])
        print(json.dumps(report))
        assert drill.returncode == {"Passed": 0, "Failed": 1, "Inconclusive": 3}[report["outcome"]]
        return report

    def passes_at_every_point(self) -> None:
        """The outcome is not enough, because a drill also passes without the repetitions of a message."""
        report = self.run("--time-limit", "1h")
        assert report["outcome"] == "Passed"
        assert [point["point"] for point in report["points"]][: report["messages"]] == list(range(1, report["messages"] + 1))

    def fails(self) -> None:
        # No guard ends the session of a stalled twin, so a longer wait for its row locks would change nothing.
        report = self.run("--patience", "3s")
        assert report["outcome"] == "Failed"
