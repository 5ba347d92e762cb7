import asyncio
import time
from http import HTTPStatus
from itertools import count

import pytest
from fake_server import Code, FakeServer
from proxy import Proxy
from real_server import RealServer
from watching import Events, until

import corvo
from corvo._core.retry import Backoff
from corvo._worker.deliveries import Deliveries
from corvo.v1 import worker_pb2 as pb


async def test_a_silent_connection_loses_no_acknowledgement(
    server: RealServer, queue: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The connection dies while a job is in hand. It is noticed, and everything goes on over another one."""
    monkeypatch.setattr("corvo._transport.wire._IDLE_TIMEOUT_S", 1)
    monkeypatch.setattr("corvo._transport.wire._LONG_POLL_GRACE_S", 1)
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
        corvo.Worker(client, [waits], wait=0.5, on_event=events),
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
        time.sleep(0.01)
        return pb.LifecycleStreamResponse()

    with FakeServer(follower, server.url) as url:
        async with corvo.connect(url) as client, corvo.Worker(client, [double]), corvo.connect(server.url) as other:
            assert await other.call(double, 2, timeout=60) == 4


async def test_a_blocking_producer_follows_the_leader(server: RealServer, queue: str) -> None:
    forwarded = pb.EnqueueResponse(job_id="forwarded", status="pending")
    with FakeServer(lambda *_: forwarded, server.url) as url, corvo.connect_sync(url, tries=1) as client:
        assert client.enqueue(queue, 1).id == "forwarded"
        await until(lambda: client.enqueue(queue, 1).id != "forwarded")


@pytest.mark.parametrize(("last", "unknown"), [(Code.UNAUTHENTICATED, True), (Code.NOT_FOUND, False)])
async def test_a_refusal_does_not_hide_that_an_earlier_try_had_no_answer(last: Code, unknown: bool) -> None:
    answers = iter([Code.UNAVAILABLE, last])
    with FakeServer(lambda *_: next(answers)) as url:
        async with corvo.connect(url) as client:
            with pytest.raises(corvo.CorvoError) as raised:
                await client.enqueue("q", 1)
    assert (raised.value.reason, raised.value.outcome_unknown) == ("OUTCOME_UNKNOWN" if unknown else last.name, unknown)


async def test_a_size_limit_at_another_url_does_not_hide_that_an_earlier_try_had_no_answer() -> None:
    with FakeServer(lambda *_: Code.UNAVAILABLE) as node, FakeServer(lambda *_: HTTPStatus(413)) as proxy:
        async with corvo.connect([node, proxy]) as client:
            with pytest.raises(corvo.CorvoError) as raised:
                await client.enqueue("q", 1)
    assert (raised.value.reason, raised.value.outcome_unknown) == ("OUTCOME_UNKNOWN", True)


async def test_a_timeout_that_the_server_reports_is_no_outage() -> None:
    with FakeServer(lambda *_: Code.DEADLINE_EXCEEDED) as url:
        async with corvo.connect(url, tries=1) as client:
            with pytest.raises(corvo.CallTimeoutError):
                await client.enqueue("q", 1)


async def test_an_iteration_is_reported_although_its_frame_fetches_the_next(client: corvo.Client, queue: str) -> None:
    @corvo.job(queue, agent=corvo.Agent(max_iterations=5))
    async def think(task: None, job: corvo.Job[None]) -> corvo.Outcome:
        raise corvo.Done() if job.last_checkpoint else corvo.Continue(checkpoint=1)

    events = Events()
    async with corvo.Worker(client, [think], concurrency=1, prefetch=0, on_event=events):
        await client.call(think, None, timeout=60)
    assert events.types().count("acked") == 2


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
        async with corvo.connect(url) as client, corvo.Worker(client, [slow], concurrency=1, prefetch=0):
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
            return Code.INVALID_ARGUMENT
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


async def test_a_fetch_is_tried_twelve_times_within_a_lease(queue: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Backoff, "wait", lambda *_: 5.0)
    waits: list[float | None] = []

    def answer(method: str, request) -> object:
        return pb.HeartbeatResponse() if method == "Heartbeat" else Code.UNAVAILABLE

    def note(event: corvo.WorkerEvent) -> None:
        if event.detail == "fetch":
            waits.append(event.retry_in)

    @corvo.job(queue)
    async def nothing(task: int) -> None: ...

    with FakeServer(answer) as url:
        async with corvo.connect(url) as client, corvo.Worker(client, [nothing], lease=3, on_event=note):
            await until(lambda: waits)
    assert waits[0] == 0.25


async def test_one_frame_acknowledges_a_job_and_fetches_the_next(queue: str) -> None:
    frames: list[tuple[list[str], int, int, bool]] = []

    def answer(method: str, request) -> object:
        if method == "Heartbeat":
            return pb.HeartbeatResponse()
        frames.append(
            ([ack.job_id for ack in request.acks], request.fetch_count, request.free_slots, request.wait_ms > 0)
        )
        jobs = [pb.FetchBatchJob(job_id=f"job_{len(frames)}", queue=queue, payload_json="1", fence=1)]
        outcomes = [pb.ACK_OUTCOME_ACKED] * len(request.acks)
        return pb.LifecycleStreamResponse(jobs=jobs if len(frames) == 1 else [], outcomes=outcomes)

    @corvo.job(queue)
    async def brief(task: int) -> None:
        await until(lambda: not worker._jobs.frames.is_fetching)

    with FakeServer(answer) as url:
        async with corvo.connect(url) as client, corvo.Worker(client, [brief], concurrency=1, prefetch=0) as worker:
            await until(lambda: len(frames) >= 3)
    assert frames[:3] == [([], 1, 1, True), (["job_1"], 1, 1, False), ([], 1, 1, True)]


async def test_a_frame_that_is_too_large_is_split_until_the_cause_fails_alone(queue: str) -> None:
    acked: list[str] = []
    failed: list[tuple[str, str]] = []
    rejected: list[bytes] = []
    fetches = count()

    def answer(method: str, request) -> object:
        if request.ByteSize() > 1_000:
            rejected.append(request.SerializeToString())
            return HTTPStatus(413)
        if method == "Heartbeat":
            return pb.HeartbeatResponse()
        if method == "Fail":
            failed.append((request.job_id, request.error))
            return pb.FailResponse(status="dead")
        if request.acks:
            acked.extend(ack.job_id + " without a result" * bool(ack.result_error) for ack in request.acks)
            return pb.LifecycleStreamResponse(outcomes=[pb.ACK_OUTCOME_ACKED] * len(request.acks))
        if next(fetches):
            return Code.UNAVAILABLE
        sizes = enumerate((400, 400, 2_000, 400, -1))
        return pb.LifecycleStreamResponse(
            jobs=[pb.FetchBatchJob(job_id=f"job_{n}", queue=queue, payload_json=str(size)) for n, size in sizes]
        )

    @corvo.job(queue)
    async def fill(size: int) -> str:
        assert size > 0, "long" * 500
        return "x" * size

    with FakeServer(answer) as url:
        async with corvo.connect(url) as client, corvo.Worker(client, [fill]):
            await until(lambda: failed and len(acked) == 4)
    assert sorted(acked) == ["job_0", "job_1", "job_2 without a result", "job_3"]
    assert dict(failed)["job_4"] == "long" * 50
    assert len(set(rejected)) == len(rejected)


@pytest.mark.parametrize("is_default", [True, False])
async def test_a_refused_connection_says_how_to_get_a_server_only_at_the_default_url(
    is_default: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    if is_default:
        monkeypatch.setattr("corvo._core.foreign_errors.DEFAULT_URL", "http://127.0.0.1:1")
    async with corvo.connect("http://127.0.0.1:1", tries=1) as client:
        with pytest.raises(corvo.UnavailableError, match=r"http://127\.0\.0\.1:1") as refused:
            await client.enqueue("q", 1)
    assert ("corvo dev`, or set CORVO_SERVER" in str(refused.value)) == is_default


async def test_a_client_that_has_never_connected_warns_once(caplog: pytest.LogCaptureFixture) -> None:
    async with corvo.connect("http://127.0.0.1:1", tries=3) as client:
        with pytest.raises(corvo.UnavailableError):
            await client.enqueue("q", 1)
    [warning] = caplog.messages
    assert "127.0.0.1:1: no server is listening" in warning
    assert "keeps trying" in warning


async def test_a_worker_that_shuts_down_retries_its_results_soon(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Backoff, "wait", lambda *_: 3600.0)
    jobs = [pb.FetchBatchJob(job_id="job_1", queue="q", payload_json="null", attempt=1, fence=1, lease_duration=3600)]
    tries = count()

    def answer(method: str, request: pb.LifecycleStreamRequest) -> object:
        if method != "StreamLifecycle":
            return Code.UNAVAILABLE
        if request.acks:
            return pb.LifecycleStreamResponse(outcomes=[pb.ACK_OUTCOME_ACKED]) if next(tries) else Code.UNAVAILABLE
        return pb.LifecycleStreamResponse(jobs=jobs if request.fetch_count else [])

    @corvo.job("q")
    async def last() -> None:
        worker.stop()
        await asyncio.sleep(0.01)

    events = Events()
    with FakeServer(answer) as url:
        async with corvo.connect(url) as client:
            worker = corvo.Worker(client, [last], concurrency=1, lease=3600, shutdown_timeout=5, on_event=events)
            await worker.run()
    assert "acked" in events.types()


async def test_a_call_is_tried_thirty_times_by_default(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Backoff, "wait", lambda *_: 0)
    methods: list[str] = []

    def answer(method: str, _: object) -> Code:
        methods.append(method)
        return Code.UNAVAILABLE

    with FakeServer(answer) as url:
        async with corvo.connect(url) as client:
            with pytest.raises(corvo.CorvoError):
                await client.enqueue("q", 1)
        assert methods == ["Enqueue"] * 30
        with corvo.connect_sync(url) as blocking, pytest.raises(corvo.CorvoError):
            await asyncio.to_thread(blocking.enqueue, "q", 1)
        assert methods == ["Enqueue"] * 60
