from __future__ import annotations

import asyncio
import threading
import time
from functools import partial
from itertools import count

import grpc
import pytest
from fake_server import FakeServer, only_http_1, refusing
from proxy import Proxy
from real_server import RealServer
from watching import Events, until

import corvo
from corvo.deliveries import Deliveries
from corvo.retry import Backoff
from corvo.servers import Servers
from corvo.v1 import worker_pb2 as pb
from corvo.work_calls import refuses_frames


async def test_a_silent_connection_loses_no_acknowledgement(
    server: RealServer, queue: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The connection dies while a job is in hand. It is noticed, and everything goes on over another one."""
    import corvo.servers as servers  # noqa: PLC0415

    quick = {"grpc.keepalive_time_ms": 500, "grpc.http2.ping_timeout_ms": 500}
    monkeypatch.setattr(servers, "_OPTIONS", tuple({**dict(servers._OPTIONS), **quick}.items()))
    events = Events()
    finish = asyncio.Event()

    @corvo.job(queue, max_attempts=1)
    async def waits(task: int) -> int:
        await finish.wait()
        return task

    async with (
        Proxy(server.url) as proxy,
        corvo.connect(proxy.url) as client,
        corvo.connect(server.url) as direct,
        corvo.Worker(client, [waits], on_event=events),
    ):
        first = await direct.enqueue(waits, 1)
        await until(lambda: "started" in events.types())
        proxy.silence()
        finish.set()
        second = await direct.enqueue(waits, 2)
        jobs = [await direct.finished(one.id, timeout=30) for one in (first, second)]
        await until(lambda: events.types().count("acked") == 2)
    assert [(job.state, job.attempt, job.result) for job in jobs] == [("completed", 1, 1), ("completed", 1, 2)]
    assert events.types().count("acked") == 2
    assert "connection_lost" in events.types()
    assert proxy.connections > 1


async def test_frames_follow_the_leader(server: RealServer, queue: str) -> None:
    @corvo.job(queue)
    async def double(task: int) -> int:
        return task * 2

    def follower(method: str, request: object) -> object:
        if method == "Heartbeat":
            return pb.HeartbeatResponse()
        return pb.LifecycleStreamResponse(error="NOT_LEADER", leader_addr=server.url)

    with FakeServer(follower, server.url) as url:
        async with corvo.connect(url) as client, corvo.Worker(client, [double]), corvo.connect(server.url) as other:
            assert await other.call(double, 2, timeout=60) == 4


async def test_a_blocking_producer_follows_the_leader(server: RealServer, queue: str) -> None:
    forwarded = pb.EnqueueResponse(job_id="forwarded", status="pending")
    with FakeServer(lambda *_: forwarded, server.url) as url, corvo.connect_sync(url, tries=1) as client:
        assert client.enqueue(queue, 1).id == "forwarded"
        await until(lambda: client.enqueue(queue, 1).id != "forwarded")


def test_credentials_do_not_leave_tls() -> None:
    servers = Servers(["https://a:1", "http://b:1"], corvo.Tls())
    servers.redirect_frames("https://a:1", "http://b:1", ())
    assert (servers.current, servers.frame_metadata) == ("https://a:1", (("x-corvo-proxy-stream", "1"),))


@pytest.mark.parametrize(
    ("last", "unknown"), [(grpc.StatusCode.UNAUTHENTICATED, True), (grpc.StatusCode.NOT_FOUND, False)]
)
async def test_a_refusal_does_not_hide_that_an_earlier_try_had_no_answer(last: grpc.StatusCode, unknown: bool) -> None:
    answers = iter([grpc.StatusCode.UNAVAILABLE, last])
    with FakeServer(lambda *_: next(answers)) as url:
        async with corvo.connect(url) as client:
            with pytest.raises(corvo.CorvoError) as raised:
                await client.enqueue("q", 1)
    assert (raised.value.reason, raised.value.outcome_unknown) == (last.name, unknown)


async def test_the_next_server_takes_over(server: RealServer, queue: str) -> None:
    async with corvo.connect(f"http://127.0.0.1:1, {server.url}") as client:
        added = await client.enqueue(queue, 1)
        assert (await client.fetch([queue]))[0].id == added.id


async def test_a_404_of_a_proxy_is_an_outage(server: RealServer, queue: str) -> None:
    """For example while its routes change. It does not end a worker, which goes to the next server."""

    @corvo.job(queue)
    async def double(task: int) -> int:
        return task * 2

    async with (
        refusing(404) as url,
        corvo.connect(server.url) as client,
        corvo.connect(f"{url},{server.url}") as lost,
        corvo.Worker(lost, [double]),
    ):
        assert await client.call(double, 2, timeout=60) == 4


async def test_a_full_worker_fetches_nothing(queue: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Not even while its event loop takes the jobs that have just come."""
    granted = count(1)
    finished: list[int] = []
    most = 0
    proceed = Deliveries.proceed

    def slow_proceed(jobs: Deliveries) -> None:
        time.sleep(0.02)
        proceed(jobs)

    monkeypatch.setattr(Deliveries, "proceed", slow_proceed)

    def answer(method: str, request) -> object:
        nonlocal most
        if method == "Heartbeat":
            return pb.HeartbeatResponse()
        if request.acks:
            return pb.LifecycleStreamResponse(outcomes=[pb.ACK_OUTCOME_ACKED] * len(request.acks))
        numbers = [next(granted) for _ in range(request.fetch_count)]
        most = max(most, numbers[-1] - len(finished))
        jobs = [pb.FetchBatchJob(job_id=f"job_{n}", queue=queue, payload_json="1", fence=n) for n in numbers]
        return pb.LifecycleStreamResponse(jobs=jobs)

    @corvo.job(queue)
    async def slow(task: int) -> None:
        await asyncio.sleep(0.05)
        finished.append(task)

    with FakeServer(answer) as url:
        async with corvo.connect(url) as client, corvo.Worker(client, [slow], concurrency=1):
            await until(lambda: len(finished) >= 5)
    assert most == 1


async def test_a_refused_frame_fails_its_jobs(queue: str) -> None:
    """The server would refuse it again, so it must not hold up the acknowledgements behind it."""
    failed: list[str] = []
    frames = count()

    def answer(method: str, request) -> object:
        if method == "Heartbeat":
            return pb.HeartbeatResponse()
        if method == "Fail":
            failed.append(request.job_id)
            return pb.FailResponse(status="dead")
        if request.acks:
            return grpc.StatusCode.INVALID_ARGUMENT
        jobs = [pb.FetchBatchJob(job_id="job_1", queue=queue, payload_json="1", fence=1)]
        return pb.LifecycleStreamResponse(jobs=[] if next(frames) else jobs)

    @corvo.job(queue)
    async def nothing(task: int) -> None: ...

    with FakeServer(answer) as url:
        async with corvo.connect(url) as client, corvo.Worker(client, [nothing]):
            await until(lambda: failed)
    assert failed == ["job_1"]


async def test_a_token_that_cannot_be_had_is_asked_for_again(server: RealServer, queue: str) -> None:
    tokens = count()

    def token() -> str:
        if next(tokens) < 2:
            raise OSError("the vault is away")
        return ""

    async with corvo.connect(server.url, bearer_token=token) as client:
        assert (await client.enqueue(queue, 1)).id


async def test_a_lost_answer_is_asked_for_again(queue: str) -> None:
    """The same frames come again, with the same IDs, so that the server can count them once."""
    fetches: list[str] = []
    acks: list[str] = []

    def answer(method: str, request) -> object:
        if method == "Heartbeat":
            return pb.HeartbeatResponse()
        seen = acks if request.acks else fetches
        seen.append(request.retry_id)
        if len(seen) == 1:
            return grpc.StatusCode.UNAVAILABLE
        if request.acks:
            return pb.LifecycleStreamResponse(outcomes=[pb.ACK_OUTCOME_ACKED])
        jobs = [pb.FetchBatchJob(job_id="job_1", queue=queue, payload_json="1", fence=1)] if len(seen) == 2 else []
        return pb.LifecycleStreamResponse(jobs=jobs)

    @corvo.job(queue)
    async def nothing(task: int) -> None: ...

    events = Events()
    with FakeServer(answer) as url:
        async with corvo.connect(url) as client, corvo.Worker(client, [nothing], on_event=events):
            await until(lambda: "acked" in events.types() and len(fetches) > 2)
    assert fetches[0] == fetches[1] != fetches[2]
    assert len(acks) == 2
    assert acks[0] == acks[1]


async def test_a_fetch_is_tried_twelve_times_within_a_lease(queue: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Backoff, "wait", lambda *_: 5.0)
    waits: list[float | None] = []

    def answer(method: str, request) -> object:
        return pb.HeartbeatResponse() if method == "Heartbeat" else grpc.StatusCode.UNAVAILABLE

    def note(event: corvo.WorkerEvent) -> None:
        if event.detail == "fetch":
            waits.append(event.retry_in)

    @corvo.job(queue)
    async def nothing(task: int) -> None: ...

    with FakeServer(answer) as url:
        async with corvo.connect(url) as client, corvo.Worker(client, [nothing], lease=3, on_event=note):
            await until(lambda: waits)
    assert waits[0] == 0.25


async def test_calls_do_the_work_where_a_proxy_refuses_frames(queue: str) -> None:
    """A call whose answer was lost goes again with the same ID."""
    frames: list[object] = []
    fetches: list[str] = []
    acks: list[tuple[str, int, str]] = []

    def answer(method: str, request) -> object:
        if method == "Heartbeat":
            return pb.HeartbeatResponse()
        if method == "StreamLifecycle":
            frames.append(request)
            return grpc.StatusCode.UNIMPLEMENTED
        if method == "AckBatch":
            acks.extend((item.job_id, item.fence, item.result_json) for item in request.items)
            return pb.AckBatchResponse(outcomes=[pb.ACK_OUTCOME_ACKED])
        fetches.append(request.request_id)
        if len(fetches) == 1:
            return grpc.StatusCode.UNAVAILABLE
        jobs = [pb.FetchBatchJob(job_id="job_1", queue=request.queues[0], payload_json="2", fence=7)]
        return pb.FetchBatchResponse(jobs=jobs if len(fetches) == 2 else [])

    @corvo.job(queue)
    async def double(task: int) -> int:
        return task * 2

    events = Events()
    with FakeServer(answer) as url:
        async with corvo.connect(url) as client, corvo.Worker(client, [double], on_event=events):
            await until(lambda: "acked" in events.types())
    assert acks == [("job_1", 7, "4")]
    assert fetches[0] == fetches[1] != ""
    assert len(frames) == 2  # one to fetch, one to acknowledge


@pytest.mark.parametrize("blocking", [False, True])
async def test_fetch_uses_a_unary_call_where_a_proxy_refuses_frames(queue: str, blocking: bool) -> None:
    """The first answer never comes. The call ends with its wait, and goes again with the same ID."""
    fetches: list[pb.FetchBatchRequest] = []
    over = threading.Event()

    def answer(method: str, request) -> object:
        if method == "StreamLifecycle":
            return grpc.StatusCode.UNIMPLEMENTED
        fetches.append(request)
        if len(fetches) == 1:
            over.wait()
        return pb.FetchBatchResponse(jobs=[pb.FetchBatchJob(job_id="job_1", queue=queue, payload_json="2", fence=7)])

    with FakeServer(answer) as url:
        try:
            if blocking:
                with corvo.connect_sync(url) as sync_client:
                    jobs = sync_client.fetch([queue], count=5, lease=9, wait=0)
            else:
                async with corvo.connect(url) as client:
                    jobs = await client.fetch([queue], count=5, lease=9, wait=0)
        finally:
            over.set()
    assert [(job.id, job.payload, job.fence) for job in jobs] == [("job_1", 2, 7)]
    assert (fetches[0].queues, fetches[0].count, fetches[0].lease_duration) == ([queue], 5, 9)
    assert fetches[0].request_id == fetches[1].request_id != ""


async def test_a_refused_connection_says_how_to_get_a_server() -> None:
    async with corvo.connect("http://127.0.0.1:1", tries=1) as client:
        with pytest.raises(corvo.UnavailableError, match=r"at http://127.0.0.1:1\..*corvo dev.*CORVO_SERVER"):
            await client.enqueue("q", 1)


@pytest.mark.parametrize("proxy", [only_http_1, partial(refusing, 200)], ids=["HTTP/1.1", "no trailers"])
async def test_a_proxy_that_cannot_pass_on_grpc_is_named(proxy) -> None:
    """Both are what nginx does with `proxy_pass`, without and with `http2 on`."""
    async with proxy() as url, corvo.connect(url, tries=1) as client:
        with pytest.raises(corvo.UnavailableError, match=f"{url} does not pass on gRPC.*grpc_pass"):
            await client.enqueue("q", 1)


async def test_a_proxy_that_passes_frames_on_over_http_1_is_noticed(queue: str) -> None:
    """The server answers them with the status 505."""
    async with refusing(505) as url, corvo.connect(url, tries=1) as client:
        with pytest.raises(corvo.CorvoError) as refused:
            await client.fetch([queue])
    assert refuses_frames(refused.value)
