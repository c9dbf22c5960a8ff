"""Plays the histories of one store, and shrinks those that fail."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from time import monotonic
from types import UnionType
from typing import get_args

from campaign.process import Timeout

from differential.cluster import Cluster
from differential.compare import Difference, Effect
from differential.guard import Guard
from differential.history import SESSIONS, TABLES, AdminStep, Begin, End, Join, LoginChange, Release, Rename, SessionStep, Setup, Statement, Step
from differential.player import Player, Result
from differential.shrink import shrink
from differential.store import GUARDED, UNGUARDED, Store, initial_rows
from differential.worker import Worker

REPLICA_EFFECTS = (Effect.REPLICA_STOPS, Effect.REPLICA_DIFFERS)

CAUSES = {"rename": Rename, "login-change": LoginChange}
"""The steps that become part of a finding's name if its shortest history needs them."""


@dataclass(frozen=True)
class Finding:
    """A difference, with a history that shows it."""

    difference: Difference
    result: Result
    note: str = ""

    @property
    def name(self) -> str:
        """The effect and its causes, such as `failure-after-rename`."""
        return "-after-".join([self.difference.effect, *causes(self.result.steps)])

    def __str__(self) -> str:
        history = self.result.transcript or ["(the installation of the guard is enough)"]
        return "\n".join([*(f"    {line}" for line in history), *(f"  ! {line}" for line in self.difference.details), f"  {self.note}"])


def causes(steps: Sequence[Step]) -> list[str]:
    """The names of the causes that a history has."""
    return [name for name, kind in CAUSES.items() if any(isinstance(step, kind) for step in steps)]


def _groups() -> Iterator[Callable[[Step], bool]]:
    """Steps that are likely to be needless together. The administrator's come early, because a run with them needs a new guard."""

    def of_kind(kind: type | UnionType) -> Callable[[Step], bool]:
        return lambda step: isinstance(step, kind)

    def of_session(session: str) -> Callable[[Step], bool]:
        return lambda step: isinstance(step, SessionStep) and step.session == session

    yield from map(of_kind, (Step, Begin | End | Statement, AdminStep, *get_args(AdminStep), Join | Release))
    yield from map(of_session, reversed(SESSIONS))


class Explorer:
    """Owns a store's guard between histories."""

    def __init__(self, cluster: Cluster, store: Store) -> None:
        self._cluster, self._store = cluster, store
        self._guard: Guard | None = None
        self._is_unchanged = False
        """True if the last history has changed only rows and owners."""

    def play(self, setup: Setup, steps: Sequence[Step]) -> Result:
        """Plays a history against a new guard, and checks the replicas."""
        return self._play(setup, steps, checks_replicas=True)

    def shrink(self, setup: Setup, finding: Finding, seconds: float) -> Finding:
        """Looks for the shortest history with the same effect."""
        effect, shortest, deadline = finding.difference.effect, finding, monotonic() + seconds

        def failing_part(steps: list[Step]) -> list[Step] | None:
            nonlocal shortest
            if monotonic() > deadline:
                raise TimeoutError
            result = self._play(setup, steps, checks_replicas=effect in REPLICA_EFFECTS)
            for difference in result.differences:
                if difference.effect == effect:
                    shortest = Finding(difference, result)
                    return result.steps
            return None

        try:
            shrink(finding.result.steps, failing_part, _groups())
            note = "" if shortest is not finding else "; no shorter history fails, so the difference may depend on timing"
        except TimeoutError:
            note = f"; stopped after {seconds:.0f} s"
        return Finding(shortest.difference, shortest.result, f"Shrunk from {len(finding.result.steps)} to {len(shortest.result.steps)} steps{note}.")

    def _play(self, setup: Setup, steps: Sequence[Step], checks_replicas: bool) -> Result:
        try:
            # An installation takes most of a short history's time.
            can_reuse = self._is_unchanged and not checks_replicas and self._guard is not None and self._guard.setup == setup
            guard = self._refill() if can_reuse else self._install(setup)
        except Timeout as timeout:
            return Result(differences=[Difference(Effect.OPERATOR_STUCK, tuple(str(timeout).splitlines()))])
        player = Player(self._store, guard)
        result = player.play(steps)
        self._is_unchanged = all(isinstance(step, SessionStep) for step in result.steps)
        if checks_replicas:
            result.differences += self._store.check_replicas(player.names)
        return result

    def _install(self, setup: Setup) -> Guard:
        self._is_unchanged = False
        if self._guard:
            self._guard.delete()
        self._store.reset()
        self._guard = Guard(self._cluster, self._store, setup)
        self._guard.install()
        return self._guard

    def _refill(self) -> Guard:
        """Restores the initial rows behind the installed guard."""
        assert self._guard
        worker = Worker(self._store, self._guard)
        with closing(self._store.connect(GUARDED, "worker")) as connection:
            claim = worker.acquire(connection, "refill", is_in_transaction=False)
        for database in (UNGUARDED, GUARDED):
            with closing(self._store.connect(database)) as admin:
                if database == GUARDED:
                    worker.pass_claim(admin, claim, is_in_transaction=False)
                for table in TABLES:
                    admin.require(self._store.truncate(table), *initial_rows(table))
        return self._guard
