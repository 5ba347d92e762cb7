"""How many jobs a worker fetches, and from which queue."""

import threading
from typing import Any

import pytest
from fake_server import Code, FakeServer
from watching import Events, until

import corvo
from corvo.v1 import worker_pb2 as pb


class Backlog:
    """Grants jobs, but hears of no end before `bound` jobs are out, and refuses three tries after that.

    A worker that does not stop fetches more meanwhile.
    """

    def __init__(self, jobs: int, bound: int) -> None:
        self._jobs, self._bound = jobs, bound
        self._reached = threading.Event()
        self._over = threading.Event()
        self._refusals: dict[str, int] = {}
        self._granted = 0
        self.granted_before_an_end = 0

    def __enter__(self) -> None: ...

    def __exit__(self, *_: object) -> None:
        self._over.set()

    def __call__(self, method: str, request: Any) -> object:
        if method == "Heartbeat":
            return pb.HeartbeatResponse()
        if method == "Fail":
            return self._heard(request.request_id) or pb.FailResponse(status="retrying")
        numbers = range(self._granted, min(self._granted + request.fetch_count, self._jobs))
        self._granted += len(numbers)
        if self._granted >= self._bound:
            self._reached.set()
        if not numbers:
            self._over.wait()  # as a server waits for jobs
        jobs = [pb.FetchBatchJob(job_id=f"job_{n}", queue="q", payload_json="1", fence=n + 1) for n in numbers]
        return pb.LifecycleStreamResponse(jobs=jobs)

    def _heard(self, request_id: str) -> Code | None:
        assert self._reached.wait(20)
        self._refusals[request_id] = self._refusals.get(request_id, 0) + 1
        if self.granted_before_an_end == 0 and self._refusals[request_id] <= 3:
            return Code.UNAVAILABLE
        self.granted_before_an_end = self.granted_before_an_end or self._granted
        return None


async def test_nothing_is_fetched_while_results_wait_for_a_frame() -> None:
    """Each frame holds two of these results, so a worker that fetched with every frame would pile them up."""
    granted = acked = most = 0

    def answer(method: str, request: Any) -> object:
        nonlocal granted, acked, most
        if method != "StreamLifecycle":
            return pb.HeartbeatResponse()
        assert request.ByteSize() < 2**20
        numbers = range(granted, min(60, granted + request.fetch_count))
        granted, acked = granted + len(numbers), acked + len(request.acks)
        most = max(most, granted - acked)
        jobs = [pb.FetchBatchJob(job_id=f"job_{n}", queue="q", payload_json="1", fence=n + 1) for n in numbers]
        return pb.LifecycleStreamResponse(jobs=jobs, outcomes=[pb.ACK_OUTCOME_ACKED] * len(request.acks))

    @corvo.job("q")
    async def fill(task: int) -> str:
        return "x" * (2**18 - 2)

    with FakeServer(answer) as url:
        async with corvo.connect(url) as client, corvo.Worker(client, [fill], concurrency=10, prefetch=0):
            await until(lambda: acked == 60)
    assert most <= 20


async def test_a_job_that_must_start_now_goes_first_or_back_and_ends_prefetching() -> None:
    started: list[str] = []
    released: list[tuple[str, bool]] = []
    counts: list[int] = []

    def answer(method: str, request: Any) -> object:
        if method == "Release":
            released.append((request.job_id, request.unstarted))
        if method != "StreamLifecycle":
            return pb.HeartbeatResponse()
        counts.append(request.fetch_count)
        names = ("plain", "urgent", "urgent too") if len(counts) == 1 else ()
        jobs = [pb.FetchBatchJob(job_id=name, queue="q", start_now=name != "plain") for name in names]
        return pb.LifecycleStreamResponse(jobs=jobs, outcomes=[pb.ACK_OUTCOME_ACKED] * len(request.acks))

    @corvo.job("q")
    async def note(task: Any, job: corvo.Job[Any]) -> None:
        started.append(job.id)

    with FakeServer(answer) as url:
        async with corvo.connect(url) as client, corvo.Worker(client, [note], concurrency=1, prefetch=5):
            await until(lambda: len(started) == 2 and len(counts) > 3)
    assert (started, released) == (["urgent", "plain"], [("urgent too", True)])
    assert (counts[0], max(counts[1:])) == (6, 1)


async def test_unreported_failures_stop_fetches(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("corvo._worker.deliveries._UNACKED_MAX", 3)  # each failure takes a thread of the fake server
    backlog, events = Backlog(6, 3), Events()

    @corvo.job("q")
    async def broken(task: int) -> None:
        raise ValueError(task)

    with FakeServer(backlog) as url, backlog:
        async with (
            corvo.connect(url) as client,
            corvo.Worker(client, [broken], concurrency=1, prefetch=0, on_event=events),
        ):
            await until(lambda: events.types().count("failed") == 6)
    assert backlog.granted_before_an_end == 3


async def test_jobs_with_a_group_need_free_slots_and_are_acknowledged_together(
    client: corvo.Client, queue: str
) -> None:
    await client.enqueue_many(corvo.add(queue, n, flow=corvo.Flow(group="a")) for n in range(3))
    jobs = await client._fetch([queue], count=3, lease=60, wait=20, worker_id="", hostname="", free_slots=2)
    assert [job._start_now for job in jobs] == [True, True]
    await client.cancel(jobs[0].id)
    assert (await client._ack_many(jobs), await client._ack_many([])) == ([False, True], [])
