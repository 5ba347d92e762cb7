"""What is special about steps in Python. The conformance cases cover the rules that all SDKs share."""

import asyncio
import functools
import gc
import inspect
import logging
import sqlite3
import threading
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any
from unittest.mock import create_autospec

import pytest
from watching import Events, stopped, until

import corvo
from corvo._client.step_records import Records
from corvo._jobs.failures import outcome_in
from corvo.steps import execution
from corvo.steps.host import RecordCache
from corvo.steps.results import return_type
from corvo.testing import DevServer, Worked, work

if TYPE_CHECKING:
    from decimal import Decimal

Play = Callable[..., Awaitable[corvo.JobInfo]]


@dataclass
class Receipt:
    cents: int


@dataclass
class Labels:
    names: set[str]


@corvo.job("labels")
def print_labels(labels: Labels) -> None:
    pass


@pytest.fixture
def play(corvo_server: DevServer) -> Play:
    """Runs a handler on the test server, which forces a replay after every outcome."""

    async def play(handler: Callable[..., Any], **options: Any) -> corvo.JobInfo:
        definition = corvo.job("steps", max_attempts=1)(handler)
        async with corvo_server.connect() as client, corvo.Worker(client, [definition], **options):
            return await stopped(client, (await client.enqueue(definition, None)).id)

    return play


async def run(handler: Callable[..., Any], **options: Any) -> Worked:
    return await work(corvo.job("steps")(handler), None, **options)


@pytest.mark.parametrize(
    "is_replayed", [True, pytest.param(False, marks=pytest.mark.corvo(force_replay=False))], ids=["default", "off"]
)
async def test_the_test_server_exposes_side_effects_outside_of_steps(play: Play, is_replayed: bool) -> None:
    outside, inside = [], []

    async def handler(_: None, job: corvo.Job) -> None:
        outside.append(1)
        await job.step("a", lambda: inside.append(1))

    assert (await play(handler)).state == "completed"
    assert (len(outside) > 1, inside) == (is_replayed, [1])


async def test_the_test_server_exposes_a_transaction_around_steps(play: Play) -> None:
    async def handler(_: None, job: corvo.Job) -> int:
        with db:
            for name in ("order", "invoice"):
                await job.step(name, lambda: db.execute("INSERT INTO rows VALUES (1)").rowcount)
        return len(db.execute("SELECT * FROM rows").fetchall())

    with closing(sqlite3.connect(":memory:")) as db:
        db.execute("CREATE TABLE rows (n)")
        assert (await play(handler)).result == 1


async def test_work_rejects_a_step() -> None:
    ran = []

    async def handler(_: None, job: corvo.Job) -> None:
        with suppress(BaseException):
            await job.step("a", lambda: ran.append(1))

    with pytest.raises(RuntimeError, match=r"uses steps.*corvo_server"):
        await run(handler)
    assert ran == []


async def test_results_keep_their_declared_types(play: Play) -> None:
    now = datetime.now(UTC)

    async def charge() -> Receipt:
        return Receipt(5)

    async def handler(_: None, job: corvo.Job) -> bool:
        values = [
            await job.step("typed", charge),
            await job.step("pair", lambda n=2: (1, n)),
            await job.step("times", lambda: now, returns=datetime),
            await job.step("opaque", lambda: {"$corvo.date": "2040-01-02"}),
            await job.map("items", [Receipt(1), now], lambda item, job: job.step("a", lambda: 1)),
        ]
        return values == [Receipt(5), [1, 2], now, {"$corvo.date": "2040-01-02"}, [1, 1]]

    assert (await play(handler)).result is True


async def forgets_await(job: corvo.Job) -> None:
    job.step("charge", print).close()


async def forgets_to_await_a_child(job: corvo.Job) -> None:
    (await job.start("ship", "shipping", {})).result().close()


async def uses_asyncio_timeout(job: corvo.Job) -> None:
    async with asyncio.timeout(None) as limit:

        async def slow() -> None:
            limit.reschedule(0)
            await asyncio.Event().wait()

        await job.step("charge", slow)


async def uses_task_group(job: corvo.Job) -> None:
    async with asyncio.TaskGroup() as group:
        for name in ("charge", "ship"):
            group.create_task(job.step(name, print))


@pytest.mark.parametrize(
    ("code", "error"),
    [
        (forgets_await, 'CALL_NOT_AWAITED: A branch ended while "charge"'),
        (forgets_to_await_a_child, 'CALL_NOT_AWAITED: A branch ended while "ship:result"'),
        (uses_asyncio_timeout, 'CALL_NOT_AWAITED: The task that was waiting for "charge"'),
        (uses_task_group, 'OVERLAPPING_CALLS: "ship" was called while "charge"'),
        (lambda job: job.step("charge", 5), "pass a function instead of calling it"),
        (lambda job: job.step("charge", print, undo=print), "undo must be a job"),
        (lambda job: job.step("charge", lambda: "5", returns=Receipt), 'INVALID_STEP: "charge"'),
        (lambda job: job.sleep_until("nap", datetime(2030, 1, 1)), "time needs a time zone"),
        (lambda job: job.all("both", [print]), "pass a dictionary"),
        (lambda job: job.all("both", {"a": 1}), "the branch 'a' needs"),
        (lambda job: job.map("each", [object()], print), 'INVALID_STEP: "each"'),
        (lambda job: job.map("each", {"a", "b"}, print), "items is a set"),
        (lambda job: job.map("each", [Labels({"a", "b"})], print), "items[0].names is a set"),
        (lambda job: job.call("print", print_labels, Labels({"a", "b"})), "payload.names is a set"),
    ],
)
async def test_a_mistake_parks_the_job_and_cannot_be_caught(play: Play, code: Any, error: str) -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        with suppress(BaseException):
            await code(job)

    job = await play(handler)
    assert job.state == "parked"
    assert error in job.errors[-1].error


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
async def test_a_def_handler_cannot_have_an_async_branch(play: Play) -> None:
    def handler(_: None, job: corvo.SyncJob) -> None:
        job.all("both", {"nap": lambda _: asyncio.sleep(0)})

    assert [one.error for one in (await play(handler)).errors] == [
        'INVALID_STEP: "both/nap/": its function is async, so its handler must be `async def`'
    ]
    gc.collect()


async def test_a_branch_that_gets_no_thread_fails_the_attempt(play: Play, monkeypatch: pytest.MonkeyPatch) -> None:
    start, left = threading.Thread.start, [1, 2]

    def limited(thread: threading.Thread) -> None:
        if thread.name == "corvo-branch" and not (left and left.pop()):
            raise RuntimeError("can't start new thread")
        start(thread)

    def handler(_: None, job: corvo.SyncJob) -> None:
        job.map("each", range(4), lambda _, job: job.step("a", lambda: 1))

    monkeypatch.setattr(threading.Thread, "start", limited)
    assert "Pass a lower concurrency" in (await play(handler)).errors[-1].error


async def test_a_function_that_raises_an_earlier_failure_has_not_discarded(play: Play) -> None:
    async def handler(_: None, job: corvo.Job) -> str:
        def report() -> None:
            raise OSError("nobody answers") from corvo.StepFailed("charge", "the bank is down", "exhausted")

        try:
            await job.step("report", report)
        except corvo.StepFailed as failure:
            return failure.reason
        return "completed"

    assert (await play(handler)).result == "exhausted"


@pytest.mark.parametrize("order", [1, -1])
def test_an_exception_group_counts_as_what_a_group_of_branches_would_raise(order: int) -> None:
    errors = [corvo.StepFailed(reason, "no", reason) for reason in ("exhausted", "rejected")]
    outcome: Any = outcome_in(ExceptionGroup("both", errors[::order]))
    assert (outcome._why, sorted(outcome._failed_steps)) == ("rejected", ["exhausted", "rejected"])


async def test_a_handler_that_swallows_every_interruption_is_given_up(corvo_server: DevServer) -> None:
    events = Events()

    @corvo.job("steps")
    async def handler(_: None, job: corvo.Job) -> None:
        while True:
            with suppress(corvo.Interrupted):
                await job.wait_for("paid")

    async with corvo_server.connect() as client, corvo.Worker(client, [handler], stuck_grace=600, on_event=events):
        await client.enqueue(handler, None)
        await until(lambda: "suspended" in events.types())
    assert "stuck" in events.types()


async def test_a_branch_that_waits_for_another_fails_the_attempt(play: Play, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(execution, "_TURN_S_MAX", 0.05)

    async def handler(_: None, job: corvo.Job) -> None:
        lock = asyncio.Lock()

        async def locked(_: int, job: corvo.Job) -> None:
            async with lock:
                await job.step("a", lambda: 1)

        await job.map("each", [1, 2], locked)

    assert 'BRANCH_BLOCKED: The branch "each/1/"' in (await play(handler)).errors[-1].error


async def test_a_branch_can_raise_a_cancellation_of_its_own(play: Play) -> None:
    async def cancelled(_: corvo.Job) -> None:
        raise asyncio.CancelledError

    async def handler(_: None, job: corvo.Job) -> None:
        with suppress(asyncio.CancelledError):
            await job.all("both", {"a": cancelled})

    assert (await play(handler)).state == "completed"


async def test_an_async_handler_behind_a_plain_decorator_is_awaited(play: Play) -> None:
    async def handler(_: None, job: corvo.Job) -> int:
        await asyncio.sleep(0)
        return await job.step("a", lambda: asyncio.sleep(0, 7))

    @functools.wraps(handler)
    def wrapper(*arguments: Any) -> Any:
        return handler(*arguments)

    assert (await play(wrapper)).result == 7


async def test_only_the_result_type_of_a_step_must_exist_at_run_time(play: Play) -> None:
    def charge(rate: Decimal | None = None) -> Receipt:
        return Receipt(3)

    def refund() -> "Receipt":  # noqa: UP037 - as with `from __future__ import annotations`
        return Receipt(4)

    async def handler(_: None, job: corvo.Job) -> int:
        return (await job.step("a", charge)).cents + (await job.step("b", refund)).cents

    assert (await play(handler)).result == 7


def test_a_quoted_annotation_can_name_a_local_type() -> None:
    class Local(Receipt): ...

    @corvo.job("receipts")
    def handler(_: "Local") -> None: ...  # noqa: UP037 - as with `from __future__ import annotations`

    assert handler.payload.declared is Local


def test_a_type_that_is_missing_at_run_time_is_explained() -> None:
    def price(_: None) -> Decimal: ...

    with pytest.raises(TypeError, match="must be available at run time"):
        corvo.job("prices")(price)
    with pytest.raises(TypeError, match="pass it as returns="):
        return_type(price)


def test_a_mock_of_a_job_has_async_steps() -> None:
    assert inspect.iscoroutinefunction(create_autospec(corvo.Job, instance=True).step)


async def test_the_log_handler_finds_the_job_and_the_step(play: Play, corvo_server: DevServer) -> None:
    logger = logging.Logger("app")
    logger.addHandler(corvo.LogHandler())

    async def handler(_: None, job: corvo.Job) -> None:
        logger.warning("%d left", 3, extra={"ids": {7}})
        await job.step("a", lambda: asyncio.to_thread(logger.critical, "in a thread"))

    logger.error("outside of jobs")
    async with corvo_server.connect() as client:
        entries = [one async for one in client.output((await play(handler)).id) if one.kind == "log"]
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
