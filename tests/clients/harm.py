"""Compares a program's result under a hold with its result under the plain lock."""


class Harm(AssertionError):
    """A hold has made a result worse. The marker `harmed_by_release` expects this failure, and no other."""


def assert_no_harm(with_hold: object, with_plain_lock: object) -> None:
    if with_hold != with_plain_lock:
        raise Harm(f"{with_hold} with a hold, but {with_plain_lock} with the plain lock")
