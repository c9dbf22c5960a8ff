"""Installs the packages of hack/build-clients.sh outside the checkout, and starts the workers that use them."""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path

from servers import CLIENTS, ROOT, process, run

# The commit of a release, if its libraries and workers are to run against the current guards.
RELEASE = os.environ.get("CLIENTS_RELEASE")
WORKERS = ROOT / f"tests/compat/{RELEASE}/clients/workers" if RELEASE else Path(__file__).parent / "workers"
JAVA = ("java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xmx300m")
JARS = f"{CLIENTS}/libraries/lib/*"
GO_MODULE = "fencedlock.dev/clients/go"


def packaged(language: str) -> Path:
    return CLIENTS / (f"{language}-library-{RELEASE}" if RELEASE else f"{language}-library")


class Libraries:
    def __init__(self, directory: Path) -> None:
        self.directory = directory

    @cached_property
    def python_path(self) -> str:
        (wheel,) = packaged("python").glob("*.whl")
        run(sys.executable, "-m", "pip", "install", "--no-index", "--target", self.directory / "site-packages", wheel)
        return str(self.directory / "site-packages")

    @cached_property
    def jar(self) -> str:
        return shutil.copy(packaged("java") / "fencedlock.jar", self.directory)

    @cached_property
    def python(self) -> tuple[object, ...]:
        return "env", f"PYTHONPATH={self.python_path}", sys.executable, shutil.copy(WORKERS / "python/worker.py", self.directory)

    @cached_property
    def java(self) -> tuple[object, ...]:
        run("javac", "-J-XX:TieredStopAtLevel=1", "-cp", f"{self.jar}:{JARS}", "-d", self.directory / "classes", WORKERS / "java/Worker.java")
        return *JAVA, "-cp", f"{self.directory}/classes:{self.jar}:{JARS}", "Worker"

    @cached_property
    def go(self) -> tuple[object, ...]:
        module = shutil.copytree(WORKERS / "go", self.directory / "go")
        proxy = (packaged("go") / "proxy").resolve()
        (package,) = proxy.rglob("*.zip")
        env = os.environ | {"CGO_ENABLED": "0", "GOWORK": "off", "GOFLAGS": "-buildvcs=false -trimpath"}
        run("go", "mod", "edit", "-dropreplace", GO_MODULE, "-require", f"{GO_MODULE}@{package.stem}", cwd=module, env=env)
        run("go", "mod", "download", GO_MODULE, cwd=module, env=env | {"GOPROXY": f"file://{proxy},{run('go', 'env', 'GOPROXY').strip()}", "GOSUMDB": "off"})
        run("go", "build", "-ldflags", "-s -w", "-o", "worker", ".", cwd=module, env=env)
        return (module / "worker",)

    @contextmanager
    def worker(self, language: str, environment: dict[str, str]) -> Iterator[int]:
        """Yields the port of the language's worker."""
        with process(*getattr(self, language), cwd=self.directory, env=os.environ | environment, stdout=subprocess.PIPE) as child:
            yield int(child.stdout.readline())
