"""The library's errors. None is a database error, so code that retries those does not retry these."""


class FencingError(Exception):
    """The base class. It is raised itself for a set-up or statement that cannot be fenced."""


class LostOwnership(FencingError):
    """Another worker owns the lock. Discard the work, including everything that was read for it."""


class StaleSnapshot(LostOwnership):
    """On MySQL, the transaction reads from a snapshot that is older than the hold, so it may have missed the previous owner's writes.

    Roll back and discard the work. To avoid it, begin the transaction inside the hold, or use READ COMMITTED.
    """


class NotAcquired(FencingError):
    """The application's lock was not acquired, or its key is still busy, so no work has begun."""


class CrossedKeys(FencingError):
    """This transaction and another one each wait for a key that the other has written under. Roll back, and retry the whole transaction."""


class NothingChecked(FencingError):
    """No statement was checked in a hold with `require_check`. Whatever it has written was not fenced."""


class InvalidClaim(FencingError):
    """A claim from elsewhere is missing, incomplete or of another lock, so no work has begun. Reject the request."""
