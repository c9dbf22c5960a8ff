"""Installs the packages of hack/setup/build-clients.sh outside the checkout, and starts the workers that use them."""

import fcntl
import functools
import importlib
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import IO

from servers import CLIENTS, ROOT, process, run

# The commit of the last release, if its libraries and workers are to run against the current guards.
RELEASE = os.environ.get("CLIENTS_RELEASE")
# Whether every integration runs every scenario.
ALL = bool(os.environ.get("CLIENTS_ALL"))
SOURCES = (Path(run(ROOT / "hack/setup/released-files.sh", RELEASE).strip()) if RELEASE else ROOT) / "clients"
WORKERS = SOURCES / "workers" if RELEASE else Path(__file__).parent / "workers"
JAVA = ("java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xmx300m")
JARS = f"{CLIENTS}/libraries/lib/*"


@dataclass(frozen=True)
class Language:
    """A worker and its integrations. Their names are unique among all workers, and are the ACCESS of the command `open`."""

    # Builds the worker, and returns the command that starts it. It is called at most once.
    command: Callable[[Libraries], tuple[object, ...]]
    # The first integration of each server runs every scenario. The others run those marked `core` or `everywhere`, and the rest with CLIENTS_ALL.
    postgres: tuple[str, ...] = ()
    mysql: tuple[str, ...] = ()
    # Integrations with a database that cannot be fenced, such as SQLite or H2.
    embedded: tuple[str, ...] = ()
    # The integrations that have the command `copy`.
    with_copy: tuple[str, ...] = ()
    # The values of LOCK in the command `hold`, apart from `ordered` and `several`.
    locks: tuple[str, ...] = ("redis", "row")
    # True if SQL text is the driver's only way to begin and end a transaction. The library then rejects only the statements after its end.
    has_sql_transactions: bool = False
    # True if the worker has the command `attach`.
    can_attach: bool = False
    # False for a variant of another worker, such as one with a different driver: none of its integrations counts as the first.
    is_main: bool = True
    # True if it runs only with CLIENTS_ALL, as for another version of a framework.
    is_slow: bool = False


@functools.cache
def languages() -> dict[str, Language]:
    """The workers of this run, by the name of their module."""
    names = sorted(file.stem for file in (Path(__file__).parent / "languages").glob("[a-z]*.py"))
    found = {name: importlib.import_module(f"languages.{name}").LANGUAGE for name in names}
    return {name: language for name, language in found.items() if ALL or not language.is_slow}


@functools.cache
def build(*names: str) -> None:
    run(ROOT / "hack/setup/build-clients.sh", *names)


@functools.cache
def packaged(language: str) -> Path:
    """The link is resolved at once, because a build from other sources moves it."""
    build(f"{language}-library")
    return (CLIENTS / (f"{language}-library-{RELEASE}" if RELEASE else f"{language}-library")).resolve()


class Libraries:
    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.command = functools.cache(self._build_worker)

    def _build_worker(self, language: str) -> tuple[object, ...]:
        """Test processes take turns, so that the later ones find the work of the first in the tools' caches."""
        with (CLIENTS / f"worker-{language}.lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            return languages()[language].command(self)

    @cached_property
    def python_path(self) -> str:
        (wheel,) = packaged("python").glob("*.whl")
        run(sys.executable, "-m", "pip", "install", "--no-index", "--target", self.directory / "site-packages", wheel)
        return str(self.directory / "site-packages")

    @cached_property
    def python_programs(self) -> Path:
        """The folder programs/python. A release runs its own version of it, like the tests in its workers' folders."""
        folder = "tests/clients/programs/python"
        if not RELEASE:
            return ROOT / folder
        archive = self.directory / "programs.tar"
        run("git", "archive", "--output", archive, RELEASE, folder, cwd=ROOT)
        shutil.unpack_archive(archive, self.directory)
        return self.directory / folder

    @cached_property
    def jar(self) -> str:
        return shutil.copy(packaged("java") / "fencedlock.jar", self.directory)

    @contextmanager
    def worker(self, language: str, environment: dict[str, str], log: IO[str] | None = None) -> Iterator[int]:
        """Yields the port of the language's worker. `log` receives its standard error."""
        inherited = {name: value for name, value in os.environ.items() if name != "FENCEDLOCK_FENCING"}
        with process(*self.command(language), cwd=self.directory, env=inherited | environment, stdout=subprocess.PIPE, stderr=log) as child:
            yield int(child.stdout.readline())
