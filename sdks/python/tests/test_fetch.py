"""How many jobs a worker fetches, and from which queue."""

from __future__ import annotations

import threading
from typing import Any

import grpc
import pytest
from fake_server import FakeServer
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
        if request.acks:
            acked = pb.LifecycleStreamResponse(outcomes=[pb.ACK_OUTCOME_ACKED] * len(request.acks))
            return self._heard(request.retry_id) or acked
        numbers = range(self._granted, min(self._granted + request.fetch_count, self._jobs))
        self._granted += len(numbers)
        if self._granted >= self._bound:
            self._reached.set()
        if not numbers:
            self._over.wait()  # as a server waits for jobs
        jobs = [pb.FetchBatchJob(job_id=f"job_{n}", queue="q", payload_json="1", fence=n + 1) for n in numbers]
        return pb.LifecycleStreamResponse(jobs=jobs)

    def _heard(self, request_id: str) -> grpc.StatusCode | None:
        assert self._reached.wait(20)
        self._refusals[request_id] = self._refusals.get(request_id, 0) + 1
        if self.granted_before_an_end == 0 and self._refusals[request_id] <= 3:
            return grpc.StatusCode.UNAVAILABLE
        self.granted_before_an_end = self.granted_before_an_end or self._granted
        return None


@pytest.mark.parametrize(
    ("bound", "jobs", "concurrency", "size"),
    [(2_000, 2_500, 100, 1), (256, 270, 1, 2**18 - 2)],
    ids=["2,000", "64 MiB"],
)
async def test_unacknowledged_results_stop_fetches(bound: int, jobs: int, concurrency: int, size: int) -> None:
    backlog, events = Backlog(jobs, bound), Events()

    @corvo.job("q")
    async def fill(task: int) -> str:
        return "x" * size

    with FakeServer(backlog) as url, backlog:
        async with corvo.connect(url) as client, corvo.Worker(client, [fill], concurrency=concurrency, on_event=events):
            await until(lambda: events.types().count("acked") == jobs)
    assert bound <= backlog.granted_before_an_end < bound + concurrency


async def test_unreported_failures_stop_fetches(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("corvo.deliveries._UNACKED_MAX", 3)  # each failure takes a thread of the fake server
    backlog, events = Backlog(6, 3), Events()

    @corvo.job("q")
    async def broken(task: int) -> None:
        raise ValueError(task)

    with FakeServer(backlog) as url, backlog:
        async with corvo.connect(url) as client, corvo.Worker(client, [broken], concurrency=1, on_event=events):
            await until(lambda: events.types().count("failed") == 6)
    assert backlog.granted_before_an_end == 3


@pytest.mark.parametrize(("order", "wanted"), [("fair", "zazaza"), ("strict", "zzzaaa")])
async def test_the_order_of_queues(client: corvo.Client, queue: str, order: Any, wanted: str) -> None:
    handled: list[str] = []

    async def note(name: str) -> None:
        handled.append(name)

    for name in "aaazzz":
        await client.enqueue(queue + name, name)
    jobs = [corvo.job(queue + name)(note) for name in "za"]
    async with corvo.Worker(client, jobs, concurrency=1, order=order):
        await until(lambda: len(handled) == 6)
    assert "".join(handled) == wanted
