"""What producers say: jobs are added."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property, partial
from typing import Any, TypeVar, Unpack

from corvo.v1 import batch_pb2
from corvo.v1 import worker_pb2 as pb

from .connection import Calls, fill
from .enqueue_merger import EnqueueMerger, enqueue_alone, enqueued
from .errors import CorvoError
from .job import Enqueued, EnqueueOptions, JobDefinition, NewJob
from .payload import MISSING
from .requests import (
    PAYLOAD_BYTES_DEFAULT,
    enqueue_request,
    later_options,
    new_request_id,
    payload_text,
    queue_of,
    refuse_longer,
    split,
)
from .threads import PerLoop
from .wire import Awaiting

In = TypeVar("In")


def add(job: JobDefinition[In, Any] | str, payload: In, **options: Unpack[EnqueueOptions]) -> NewJob:
    """A job for `enqueue_many`, `enqueue_batch` and `step`. See `EnqueueOptions`."""
    return NewJob(enqueue_request(job, payload, options))


@dataclass(frozen=True, slots=True)
class Callback:
    """The job that a batch adds when all its jobs have ended. It gets the options of its definition, like a `Step`."""

    job: JobDefinition[Any, Any] | str
    payload: Any = MISSING


@dataclass(frozen=True, slots=True)
class Batch:
    """A batch that was added."""

    id: str
    jobs: list[Enqueued]


class EnqueueCalls(Calls):
    """Calls that add jobs."""

    async def enqueue(
        self, job: JobDefinition[In, Any] | str, payload: In, **options: Unpack[EnqueueOptions]
    ) -> Enqueued:
        """Adds a job. When it returns, the job is on disk.

        Args:
            job: A definition, or the name of a queue.
            payload: Of the definition's type. At most 256 KiB as JSON, unless the server has another limit.
            **options: Before those of the definition. Durations are seconds or a `timedelta`. By default it can start
                at once, with normal `priority`, 3 `max_attempts` and a `backoff_base` of 5 s. See `EnqueueOptions`.

        Raises:
            CorvoError: The server refused. Unless `outcome_unknown`, nothing was added.
            ValueError, TypeError: An argument is wrong; nothing was sent.
        """
        request = enqueue_request(job, payload, options)
        await self._check([request])
        if isinstance(self._connection.wire, Awaiting) and not self._connection.validate_only:
            return await self._mergers.get().enqueue(request)
        return await enqueue_alone(self._connection, request)

    @cached_property
    def _mergers(self) -> PerLoop[EnqueueMerger]:
        return PerLoop(partial(EnqueueMerger, self._connection))

    async def enqueue_many(self, jobs: Iterable[NewJob], *, request_id: str | None = None) -> list[Enqueued]:
        """Adds jobs, all or none. This is the fast way to add many.

        More than 10,000 jobs or 15 MiB take several requests, each all or none. If one of them fails, `enqueued` of the
        error has the jobs that were added, and the same call with the same `request_id` adds the rest.

        Args:
            jobs: Made by `corvo.add`.
            request_id: Up to 118 bytes: makes it safe to repeat this call within an hour. Default: random.
        """
        requests = [job._request for job in jobs]
        if not requests:
            return []
        await self._check(requests)
        return await self._add_all(requests, request_id or new_request_id())

    async def enqueue_batch(
        self, jobs: Iterable[NewJob], callback: Callback | None = None, *, request_id: str | None = None
    ) -> Batch:
        """Adds jobs as a batch. When all of them have ended, the server adds the job of `callback`.

        Long lists: see `enqueue_many`. For jobs that are not known yet, see `client.batches`.
        """
        requests = [job._request for job in jobs]
        await self._check(requests)
        key = request_id or new_request_id()
        words = callback_words(callback)
        if len(split(requests)) == 1:
            batch = pb.BatchCallback(**words)
            request = pb.EnqueueBatchRequest(jobs=requests, batch=batch, request_id=key)
            answer = await self._connection.call("WorkerService/EnqueueBatch", request, pb.EnqueueBatchResponse)
            return Batch(answer.batch_id, _enqueued(answer))
        create = batch_pb2.CreateBatchRequest(**words, request_id=f"{key}/batch")
        batch_id = (
            await self._connection.call("BatchService/CreateBatch", create, batch_pb2.CreateBatchResponse)
        ).batch_id
        for one in requests:
            fill(one, batch_id=batch_id)
        added = await self._add_all(requests, key)
        if batch_id:  # a dry run has made none
            seal = batch_pb2.SealBatchRequest(batch_id=batch_id, request_id=f"{key}/seal")
            await self._connection.call("BatchService/SealBatch", seal, batch_pb2.SealBatchResponse)
        return Batch(batch_id, added)

    async def _add_all(self, requests: Sequence[pb.EnqueueRequest], key: str) -> list[Enqueued]:
        added: list[Enqueued] = []
        for at, jobs in enumerate(split(requests)):
            request = pb.EnqueueBatchRequest(jobs=jobs, request_id=f"{key}/{at + 1}" if at else key)
            try:
                answer = await self._connection.call("WorkerService/EnqueueBatch", request, pb.EnqueueBatchResponse)
            except CorvoError as error:
                error.enqueued = added
                raise
            added.extend(_enqueued(answer))
        return added

    async def _check(self, requests: Sequence[pb.EnqueueRequest]) -> None:
        """Asks the server for its limit only if a payload may exceed it."""
        if any(one.ByteSize() > PAYLOAD_BYTES_DEFAULT for one in requests):
            info = await self._connection.call(
                "WorkerService/GetServerInfo", pb.GetServerInfoRequest(), pb.GetServerInfoResponse
            )
            refuse_longer(requests, info.payload_bytes_max or 15 * 1024 * 1024)


def callback_words(callback: Callback | None) -> dict[str, Any]:
    """The fields that two requests have for it."""
    if callback is None:
        return {}
    text = payload_text(callback.job, callback.payload)
    return {
        "callback_queue": queue_of(callback.job),
        "callback_payload_json": text,
        "callback_options": later_options(callback.job),
    }


def _enqueued(answer: pb.EnqueueBatchResponse) -> list[Enqueued]:
    outcomes = list(answer.outcomes) + [pb.ENQUEUE_OUTCOME_PENDING] * (len(answer.job_ids) - len(answer.outcomes))
    return [enqueued(*one) for one in zip(answer.job_ids, outcomes, strict=True)]
