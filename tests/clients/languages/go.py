import functools
import os
import shutil
from pathlib import Path

from libraries import WORKERS, Language, Libraries, packaged
from servers import run

MODULE = "fencedlock.dev/clients/go"
SETTINGS = {"CGO_ENABLED": "0", "GOWORK": "off", "GOFLAGS": "-buildvcs=false -trimpath '-gcflags=all=-l -dwarf=false'"}


def require_library(module: Path, env: dict[str, str]) -> None:
    proxy = (packaged("go") / "proxy").resolve()
    (package,) = proxy.rglob("*.zip")
    run("go", "mod", "edit", "-dropreplace", MODULE, "-require", f"{MODULE}@{package.stem}", cwd=module, env=env)
    run("go", "mod", "download", MODULE, cwd=module, env=env | {"GOPROXY": f"file://{proxy},{run('go', 'env', 'GOPROXY').strip()}", "GOSUMDB": "off"})


@functools.cache
def worker_module(libraries: Libraries) -> Path:
    module = shutil.copytree(WORKERS / "go", libraries.directory / "go")
    require_library(module, os.environ | SETTINGS)
    return module


def build(module: Path, output: str, *arguments: str) -> Path:
    run("go", *arguments, "-ldflags", "-s -w", "-o", output, ".", cwd=module, env=os.environ | SETTINGS)
    return module / output


def command(libraries: Libraries, tags: str = "") -> tuple[object, ...]:
    return (build(worker_module(libraries), f"worker{tags}", "build", "-tags", tags),)


LANGUAGE = Language(
    command,
    postgres=("pgx", "sql", "sql-pq"),
    mysql=("sql-mysql",),
    with_copy=("pgx", "sql-pq"),
    locks=("redis", "row", "redlock"),
    can_attach=True,
)
