"""A control plane with the operator."""

import json
import subprocess
from pathlib import Path

from campaign.defects import spoil
from campaign.kube import NAMESPACE, Kube, Object
from campaign.plane import Plane
from campaign.process import Process

from differential.defects import PROGRAM
from differential.store import ROOT

TOOLS = ROOT / ".cache/tools/bin"


class Cluster:
    """The operator runs as the cluster's administrator, because its permissions there do not affect a database."""

    def __init__(self, program: Path, defect: str, folder: Path, logs: Path) -> None:
        self.defect, self._logs = defect, logs
        self._program = spoil(program, PROGRAM[defect], folder) if defect in PROGRAM else program
        self._config = folder / "admin.json"
        self._plane = Plane(TOOLS, folder / "plane", logs)
        self._operator: Process | None = None

    def start(self) -> None:
        """Installs the CRDs, and starts the operator."""
        self._config.write_text(self._kubectl("config", "view", "--raw", "--output=json"))
        crds = str(ROOT / "charts/fencedlock/files/crds")
        self._kubectl("create", "--filename", crds)
        self.client().call("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        self._kubectl("wait", "--for=condition=Established", "--timeout=60s", "--filename", crds)
        command = [str(self._program), "operator", "--namespace", NAMESPACE]
        self._operator = Process("operator", command, self._logs / "operator.log", env={"KUBECONFIG": str(self._config), "RUST_LOG": "info"})

    def stop(self) -> None:
        """Stops the operator and the control plane."""
        if self._operator:
            self._operator.kill()
        self._plane.end()

    def client(self) -> Kube:
        """A client for one thread."""
        return Kube(self._config, timeout=60)

    def guard_script(self, boundary: Object, login: str, has_keys: bool) -> str:
        """The output of `fencedlock guard print`."""
        command = [str(self._program), "guard", "print", "--namespace", NAMESPACE, "--operator-role", login]
        command += ["--database-epochs"] if has_keys else []
        return subprocess.run(command, input=json.dumps(boundary), check=True, text=True, stdout=subprocess.PIPE).stdout

    def _kubectl(self, *arguments: str) -> str:
        command = [str(TOOLS / "kubectl"), f"--kubeconfig={self._plane.folder / 'kubeconfig'}", *arguments]
        return subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE).stdout
