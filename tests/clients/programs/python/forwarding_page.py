"""Runs the Python blocks of docs/forwarding.md, for test_forwarding.py. The worker and the service each have a database role."""

import os
import re
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any
from urllib.error import HTTPError
from urllib.parse import quote, unquote
from urllib.request import Request, urlopen

import fencedlock
import fencedlock.psycopg
import psycopg
import pytest
from psycopg_pool import ConnectionPool

SENDER, RECEIVER, OUTBOX = re.findall(r"```python\n(.*?)```", Path(os.environ["PAGE"]).read_text(), re.DOTALL)
worker_pool, service_pool = (
    ConnectionPool(os.environ[name], min_size=1, open=True, kwargs={"cursor_factory": fencedlock.psycopg.Cursor}) for name in ["WORKER_URL", "SERVICE_URL"]
)
fences = fencedlock.psycopg.fences(worker_pool.connection)
service: dict[str, Any] = {"fencedlock": fencedlock, "unquote": unquote, "pool": service_pool}
exec(RECEIVER, service)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.send_response(service["handle"](self.headers, self.rfile.read(int(self.headers["Content-Length"]))))
        self.end_headers()


def hand_over() -> None:
    with psycopg.connect(os.environ["WORKER_URL"]) as connection:
        connection.execute("select fencedlock.take_checked('prod/report', fencedlock.ticket('prod/report'), '7')")


def work(block: str, body: bytes) -> dict[str, Any]:
    """Returns the block's variables. A successor takes over while the body `late` is rendered."""

    def render(_report_id: int) -> bytes:
        if body == b"late":
            hand_over()
        return body

    variables = {"fences": fences, "pool": worker_pool, "report_id": 7, "lock": threading.Lock(), "render": render, "url": url}
    variables |= {"urlopen": urlopen, "Request": Request, "quote": quote}
    exec(block, variables)
    return variables


def bodies(table: str) -> list[bytes]:
    with worker_pool.connection() as connection:
        return [body for (body,) in connection.execute(f"select body from {table}")]


with worker_pool, service_pool, HTTPServer(("127.0.0.1", 0), Handler) as server:
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}"

    claim = work(SENDER, b"timely")["hold"].claim
    with pytest.raises(HTTPError, match="412"):
        work(SENDER, b"late")
    for headers in [{}, {"Fencedlock-Claim": quote(claim)[:-1]}, {"Fencedlock-Claim": quote(claim.replace("report", "other"))}]:
        with pytest.raises(HTTPError, match="400"):
            urlopen(Request(url, b"invalid", headers))
    # A queue's consumer would lose this message: its claim was current when it was sent.
    assert service["handle"]({"Fencedlock-Claim": quote(claim)}, b"queued") == 412
    assert bodies("reports") == [b"timely"]

    work(OUTBOX, b"timely")
    hand_over()
    with pytest.raises(fencedlock.LostOwnership):
        work(OUTBOX, b"late")
    assert bodies("outbox") == [b"timely"]
