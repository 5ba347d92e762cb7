"""How steps work together with asyncio's tasks and timeouts, and with threads."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, suppress
from typing import Any

import pytest
from idle_clock import IdleClock
from test_steps import broken, gathered, grouped, run

import corvo
from corvo.steps import scheduler
from corvo.steps.in_memory import InMemorySteps

pytestmark = pytest.mark.usefixtures("idle_clock")


@pytest.fixture
def no_patience(monkeypatch: pytest.MonkeyPatch) -> None:
    """Fails a job as soon as one of its branches seems to be busy."""
    monkeypatch.setattr(scheduler, "BRANCH_WAIT_MAX_S", 0)


async def waited(*branches: Any) -> None:
    await asyncio.wait([asyncio.create_task(one) for one in branches])


async def completed(*branches: Any) -> None:
    for one in asyncio.as_completed(branches):
        await one


async def shielded(*branches: Any) -> None:
    await asyncio.gather(*map(asyncio.shield, branches))


async def iterated(*branches: Any) -> None:
    async def results() -> AsyncIterator[None]:
        yield await grouped(*branches)

    async for _ in results():
        pass


async def limited(*branches: Any) -> None:
    semaphore = asyncio.Semaphore(1)

    async def one(branch: Awaitable[Any]) -> None:
        async with semaphore:
            await branch

    try:
        await asyncio.gather(*map(one, branches))
    finally:
        for branch in branches[1:]:
            with suppress(RuntimeError):
                branch.close()


JOINS = [gathered, grouped, waited, completed, shielded, iterated]


@pytest.mark.parametrize("depth", [0, 30])
async def test_a_race_keeps_its_winner_however_many_tasks_lie_between(depth: int) -> None:
    winners = []

    async def nested(work: Awaitable[Any], depth: int) -> Any:
        return await (asyncio.gather(nested(work, depth - 1)) if depth else work)

    async def handler(_: None, job: corvo.Job) -> None:
        slow = asyncio.create_task(job.call("slow", "child", 1))
        fast = asyncio.create_task(nested(job.call("fast", "child", 2), depth))
        done, _ = await asyncio.wait([slow, fast], return_when=asyncio.FIRST_COMPLETED)
        winners.append(done == {fast})
        await job.sleep("replay", 1)

    assert (await run(handler, children={"fast": 2, "slow": 1})).outcome == "complete"
    assert winners == [True, True]


@pytest.mark.parametrize("read_s", [0, 0.02])
async def test_an_interrupted_loser_of_a_race_does_not_start_again(read_s: float) -> None:
    ran = []

    async def handler(_: None, job: corvo.Job) -> None:
        async def win() -> None:
            await asyncio.sleep(read_s)
            await job.step("winner", lambda: ran.append("winner"))

        loser = asyncio.create_task(job.step("loser", lambda: ran.append("loser")))
        await asyncio.wait([loser, asyncio.create_task(win())], return_when=asyncio.FIRST_COMPLETED)
        loser.cancel()
        await job.sleep("replay", 1)

    assert ((await run(handler, steps={"winner": 1})).outcome, ran) == ("complete", [])


async def test_the_loser_of_a_race_stops_although_its_function_swallows_the_cancellation() -> None:
    ran = []

    async def quote() -> None:
        with suppress(asyncio.CancelledError):
            await asyncio.Event().wait()
        ran.append("quote")

    async def handler(_: None, job: corvo.Job) -> None:
        async def lose() -> None:
            await job.step("quote", quote)
            await job.step("order", lambda: ran.append("order"))

        loser = asyncio.create_task(lose())
        await job.step("winner", lambda: asyncio.sleep(0.001))
        loser.cancel()
        await job.sleep("replay", 1)

    assert ((await run(handler)).outcome, ran) == ("complete", ["quote"])


@pytest.mark.usefixtures("no_patience")
@pytest.mark.parametrize("parallel", [*JOINS, limited])
async def test_branches_that_only_wait_for_steps_do_not_delay_the_suspension(parallel: Any) -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        await parallel(job.sleep("a", 3600), job.sleep("b", 3600))

    worked = await run(handler)
    assert (worked.outcome, worked.error) == ("complete", None)


@pytest.mark.usefixtures("no_patience")
async def test_a_background_task_of_a_library_does_not_delay_the_suspension() -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        keepalive = asyncio.create_task(asyncio.sleep(3600))
        try:
            await gathered(job.sleep("a", 1), job.sleep("b", 1))
        finally:
            keepalive.cancel()

    assert (await run(handler)).outcome == "complete"


SHARED = {"lock": asyncio.Lock()}


async def take_shared_lock() -> None:
    SHARED["lock"] = asyncio.Lock()
    await SHARED["lock"].acquire()
    asyncio.get_running_loop().call_later(0.02, SHARED["lock"].release)
    await SHARED["lock"].acquire()


@pytest.mark.parametrize(
    ("parallel", "read"),
    [
        *((parallel, lambda: asyncio.sleep(0.02)) for parallel in JOINS),
        (grouped, lambda: asyncio.to_thread(time.sleep, 0.02)),
        (grouped, lambda: asyncio.gather(asyncio.sleep(0.02))),
        (grouped, lambda: asyncio.wait_for(asyncio.sleep(0.02), 600)),
        (grouped, take_shared_lock),
    ],
)
async def test_a_busy_branch_reaches_its_step_before_the_suspension(parallel: Any, read: Any) -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        async def send() -> None:
            await read()
            await job.step("send", lambda: 1)

        await parallel(job.wait_for("reply"), send())

    worked = await run(handler)
    assert (worked.outcome, worked.steps["send"].result) == ("suspend", 1)


async def test_the_body_of_a_task_group_is_a_branch_too() -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        async with asyncio.TaskGroup() as group:
            group.create_task(job.wait_for("reply"))
            await asyncio.sleep(0.02)
            await job.step("send", lambda: 1)

    assert (await run(handler)).steps["send"].result == 1


@pytest.mark.usefixtures("no_patience")
async def test_a_branch_that_stays_busy_fails_the_attempt_with_its_line() -> None:
    async def download() -> None:
        await asyncio.sleep(3600)

    async def handler(_: None, job: corvo.Job) -> None:
        await grouped(job.wait_for("reply"), download())

    error = str((await run(handler)).error)
    assert error.startswith('CANNOT_SUSPEND: step "reply"')
    assert "in download)" in error


async def test_a_thread_that_is_late_for_its_step_wakes_the_job() -> None:
    def handler(_: None, job: corvo.SyncJob) -> None:
        def send() -> None:
            if not stopped:  # Only the first execution is slow.
                while not job.cancelled:
                    time.sleep(0.001)
                stopped.append(job.cancelled)
            job.step("send", lambda: sent.append(1))

        with ThreadPoolExecutor() as pool:
            futures = [pool.submit(job.call, "reply", "child", 1), pool.submit(send)]
        for future in futures:
            future.result()

    sent, stopped = [], []
    assert ((await run(handler)).outcome, stopped, sent) == ("suspend", ["SUSPENDED"], [1])


async def with_timeout(work: Awaitable[Any], seconds: float) -> Any:
    async with asyncio.timeout(seconds):
        return await work


async def with_own_manager(work: Awaitable[Any], seconds: float) -> Any:
    @asynccontextmanager
    async def deadline() -> AsyncIterator[None]:
        async with asyncio.timeout(seconds):
            yield

    async with deadline():
        return await work


async def with_wait(work: Any, seconds: float) -> Any:
    task = asyncio.create_task(work)
    await asyncio.wait([task], timeout=seconds)
    if task.cancel():
        raise TimeoutError
    return task.result()


async def with_as_completed(work: Any, seconds: float) -> Any:
    task = asyncio.create_task(work)
    try:
        for one in asyncio.as_completed([task], timeout=seconds):
            return await one
    finally:
        task.cancel()


TIMEOUTS = [with_timeout, asyncio.wait_for, with_own_manager, with_wait, with_as_completed]


@pytest.mark.parametrize("limit", TIMEOUTS)
async def test_a_short_asyncio_timeout_ends_a_wait_in_every_replay(limit: Any) -> None:
    async def handler(_: None, job: corvo.Job) -> Any:
        try:
            return await limit(job.wait_for("paid"), 0.02)
        except TimeoutError:
            await job.sleep("replay", 1)
            return "late"

    worked = await run(handler)
    assert (worked.result, worked.steps["paid"].error_reason) == ("late", "STEP_CANCELLED")


@pytest.mark.parametrize("turns", range(12))
async def test_an_asyncio_timeout_is_not_lost_in_any_turn_before_a_suspension(
    turns: int, idle_clock: IdleClock
) -> None:
    async def handler(_: None, job: corvo.Job) -> Any:
        loop = asyncio.get_running_loop()

        def expire_after(left: int) -> None:
            if left:
                loop.call_soon(expire_after, left - 1)
            else:
                timeout.reschedule(loop.time() + 0.02)
                idle_clock.now += 0.02  # The timer is now due in the next turn.

        try:
            async with asyncio.timeout(10) as timeout:
                expire_after(turns)
                return await job.wait_for("paid")
        except TimeoutError:
            return "late"

    assert (await run(handler)).result == "late"


@pytest.mark.parametrize("limit", TIMEOUTS)
async def test_a_long_asyncio_timeout_fails_by_name(limit: Any) -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        await limit(job.call("quote", "child", 1), 600)

    error = str((await run(handler)).error)
    assert error.startswith('CANNOT_SUSPEND: step "quote"')
    assert "asyncio timeout" in error


async def test_a_call_can_finish_within_an_asyncio_timeout() -> None:
    async def handler(_: None, job: corvo.Job) -> Any:
        return await with_timeout(job.call("quote", "child", 1), 20)

    assert (await run(handler, children={"quote": 7})).result == 7


async def test_a_result_that_beats_an_asyncio_timeout_unnoticed_wins(monkeypatch: pytest.MonkeyPatch) -> None:
    withdraw, paths = InMemorySteps._withdraw, []

    def finish_first(self: InMemorySteps, write: Any) -> None:
        self._finish_with(write.name, 7)
        withdraw(self, write)

    async def handler(_: None, job: corvo.Job) -> None:
        try:
            await with_timeout(job.call("quote", "child", 1), 0.05)
        except TimeoutError:
            await job.step("fallback", lambda: paths.append("fallback"))
        else:
            await job.step("order", lambda: paths.append("order"))
        await job.sleep("replay", 1)

    monkeypatch.setattr(InMemorySteps, "_withdraw", finish_first)
    assert ((await run(handler)).outcome, paths) == ("complete", ["order"])


async def test_a_step_has_its_own_timeout_and_attempts() -> None:
    def spin(step: corvo.StepRun) -> None:
        while True:
            step.raise_if_cancelled()
            time.sleep(0.001)

    async def handler(_: None, job: corvo.Job) -> Any:
        try:
            await job.step("ship", asyncio.Event().wait, timeout=0.01, max_attempts=2)
        except corvo.StepFailed as error:
            return [error.reason, error.key, asyncio.current_task().cancelling()]

    def blocking(_: None, job: corvo.SyncJob) -> Any:
        try:
            job.step("ship", spin, timeout=0.01, max_attempts=2)
        except corvo.StepFailed as error:
            return [error.reason, error.key, 0]

    for one in (handler, blocking):
        assert 'TIMED_OUT: step "ship"' in str((await run(one)).error)
        assert (await run(one, attempt_number=2)).result == ["TIMED_OUT", "job_0/1/ship", 0]


@pytest.mark.parametrize(("signals", "uncancellable"), [({"paid": [False]}, True), ({}, False)])
async def test_a_test_does_not_cancel_a_refund(signals: dict[str, Any], uncancellable: bool) -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        await job.wait_for("paid", timeout=60, default=False)
        await job.step("refund", lambda: 1, uncancellable=uncancellable)
        await job.sleep("pause", 60)

    worked = await run(handler, signals=signals, cancel_at="refund")
    assert [step.state for step in worked.steps.values()] == ["completed", "completed", "cancelled"]


@pytest.mark.parametrize(
    ("cancel_at", "ran"), [("charge", []), ("delivery", ["charge"]), ("label", ["charge"]), ("ship", ["charge"])]
)
async def test_a_test_can_cancel_a_job_at_a_step(cancel_at: str, ran: list[str]) -> None:
    seen, errors = [], set()

    async def handler(_: None, job: corvo.Job) -> None:
        try:
            await job.step("charge", lambda: seen.append("charge"))
            await job.sleep("delivery", 60)
            await job.start("label", "child", 1)
            await job.step("ship", lambda: seen.append("ship"))
        except Exception as error:
            errors.add((type(error), error.key))
            await job.step("refund", lambda: seen.append("refund"))
            await job.sleep("replay", 1)
            raise

    assert ((await run(handler, cancel_at=cancel_at)).outcome, seen) == ("cancel", [*ran, "refund"])
    assert errors == {(corvo.JobCancelled, f"job_0/1/{cancel_at}")}
    with pytest.raises(ValueError, match="cancel_at is 'typo'"):
        await run(handler, cancel_at="typo")


async def test_a_refund_that_fails_after_a_cancellation_makes_the_job_dead() -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        try:
            await job.wait_for("delivery")
        except corvo.JobCancelled:
            await job.step("refund", broken, max_attempts=1)

    assert (await run(handler, cancel_at="delivery")).outcome == "discard"


async def test_a_wait_skips_signals_of_another_type() -> None:
    async def handler(_: None, job: corvo.Job) -> int:
        return await job.wait_for("amount", int)

    worked = await run(handler, signals={"amount": ["12", None, 12]})
    assert (worked.result, worked.steps["amount"].skipped_signals) == (12, 2)


async def test_a_step_that_started_during_a_replay_does_not_overtake_a_slow_branch_later() -> None:
    firsts: list[str] = []

    async def handler(_: None, job: corvo.Job) -> None:
        is_retried, slow_is_done, mailed = bool(firsts), asyncio.Event(), []

        async def mail(branch: str) -> None:
            mailed.append(branch)
            if len(mailed) == 1:
                firsts.append(branch)
            await job.step(f"mail-{len(mailed)}", lambda: None)

        async def retried() -> None:
            if is_retried:  # The step has no record yet, as after a retry of its failure.
                await job.step("retried", slow_is_done.wait)
                await mail("retried")

        async def slow() -> None:
            await asyncio.sleep(0.1)
            await job.step("slow", lambda: None)
            await mail("slow")
            slow_is_done.set()

        await asyncio.gather(retried(), slow())
        await job.sleep("a", 60)
        await job.sleep("b", 60)

    await run(handler)
    assert firsts == ["slow"] * 3


async def test_a_step_that_is_cancelled_before_it_starts_does_not_hold_back_earlier_results() -> None:
    delays = []

    async def handler(_: None, job: corvo.Job) -> None:
        started_at = time.monotonic()
        await job.step("first", lambda: 1)
        delays.append(time.monotonic() - started_at)  # The virtual clock moves only if the SDK waits for a timer.
        with suppress(corvo.StepFailed):
            await job.step("optional", broken, max_attempts=1)
        loser = asyncio.create_task(job.step("loser", lambda: 1))
        await asyncio.sleep(0)
        loser.cancel()
        await job.sleep("replay", 1)

    assert ((await run(handler)).steps["loser"].state, delays) == ("cancelled", [0, 0])
