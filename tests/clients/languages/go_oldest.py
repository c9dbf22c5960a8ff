"""The oldest supported versions of the drivers, which are those of the library's go.mod."""

import functools
import os
import shutil
from pathlib import Path

from libraries import WORKERS, Language, Libraries
from servers import run

from languages.go import SETTINGS, build, require_library

# The library does not import it.
PQ = "github.com/lib/pq@v1.10.9"


@functools.cache
def worker_module(libraries: Libraries) -> Path:
    """A new module, which asks for no version of its own."""
    left_out = shutil.ignore_patterns("go.mod", "go.sum", "sqlite.go")
    module = shutil.copytree(WORKERS / "go", libraries.directory / "go-oldest", ignore=left_out)
    (module / "go.mod").write_text(f"module test/worker\ngo 1.27.0\nrequire {PQ.replace('@', ' ')}\n")
    require_library(module, os.environ | SETTINGS)
    run("go", "mod", "tidy", cwd=module, env=os.environ | SETTINGS)
    return module


LANGUAGE = Language(
    lambda libraries: (build(worker_module(libraries), "worker", "build"),),
    postgres=("pgx-oldest", "sql-oldest", "sql-pq-oldest"),
    mysql=("sql-mysql-oldest",),
    with_copy=("pgx-oldest", "sql-pq-oldest"),
    can_attach=True,
    is_main=False,
    is_slow=True,
)
