import asyncio
import contextlib
import json
import pickle
import threading
import time
from collections.abc import Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any
from uuid import uuid4

import pytest
from fake_server import Code, FakeServer
from watching import Events, until

import corvo
from corvo._worker.deliveries import Deliveries
from corvo._worker.worker_options import WorkerEvent
from corvo.testing import DevServer
from corvo.v1 import worker_pb2 as pb


@dataclass
class Resize:
    image: str
    width: int = 64


async def test_a_result_at_the_shutdown_deadline_is_sent(client: corvo.Client, queue: str) -> None:
    @corvo.job(queue)
    async def last() -> None:
        worker.stop()
        await asyncio.sleep(0)

    await client.enqueue(last, None)
    events = Events()
    worker = corvo.Worker(client, [last], concurrency=1, shutdown_timeout=0, shutdown_signals=False, on_event=events)
    await worker.run()
    assert events.types() == ["started", "acked"]


@pytest.mark.parametrize("who", ["on_error", "step", "middleware", "around_job", "handler"])
async def test_only_the_handler_can_discard_a_job_after_a_shutdown(client: corvo.Client, queue: str, who: str) -> None:
    def work(job: corvo.SyncJob) -> None:
        loop.call_soon_threadsafe(worker.stop)
        while not job.cancelled:
            time.sleep(0.01)
        if who == "handler":
            raise corvo.Discard("half of the mails are out") from corvo.JobCancelledError("SHUTDOWN")
        raise OSError("killed")

    @corvo.job(queue, on_error=lambda _: corvo.Discard())
    def slow(_: None, job: corvo.SyncJob) -> None:
        return job.step("work", lambda: work(job)) if who == "step" else work(job)

    @contextlib.contextmanager
    def discarding(_: object):
        try:
            yield
        except OSError:
            raise corvo.Discard() from None

    async def middleware(job: corvo.Job, call_next) -> None:
        with discarding(job):
            await call_next()

    loop = asyncio.get_running_loop()
    added = await client.enqueue(slow, None)
    around = discarding if who == "around_job" else None
    worker = corvo.Worker(client, [slow], shutdown_timeout=0, shutdown_signals=False, around_job=around)
    if who == "middleware":
        worker.use(middleware)
    await worker.run()
    assert (await client.job(added.id)).state == ("dead" if who == "handler" else "pending")
    assert all(one.state == "open" for one in (await client.steps(added.id)).steps)


async def test_async_and_blocking_handlers_return_typed_results(client: corvo.Client, queue: str) -> None:
    @corvo.job(queue)
    async def resize(task: Resize) -> Resize:
        return Resize(task.image.upper(), task.width * 2)

    @corvo.job(queue + "-thread")
    def blocking(task: Resize, job: corvo.SyncJob[Resize]) -> str:
        job.progress({"percent": 50})
        return f"{job.id} {task.width} {job.state}"

    @asynccontextmanager
    async def lifespan():
        yield "shared"

    async with corvo.Worker(client, [resize, blocking], lifespan=lifespan):
        assert await client.call(resize, Resize("cat"), timeout=60) == Resize("CAT", 128)
        typed = await client.enqueue(resize, Resize("cat"))
        assert (await client.finished(typed.id, resize, timeout=60)).result == Resize("CAT", 128)
        assert (await client.finished(typed.id)).result == {"image": "CAT", "width": 128}
        added = await client.enqueue(blocking, Resize("dog", 3))
        job = await client.finished(added.id, timeout=60)
        assert job.result == f"{added.id} 3 shared"
        assert job.progress == {"percent": 50}


async def test_failures_are_retried_and_reported(client: corvo.Client, queue: str) -> None:
    attempts = []
    events = Events()

    @corvo.job(queue, max_attempts=2, backoff="none")
    async def fails(task: str, job: corvo.Job[str]) -> None:
        attempts.append(job.attempt)
        raise KeyError(task)

    async with corvo.Worker(client, [fails], on_event=events):
        with pytest.raises(corvo.JobFailedError, match="KeyError: 'x'") as failed:
            await client.call(fails, "x", timeout=60)
    assert attempts == [1, 2]
    assert failed.value.job.state == "dead"
    assert "in fails" in failed.value.job.errors[0].backtrace
    assert failed.value.job.errors[0].error_type == "builtins.KeyError"
    assert events.by_delivery() == [["started", "failed"]] * 2


async def test_a_payload_of_another_type_fails_the_attempt(client: corvo.Client, queue: str) -> None:
    @corvo.job(queue, max_attempts=1)
    async def resize(task: Resize) -> None: ...

    async with corvo.Worker(client, [resize]):
        with pytest.raises(corvo.JobFailedError, match=r"payload\.width: .* valid integer"):
            await client.call(queue, {"image": "cat", "width": "wide"}, timeout=60, max_attempts=1)


async def test_cancelling_a_job_cancels_its_handler(client: corvo.Client, queue: str) -> None:
    reasons = []
    events = Events()

    @corvo.job(queue)
    async def waits(task: None, job: corvo.Job[None]) -> None:
        try:
            await asyncio.sleep(60)
        except asyncio.CancelledError:
            reasons.append(job.cancelled)
            with pytest.raises(corvo.JobCancelledError):
                await job.checkpoint(1)
            raise

    async with corvo.Worker(client, [waits], lease=3, on_event=events):
        added = await client.enqueue(waits, None)
        await until(lambda: "started" in events.types())
        assert await client.cancel(added.id) == "cancelling"
        await until(lambda: reasons)
    assert reasons == ["LEASE_LOST"]
    assert events.by_delivery() == [["started", "asked_to_stop", "lease_lost"]]


async def test_a_job_that_is_lost_before_it_starts_keeps_no_hand(client: corvo.Client, queue: str) -> None:
    begun = []

    @corvo.job(queue)
    async def notes(task: int) -> None:
        begun.append(task)

    def lose_the_first(event: WorkerEvent) -> None:
        if event.type == "started" and event.job and event.job.payload == 1:
            event.job._lease_state.stop(None, is_lost=True)

    async with corvo.Worker(client, [notes], concurrency=1, on_event=lose_the_first):
        await client.enqueue(notes, 1)
        await client.call(notes, 2, timeout=60)
    assert begun == [2]


@pytest.mark.proof
async def test_a_blocked_event_loop_keeps_its_lease_and_is_reported(corvo_server: DevServer, queue: str) -> None:
    events = Events()

    def reports() -> list[str]:
        return [event.detail for event in events if event.type == "blocked" and "reported.wait(20)" in event.detail]

    reported = threading.Event()

    def note(event: WorkerEvent) -> None:
        events(event)
        if reports():
            reported.set()

    @corvo.job(queue, max_attempts=1)
    async def blocks(task: None, job: corvo.Job[None]) -> str:
        assert reported.wait(20)
        end = time.monotonic() + 20
        corvo_server.advance_sync(seconds=2, settle=False)
        needed = corvo_server.now() + timedelta(seconds=2.5)
        while (job.lease_expires_at or needed) <= needed and time.monotonic() < end:
            time.sleep(0.01)  # noqa: ASYNC251 - the mistake
        corvo_server.advance_sync(seconds=2, settle=False)
        return "done"

    async with corvo_server.connect() as client, corvo.Worker(client, [blocks], lease=3, on_event=note):
        assert await client.call(blocks, None, timeout=60) == "done"
    (report,) = reports()
    assert "test_worker.py" in report


async def test_a_rule_decides_about_a_handler_that_takes_too_long(client: corvo.Client, queue: str) -> None:
    def by_reason(error: Exception) -> corvo.Outcome | None:
        too_slow = isinstance(error, corvo.JobCancelledError) and error.reason == "TIMEOUT"
        return corvo.Cancel("too slow") if too_slow else None

    @corvo.job(queue, handler_timeout=0.2, on_error=by_reason)
    async def slow(task: None) -> None:
        await asyncio.sleep(60)

    async with corvo.Worker(client, [slow]):
        added = await client.enqueue(slow, None)
        assert (await client.finished(added.id, timeout=60)).state == "cancelled"


async def test_a_handler_goes_on_after_the_step_that_ended_its_job(
    client: corvo.Client, queue: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its time limit is held back until the step is answered, however long that takes."""
    events = Events()
    expire, due, tidied = Deliveries._ask_to_stop, [], []
    monkeypatch.setattr(Deliveries, "_ask_to_stop", lambda *arguments: due.append(arguments))

    @corvo.job(queue, handler_timeout=0.01)
    async def tidies_up(task: None, job: corvo.Job[None]) -> None:
        await job.commit()
        await until(lambda: due)
        expire(*due[0])
        await asyncio.sleep(0)
        tidied.append(job.cancelled)

    async with corvo.Worker(client, [tidies_up], on_event=events):
        await client.enqueue(tidies_up, None)
        await until(lambda: "acked" in events.types())
    assert tidied == [None]
    assert events.by_delivery() == [["started", "acked"]]


async def test_a_stuck_thread_loses_its_slot(client: corvo.Client, queue: str) -> None:
    events, over = Events(), threading.Event()

    @corvo.job(queue, max_attempts=1, handler_timeout=0.05)
    def hangs(task: None) -> None:
        over.wait(60)

    async with corvo.Worker(client, [hangs], concurrency=1, stuck_grace=0.05, on_event=events):
        await client.enqueue_many([corvo.add(hangs, None)] * 2)
        await until(lambda: events.types().count("stuck") == 2)
        over.set()
    assert [sorted(types) for types in events.by_delivery()] == [["asked_to_stop", "failed", "started", "stuck"]] * 2


async def test_everything_that_the_client_returns_can_be_serialized(client: corvo.Client, queue: str) -> None:
    @corvo.job(queue, priority="7", max_attempts=1)
    async def renders(fails: bool) -> corvo.Outcome:
        raise corvo.Discard("no") if fails else corvo.Done({"n": 2**70}, artifacts=[corvo.Artifact("a", "data:,b")])

    async with corvo.Worker(client, [renders]):
        job = await client.finished((await client.enqueue(renders, False)).id, timeout=60)
        with pytest.raises(corvo.JobFailedError) as failed:
            await client.call(renders, True, timeout=60)
    added = await client.enqueue(queue, 1)
    others = [added, await client.explain(added.id), await client.fetch([queue]), await client.queue(queue)]
    others += [await client.events(queues=[queue]), await client.workers(), await client.status()]
    plain = json.loads(json.dumps(corvo.jsonable([job, *others])))
    wanted = {"priority": "7", "payload": False, "result": {"n": 2**70}, "artifacts": [{"name": "a", "url": "data:,b"}]}
    assert wanted.items() <= plain[0].items()
    assert plain[3][0]["payload"] == 1
    copies = pickle.loads(pickle.dumps([job, failed.value, *others]))
    assert (copies[0], copies[1].job, str(copies[1])) == (job, failed.value.job, str(failed.value))


async def test_awaiting_stop_waits_for_the_running_job_except_in_its_handler(client: corvo.Client, queue: str) -> None:
    has_asked = asyncio.Event()

    @corvo.job(queue)
    async def stops(task: None, job: corvo.Job[None]) -> None:
        await worker.stop()
        has_asked.set()
        for page in range(3):
            await job.checkpoint(page)

    async with corvo.Worker(client, [stops]) as worker:
        added = await client.enqueue(stops, None)
        await has_asked.wait()
        await worker.stop()
        assert (await client.job(added.id)).state == "completed"


async def test_middleware_wraps_each_handler(client: corvo.Client, queue: str) -> None:
    @corvo.job(queue)
    async def double(task: int) -> int:
        return task * 2

    seen = []

    async def outer(job: corvo.Job, call_next) -> None:
        seen.append(("outer", await call_next()))

    async def inner(job: corvo.Job, call_next) -> None:
        seen.append(("inner", await call_next()))

    async with corvo.Worker(client, [double]).use(outer).use(inner):
        assert await client.call(double, 1, timeout=60) == 2
    assert seen == [("inner", 2), ("outer", 2)]


@dataclass
class Payment:
    usd: int
    key: str = field(default_factory=lambda: uuid4().hex)


@pytest.mark.parametrize("how", ["retry", "snooze", "replay"])
async def test_a_handler_never_gets_another_default(client: corvo.Client, queue: str, how: str) -> None:
    keys: list[str] = []

    @corvo.job(queue)
    def charge(payment: Payment, job: corvo.SyncJob) -> None:
        keys.append(payment.key)
        if how == "replay":
            job.sleep("pause", 2)
        elif len(keys) == 1:
            raise corvo.Retry(after=0.01) if how == "retry" else corvo.Snooze(0.01)

    ends: asyncio.Queue[WorkerEvent] = asyncio.Queue()

    def on_event(event: WorkerEvent) -> None:
        if event.type == "acked" or (event.type == "failed" and event.job and event.job.attempts_left == 0):
            ends.put_nowait(event)

    attempts = 2 if how == "retry" else 1
    async with corvo.Worker(client, [charge], on_event=on_event):
        added = await client.enqueue(queue, {"usd": 5}, max_attempts=attempts)
        assert "payload.key has a new value each time" in str((await asyncio.wait_for(ends.get(), 60)).error)
        await client.retry(added.id)
        assert "payload.key has a new value each time" in str((await asyncio.wait_for(ends.get(), 60)).error)
        assert len(keys) == 1
        keys.clear()
        await client.call(queue, {"usd": 5, "key": "sent"}, max_attempts=attempts, timeout=60)
        assert keys == ["sent", "sent"]


async def test_a_timeout_in_middleware_does_not_abandon_a_thread(client: corvo.Client, queue: str) -> None:
    started, may_end = threading.Event(), threading.Event()

    @corvo.job(queue, max_attempts=1)
    def charge() -> str:
        started.set()
        may_end.wait(60)
        return "charged"

    async def time_out(job: corvo.Job, call_next) -> None:
        work = asyncio.create_task(call_next())
        await asyncio.to_thread(started.wait, 60)
        await asyncio.wait_for(work, 0)

    events: list[str] = []

    def on_event(event: WorkerEvent) -> None:
        if event.type in ("asked_to_stop", "failed"):
            events.append(event.type)
            may_end.set()

    async with corvo.Worker(client, [charge], on_event=on_event).use(time_out):
        assert await client.call(charge, None, timeout=60) == "charged"
    assert events == ["asked_to_stop"]


@pytest.mark.parametrize("fails", [False, True])
async def test_around_job_runs_on_the_thread_of_the_handler(client: corvo.Client, queue: str, fails: bool) -> None:
    seen: list[tuple[str, int]] = []

    @contextmanager
    def around(job: Any) -> Iterator[None]:
        seen.append((type(job).__name__, threading.get_ident()))
        try:
            yield
        finally:
            seen.append(("after", threading.get_ident()))

    @corvo.job(queue, max_attempts=1)
    def blocking(task: None) -> None:
        seen.append(("handler", threading.get_ident()))
        assert not fails

    async with corvo.Worker(client, [blocking], around_job=around):
        job = await client.finished((await client.enqueue(blocking, None)).id, timeout=60)
    assert job.state == ("dead" if fails else "completed")
    thread = seen[0][1]
    assert thread != threading.get_ident()
    assert seen == [("SyncJob", thread), ("handler", thread), ("after", thread)]


async def test_an_outcome_that_cannot_be_sent_fails_the_attempt(client: corvo.Client, queue: str) -> None:
    @corvo.job(queue, max_attempts=1)
    async def saves_a_set(task: None) -> corvo.Outcome:
        raise corvo.Release(checkpoint={1, 2})

    async with corvo.Worker(client, [saves_a_set]):
        with pytest.raises(corvo.JobFailedError, match="checkpoint"):
            await client.call(saves_a_set, None, timeout=60)


async def test_a_handler_that_exits_fails_and_its_worker_goes_on(client: corvo.Client, queue: str) -> None:
    @corvo.job(queue, max_attempts=1)
    def exits(code: int) -> None:
        if code:
            raise SystemExit(code)

    async with corvo.Worker(client, [exits]):
        with pytest.raises(corvo.JobFailedError, match="SystemExit: 3"):
            await client.call(exits, 3, timeout=60)
        await client.call(exits, 0, timeout=60)


def _leased(queue: str, fence: int) -> pb.LifecycleStreamResponse:
    job = pb.FetchBatchJob(job_id="job_1", queue=queue, payload_json="null", attempt=1, fence=fence)
    return pb.LifecycleStreamResponse(jobs=[job])


async def test_acknowledgements_of_a_frame_that_was_not_taken_go_again(queue: str) -> None:
    events = Events()
    frames = []
    fetches = iter((_leased(queue, 1),))

    @corvo.job(queue)
    async def nothing(task: None) -> None: ...

    def answer(method: str, request: Any) -> Any:
        if method != "StreamLifecycle":
            return pb.HeartbeatResponse()
        if not request.acks:
            return next(fetches, None) or Code.UNAVAILABLE
        frames.append(request.retry_id)
        if len(frames) == 1:
            return pb.LifecycleStreamResponse(frame_error=pb.FrameError(code="resource_exhausted", reason="OVERLOADED"))
        return pb.LifecycleStreamResponse(outcomes=[pb.ACK_OUTCOME_ACKED])

    with FakeServer(answer) as url:
        async with corvo.connect(url) as client, corvo.Worker(client, [nothing], on_event=events):
            await until(lambda: "acked" in events.types())
    assert len(frames) == 2
    assert len(set(frames)) == 1
    assert "failed" not in events.types()


async def test_wrong_options_are_refused_at_once(client: corvo.Client, queue: str) -> None:
    with pytest.raises(ValueError, match="concurrency must be a whole number from 1 to 10000, not 0"):
        corvo.Worker(client, [], concurrency=0)
    with pytest.raises(TypeError, match="has no handler"):
        corvo.Worker(client, [corvo.define_job(queue)])
    with pytest.raises(ValueError, match="max_attempts"):
        corvo.define_job(queue, max_attempts=-1)
