"""The Node worker with the oldest supported node-postgres, and with TypeORM."""

from libraries import Language, Libraries

from languages.node import application


def command(libraries: Libraries) -> tuple[object, ...]:
    return "node", application(libraries.directory, "node-frameworks", "node-extra") / "worker.mjs"


LANGUAGE = Language(
    command,
    postgres=("node-pg-oldest", "node-typeorm"),
    embedded=("node-typeorm-sqlite",),
    with_copy=("node-pg-oldest",),
    has_sql_transactions=True,
    can_attach=True,
    is_main=False,
    is_slow=True,
)
