"""The guard for checked transactions on PostgreSQL, as a migration."""

from importlib import resources

from ._errors import FencingError


def guard_sql(name: str, worker_role: str | None = None) -> str:
    """One statement that installs or upgrades the guard of the FencedLock `name` (namespace/name). Run it without parameters.

    The role that runs it may take keys, and so may `worker_role`. It never downgrades a guard, and leaves alone one that the operator manages.
    """
    template = resources.files("fencedlock").joinpath("guard.sql").read_text(encoding="utf-8")
    return template.replace("@lock@", name.encode().hex()).replace("@worker_role@", (worker_role or "").encode().hex())


def script(dialect: str, name: str, worker_role: str | None) -> str | None:
    """None for a database such as SQLite, which has no guard."""
    if dialect in ("mysql", "mariadb"):
        raise FencingError(f"a library cannot install the guard of {name} on MySQL: use the operator, or `fencedlock guard install-for-tests`")
    return guard_sql(name, worker_role) if dialect == "postgresql" else None
