"""Durable steps in real workers. The conformance cases cover what all SDKs share, with `async def` handlers."""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import suppress
from typing import Any

import handlers
import pytest
from watching import until

import corvo
from corvo._core.errors import error_of, unavailable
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
        assert await client.signal(corvo.UniqueJob(definition, "order"), "paid", 7) == corvo.Signalled(added.id, "paid")
        entries = [(one.step, one.text or one.state) async for one in client.output(added.id)]
    assert entries == [(None, "starting"), ("draft", "text"), (None, "paid 7"), (None, "completed")]
    assert [(one.name, one.result) for one in (await client.steps(added.id)).steps] == [("draft", None), ("paid", 7)]


async def test_jobs_share_requests_and_reuse_cached_records(
    client: corvo.Client, queue: str, requests: Counter[str]
) -> None:
    together = asyncio.Barrier(20)

    @corvo.job(queue)
    async def handler(_: None, job: corvo.Job) -> Any:
        await together.wait()  # The jobs may arrive one by one.
        place = await job.step("together", together.wait)
        return place if job.releases else corvo.Release()

    async with corvo.Worker(client, [handler], concurrency=20):
        assert sum(await asyncio.gather(*(client.call(handler, None, timeout=60) for _ in range(20)))) == 190
    assert 2 <= requests["WriteSteps"] <= 8
    assert requests["ListSteps"] == requests["AppendOutput"] == 0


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
        if isinstance(request, step_pb2.WriteStepsRequest) and not request.updates[0].steps[0].begin:
            if any(update.steps[0].name == "bad" and update.steps[0].HasField("run") for update in request.updates):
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
        jobs = [await client.finished(one.id, timeout=60) for one in added]
    assert ([(job.state, job.attempt) for job in jobs], faults) == (
        [("completed", 1), ("dead", 1), ("completed", 1)],
        [],
    )


async def test_a_child_with_an_unknown_limit_is_not_taken_for_a_lost_lease(client: corvo.Client, queue: str) -> None:
    @corvo.job(queue, max_attempts=1)
    async def handler(_: None, job: corvo.Job) -> None:
        await job.call("child", "other", 1, flow=corvo.Flow(limits={"unknown": corvo.Use()}))

    async with corvo.Worker(client, [handler]):
        with pytest.raises(corvo.JobFailedError, match='step "child"'):
            await client.call(handler, None, timeout=30)


@pytest.mark.parametrize("is_async", [True, False])
@pytest.mark.parametrize(
    ("reason", "state"), [("SHUTDOWN", "pending"), ("LEASE_LOST", "cancelled"), ("TIMEOUT", "retrying")]
)
async def test_a_stopped_handler_gets_no_failure_of_its_step(
    client: corvo.Client, queue: str, is_async: bool, reason: str, state: str
) -> None:
    loop, started, stopped = asyncio.get_running_loop(), asyncio.Event(), asyncio.Queue()

    async def hang(job: Any) -> None:
        job.write("partial")
        started.set()
        while not job.cancelled:
            await asyncio.sleep(0.01)
        job.raise_if_cancelled()

    async def handler(_: None, job: corvo.Job) -> None:
        try:
            await job.step("hang", lambda: hang(job))
        except asyncio.CancelledError:
            stopped.put_nowait(job.cancelled)

    def blocking(_: None, job: corvo.SyncJob) -> None:
        try:
            job.step("hang", lambda: asyncio.run_coroutine_threadsafe(hang(job), loop).result())
        except corvo.Interrupted:
            loop.call_soon_threadsafe(stopped.put_nowait, job.cancelled)

    definition = corvo.job(queue)(handler if is_async else blocking)
    async with asyncio.timeout(60), corvo.Worker(client, [definition], shutdown_timeout=0) as worker:
        added = await client.enqueue(definition, None)
        await started.wait()
        if reason == "SHUTDOWN":
            worker.stop()
        elif reason == "TIMEOUT":  # A real timer could fire before the step has started.
            worker._jobs._expire(worker._jobs._held[added.id])
        else:
            await client.cancel(added.id, force=True)
        assert await stopped.get() == reason
    [step] = (await client.steps(added.id)).steps
    assert ((await client.job(added.id)).state, step.error_reason) == (
        state,
        "INTERRUPTED" if reason == "TIMEOUT" else None,
    )
    if reason != "LEASE_LOST":
        assert "partial" in [one.text async for one in client.output(added.id, follow=False)]


async def test_a_branch_gets_its_signal_while_another_step_is_running(client: corvo.Client, queue: str) -> None:
    received = asyncio.Event()

    @corvo.job(queue)
    async def handler(_: None, job: corvo.Job) -> None:
        async def stream() -> None:
            while len((await client.steps(job.id)).steps) < 2:
                await asyncio.sleep(0.01)
            await client.signal(job.id, "stop")
            await received.wait()

        async with asyncio.TaskGroup() as group:
            group.create_task(job.step("stream", stream))
            await job.wait_for("stop")
            received.set()

    async with corvo.Worker(client, [handler]):
        await client.call(handler, None, timeout=60)


async def test_a_job_is_suspended_although_its_handler_catches_everything(client: corvo.Client, queue: str) -> None:
    suspended = asyncio.Event()

    @corvo.job(queue)
    async def handler(_: None, job: corvo.Job) -> None:
        while not suspended.is_set():
            with suppress(BaseException):
                await job.wait_for("paid")
            await asyncio.sleep(0.01)

    def on_event(event: corvo.WorkerEvent) -> None:
        if event.type == "suspended":
            suspended.set()

    async with corvo.Worker(client, [handler], stuck_grace=0.01, on_event=on_event):
        added = await client.enqueue(handler, None)
        try:
            await asyncio.wait_for(suspended.wait(), 10)
        finally:
            suspended.set()
    assert (await client.job(added.id)).state == "scheduled"


async def test_a_stopping_worker_releases_a_job_whose_steps_run_in_a_process(client: corvo.Client) -> None:
    events: list[str] = []
    definition = handlers.endless_steps_in_process
    async with corvo.Worker(client, [definition], shutdown_timeout=10, on_event=lambda one: events.append(one.type)):
        added = await client.enqueue(definition, None)
        async for _ in client.output(added.id):
            break
    assert events == ["started", "released"]


async def test_parallel_steps_report_each_handled_failure_once(
    client: corvo.Client, queue: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    unary, handled = client._connection.wire.unary, []

    def watched(path: str, request: Any, *rest: Any) -> Any:
        if isinstance(request, step_pb2.WriteStepsRequest):
            handled.extend(step.name for step in request.updates[0].steps if step.handled)
        return unary(path, request, *rest)

    @corvo.job(queue)
    async def handler(_: None, job: corvo.Job) -> None:
        await asyncio.gather(*(job.step(name, lambda: corvo.Discard()) for name in "abc"), return_exceptions=True)
        await asyncio.gather(*(job.step(f"undo-{name}", lambda: 1) for name in "abc"))

    monkeypatch.setattr(client._connection.wire, "unary", watched)
    async with corvo.Worker(client, [handler]):
        await client.call(handler, None, timeout=60)
    assert sorted(handled) == ["a", "b", "c"]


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
    assert ("".join(one.text for one in entries), sum(one.reset for one in entries)) == ("ABC", 1)


async def test_a_job_that_has_to_wait_for_its_children_counts_as_suspended(client: corvo.Client, queue: str) -> None:
    @corvo.job(queue)
    async def handler(_: None, job: corvo.Job) -> None:
        await job.start("flight", f"{queue}-child", 1, uncancellable=True)
        await client.cancel(job.id)
        with suppress(corvo.JobCancelled):
            await job.sleep("hold", 3600)
        await job.step("undo", lambda: None)

    events: asyncio.Queue[str] = asyncio.Queue()
    async with asyncio.timeout(80), corvo.Worker(client, [handler], on_event=lambda one: events.put_nowait(one.type)):
        await client.enqueue(handler, None)
        assert [await events.get(), await events.get()] == ["started", "suspended"]
    assert events.empty()


@pytest.mark.parametrize(
    "definition", [handlers.undo_in_thread, handlers.undo_in_process, handlers.async_undo_in_process]
)
async def test_every_kind_of_handler_rolls_back(
    client: corvo.Client, definition: Any, caplog: pytest.LogCaptureFixture
) -> None:
    async with asyncio.timeout(80), corvo.Worker(client, [definition]):
        added = await client.enqueue(definition, None)
        entries = [(one.step, one.text or one.state) async for one in client.output(added.id)]
    assert entries == [("charge~undo", "refunded 5"), (None, "dead")]
    assert "ROLLED_BACK" not in caplog.text


@pytest.mark.parametrize("call", ["step", "usage", "commit"])
async def test_the_log_names_the_budget_that_holds_a_job(
    client: corvo.Client, queue: str, caplog: pytest.LogCaptureFixture, call: str
) -> None:
    @corvo.job(queue)
    async def costly(_: None, job: corvo.Job) -> None:
        if call == "step":
            await job.step("ask", lambda: None, reserve_usd=2)
        elif call == "usage":
            await job.usage(corvo.Usage(cost_usd=2))
        else:
            await job.commit(usage=corvo.Usage(cost_usd=2), keep=True)

    await client.budgets.set(queue=queue, per_job_usd=1, on_exceed="hold")
    async with corvo.Worker(client, [costly]):
        added = await client.enqueue(costly, None)
        await until(lambda: added.id in caplog.text)
    assert (f'per-job budget for queue "{queue}"' if call == "step" else "per-job budget exceeded") in caplog.text
