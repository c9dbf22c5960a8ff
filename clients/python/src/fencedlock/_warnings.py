"""The warnings that would otherwise flood the log."""

import logging

log = logging.getLogger("fencedlock")
# Each message with the token of its first caller. Unlike a set, this needs no mutex.
_logged: dict[str, object] = {}


def once(message: str) -> None:
    """Logs a warning unless this process has logged the same one."""
    if _logged.setdefault(message, token := object()) is token:
        log.warning("%s", message)
