"""One test's lock and data, and the commands with which a drill resets and checks them."""

import json
import os
import subprocess
import sys
import threading
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import stores

WORKER = [sys.executable, str(Path(__file__).with_name("worker.py"))]


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        status, body = self.server.answer(self.command, self.path[1:].split("/"))
        self.send_response(status)
        self.end_headers()
        self.wfile.write(body.encode())

    do_PUT = do_GET

    def log_message(self, *_: object) -> None:
        pass


class Service(ThreadingHTTPServer):
    def __init__(self, host: str = "127.0.0.1") -> None:
        super().__init__((host, 0), Handler)
        self.url = f"http://{host}:{self.server_port}"

    @contextmanager
    def running(self) -> Iterator[Any]:
        with self:
            threading.Thread(target=self.serve_forever, args=(0.02,)).start()
            try:
                yield self
            finally:
                self.shutdown()


class RecordService(Service):
    """`PUT /NAME/EPOCH/WRITER/LIMIT` writes a record unless its epoch is above the optional limit."""

    def __init__(self, host: str = "127.0.0.1") -> None:
        super().__init__(host)
        self.records: dict[str, list[str]] = {}
        self.mutex = threading.Lock()

    def answer(self, method: str, path: list[str]) -> tuple[int, str]:
        name, record, limit = path[0], path[1:3], path[3:]
        with self.mutex:
            if method == "GET":
                return 200, " ".join(self.records[name])
            if limit and int(self.records[name][0]) > int(limit[0]):
                return 412, "refused"
            self.records[name] = record
            return 200, "written"


class Rig(Service):
    """The drill's shell commands call this service, which is much quicker than starting a database driver for each."""

    def __init__(self, lock_url: str, store_url: str) -> None:
        super().__init__()
        self.job = uuid.uuid4().hex
        self.locks, self.store = stores.Redis(lock_url), stores.connect(store_url)
        self.environment = os.environ | {"JOB": self.job, "LOCK_URL": lock_url, "STORE_URL": store_url}
        self.resets = 0

    def answer(self, _: str, path: list[str]) -> tuple[int, str]:
        if path == ["reset"]:
            self.resets += 1
            for name in ["report", "run", "fence"]:
                self.store.write(f"{self.job}:{name}", (0, 0))
            return 200, ""
        if path == ["expire"]:
            return 200, self.locks.call("del", f"{self.job}:lock")

        newest = int(self.locks.call("get", f"{self.job}:epoch") or -1)
        report, run = (self.store.read(f"{self.job}:{name}")[1] for name in ["report", "run"])
        is_right = {
            "state": True,
            "newest-wrote": report == newest and run in (0, newest),
            "ran-once": run == 1,
            "one-wrote": report > 0,
            "invariant": report <= max(newest, 0),
        }[path[0]]
        return 200 if is_right else 409, f"report by {report}\nrun by {run}\n"

    def shell(self, name: str) -> str:
        return f"curl --silent --noproxy '*' --fail-with-body {self.url}/{name}"

    def worker(self, name: str) -> list[str]:
        return [*WORKER, name]

    def defaults(self) -> dict[str, str]:
        return {"reset": self.shell("reset"), "expire": self.shell("expire"), "check": self.shell("newest-wrote")}

    def command(self, worker: str | list[str], *flags: str, **options: str | None) -> list[str]:
        """Each option replaces the default of the flag with its name. None removes that flag, and an empty text is a flag without a value."""
        defaults = {"via": "STORE_URL", "output": "json", "fixed_input": ""} | self.defaults() | ({"check": None} if "state" in options else {})
        words = [word for name, value in (defaults | options).items() if value is not None for word in (f"--{name.replace('_', '-')}", value) if word]
        return [os.environ["FENCEDLOCK"], "drill", *words, *flags, "--", *(self.worker(worker) if isinstance(worker, str) else worker)]

    def run(self, worker: str | list[str], *flags: str, **options: str | None) -> subprocess.CompletedProcess[str]:
        command = self.command(worker, *flags, **options)
        return subprocess.run(command, env=self.environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=600)

    def drill(self, worker: str | list[str], *flags: str, **options: str | None) -> dict[str, Any]:
        result = self.run(worker, *flags, **options)
        assert result.stdout, result.stderr
        report = json.loads(result.stdout)
        assert result.returncode == {"Passed": 0, "Failed": 1, "Inconclusive": 3}[report["outcome"]]
        return report


class Shop(Rig):
    """Drills the jobs of shop.py. By default, the data is right if there is one payment."""

    def worker(self, name: str) -> list[str]:
        return [sys.executable, "-S", str(Path(__file__).with_name("shop.py")), name]

    def redis(self, command: str) -> str:
        """Shell text that runs a command, in which `:NAME` is one of this test's keys."""
        return f"redis-cli --insecure -u {self.environment['STORE_URL']} {command.replace(' :', f' {self.job}:')}"

    def equal(self, one: str, other: str) -> str:
        return f'test "$({self.redis(f"get {one}")})" = "$({self.redis(f"get {other}")})"'

    def defaults(self) -> dict[str, str]:
        return {"reset": self.redis("del :payments :claim"), "expire": self.redis("del :lock"), "check": f'test "$({self.redis("get :payments")})" = 1'}


def outcome(report: dict[str, Any]) -> str:
    """`Passed`, `Failed`, or the reason of an inconclusive drill. A failed assertion shows the report."""
    print(json.dumps(report, indent=1))
    return report["inconclusive"]["reason"] if report["outcome"] == "Inconclusive" else report["outcome"]
