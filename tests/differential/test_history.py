"""A seed determines its history, and a few seeds have every kind of step."""

import typing
import unittest

from differential.history import ISOLATION_LEVELS, Begin, Dialect, LoginChange, Step, generate

DIALECT = Dialect(locking_reads=(), writes=(), migrations=(), session_reads=())


class Generate(unittest.TestCase):
    def test_a_seed_determines_its_history(self) -> None:
        self.assertEqual(generate(5, 300, DIALECT), generate(5, 300, DIALECT))
        self.assertNotEqual(generate(5, 300, DIALECT)[1], generate(17, 300, DIALECT)[1])

    def test_48_seeds_have_every_setup(self) -> None:
        self.assertEqual(len({generate(seed, 1, DIALECT)[0] for seed in range(5, 53)}), 20)

    def test_the_histories_have_every_kind_of_step(self) -> None:
        steps = [step for seed in range(1, 37) for step in generate(seed, 300, DIALECT)[1]]
        self.assertEqual({type(step) for step in steps}, set(typing.get_args(Step)))
        self.assertEqual({step.isolation for step in steps if isinstance(step, Begin)}, set(ISOLATION_LEVELS))
        self.assertEqual({step.change for step in steps if isinstance(step, LoginChange)}, {"replace", "drop", "lock", "revoke"})
