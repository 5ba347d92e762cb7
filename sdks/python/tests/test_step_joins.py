"""What becomes of the other branches when one branch of a `gather` or a `TaskGroup` fails."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

import pytest
from test_steps import broken, gathered, grouped, run, short_waits  # noqa: F401 - the last one is a fixture

import corvo

pytestmark = pytest.mark.usefixtures("idle_clock")


class Trip:
    """Runs a body inside a `try` block whose undo includes a replay, and notes which functions have run."""

    job: corvo.Job

    def __init__(self) -> None:
        self.ran: list[str] = []

    async def do(self, name: str) -> None:
        await self.job.step(name, lambda: self.ran.append(name))

    async def fail(self, name: str = "flight", after: float = 0) -> None:
        if after:
            await self.job.sleep(f"before-{name}", after)
        await self.job.step(name, broken, max_attempts=1)

    async def pay(self) -> None:
        await self.job.sleep("seat", 10)
        await self.do("pay")

    async def book(self, name: str, undo: Callable[[], Awaitable[Any]] | None = None) -> None:
        try:
            await self.job.wait_for(name)
        except Exception:
            await (undo() if undo else self.do(f"free-{name}"))
            raise

    async def play(self, body: Callable[[], Awaitable[Any]], **options: Any) -> str:
        async def handler(_: None, job: corvo.Job) -> None:
            self.job = job
            try:
                await body()
            except* (corvo.StepFailed, corvo.JobCancelled):
                await self.do("undo")
                await asyncio.sleep(0.03)
                await job.sleep("replay", 60)

        worked = await run(handler, **options)
        missing = [f"!{name}" for name, step in worked.steps.items() if step.error_reason == "BRANCH_ABANDONED"]
        return " ".join([*self.ran, worked.outcome, *missing])


async def after_a_read(trip: Trip) -> None:
    await asyncio.sleep(0.01)
    await trip.do("pay")


@pytest.mark.parametrize(
    "body",
    [
        lambda t: gathered(t.fail(), t.pay()),
        lambda t: grouped(t.fail(), t.pay()),
        lambda t: gathered(t.fail(), after_a_read(t)),
        lambda t: gathered(asyncio.gather(t.fail()), asyncio.gather(t.pay())),
        lambda t: gathered(t.fail(), grouped(t.pay())),
        lambda t: gathered(t.fail(), gathered(asyncio.create_task(t.pay()))),
        lambda t: gathered(asyncio.shield(t.fail()), asyncio.shield(t.pay())),
        lambda t: asyncio.wait_for(asyncio.gather(t.fail(), t.pay()), 20),
    ],
)
async def test_no_branch_goes_on_during_the_undo(body: Any) -> None:
    trip = Trip()
    assert await trip.play(lambda: body(trip)) == "undo complete"


@pytest.mark.parametrize("through_lock", [False, True])
async def test_an_abandoned_branch_goes_on_if_the_handler_waits_for_it(through_lock: bool) -> None:
    async def body() -> None:
        lock = asyncio.Lock()

        async def pay() -> None:
            async with lock:
                await trip.pay()

        task = asyncio.create_task(pay())
        try:
            await gathered(trip.fail(), task)
        except corvo.StepFailed:
            await (lock.acquire() if through_lock else task)
            raise

    trip = Trip()
    assert await trip.play(body) == "pay undo complete"


async def test_an_undo_that_overtakes_a_child_fails_by_name() -> None:
    async def hotel() -> None:
        await trip.job.call("quote", "child", 1)
        await trip.do("book")

    trip = Trip()
    assert await trip.play(lambda: gathered(trip.fail(), hotel()), children={"quote": 1}) == "undo discard !after-quote"


@pytest.mark.parametrize("join", [gathered, grouped])
@pytest.mark.parametrize(("order", "expected"), [(1, "undo discard !hotel"), (-1, "hotel undo complete")])
async def test_a_branch_that_ignores_a_failure_never_books_after_the_undo(join: Any, order: int, expected: str) -> None:
    async def hotel() -> None:
        with suppress(corvo.StepFailed):
            await trip.fail("coupon")
        await trip.do("hotel")

    trip = Trip()
    assert await trip.play(lambda: join(*[trip.fail(), hotel()][::order])) == expected


@pytest.mark.parametrize("outer", [gathered, grouped])
@pytest.mark.parametrize("inner", [gathered, grouped])
async def test_plain_joins_end_as_cancelled(outer: Any, inner: Any) -> None:
    async def wait(name: str, delay: float) -> None:
        await asyncio.sleep(delay)
        await trip.job.wait_for(name)

    async def body() -> None:
        await outer(inner(wait("a", 0), wait("c", 0.002)), inner(wait("b", 0.001), wait("d", 0.003)))

    trip = Trip()
    assert await trip.play(body, cancel_at="d") == "undo cancel"


@pytest.mark.parametrize(
    ("join", "expected"), [(gathered, "free-a undo discard !free-b"), (grouped, "free-a free-b undo cancel")]
)
async def test_the_undo_of_a_second_branch_runs_or_fails_by_name(join: Any, expected: str) -> None:
    trip = Trip()
    assert await trip.play(lambda: join(trip.book("a"), trip.book("b")), cancel_at="b") == expected


@pytest.mark.parametrize(
    ("undo", "missing"), [(lambda t: t.job.wait_for("never"), "never"), (lambda _: asyncio.Queue().get(), "after-b")]
)
async def test_a_failed_group_does_not_wait_for_ever(undo: Any, missing: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("corvo.steps.scheduler.BRANCH_WAIT_MAX_S", 0.05)
    trip = Trip()
    played = await trip.play(lambda: grouped(trip.book("a"), trip.book("b", lambda: undo(trip))), cancel_at="b")
    assert played == f"free-a undo discard !{missing}"


async def in_body(first: Any, second: Any) -> None:
    async with asyncio.TaskGroup() as group:
        group.create_task(second)
        await first


async def raced(*branches: Any) -> None:
    tasks = [asyncio.create_task(one) for one in branches]
    done, pending = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    for task in pending:
        task.cancel()
    done.pop().result()


async def timed_out(first: Any, second: Any) -> None:
    with suppress(TimeoutError):
        await asyncio.wait_for(grouped(second), 0.02)
    await first


@pytest.mark.parametrize("join", [gathered, grouped, in_body, raced, timed_out])
async def test_only_a_failed_join_reports_the_undo_that_it_cuts_short(join: Any) -> None:
    async def hotel() -> None:
        try:
            await trip.fail("hotel")
        except corvo.StepFailed:
            await trip.job.wait_for("receipt")

    trip = Trip()
    expected = "undo complete" if join in (raced, timed_out) else "undo discard !after-receipt"
    assert await trip.play(lambda: join(trip.fail(after=1), hotel())) == expected
