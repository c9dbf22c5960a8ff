"""Shrinks a failing history by removing steps."""

from collections.abc import Callable, Iterable, Sequence


def shrink[T](steps: Sequence[T], failing_part: Callable[[list[T]], list[T] | None], groups: Iterable[Callable[[T], bool]] = ()) -> list[T]:
    """Returns a failing history from which no single step can be removed.

    `failing_part` runs a history, and returns its steps up to the failure, or None if it passes. Runs are slow, so this first
    tries to remove each of the `groups` whole, apart from the last step, and then ever smaller ranges.
    """
    numbered = list(enumerate(steps))
    tried = {tuple(range(len(steps)))}

    def remove(unwanted: set[int]) -> bool:
        nonlocal numbered
        kept = [(number, step) for number, step in numbered if number not in unwanted]
        numbers = tuple(number for number, _ in kept)
        if numbers in tried:
            return False
        tried.add(numbers)
        part = failing_part([step for _, step in kept])
        if part is None:
            return False
        numbered = kept[: len(part)]
        tried.add(numbers[: len(part)])
        return True

    for is_in_group in groups:
        remove({number for number, step in numbered[:-1] if is_in_group(step)})
    size = len(numbered)
    while True:
        size, before, start = max(1, min(size, len(numbered)) // 2), len(numbered), 0
        while start < len(numbered):
            if not remove({number for number, _ in numbered[start : start + size]}):
                start += size
        if size == 1 and len(numbered) == before:
            return [step for _, step in numbered]
