"""Alembic: installs the guard in a migration, and hides it from autogenerate."""

from importlib import import_module

from . import _migration

__all__ = ["include_name", "install_guard"]


def install_guard(name: str, worker_role: str | None = None) -> None:
    """Installs or upgrades the guard of the FencedLock `name` on PostgreSQL. Call it in `upgrade()`, and leave the guard in `downgrade()`."""
    context = import_module("alembic.op").get_context()
    if not (script := _migration.script(context.dialect.name, name, worker_role)):
        return

    # `op.execute` would take the script's colons and percent signs for parameters.
    if context.as_sql:
        context.impl.static_output(f"{script.rstrip().rstrip(';')};")
    else:
        context.connection.exec_driver_sql(script, execution_options={"no_parameters": True})


def include_name(name: str | None, type_: str, _parent_names: object) -> bool:
    """A value for `include_name` of `context.configure`. False for the schemas of fencedlock, whose tables autogenerate would propose to drop."""
    return type_ != "schema" or name is None or not (name == "fencedlock" or name.startswith("fencedlock_copy_"))
