import functools
import shutil
from pathlib import Path

from libraries import RELEASE, WORKERS, Language, Libraries, build, packaged
from servers import CLIENTS, run


@functools.cache
def application(directory: Path, *frameworks: str) -> Path:
    """Installs the packed library beside the worker. Each set of frameworks is in a parent directory, so a later one takes precedence."""
    for name in frameworks:
        build(name)
        directory /= name
        if not directory.exists():
            directory.mkdir()
            (directory / "node_modules").symlink_to(CLIENTS / name / "node_modules")
    directory /= "application"
    shutil.copytree(WORKERS / "node", directory, ignore=shutil.ignore_patterns("package*.json", "extra", "node_modules"))
    if RELEASE:
        # Node 26 rejects this URL of the last release's worker when Sequelize 6 parses it. The other one also names a database in memory.
        integrations = directory / "integrations.mjs"
        integrations.write_text(integrations.read_text().replace("sqlite::memory:", "sqlite://"))
    (package,) = packaged("node").glob("*.tgz")
    run("npm", "install", "--prefix", directory, "--offline", "--legacy-peer-deps", "--no-audit", package)
    return directory


def command(libraries: Libraries) -> tuple[object, ...]:
    return "node", application(libraries.directory, "node-frameworks") / "worker.mjs"


LANGUAGE = Language(
    command,
    postgres=("node-pg", "node-knex", "node-sequelize"),
    embedded=("node-knex-sqlite", "node-sequelize-sqlite"),
    with_copy=("node-pg",),
    has_sql_transactions=True,
    can_attach=True,
)
