import shutil
import sys
from pathlib import Path

from libraries import WORKERS, Language, Libraries, build
from servers import CLIENTS


def drivers(versions: str) -> Path:
    """The packages of a file in hack/clients/python-drivers. They take precedence over those of the tests' own environment."""
    build(f"python-drivers-{versions}")
    return CLIENTS / f"python-drivers-{versions}"


def command(libraries: Libraries, versions: str = "current") -> tuple[object, ...]:
    path = f"{libraries.python_path}:{drivers(versions)}"
    return "env", f"PYTHONPATH={path}", sys.executable, shutil.copy(WORKERS / "python/worker.py", libraries.directory)


POSTGRES = ("psycopg", "psycopg-async", "django", "sqlalchemy", "sqlalchemy-async", "sqlalchemy-psycopg2", "sqlalchemy-asyncpg", "asyncpg")
MYSQL = ("pymysql", "django-mysqlclient", "sqlalchemy-mysqlclient", "sqlalchemy-pymysql")
EMBEDDED = ("django-sqlite", "sqlalchemy-sqlite", "sqlalchemy-aiosqlite")
LANGUAGE = Language(command, postgres=POSTGRES, mysql=MYSQL, embedded=EMBEDDED, with_copy=POSTGRES, can_attach=True)
