"""Connections to PostgreSQL for the clients whose network the campaign cuts."""

import psycopg
from psycopg.conninfo import make_conninfo

TIMEOUTS = {"connect_timeout": "3", "keepalives_idle": "5", "keepalives_interval": "5"}
"""Without keepalives, a client whose connection is reset during a cut would wait for its reply for hours."""


def with_timeouts(url: str) -> str:
    """The connection string, with the settings that let a client notice a lost server."""
    return make_conninfo(url, **TIMEOUTS)


def connect(url: str, user: str | None = None, options: str | None = None) -> psycopg.Connection:
    """A connection on which transactions are explicit."""
    return psycopg.connect(with_timeouts(url), user=user, options=options, autocommit=True)
