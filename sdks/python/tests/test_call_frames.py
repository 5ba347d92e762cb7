"""How threads, credentials and older servers affect frames. conformance/sdks/cases/call-frames.yaml has the rest."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar
from http import HTTPStatus
from typing import Any

import pytest
from fake_server import Code, FakeServer

import corvo
from corvo._transport import call_frames
from corvo.v1 import call_pb2, job_pb2 as pb


def job_ids_of(frame: Any) -> list[str]:
    return [pb.GetJobRequest.FromString(call.request).job_id for call in frame.calls]


def found(job_id: str) -> pb.GetJobResponse:
    return pb.GetJobResponse(job=pb.Job(id=job_id))


def results_for(frame: Any) -> call_pb2.StreamCallsResponse:
    answer = call_pb2.StreamCallsResponse()
    for job_id in job_ids_of(frame):
        if job_id == "gone":
            answer.results.add(error={"code": "not_found", "reason": "NOT_FOUND"})
        else:
            answer.results.add(response=found(job_id).SerializeToString())
    return answer


def test_threads_share_a_frame_and_a_missing_job_fails_alone(monkeypatch: pytest.MonkeyPatch) -> None:
    # Two reads stay open, and the frame of the others is sent when a further caller finds it full.
    monkeypatch.setattr(call_frames, "_COLLECT_S", 60)
    monkeypatch.setattr(call_frames, "_CALLS_PER_FRAME", 3)
    opened, framed, sizes = threading.Semaphore(0), threading.Event(), list[int]()

    def answer(method: str, request: Any) -> Any:
        if method == "StreamCalls":
            sizes.append(len(request.calls))
            framed.set()
            return results_for(request)
        opened.release()
        framed.wait(60)
        return Code.NOT_FOUND if request.job_id == "gone" else found(request.job_id)

    with FakeServer(answer) as url, corvo.connect_sync(url) as client, ThreadPoolExecutor(6) as threads:
        reads = {}
        for job_id in ["a", "b", "gone", "c", "d", "e"]:
            reads[job_id] = threads.submit(client.job, job_id)
            assert len(reads) > 2 or opened.acquire(timeout=60)
        assert isinstance(reads.pop("gone").exception(), corvo.NotFoundError)
        assert [read.result().id for read in reads.values()] == list(reads)
    assert sizes == [3]


async def test_only_calls_with_the_same_token_share_a_frame(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(call_frames, "_COLLECT_S", 60)
    user = ContextVar[str]("user")
    frames: list[set[str]] = []

    def answer(method: str, request: Any) -> Any:
        if method == "GetJob":
            return found(request.job_id)
        frames.append(set(job_ids_of(request)))
        return results_for(request)

    async def read_as(name: str) -> None:
        user.set(name)
        await client.job(name)

    with FakeServer(answer) as url:
        async with corvo.connect(url, bearer_token=user.get) as client:
            await asyncio.gather(*map(read_as, ["ada"] * 5 + ["bob"] * 5))
    assert sorted(frames, key=min) == [{"ada"}, {"bob"}]


async def test_calls_go_alone_to_a_server_without_frames_and_get_their_own_errors() -> None:
    methods: list[str] = []

    def answer(method: str, _: Any) -> Any:
        methods.append(method)
        return HTTPStatus.NOT_FOUND if method == "StreamCalls" else Code.UNAUTHENTICATED

    with FakeServer(answer) as url:
        async with corvo.connect(url, tries=1) as client:
            for _ in range(2):
                errors = await asyncio.gather(*(client.cancel("job") for _ in range(5)), return_exceptions=True)
                assert {error.reason for error in errors if isinstance(error, corvo.CorvoError)} == {"UNAUTHENTICATED"}
    assert sorted(methods) == ["CancelJob"] * 10 + ["StreamCalls"]
