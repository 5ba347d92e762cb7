"""The calls that enqueue jobs."""

from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property, partial
from typing import Any, Unpack

from corvo.v1 import batch_pb2, worker_pb2 as pb

from .._core.calls import Calls
from .._core.enqueued import Enqueued
from .._core.payload import MISSING
from .._core.threads import PerLoop
from .._jobs.job import JobDefinition, NewJob, enqueue_request, later_options, payload_text, queue_of
from .._jobs.job_options_gen import EnqueueOptions
from .._jobs.requests import check_jobs_fit, new_request_id
from .._transport.connection import Connection
from .._transport.wire import Awaiting
from .enqueue_merger import EnqueueMerger, enqueue_alone, enqueued


def add[In](job: JobDefinition[In, Any] | str, payload: In, **options: Unpack[EnqueueOptions]) -> NewJob:
    """Prepares a job for `enqueue_many`, `enqueue_batch` or `commit` without sending it. See `EnqueueOptions`."""
    return NewJob(enqueue_request(job, payload, options))


@dataclass(frozen=True, slots=True, init=False)
class Callback:
    """The job to enqueue when all jobs of a batch have finished. It gets its definition's options."""

    job: JobDefinition[Any, Any] | str
    payload: Any

    # If the class were generic, type checkers would infer `Any` from the call that takes it.
    def __init__[In](self, job: JobDefinition[In, Any] | str, payload: In = MISSING) -> None:
        object.__setattr__(self, "job", job)
        object.__setattr__(self, "payload", payload)


@dataclass(frozen=True, slots=True)
class Batch:
    """The result of `enqueue_batch`: the batch's ID, and one result for each job."""

    id: str
    jobs: list[Enqueued]


class EnqueueCalls(Calls):
    """Calls that add jobs."""

    _connection: Connection

    async def enqueue[In](
        self, job: JobDefinition[In, Any] | str, payload: In, **options: Unpack[EnqueueOptions]
    ) -> Enqueued:
        """Enqueues a job, and returns when the server has stored it on disk.

        Args:
            job: A job definition, or the name of a queue.
            payload: A value of the definition's payload type. It can be up to 4 MB as JSON, unless the server has
                another limit.
            **options: Options such as `priority`, `delay` or `unique_key`, which override the definition's. Durations
                are seconds or a `timedelta`. See `EnqueueOptions`.

        Raises:
            CorvoError: The request failed. If the error's `outcome_unknown` is true, the job may have been enqueued.
            ValueError, TypeError: An argument is invalid, and nothing was sent.
        """
        request = enqueue_request(job, payload, options)
        if self._connection.coding:
            await self._connection.encode(request)
        check_jobs_fit([request])
        if isinstance(self._connection.wire, Awaiting) and not self._connection.validate_only:
            return await self._mergers.get().enqueue(request)
        return await enqueue_alone(self._connection, request)

    @cached_property
    def _mergers(self) -> PerLoop[EnqueueMerger]:
        return PerLoop(partial(EnqueueMerger, self._connection))

    async def enqueue_many(self, jobs: Iterable[NewJob], *, request_id: str | None = None) -> list[Enqueued]:
        """Enqueues a list of jobs atomically, and returns one result for each job.

        Args:
            jobs: The jobs, created with `corvo.add`. More than 10,000 jobs or 15 MiB are rejected with `TOO_LARGE`.
            request_id: An ID of up to 128 bytes that makes it safe to retry this call within an hour.
        """
        requests = [job._request for job in jobs]
        if not requests:
            return []
        request = pb.EnqueueBatchRequest(jobs=requests, request_id=request_id or new_request_id())
        return _enqueued(await self._add_all(request))

    async def _add_all(self, request: pb.EnqueueBatchRequest) -> pb.EnqueueBatchResponse:
        await self._connection.encode(request)
        check_jobs_fit(request.jobs)
        return await self._connection.call(request, pb.EnqueueBatchResponse)

    async def enqueue_batch(
        self, jobs: Iterable[NewJob], callback: Callback | None = None, *, request_id: str | None = None
    ) -> Batch:
        """Enqueues a list of jobs as a sealed batch. When all of them have finished, the server enqueues `callback`.

        The list has the same limits as in `enqueue_many`. To fill a larger batch, use `client.batches.create`.
        """
        requests = [job._request for job in jobs]
        key = request_id or new_request_id()
        words = callback_fields(callback)
        if requests:
            batch = pb.BatchCallback(**words)
            request = pb.EnqueueBatchRequest(jobs=requests, batch=batch, request_id=key)
            answer = await self._add_all(request)
            return Batch(answer.batch_id, _enqueued(answer))
        create = batch_pb2.CreateBatchRequest(**words, request_id=key)  # The server takes no empty list.
        batch_id = (await self._connection.call(create, batch_pb2.CreateBatchResponse)).batch_id
        if batch_id:  # a dry run has made none
            seal = batch_pb2.SealBatchRequest(batch_id=batch_id, request_id=f"{batch_id}/seal")
            await self._connection.call(seal, batch_pb2.SealBatchResponse)
        return Batch(batch_id, [])


def callback_fields(callback: Callback | None) -> dict[str, Any]:
    """Returns the request fields that describe a batch's callback."""
    if callback is None:
        return {}
    text, options = payload_text(callback.job, callback.payload), later_options(callback.job, callback.payload)
    return {"callback_queue": queue_of(callback.job), "callback_payload_json": text, "callback_options": options}


def _enqueued(answer: pb.EnqueueBatchResponse) -> list[Enqueued]:
    outcomes = list(answer.outcomes) + [pb.ENQUEUE_OUTCOME_PENDING] * (len(answer.job_ids) - len(answer.outcomes))
    return [enqueued(*one) for one in zip(answer.job_ids, outcomes, strict=True)]
