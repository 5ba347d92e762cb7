import asyncio
import threading
import time
import urllib.error
import urllib.request

import pytest
from fake_server import FakeServer
from watching import until

import corvo
from corvo.v1 import worker_pb2 as pb


def status(port: int, path: str, host: str = "127.0.0.1") -> int:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        return opener.open(f"http://{host}:{port}{path}").status
    except urllib.error.HTTPError as error:
        return error.code


async def test_an_endless_loop_does_not_keep_its_lease(queue: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """After ten leases of a silent event loop, here half a one, heartbeats have no jobs any more."""
    monkeypatch.setattr("corvo._worker.heartbeats._LEASES", 0.5)
    renewed, given_up = threading.Event(), threading.Event()
    while_blocked: list[bool] = []
    granted = []

    def answer(method: str, request) -> object:
        if method == "Heartbeat":
            if request.jobs:
                renewed.set()
            elif renewed.is_set():
                given_up.set()
            jobs = {job_id: pb.HeartbeatJobResponse(status="ok") for job_id in request.jobs}
            return pb.HeartbeatResponse(jobs=jobs)
        if request.acks:
            return pb.LifecycleStreamResponse(outcomes=[pb.ACK_OUTCOME_ACKED] * len(request.acks))
        if granted:
            time.sleep(0.05)
            return pb.LifecycleStreamResponse()
        granted.append(1)
        return pb.LifecycleStreamResponse(jobs=[pb.FetchBatchJob(job_id="job_1", queue=queue, payload_json="1")])

    @corvo.job(queue)
    async def endless(task: int) -> None:
        await until(renewed.is_set)
        while_blocked.append(given_up.wait(20))

    with FakeServer(answer) as url:
        async with corvo.connect(url) as client, corvo.Worker(client, [endless], lease=3):
            await until(lambda: while_blocked, 60)
    assert while_blocked == [True]


async def test_heartbeats_keep_a_worker_ready_that_fetches_nothing(
    client: corvo.Client, queue: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "corvo._worker.deliveries.Deliveries._demand", lambda _: (0, 0)
    )  # as with a long job in each slot

    @corvo.job(queue)
    async def long(task: int) -> None: ...

    async with corvo.Worker(client, [long], health="127.0.0.1:0") as worker:
        await until(lambda: worker.health_port and status(worker.health_port, "/readyz") == 200)


async def test_probes_listen_on_ipv6(client: corvo.Client, queue: str) -> None:
    async with corvo.Worker(client, [corvo.job(queue)(lambda: None)], health="[::1]:0") as worker:
        await until(lambda: worker.health_port)
        assert await asyncio.to_thread(status, worker.health_port, "/livez", "[::1]") == 200
