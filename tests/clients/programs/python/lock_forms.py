"""Each form of an application's lock, and the errors that reach its handlers."""

import asyncio
import os
import pickle
import threading
import unittest
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, closing, contextmanager, nullcontext, suppress
from types import SimpleNamespace
from unittest import mock

import fencedlock.psycopg
import redis
import redis.asyncio
from fencedlock import FencingError, LostOwnership, NotAcquired, NothingChecked
from guarded import LOCK, Guarded, on_another_thread

REDIS = {"host": "127.0.0.1", "port": int(os.environ["REDIS_PORT"])}


class Busy(Exception):
    pass


class LockForms(Guarded, unittest.IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.events: list[str] = []
        self.database = self.enterContext(closing(self.connect(autocommit=True, cursor_factory=fencedlock.psycopg.Cursor)))

    def write(self, *values: object) -> tuple[object, ...]:
        self.events.append("work")
        self.database.execute(self.insert("written"))
        return values

    def write_stale(self) -> None:
        self.take()
        self.write()

    @contextmanager
    def manager(self, is_overtaken: bool = False) -> Iterator[str]:
        """With `is_overtaken`, a rival takes the fence after the first ticket has been read."""
        if is_overtaken and not self.events:
            self.take()
        self.events.append("acquired")
        try:
            yield "handle"
        except Exception:
            self.events.append("failed")
            raise
        self.events.append("completed")

    def using(self, callback: Callable[..., object], is_overtaken: bool = False) -> object:
        with self.manager(is_overtaken) as handle:
            return callback(handle)

    def test_a_callback_may_lock_several_keys(self) -> None:
        self.assertRaises(LostOwnership, self.fences.run, LOCK, {self.key, 7}, self.using, lambda _: self.write_stale())
        self.assertRaisesRegex(ValueError, "empty", self.fences.run, LOCK, [], self.fail, self.fail)
        self.assertRaises(TypeError, self.fences.hold, LOCK, [self.key, None], self.manager())

    def test_a_context_manager_surrounds_the_block(self) -> None:
        with self.fences.hold(LOCK, self.key, self.manager()) as hold:
            self.write()
        self.assertEqual((self.events, hold.lock_value, self.rows()), (["acquired", "work", "completed"], "handle", [("written", hold.claim)]))

    def test_a_lock_that_was_overtaken_is_acquired_again_and_sees_no_success(self) -> None:
        expected = ["acquired", "failed", "acquired", "work", "completed"]
        for lock in [self.manager(is_overtaken=True), lambda: self.manager(is_overtaken=True)]:
            with self.fences.hold(LOCK, self.key, lock):
                self.write()
            self.assertEqual(self.events, expected)
            self.events.clear()
        self.assertEqual(self.fences.run(LOCK, self.key, lambda callback: self.using(callback, is_overtaken=True), self.write), ("handle",))
        self.assertEqual(self.events, expected)

    def test_a_busy_lock_takes_no_fence(self) -> None:
        def refuse(*_: object) -> None:
            raise Busy

        @contextmanager
        def refusing() -> Iterator[None]:
            yield refuse()

        with self.hold("") as owner:
            for error, lock in [(NotAcquired, nullcontext(False)), (NotAcquired, lambda: None), (Busy, refusing()), (Busy, refuse)]:
                self.assertRaises(error, on_another_thread, self.fences.hold(LOCK, self.key, lock).__enter__)
            for error, using in [(NotAcquired, lambda callback: callback(False)), (NotAcquired, lambda callback: None), (Busy, refuse)]:
                self.assertRaises(error, on_another_thread, lambda using=using: self.fences.run(LOCK, self.key, using, self.write))
            self.write()
        self.assertEqual(self.rows(), [("written", owner.claim)])

    def test_a_lock_suppresses_errors_but_not_lost_ownership(self) -> None:
        def suppressing(callback: Callable[[], object]) -> None:
            with suppress(Exception):
                callback()

        def replacing(callback: Callable[[], object]) -> None:
            try:
                callback()
            finally:
                raise Busy

        with self.fences.hold(LOCK, self.key, suppress(Exception)):
            raise Busy
        self.fences.run(LOCK, self.key, suppressing, lambda: 1 / 0)
        with self.assertRaises(LostOwnership), self.fences.hold(LOCK, self.key, suppress(Exception)):
            self.write_stale()
        for using in [suppressing, replacing]:
            self.assertRaises(LostOwnership, self.fences.run, LOCK, self.key, using, self.write_stale)
        self.assertEqual(self.rows(), [])

    def test_the_error_of_an_exit_yields_to_the_works_and_to_the_loss(self) -> None:
        lock = closing(SimpleNamespace(close=lambda: 1 / 0))
        with self.assertRaises(ZeroDivisionError), self.fences.hold(LOCK, self.key, lock):
            self.write()
        with self.assertRaises(Busy) as caught, self.fences.hold(LOCK, self.key, lock):
            raise Busy
        self.assertIn("ZeroDivisionError", *caught.exception.__notes__)

        with self.assertRaises(LostOwnership) as caught, self.fences.hold(LOCK, self.key, lock):
            self.take()
        self.assertIsInstance(caught.exception.__cause__, ZeroDivisionError)
        with self.assertRaises(ZeroDivisionError), self.fences.hold(LOCK, self.key, lock, require_check=True):
            pass

    def test_the_error_of_a_callbacks_lock_hides_neither_the_works_nor_the_loss(self) -> None:
        def using(callback: Callable[[], object]) -> None:
            with closing(SimpleNamespace(close=lambda: 1 / 0)):
                callback()

        for error, work in [(ZeroDivisionError, self.write), (KeyError, lambda: {}["missing"]), (LostOwnership, self.take)]:
            with self.assertRaises(error) as caught:
                self.fences.run(LOCK, self.key, using, work)
        self.assertIsInstance(caught.exception.__cause__, ZeroDivisionError)

    def test_a_lock_may_translate_the_works_error_but_not_lost_ownership(self) -> None:
        @contextmanager
        def translating() -> Iterator[None]:
            try:
                yield
            except Exception as error:
                raise Busy from error

        for error, work in [(Busy, lambda: 1 / 0), (LostOwnership, self.write_stale)]:
            with self.assertRaises(error), self.fences.hold(LOCK, self.key, translating()):
                work()

    def test_only_a_lock_that_is_known_to_wait_reads_no_ticket(self) -> None:
        class TryLock(redis.lock.Lock):
            def acquire(self) -> bool:
                return super().acquire(blocking=False)

        client = redis.Redis(**REDIS)
        waiting = [threading.Lock(), threading.RLock(), threading.Semaphore(), client.lock(self.key), client.lock(self.key, blocking_timeout=5)]
        others = [client.lock(self.key, blocking=False), client.lock(self.key, blocking_timeout=0), TryLock(client, self.key), nullcontext(), threading.Lock]
        cases = [*((lock, None, 0) for lock in waiting), *((lock, None, 1) for lock in others), (nullcontext(), True, 0), (threading.Lock(), False, 1)]
        for lock, waits, tickets in cases:
            with mock.patch.object(self.fences, "_query", wraps=self.fences._query) as query, self.fences.hold(LOCK, self.key, lock, waits=waits):
                self.write()
            self.assertEqual(sum(":ticket" in call.args[0] for call in query.call_args_list), tickets, lock)

    async def test_a_lock_with_several_owners_is_rejected_before_it_is_acquired(self) -> None:
        half_taken = threading.BoundedSemaphore(2)
        half_taken.acquire()
        for lock in [threading.Semaphore(2), half_taken, asyncio.Semaphore(2), lambda: threading.Semaphore(2)]:
            with self.assertRaisesRegex(FencingError, "a shared lock has several owners at once"):
                async with self.fences.hold(LOCK, self.key, lock):
                    pass
        self.assertTrue(half_taken.acquire(blocking=False))

        async with self.fences.hold(LOCK, self.key, asyncio.BoundedSemaphore(1)):
            self.write()

    def test_a_function_returns_an_unlock_function_or_a_lock(self) -> None:
        mutex = threading.Lock()
        for lock in [lambda: mutex.acquire() and mutex.release, lambda: mutex.acquire() and SimpleNamespace(release=mutex.release), lambda: mutex]:
            with self.fences.hold(LOCK, self.key, lock):
                self.write()
                self.assertTrue(mutex.locked())
            self.assertFalse(mutex.locked())

    def test_other_values_are_rejected(self) -> None:
        self.assertRaisesRegex(TypeError, "a context manager.*not str", self.fences.hold, LOCK, self.key, "name")
        self.assertRaisesRegex(TypeError, "returned bool", self.fences.hold(LOCK, self.key, lambda: True).__enter__)

    def test_a_callback_runs_the_work_once_on_any_thread(self) -> None:
        self.fences.run(LOCK, self.key, on_another_thread, self.write)
        self.assertRaisesRegex(FencingError, "once", self.fences.run, LOCK, self.key, lambda callback: (callback(), callback()), self.write)
        stored: list[Callable[[], object]] = []
        self.assertRaises(NotAcquired, self.fences.run, LOCK, self.key, stored.append, self.write)
        self.assertRaisesRegex(FencingError, "before it returns", stored[0])
        self.assertEqual([bool(claim) for _, claim in self.rows()], [True, True])

    def test_a_reentry_calls_the_lock_and_keeps_the_claim(self) -> None:
        with self.hold() as hold:
            self.fences.run(LOCK, self.key, self.using, self.write)
        self.assertEqual((self.events, self.rows()), (["acquired", "work", "completed"], [("written", hold.claim)]))

    async def test_asynchronous_locks(self) -> None:
        @asynccontextmanager
        async def manager() -> AsyncIterator[str]:
            with self.manager(is_overtaken=True) as handle:
                yield handle

        async def using(callback: Callable[..., Awaitable[object]]) -> object:
            async with manager() as handle:
                return await callback(handle)

        self.assertRaisesRegex(FencingError, "async with", self.fences.hold(LOCK, self.key, manager()).__enter__)
        async with self.fences.hold(LOCK, self.key, manager()):
            self.write()
        self.events.clear()
        self.assertEqual(await self.fences.arun(LOCK, self.key, using, self.write), ("handle",))
        self.assertEqual([bool(claim) for _, claim in self.rows()], [True, True])

    async def test_a_busy_lock_of_redis_py_runs_both_handlers(self) -> None:
        client, async_client = redis.Redis(**REDIS), redis.asyncio.Redis(**REDIS)
        self.addAsyncCleanup(async_client.aclose)
        client.lock(self.key).acquire()
        for lock in [client.lock(self.key, blocking=False), async_client.lock(self.key, blocking=False)]:
            with self.assertRaises(redis.exceptions.LockError) as caught:
                async with self.fences.hold(LOCK, self.key, lock):
                    pass
            for error in [caught.exception, pickle.loads(pickle.dumps(caught.exception))]:
                self.assertIsInstance(error, NotAcquired)
                self.assertEqual((str(error), error.lock_name), (f"the lock of {LOCK} is held by another worker", self.key))

    def test_require_check_fails_each_idle_hold(self) -> None:
        for _ in range(2):
            with self.assertRaisesRegex(NothingChecked, LOCK), self.fences.hold(LOCK, self.key, self.manager(), require_check=True):
                self.query("select 1")
        self.assertEqual(self.events, ["acquired", "failed"] * 2)
        self.assertRaises(NothingChecked, self.fences.run, LOCK, self.key, self.using, lambda handle: None, require_check=True)
        with self.assertRaises(Busy), self.hold(require_check=True):
            raise Busy
        with self.hold(require_check=True), self.hold(require_check=True):
            on_another_thread(fencedlock.propagate(self.write))
        with fencedlock.psycopg.fences(lambda: nullcontext(self.database), fencing="off").hold("test/none", "", nullcontext(), require_check=True):
            pass


unittest.main()
