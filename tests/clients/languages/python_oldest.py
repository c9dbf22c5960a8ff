"""The oldest supported versions of Django, SQLAlchemy, psycopg2 and asyncpg."""

from libraries import Language

from languages.python import command

POSTGRES = ("django-psycopg2-oldest", "sqlalchemy-psycopg2-oldest", "sqlalchemy-asyncpg-oldest")
LANGUAGE = Language(
    lambda libraries: (*command(libraries, "oldest"), "--without-psycopg3"),
    postgres=POSTGRES,
    embedded=("django-sqlite-oldest", "sqlalchemy-sqlite-oldest"),
    with_copy=POSTGRES,
    can_attach=True,
    is_main=False,
    is_slow=True,
)
