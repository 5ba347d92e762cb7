"""Many calls at once on an asynchronous client."""

import asyncio
import threading
from http import HTTPStatus
from typing import Any

import pytest
from fake_server import INFO, Code, FakeServer, accept
from watching import until

import corvo
from corvo.v1 import worker_pb2 as pb


async def enqueue_each(client: corvo.Client, count: int) -> None:
    added = await asyncio.gather(*(client.enqueue("q", n) for n in range(count)))
    assert [one.id for one in added] == [str(n) for n in range(count)]


def test_concurrent_enqueues_share_a_frame_on_each_event_loop() -> None:
    methods: list[str] = []
    server = FakeServer(lambda method, request: methods.append(method) or accept(method, request))
    with server as url:
        client = corvo.connect(url)
        for _ in range(2):  # a client can outlive its event loop
            with asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner:
                runner.run(enqueue_each(client, 100))
        client.close()
    assert sorted(methods) == ["Enqueue"] * 2 + ["StreamLifecycle"] * 2
    assert len(server.connections) == 2


async def test_a_frame_without_a_response_goes_again_unchanged() -> None:
    frames: list[Any] = []

    def answer(method: str, request: Any) -> Any:
        if method == "StreamLifecycle":
            frames.append(request)
        return Code.UNAVAILABLE if method == "StreamLifecycle" and len(frames) == 1 else accept(method, request)

    with FakeServer(answer) as url:
        async with corvo.connect(url) as client:
            await enqueue_each(client, 5)
    assert frames == [frames[0]] * 2
    assert frames[0].retry_id


@pytest.mark.parametrize("reason", ["READ_ONLY", "REQUEST_ID_REUSED", "TOO_LARGE"])
async def test_jobs_do_not_go_alone_if_their_frame_may_have_been_executed(reason: str) -> None:
    rejection = pb.LifecycleStreamResponse(frame_error=pb.FrameError(code="aborted", reason=reason))
    answers = iter([Code.UNAVAILABLE, rejection])
    with FakeServer(lambda method, request: accept(method, request) if method == "Enqueue" else next(answers)) as url:
        async with corvo.connect(url) as client:
            _, in_frame = await asyncio.gather(client.enqueue("q", 0), client.enqueue("q", 1), return_exceptions=True)
    assert isinstance(in_frame, corvo.CorvoError)
    assert (in_frame.reason, in_frame.outcome_unknown) == ("OUTCOME_UNKNOWN", True)


async def test_jobs_go_alone_if_a_proxy_rejects_their_frame() -> None:
    def answer(method: str, request: Any) -> Any:
        return accept(method, request) if method == "Enqueue" else HTTPStatus(413)

    with FakeServer(answer) as url:
        async with corvo.connect(url, tries=1) as client:
            await enqueue_each(client, 5)


async def test_a_job_that_may_succeed_later_is_retried_alone(client: corvo.Client, queue: str) -> None:
    await client.enqueue(queue, 0)
    await client.set_depth_limit(queue, 1)
    patient = client.with_options(tries=1_000, request_timeout=60)
    first, full, other = (asyncio.create_task(patient.enqueue(name, 1)) for name in (f"{queue}-a", queue, f"{queue}-b"))
    await asyncio.gather(first, other)
    assert not full.done()
    await client.set_depth_limit(queue, 0)
    assert (await full).status == "pending"
    assert (await client.queue(queue)).pending == 2


async def test_a_caller_that_leaves_before_its_frame_adds_no_job(client: corvo.Client, queue: str) -> None:
    calls = [asyncio.create_task(client.enqueue(queue, n)) for n in range(3)]
    await asyncio.sleep(0)
    calls[1].cancel()
    await asyncio.gather(calls[0], calls[2])
    assert sorted(job.payload for job in await client.fetch([queue], count=9)) == [0, 2]


async def test_calls_wait_for_a_connection_within_their_timeout_but_those_of_leases_do_not() -> None:
    arrived: list[str] = []
    answers = threading.Event()

    def answer(method: str, request: Any) -> Any:
        arrived.append(method)
        if method == "GetServerInfo":
            return answers.wait(60) and INFO
        return pb.GetServerInfoResponse()  # an empty message fits every method

    with FakeServer(answer, passes_info=True) as url:
        async with corvo.connect(url, request_timeout=60) as client:
            calls = asyncio.gather(*(client.server_info() for _ in range(50)))
            await until(lambda: len(arrived) >= 32)
            await client.release("job_1")
            await client.fetch(["q"])
            with pytest.raises(corvo.CallTimeoutError, match="32 other calls"):
                await client.with_options(request_timeout=0.01).server_info()
            assert arrived.count("GetServerInfo") == 32
            answers.set()
            await calls
