"""A real Prometheus that scrapes the operators, and evaluates the chart's alerts."""

import json
import os
import threading
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any, NoReturn
from urllib.request import ProxyHandler, build_opener

from campaign.history import History
from campaign.process import Process, port, until

INTERVAL_SECONDS = 2


def fetch(port_number: int, path: str) -> bytes:
    """The body of a successful response from a local server."""
    with build_opener(ProxyHandler({})).open(f"http://127.0.0.1:{port_number}{path}", timeout=5) as response:
        return bytes(response.read())


class Prometheus:
    """Records each alert that begins to fire. hack/test/campaign.sh names the program in CAMPAIGN_PROMETHEUS."""

    def __init__(self, folder: Path, logs: Path, rules: Path, operator_ports: Iterable[int], history: History) -> None:
        self._port, self._history = port(), history
        folder.mkdir()
        targets = [{"targets": [f"127.0.0.1:{number}" for number in operator_ports]}]
        configuration = {
            "global": {"scrape_interval": f"{INTERVAL_SECONDS}s", "evaluation_interval": f"{INTERVAL_SECONDS}s"},
            "rule_files": [str(rules)],
            "scrape_configs": [{"job_name": "fencedlock", "static_configs": targets}],
        }
        (folder / "prometheus.yaml").write_text(json.dumps(configuration))

        options = [f"--config.file={folder / 'prometheus.yaml'}", f"--storage.tsdb.path={folder / 'data'}", f"--web.listen-address=127.0.0.1:{self._port}"]
        self.process = Process("prometheus", [os.environ["CAMPAIGN_PROMETHEUS"], *options], logs / "prometheus.log")
        until("Prometheus to scrape an operator", self._has_scraped)
        threading.Thread(target=self._record_alerts, daemon=True).start()

    def _query(self, expression: str) -> list[dict[str, Any]]:
        return list(json.loads(fetch(self._port, f"/api/v1/query?query={expression}"))["data"]["result"])

    def _has_scraped(self) -> bool:
        with suppress(OSError):
            return bool(self._query("fencedlock_build_info"))
        return False

    def _record_alerts(self) -> NoReturn:
        firing: list[dict[str, str]] = []
        while True:
            time.sleep(INTERVAL_SECONDS)
            before, firing = firing, [series["metric"] for series in self._query("ALERTS") if series["metric"]["alertstate"] == "firing"]
            for labels in firing:
                if labels not in before:
                    self._history.add("alert", lock=labels.get("lock", ""), name=labels["alertname"], severity=labels["severity"])
