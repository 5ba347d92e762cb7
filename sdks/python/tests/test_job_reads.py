"""How threads and credentials affect combined reads. conformance/sdks/cases/reads.yaml has the rest."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar
from typing import Any

import pytest
from fake_server import Code, FakeServer

import corvo
from corvo._transport import job_reads
from corvo.v1 import job_pb2 as pb


def test_threads_share_a_request_and_a_missing_job_fails_alone(monkeypatch: pytest.MonkeyPatch) -> None:
    # Two reads stay open, and the batch of the others is sent when a further caller finds it full.
    monkeypatch.setattr(job_reads, "_COLLECT_S", 60)
    monkeypatch.setattr(job_reads, "_BATCH_SIZE_MAX", 3)
    opened, combined, batches = threading.Semaphore(0), threading.Event(), list[int]()

    def answer(method: str, request: Any) -> Any:
        if method == "BulkGetJobs":
            batches.append(len(request.job_ids))
            combined.set()
            return pb.BulkGetJobsResponse(jobs=[pb.Job(id=one) for one in request.job_ids if one != "gone"])
        opened.release()
        combined.wait(60)
        return Code.NOT_FOUND if request.job_id == "gone" else pb.GetJobResponse(job=pb.Job(id=request.job_id))

    with FakeServer(answer) as url, corvo.connect_sync(url) as client, ThreadPoolExecutor(6) as threads:
        reads = {}
        for job_id in ["a", "b", "gone", "c", "d", "e"]:
            reads[job_id] = threads.submit(client.job, job_id)
            assert len(reads) > 2 or opened.acquire(timeout=60)
        assert isinstance(reads.pop("gone").exception(), corvo.NotFoundError)
        assert [read.result().id for read in reads.values()] == list(reads)
    assert batches == [3]


async def test_only_reads_with_the_same_token_share_a_request() -> None:
    user = ContextVar[str]("user")
    batches: list[set[str]] = []

    def answer(method: str, request: Any) -> Any:
        if method == "GetJob":
            return pb.GetJobResponse(job=pb.Job(id=request.job_id))
        batches.append(set(request.job_ids))
        return pb.BulkGetJobsResponse(jobs=[pb.Job(id=one) for one in request.job_ids])

    async def read_as(name: str) -> None:
        user.set(name)
        await client.job(name)

    with FakeServer(answer) as url:
        async with corvo.connect(url, bearer_token=user.get) as client:
            await asyncio.gather(*map(read_as, ["ada"] * 5 + ["bob"] * 5))
    assert sorted(batches, key=min) == [{"ada"}, {"bob"}]
