"""FENCEDLOCK_FENCING, with which tests and laptops keep the application's lock and skip the fence."""

import os
from typing import Literal

from . import _warnings
from ._errors import FencingError

Fencing = Literal["on", "off"]

NAME = "FENCEDLOCK_FENCING"
HINT = f"For tests and development, set {NAME}=off"


def is_off(configured: object) -> bool:
    """`configured` is the application's own setting, or None. The environment takes precedence."""
    value = os.environ.get(NAME) or configured
    if value not in (None, "", "on", "off"):
        raise FencingError(f'{NAME} must be on or off, not "{value}"')
    if value == "off":
        _warnings.once(
            f"fencing is off ({NAME}=off): locks are still acquired, but the writes of a former owner are not refused. Use this only for tests and development"
        )
    return value == "off"
