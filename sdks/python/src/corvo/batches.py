"""Jobs that belong together: batches, chains, dependencies, children."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal

from corvo.v1 import batch_pb2 as pb

from .connection import Calls
from .enqueue_calls import Callback, callback_words
from .payload import parsed
from .search import FoundJob, found_job
from .views import Dependency, view


@dataclass(frozen=True, slots=True)
class BatchInfo:
    """A batch. `total` is the sum of `pending`, `succeeded`, `failed`, `cancelled` and `deleted`.

    Attributes:
        state: `open`: jobs can join. `running`: sealed. `completed`: all jobs have ended, and the callback was added.
        callback_job_id: None: not added yet.
    """

    id: str
    state: Literal["open", "running", "completed"]
    total: int
    pending: int
    succeeded: int
    failed: int
    cancelled: int
    deleted: int
    callback_queue: str | None
    callback_payload: Any
    callback_job_id: str | None
    created_at: datetime | None
    completed_at: datetime | None


@dataclass(frozen=True, slots=True)
class ChainStep:
    """One job of a chain. `job_id` None: not added yet."""

    queue: str
    job_id: str | None


@dataclass(frozen=True, slots=True)
class ChainInfo:
    """A chain. `step`: the newest one that was added, from 0."""

    id: str
    state: Literal["running", "completed", "exited", "failed", "cancelled"]
    step: int
    steps: list[ChainStep]
    on_failure: ChainStep | None
    on_exit: ChainStep | None
    created_at: datetime | None
    ended_at: datetime | None


@dataclass(frozen=True, slots=True)
class Dependencies:
    """What a job waits for, and which jobs wait for it."""

    depends_on: list[Dependency]
    waiting: int
    dependents: list[str]


@dataclass(frozen=True, slots=True)
class Children:
    """What became of the jobs that have a job as their parent. `jobs`: up to 1,000 of them, newest first."""

    total: int
    pending: int
    succeeded: int
    failed: int
    cancelled: int
    deleted: int
    jobs: list[FoundJob]


class Batches(Calls):
    """Jobs that belong together: `client.batches`. Jobs join when they are added: see `EnqueueOptions`."""

    async def create(self, callback: Callback | None = None, *, request_id: str | None = None) -> str:
        """Opens a batch and returns its ID: give it as `batch_id` to the jobs, then `seal` it."""
        request = pb.CreateBatchRequest(**callback_words(callback))
        return (await self._change("BatchService/CreateBatch", request, pb.CreateBatchResponse, request_id)).batch_id

    async def seal(self, batch_id: str, *, request_id: str | None = None) -> str | None:
        """No more jobs can join. If all have ended, returns the ID of the callback's job."""
        request = pb.SealBatchRequest(batch_id=batch_id)
        answer = await self._change("BatchService/SealBatch", request, pb.SealBatchResponse, request_id)
        return answer.callback_job.id or None

    async def get(self, batch_id: str) -> BatchInfo:
        """Raises `NotFoundError` if there is none."""
        request = pb.GetBatchRequest(batch_id=batch_id)
        return _batch((await self._connection.call("BatchService/GetBatch", request, pb.GetBatchResponse)).batch)

    async def list(self, state: Literal["open", "running", "completed"] | None = None) -> AsyncIterator[BatchInfo]:
        """All batches, newest first."""
        cursor = ""
        while True:
            request = pb.ListBatchesRequest(state=state or "", cursor=cursor, limit=200)
            page = await self._connection.call("BatchService/ListBatches", request, pb.ListBatchesResponse)
            for one in page.batches:
                yield _batch(one)
            cursor = page.cursor
            if not cursor:
                return

    async def chain(self, chain_id: str) -> ChainInfo:
        """A chain; its ID is `chain_id` of its jobs. Raises `NotFoundError` if there is none."""
        request = pb.GetChainRequest(chain_id=chain_id)
        return _chain((await self._connection.call("BatchService/GetChain", request, pb.GetChainResponse)).chain)

    async def chains(self, state: str | None = None) -> AsyncIterator[ChainInfo]:
        """All chains, newest first."""
        cursor = ""
        while True:
            request = pb.ListChainsRequest(state=state or "", cursor=cursor, limit=200)
            page = await self._connection.call("BatchService/ListChains", request, pb.ListChainsResponse)
            for one in page.chains:
                yield _chain(one)
            cursor = page.cursor
            if not cursor:
                return

    async def dependencies(self, job_id: str) -> Dependencies:
        """What a job waits for, and which jobs wait for it."""
        request = pb.GetDependenciesRequest(job_id=job_id)
        answer = await self._connection.call("BatchService/GetDependencies", request, pb.GetDependenciesResponse)
        return view(Dependencies, answer, depends_on=[view(Dependency, one) for one in answer.depends_on])

    async def children(self, job_id: str) -> Children:
        """The jobs that have this one as their parent."""
        request = pb.GetChildrenRequest(job_id=job_id, limit=1_000)
        answer = await self._connection.call("BatchService/GetChildren", request, pb.GetChildrenResponse)
        return view(Children, answer, jobs=[found_job(one) for one in answer.jobs])


def _batch(batch: Any) -> BatchInfo:
    return view(BatchInfo, batch, callback_payload=parsed(batch.callback_payload_json))


def _chain(chain: Any) -> ChainInfo:
    def step(name: str) -> ChainStep | None:
        return view(ChainStep, getattr(chain, name)) if chain.HasField(name) else None

    steps = [view(ChainStep, one) for one in chain.steps]
    return view(ChainInfo, chain, steps=steps, on_failure=step("on_failure"), on_exit=step("on_exit"))
