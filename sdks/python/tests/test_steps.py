"""Durable steps through `corvo.testing.work`, which runs the worker's code without a server."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

import corvo
from corvo._client.step_records import Records
from corvo.steps import scheduler
from corvo.steps.records import RecordCache
from corvo.testing import Worked, work

pytestmark = pytest.mark.usefixtures("idle_clock")


@dataclass
class Receipt:
    cents: int


def receipt() -> Receipt:
    return Receipt(5)


def broken() -> None:
    raise OSError("no route")


@pytest.fixture(autouse=True)
def short_waits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(scheduler, "_OVERDUE_S", 0.01)


async def run(handler: Callable[..., Any], **options: Any) -> Worked:
    async with asyncio.timeout(60):
        return await work(corvo.job("steps")(handler), None, **options)


async def test_a_replay_returns_typed_results_and_repeats_neither_steps_nor_output() -> None:
    keys, seen = [], []

    async def charge(step: corvo.StepRun) -> Receipt:
        keys.append(step.key)
        for text in "ab":
            step.write(text)
            step.usage(corvo.Usage(cost_usd=0.25, model="m"))
        return Receipt(5)

    async def handler(_: None, job: corvo.Job) -> None:
        job.write("start")
        await job.progress({"percent": 0})
        seen.append((await job.step("charge", charge, reserve_usd=1), await job.step("pair", lambda n=2: (1, n))))
        await job.sleep("month", timedelta(days=30))
        job.write("end")

    worked = await run(handler)
    assert (worked.outcome, keys, seen) == ("complete", ["job_0/1/charge"], [(Receipt(5), [1, 2])] * 2)
    written = [(one.step, one.text, one.reset) for one in worked.output]
    assert written == [(None, "start", True), ("charge", "ab", True), (None, "end", False)]
    assert (worked.usage, worked.progress) == ([corvo.Usage(cost_usd=0.5, model="m")], [{"percent": 0}])


async def test_a_def_handler_gets_signals_answers_and_children_by_name() -> None:
    def handler(_: None, job: corvo.SyncJob) -> Any:
        children = [job.start(name, corvo.define_job("quote", int, Receipt), 1) for name in ("slow", "fast")]
        assert job.first("race", children=children, timeout=5) == corvo.Winner("child", "fast", Receipt(2))
        assert job.first("nothing", signals=["stop"], timeout=5) == corvo.Winner("timeout")
        assert job.approval("review", "Ship?") and not job.approval("audit", "Really?", timeout=5)
        with pytest.raises(corvo.StepFailed, match='"parts/1" failed: out of stock'):
            job.call_all("parts", "part", [0, 1])
        return [job.wait_for(f"vote/{n}", str, signal="vote", timeout=5, default=None) for n in range(3)]

    children = {"fast": Receipt(2), "slow": Receipt(1), "parts/0": 0, "parts/1": OSError("out of stock")}
    worked = await run(handler, children=children, answers={"review": True}, signals={"vote": ["x", "y"]})
    assert (worked.error, worked.result) == (None, ["x", "y", None])
    assert [one.queue for one in worked.added] == ["quote", "quote", "part", "part"]
    waiting = await run(handler, children=children)
    assert (waiting.outcome, str(waiting.error)) == ("suspend", 'waiting for step "review"')


async def gathered(*branches: Any) -> None:
    await asyncio.gather(*branches)


async def gathered_with_errors(*branches: Any) -> None:
    await asyncio.gather(*branches, return_exceptions=True)


async def grouped(*branches: Any) -> None:
    async with asyncio.TaskGroup() as group:
        for branch in branches:
            group.create_task(branch)


@pytest.mark.parametrize("parallel", [gathered, gathered_with_errors, grouped])
@pytest.mark.parametrize("outcome", ["suspend", "fail"])
async def test_the_handler_stops_only_after_running_steps_are_recorded(parallel: Any, outcome: str) -> None:
    seen = []

    async def handler(_: None, job: corvo.Job) -> None:
        other = job.wait_for("paid") if outcome == "suspend" else job.step("broken", broken)
        try:
            await parallel(job.step("slow", lambda: asyncio.sleep(0.08, 7)), other)
            seen.append("continued")
        finally:
            seen.append(job.cancelled)

    worked = await run(handler)
    assert (worked.outcome, worked.steps["slow"].result) == (outcome, 7)
    assert seen == ["SUSPENDED" if outcome == "suspend" else "STEP_FAILED"]


async def test_threads_run_steps_in_parallel() -> None:
    def handler(_: None, job: corvo.SyncJob) -> Any:
        with ThreadPoolExecutor() as pool:
            futures = [pool.submit(job.step, "a", receipt), pool.submit(job.call, "b", "child", 1)]
            return [future.result() for future in futures]

    assert (await run(handler, children={"b": 2})).result == [{"cents": 5}, 2]


async def test_a_job_resumes_when_its_shortest_branch_can_continue() -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        await asyncio.gather(job.call_all("a", "child", range(3)), job.call_all("b", "child", range(2)))

    suspension = (await run(handler)).error
    assert (len(suspension.steps), suspension.count) == (5, 2)


async def test_a_suspension_cannot_be_swallowed() -> None:
    ran, seen = [], []

    async def handler(_: None, job: corvo.Job) -> str:
        for call in (lambda: job.wait_for("paid"), lambda: job.step("ship", lambda: ran.append(1)), job.commit):
            with suppress(BaseException):
                await call()
        with suppress(BaseException):
            ran.append(await job.commit(add=[corvo.add("refund", 1)], keep=True))
        return "shipped"

    def blocking(_: None, job: corvo.SyncJob) -> str:
        for call in (lambda: job.wait_for("paid"), lambda: job.step("ship", lambda: ran.append(1)), job.commit):
            with suppress(BaseException):
                call()
        return "shipped"

    async def middleware(_: corvo.Job, call_next: Any) -> str:
        await call_next()
        seen.append(asyncio.current_task().cancelling())
        return "replaced"

    for one in (handler, blocking):
        assert (await run(one, middleware=[middleware])).outcome == "suspend"
    assert (ran, seen) == ([], [0, 0])


async def test_only_a_final_error_reaches_the_handler() -> None:
    async def handler(_: None, job: corvo.Job) -> str:
        try:
            return await job.step("ship", broken)
        except Exception as error:  # noqa: BLE001
            await job.sleep("replay", 1)
            return repr(error)

    failed = await run(handler)
    assert (failed.outcome, type(failed.error), failed.steps["ship"].failures) == ("fail", OSError, 1)
    for final in (
        {"attempt_number": 3},
        {"on_error": lambda _: corvo.Discard()},
        {"steps": {"ship": OSError("no route")}},
    ):
        assert (await run(handler, **final)).result == """StepFailed('step "ship" failed: no route')"""
    assert (await run(handler, max_attempts=1, on_error=lambda _: corvo.Snooze(5))).outcome == "snooze"


@pytest.mark.parametrize("parallel", [gathered, grouped])
async def test_an_uncaught_failure_makes_the_job_dead_after_parallel_functions_are_recorded(parallel: Any) -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        await parallel(job.step("slow", lambda: asyncio.sleep(0.02, 7)), job.step("ship", broken))

    worked = await run(handler, max_attempts=1)
    assert (worked.outcome, str(worked.error)) == ("discard", 'step "ship" failed: no route')
    assert worked.steps["slow"].result == 7


@pytest.mark.parametrize("questions", [("Refund $5?", "Refund $5000?"), ("Refund $5?", ""), ("", "Refund $5?")])
async def test_an_answer_applies_only_to_the_recorded_question(questions: tuple[str, str]) -> None:
    remaining = iter(questions)

    async def handler(_: None, job: corvo.Job) -> None:
        question = next(remaining)
        await (job.approval("a", question) if question else job.sleep("a", 1))

    worked = await run(handler, answers={"a": True})
    assert worked.outcome == "fail"
    assert 'STEP_CHANGED: step "a"' in str(worked.error)


async def test_a_wait_that_a_task_group_has_cancelled_stays_cancelled() -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        try:
            await grouped(job.wait_for("hotel"), job.step("flight", broken))
        except* corvo.StepFailed:
            await job.step("undo", receipt)
        await job.sleep("a", 1)
        await job.sleep("b", 1)

    worked = await run(handler, max_attempts=1)
    assert (worked.outcome, worked.steps["hotel"].error_reason) == ("complete", "STEP_CANCELLED")


async def test_a_function_that_has_timed_out_never_starts_again() -> None:
    ran = []

    async def slow() -> None:
        ran.append("slow")
        await asyncio.Event().wait()

    async def handler(_: None, job: corvo.Job) -> str:
        try:
            return str(await asyncio.wait_for(job.step("slow", slow), 0.02))
        except TimeoutError:
            await job.sleep("replay", 1)
            return "fallback"

    assert ((await run(handler)).result, ran) == ("fallback", ["slow"])


async def test_a_cancelled_step_fails_by_name_if_a_replay_does_not_cancel_it() -> None:
    limits = iter([0.02, None])

    async def handler(_: None, job: corvo.Job) -> None:
        with suppress(TimeoutError):
            await asyncio.wait_for(job.step("slow", asyncio.Event().wait), next(limits))
        await job.sleep("replay", 1)

    assert 'step "slow" failed: the handler has cancelled it' in str((await run(handler)).error)


async def test_a_function_that_is_cancelled_by_a_failing_attempt_runs_again() -> None:
    async def outside_of_steps() -> None:
        await asyncio.sleep(0)
        broken()

    async def handler(_: None, job: corvo.Job) -> None:
        await grouped(job.step("hotel", asyncio.Event().wait), outside_of_steps())

    worked = await run(handler)
    assert (worked.outcome, worked.steps["hotel"].state) == ("fail", "open")


async def test_times_come_back_as_times() -> None:
    now = datetime.now(UTC)

    def declared() -> datetime:
        return now

    async def handler(_: None, job: corvo.Job) -> bool:
        values = [await job.step("a", lambda: {"at": now, "day": now.date()}), await job.step("b", declared)]
        await job.sleep_until("replay", values[1] + timedelta(days=1))
        return values == [{"at": now, "day": now.date()}, now]

    assert (await run(handler)).result is True


async def test_a_wait_without_a_default_raises_after_its_timeout() -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        with pytest.raises(TimeoutError, match='step "paid"'):
            await job.wait_for("paid", timeout=5)

    assert (await run(handler)).outcome == "complete"


@pytest.mark.parametrize(("reported", "charged"), [(0.5, 0.5), (0, 0), (None, 2)])
async def test_a_cancelled_step_settles_its_reservation(reported: float | None, charged: float) -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        async def hang(step: corvo.StepRun) -> None:
            if reported is not None:
                step.usage(corvo.Usage(cost_usd=reported))
            limit.reschedule(0)
            await asyncio.Event().wait()

        with suppress(TimeoutError):
            async with asyncio.timeout(None) as limit:
                await job.step("model", hang, reserve_usd=2)

    worked = await run(handler)
    assert (worked.outcome, worked.steps["model"].reserved_usd) == ("complete", 0)
    assert sum(usage.cost_usd for usage in worked.usage) == charged


@pytest.mark.parametrize(
    ("call", "outcome", "message"),
    [
        (lambda job: job.step("a", lambda: job.sleep("b", 1)), "discard", 'NESTED_STEP: step "b"'),
        (lambda job: gathered(job.step("a", time.time), job.sleep("a", 1)), "discard", 'DUPLICATE_STEP: step "a"'),
        (
            lambda job: gathered(job.step("a", receipt), job.step("b", lambda: "x" * 300_000)),
            "discard",
            'step "b" failed: TOO_LARGE',
        ),
        (lambda job: job.step("a", lambda: {1}), "discard", 'step "a" failed: INVALID_JSON'),
        (lambda job: job.call("a", "q", 1, unique_key="k"), "discard", 'step "a" was rejected'),
        (lambda job: job.sleep("old", 1), "fail", 'STEP_CHANGED: step "old" was recorded as a run step'),
        (
            lambda job: job.step("old", receipt),
            "fail",
            'step "old" has a stored value that does not fit the type Receipt',
        ),
        (lambda job: job.step("a", 5), "fail", 'step "a": pass a function'),
        (lambda job: job.sleep("a", timedelta(days=400)), "fail", 'step "a": the duration must be'),
        (lambda job: job.sleep_until("a", datetime.now()), "fail", 'step "a": time needs a time zone'),
        (lambda job: job.step("a", receipt, max_attempts=0), "fail", 'step "a": max_attempts must be'),
        (lambda job: job.step("a", receipt, timeout=0), "fail", 'step "a": timeout must be'),
        (lambda job: job.first("a"), "fail", 'step "a": there is nothing to wait for'),
    ],
)
async def test_misuse_names_the_step(call: Any, outcome: str, message: str) -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        await call(job)

    worked = await run(handler, steps={"old": "text"})
    assert worked.outcome == outcome
    assert message in str(worked.error)


async def test_patched_is_false_for_a_job_that_is_past_it() -> None:
    async def handler(_: None, job: corvo.Job) -> bool:
        is_patched = await job.patched("vat")
        await job.step("charge", receipt)
        await job.sleep("replay", 1)
        return is_patched

    assert [(await run(handler, steps=steps)).result for steps in ({}, {"charge": Receipt(1)})] == [True, False]


async def test_the_log_handler_finds_the_job_and_the_step() -> None:
    logger = logging.Logger("app")
    logger.addHandler(corvo.LogHandler())

    async def handler(_: None) -> None:
        logger.warning("%d left", 3, extra={"ids": {7}})

    async def stepping(_: None, job: corvo.Job) -> None:
        await job.step("a", lambda: asyncio.to_thread(logger.critical, "in a thread"))

    logger.error("outside of jobs")
    entries = [*(await run(handler)).output, *(await run(stepping)).output]
    lines = [(one.step, one.level, one.text, one.data) for one in entries]
    assert lines == [(None, "warn", "3 left", {"ids": "{7}"}), ("a", "error", "in a thread", None)]


async def test_bad_output_does_not_fail_the_job() -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        job.write("€" * 50_000 + "\ud800")
        job.log("€" * 50_000)
        job.data(object())
        job.data("x" * 70_000)

    worked = await run(handler)
    assert "".join(one.text for one in worked.output if one.kind == "text") == "€" * 50_000 + "?"
    assert [one.level for one in worked.output if one.kind != "text"] == ["info", "warn", "warn"]
    assert max(len(one.text.encode()) for one in worked.output) <= 65_536


def test_the_cache_evicts_the_oldest_job() -> None:
    cache, records = RecordCache(2 * Records().size), {name: Records() for name in "abc"}
    for name, one in records.items():
        cache.put(name, one)
    assert [cache.take(name) is one for name, one in records.items()] == [False, True, True]


async def test_middleware_that_retries_every_error_keeps_an_outcome() -> None:
    async def retries(_: corvo.Job, call_next: Any) -> Any:
        try:
            return await call_next()
        except Exception as error:
            raise corvo.Retry(1) from error

    async def snoozes(_: corvo.Job, call_next: Any) -> Any:
        raise corvo.Snooze(60)

    async def cancels(_: Any, job: corvo.Job) -> None:
        raise corvo.Cancel("not needed")

    assert (await run(cancels, middleware=[retries])).outcome == "cancel"
    assert (await run(cancels, middleware=[retries, snoozes])).outcome == "snooze"
