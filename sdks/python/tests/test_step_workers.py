"""Durable steps in real workers. The conformance cases cover what all SDKs share, with `async def` handlers."""

import asyncio
from collections import Counter
from contextlib import suppress
from typing import Any

import handlers
import pytest
from watching import handed_back, stopped, until

import corvo
from corvo._core.errors import error_of, unavailable
from corvo.steps.context import StepContext
from corvo.v1 import step_pb2


@pytest.fixture
def requests(client: corvo.Client, monkeypatch: pytest.MonkeyPatch) -> Counter[str]:
    """Counts the client's requests by method."""
    counts: Counter[str] = Counter()
    unary = client._connection.wire.unary

    def counted(path: str, *rest: Any) -> Any:
        counts[path.rpartition("/")[2]] += 1
        return unary(path, *rest)

    monkeypatch.setattr(client._connection.wire, "unary", counted)
    return counts


@pytest.mark.parametrize(
    "definition", [handlers.steps_in_thread, handlers.steps_in_process, handlers.async_steps_in_process]
)
async def test_every_kind_of_handler_has_steps(client: corvo.Client, definition: Any) -> None:
    async def middleware(job: corvo.Job, call_next: Any) -> Any:
        job.log("starting")
        return await call_next()

    suspended = asyncio.Event()
    worker = corvo.Worker(client, [definition], on_event=lambda event: event.type == "suspended" and suspended.set())
    async with asyncio.timeout(80), worker.use(middleware):
        added = await client.enqueue(definition, None, unique_key="order")
        await suspended.wait()
        assert await client.signal(added.id, "paid", 7) == corvo.Signalled(added.id, "paid")
        entries = [(one.step, one.text or one.state) async for one in client.output(added.id)]
    assert entries == [(None, "starting"), ("draft", "text"), (None, "paid 7"), (None, "completed")]
    assert [(one.name, one.result) for one in (await client.steps(added.id)).steps] == [("draft", None), ("paid", 7)]


@pytest.mark.parametrize("outcome", [corvo.Discard, corvo.Done])
@pytest.mark.parametrize("definition", [handlers.steps_in_thread, handlers.steps_in_process])
async def test_middleware_cannot_end_a_job_before_its_replay(
    client: corvo.Client, definition: Any, outcome: type[corvo.Outcome]
) -> None:
    fences: list[int] = []

    async def middleware(job: corvo.Job, call_next: Any) -> None:
        fences.append(job.fence)
        if len(fences) > 1:
            raise outcome
        await call_next()

    suspended = asyncio.Event()
    worker = corvo.Worker(client, [definition], on_event=lambda event: event.type == "suspended" and suspended.set())
    async with asyncio.timeout(80), worker.use(middleware):
        added = await client.enqueue(definition, None, max_attempts=1)
        await suspended.wait()
        await client.signal(added.id, "paid", 7)
        assert (await handed_back(client, added.id)).startswith("HISTORY_CHANGED")
    await client.cancel(added.id, force=True)  # The next test's worker would otherwise get the job.


async def test_jobs_share_requests_and_reuse_cached_records(
    client: corvo.Client, queue: str, requests: Counter[str]
) -> None:
    together = asyncio.Barrier(20)

    @corvo.job(queue)
    async def handler(_: None, job: corvo.Job) -> Any:
        await together.wait()  # The jobs may arrive one by one.
        place = await job.step("together", together.wait)
        if not job.releases:
            raise corvo.Release
        return place

    async with corvo.Worker(client, [handler], concurrency=20):
        assert sum(await asyncio.gather(*(client.call(handler, None, timeout=60) for _ in range(20)))) == 190
    assert 2 <= requests["WriteSteps"] <= 8
    assert requests["ListSteps"] == requests["AppendOutput"] == 0


async def test_ten_steps_take_eleven_round_trips(client: corvo.Client, queue: str, requests: Counter[str]) -> None:
    @corvo.job(queue)
    async def handler(_: None, job: corvo.Job) -> int:
        return sum([await job.step(f"s{n}", lambda n=n: n) for n in range(10)])

    async with corvo.Worker(client, [handler]):
        assert await client.call(handler, None, timeout=60) == 45
    assert requests["WriteSteps"] == 11


async def test_a_resumed_job_gets_its_records_from_an_update_which_is_never_stale(
    client: corvo.Client, queue: str, requests: Counter[str]
) -> None:
    @corvo.job(queue)
    async def handler(_: None, job: corvo.Job) -> Any:
        return await job.wait_for("paid", int)

    suspended = asyncio.Event()
    worker = corvo.Worker(client, [handler], on_event=lambda event: event.type == "suspended" and suspended.set())
    async with asyncio.timeout(80), worker:
        added = await client.enqueue(handler, None)
        await suspended.wait()
        await client.signal(added.id, "paid", 7)
        assert [one.state async for one in client.output(added.id)] == ["completed"]
    assert requests["ListSteps"] == 0


async def test_a_write_outlasts_faults_and_another_jobs_bad_step(
    client: corvo.Client, queue: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    faults = [unavailable("away"), *[error_of("full", reason="MEMORY_FULL", code="resource_exhausted")] * 2]
    unary, together = client._connection.wire.unary, asyncio.Barrier(3)

    async def faulty(path: str, request: Any, *rest: Any) -> Any:
        if isinstance(request, step_pb2.WriteStepsRequest) and request.updates[0].finish:
            if any(one.name == "bad" for update in request.updates for one in update.finish):
                raise error_of("too large for a proxy", reason="TOO_LARGE", code="invalid_argument")
            if faults:
                raise faults.pop()
        return await unary(path, request, *rest)

    @corvo.job(queue)
    async def handler(name: str, job: corvo.Job) -> None:
        await job.step(name, together.wait)

    monkeypatch.setattr(client._connection.wire, "unary", faulty)
    added = await client.enqueue_many(corvo.add(handler, name) for name in ("good", "bad", "good"))
    async with corvo.Worker(client, [handler]):
        jobs = [await stopped(client, one.id) for one in added]
    assert ([job.state for job in jobs], faults) == (["completed", "parked", "completed"], [])


@pytest.mark.parametrize("is_async", [True, False])
@pytest.mark.parametrize("reason", ["SHUTDOWN", "LEASE_LOST", "TIMEOUT"])
async def test_a_stopped_handler_gets_no_failure_of_its_step(
    client: corvo.Client, queue: str, monkeypatch: pytest.MonkeyPatch, is_async: bool, reason: str
) -> None:
    loop, started, ends = asyncio.get_running_loop(), asyncio.Event(), asyncio.Queue()
    asked_to_stop, cancel = asyncio.Event(), StepContext.cancel
    monkeypatch.setattr(StepContext, "cancel", lambda *arguments: (cancel(*arguments), asked_to_stop.set()))

    async def hang(job: Any) -> None:
        job.write("partial")
        started.set()
        await asked_to_stop.wait()
        job.raise_if_cancelled()

    async def handler(_: None, job: corvo.Job) -> None:
        try:
            await job.step("hang", lambda: hang(job))
        except corvo.Interrupted:
            ends.put_nowait(job.cancelled)

    def blocking(_: None, job: corvo.SyncJob) -> None:
        try:
            job.step("hang", lambda: asyncio.run_coroutine_threadsafe(hang(job), loop).result())
        except corvo.Interrupted:
            loop.call_soon_threadsafe(ends.put_nowait, job.cancelled)

    definition = corvo.job(queue)(handler if is_async else blocking)
    async with asyncio.timeout(60), corvo.Worker(client, [definition], shutdown_timeout=0) as worker:
        added = await client.enqueue(definition, None)
        await started.wait()
        if reason == "SHUTDOWN":
            worker.stop()
        elif reason == "TIMEOUT":  # A real timer could fire before the step has started.
            worker._jobs._ask_to_stop(worker._jobs._held[added.id], "TIMEOUT")
        else:
            await client.cancel(added.id, force=True)
        assert await ends.get() == reason
    if reason != "LEASE_LOST":
        assert [(one.state, one.failures) for one in (await client.steps(added.id)).steps] == [("open", 1)]
        assert "partial" in [one.text async for one in client.output(added.id, follow=False)]


@pytest.mark.parametrize("definition", [handlers.groups_in_thread, handlers.groups_in_process])
async def test_the_branches_of_a_def_handler_are_threads(client: corvo.Client, definition: Any) -> None:
    async with asyncio.timeout(80), corvo.Worker(client, [definition]):
        added = await client.enqueue(definition, None)
        await anext(one async for one in client.output(added.id) if one.text == "streaming")
        await client.signal(added.id, "stop")
        job = await stopped(client, added.id)
    assert (job.result, job.errors) == ([[2, 4, 6], True, True], [])


@pytest.mark.parametrize("definition", [handlers.nested_in_thread, handlers.nested_in_process])
async def test_a_mistake_in_a_def_handler_parks_the_job(client: corvo.Client, definition: Any) -> None:
    async with corvo.Worker(client, [definition]):
        job = await stopped(client, (await client.enqueue(definition, None)).id)
    assert (job.state, job.errors[-1].error.partition(":")[0]) == ("parked", "OVERLAPPING_CALLS")


async def test_a_job_is_suspended_although_its_handler_catches_everything(client: corvo.Client, queue: str) -> None:
    suspended = asyncio.Event()

    @corvo.job(queue)
    async def handler(_: None, job: corvo.Job) -> None:
        with suppress(BaseException):
            await job.wait_for("paid")
        await suspended.wait()

    def on_event(event: corvo.WorkerEvent) -> None:
        if event.type == "suspended":
            suspended.set()

    async with corvo.Worker(client, [handler], stuck_grace=0.01, on_event=on_event):
        added = await client.enqueue(handler, None)
        try:
            await asyncio.wait_for(suspended.wait(), 10)
        finally:
            suspended.set()
    assert (await client.job(added.id)).state == "waiting"


async def test_a_stopping_worker_releases_a_job_whose_steps_run_in_a_process(client: corvo.Client) -> None:
    events: list[str] = []
    definition = handlers.endless_steps_in_process
    async with corvo.Worker(client, [definition], shutdown_timeout=10, on_event=lambda one: events.append(one.type)):
        added = await client.enqueue(definition, None)
        async for _ in client.output(added.id):
            break
    assert events == ["started", "released"]


@pytest.mark.parametrize("definition", [handlers.stuck_step_in_thread, handlers.stuck_step_in_process])
async def test_a_blocking_function_that_ignores_its_timeout_fails(client: corvo.Client, definition: Any) -> None:
    async with corvo.Worker(client, [definition], stuck_grace=0.01):
        try:
            assert await client.call(definition, None, timeout=60) == "TIMED_OUT"
        finally:
            handlers.unstuck.set()


async def test_a_process_writes_its_text_once(client: corvo.Client) -> None:
    definition = handlers.text_in_process
    async with asyncio.timeout(60), corvo.Worker(client, [definition]):
        added = await client.enqueue(definition, None)
        entries = [one async for one in client.output(added.id) if one.kind == "text"]
    assert "".join(one.text for one in entries) == "ABC"


@pytest.mark.parametrize(
    "definition", [handlers.undo_in_thread, handlers.undo_in_process, handlers.async_undo_in_process]
)
async def test_every_kind_of_handler_rolls_back(client: corvo.Client, definition: Any) -> None:
    async with corvo.Worker(client, [definition, handlers.refund]):
        job = await stopped(client, (await client.enqueue(definition, None)).id)
    assert (job.state, job.errors[-1].error) == ("dead", 'step "prepare/stock/reserve" failed: sold out')
    [undo] = (await client.steps(job.id)).steps[0].undos
    assert (await client.job(undo.job_id)).result == ["order-7", "charge", 5]


@pytest.mark.parametrize("call", ["usage", "commit"])
async def test_the_log_names_the_budget_that_holds_a_job(
    client: corvo.Client, queue: str, caplog: pytest.LogCaptureFixture, call: str
) -> None:
    @corvo.job(queue)
    async def costly(_: None, job: corvo.Job) -> None:
        if call == "usage":
            await job.usage(corvo.Usage(cost_usd=2))
        else:
            await job.commit(usage=corvo.Usage(cost_usd=2), keep=True)

    await client.budgets.set(queue=queue, per_job_usd=1, on_exceed="hold")
    async with corvo.Worker(client, [costly]):
        added = await client.enqueue(costly, None)
        await until(lambda: added.id in caplog.text)
    assert "per-job budget exceeded" in caplog.text
