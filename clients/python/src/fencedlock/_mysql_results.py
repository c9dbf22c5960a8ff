"""The results of a statement that got a transaction in autocommit mode.

The commit cannot wait for the application to read them, and would discard them. So they are read first, and given to the cursor later.
"""

# The drivers have no common type.
# ruff: noqa: ANN401

import weakref
from collections import deque
from typing import Any, NamedTuple

# The methods of a connection through which a cursor gets results.
METHODS = ("next_result", "store_result", "use_result", "discard_result", "affected_rows", "insert_id", "warning_count", "field_count", "info")


class PyMySqlResults:
    """The driver's cursors take each result from an attribute of the connection."""

    def __init__(self, connection: Any) -> None:
        self._connection: Any = weakref.proxy(connection)
        self._results = deque([connection._result])
        while connection._result.has_next:
            connection.next_result()
            self._results.append(connection._result)

    def open(self) -> None:
        self.next_result()

    def close(self) -> None:
        self._connection._result = None

    def next_result(self, unbuffered: bool = False) -> Any:
        result = self._connection._result = self._results.popleft()
        self._connection._affected_rows = result.affected_rows
        return result.affected_rows


class _Summary(NamedTuple):
    affected_rows: int
    insert_id: int
    warning_count: int
    field_count: int
    info: str | None


class MySqlClientResults:
    def __init__(self, connection: Any) -> None:
        self._rows: deque[Any] = deque()
        self._summaries: deque[_Summary] = deque()
        while not self._rows or connection.next_result() == 0:
            self._rows.append(connection.store_result())
            self._summaries.append(_Summary(*(getattr(connection, name)() for name in _Summary._fields)))

    def open(self) -> None:
        for index, name in enumerate(_Summary._fields):
            setattr(self, name, lambda index=index, summaries=self._summaries: summaries[0][index])

    def close(self) -> None:
        pass

    def next_result(self) -> int:
        if len(self._rows) == 1:
            return -1
        self._rows.popleft()
        self._summaries.popleft()
        return 0

    def store_result(self) -> Any:
        rows, self._rows[0] = self._rows[0], None
        return rows

    use_result = discard_result = store_result


Results = PyMySqlResults | MySqlClientResults


def read_all(connection: Any) -> Results:
    return MySqlClientResults(connection) if hasattr(connection, "store_result") else PyMySqlResults(connection)
