"""The library's errors. None is a database error, so code that retries those does not retry these."""


class FencingError(Exception):
    """The base class. It is raised itself for a set-up or statement that cannot be fenced."""


class LostOwnership(FencingError):
    """Another worker owns the lock. Discard the work, including everything that was read for it."""


class NotAcquired(FencingError):
    """The application's lock was not acquired, so no work has begun."""
