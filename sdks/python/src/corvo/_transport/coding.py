"""Encodes a client's requests and decodes its responses, above the retries, so that every try has the same bytes."""

import logging
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any
from weakref import WeakSet

from google.protobuf.message import Message

from corvo.v1 import batch_pb2, job_pb2, schedule_pb2, step_pb2, worker_pb2 as pb

from .._core.codecs import in_thread
from .._core.coder import Coder, Owner, has_values, may_encode_later
from .._core.errors import CorvoError
from .wire import Awaiting, Wire

log = logging.getLogger("corvo")

_REMEMBERED_JOBS_MIN = 10_000

type Send = Callable[[Message, type[Any]], Awaitable[Any]]
"""Makes a call without a codec."""

open_codings: WeakSet[Coding] = WeakSet()
"""Those of the clients that have not been closed. While there is one, an outbox must be told how to store its jobs."""


class Coding:
    """A client's codecs, and what they need to know about the jobs that it has fetched."""

    def __init__(self, coder: Coder) -> None:
        self.coder = coder
        self._fetched: dict[str, Owner] = {}
        self._fetched_earlier: dict[str, Owner] = {}
        open_codings.add(self)

    async def run[Result](self, wire: Wire, work: Callable[..., Result], *arguments: Any) -> Result:
        """Calls a method of the coder without blocking an event loop."""
        if not (self.coder.blocks and isinstance(wire, Awaiting)):
            return work(*arguments)
        result: Result = await in_thread(partial(work, *arguments))
        return result

    async def decode_fetched(self, wire: Wire, job: pb.FetchBatchJob) -> None:
        """Also remembers the job, so that a report need not read it again."""
        if len(self._fetched) >= _REMEMBERED_JOBS_MIN:
            self._fetched_earlier, self._fetched = self._fetched, {}
        self._fetched[job.job_id] = Owner(job.queue, job.tags_json, job.stable_key or job.job_id)
        await self.run(wire, self.coder.decode_values, [job])

    async def _owner(self, send: Send, job_id: str) -> Owner:
        if owner := self._fetched.get(job_id) or self._fetched_earlier.get(job_id):
            return owner
        job = (await send(job_pb2.GetJobRequest(job_id=job_id), job_pb2.GetJobResponse)).job
        return Owner(job.queue, job.tags_json, job.stable_key or job_id)

    async def encode(self, wire: Wire, send: Send, request: Any) -> None:
        """Encodes the values of a request in place."""
        coder, run, seed = self.coder, partial(self.run, wire), getattr(request, "request_id", "")
        match request:
            case pb.EnqueueRequest():
                await run(coder.encode_jobs, [request])
            case pb.EnqueueBatchRequest():
                await run(coder.encode_jobs, request.jobs, seed)
                await run(coder.encode_callback, request.batch, seed)
            case batch_pb2.CreateBatchRequest():
                await run(coder.encode_callback, request, seed)
            case schedule_pb2.PutScheduleRequest():
                await run(coder.encode_jobs, [request.job], request.name)
            case schedule_pb2.DeclareSchedulesRequest():
                for schedule in request.schedules:
                    await self.encode(wire, send, schedule)
            case pb.HeartbeatRequest():
                for job_id, update in request.jobs.items():
                    if update.checkpoint_json:
                        await run(coder.encode_values, update, await self._owner(send, job_id))
            case pb.CommitRequest():
                owner = await self._owner(send, request.job_id)
                await run(coder.encode_values, request, owner, seed)
                # The server derives the stable key of a commit's child from its payload.
                await run(coder.encode_jobs, request.jobs, owner.stable_key, owner)
            case job_pb2.ChangeJobRequest(job_id="") if request.payload_json:
                key = {name: getattr(request, name) for name in ("idempotency_key", "queue", "unique_key")}
                job = (await send(job_pb2.FindJobRequest(**key), job_pb2.FindJobResponse)).job
                await run(coder.encode_values, request, Owner(job.queue, job.tags_json), seed)
            case _ if has_values(request):
                await run(coder.encode_values, request, await self._owner(send, request.job_id), seed)

    async def call(self, wire: Wire, send: Send, request: Message, response: type[Any]) -> Any:
        """Makes a call with the codec. Lists such as searches stay encoded, because their values can be large."""
        if isinstance(request, step_pb2.WriteStepsRequest):
            return await self._write_steps(wire, send, request)
        await self.encode(wire, send, request)
        answer = await send(request, response)
        match answer:
            case job_pb2.GetJobResponse() | job_pb2.FindJobResponse():
                await self.run(wire, self.coder.decode_values, [answer.job])
            case job_pb2.BulkGetJobsResponse():
                await self.run(wire, self.coder.decode_values, answer.jobs)
            case step_pb2.ListStepsResponse():
                await self.run(wire, self.coder.decode_values, [*answer.steps, *answer.unread_signals])
        return answer

    async def _write_steps(self, wire: Wire, send: Send, request: step_pb2.WriteStepsRequest) -> Any:
        """Many jobs share this request, so a failure of the codec becomes the result of only its own update."""
        owners = [await self._owner(send, update.job_id) for update in request.updates]
        problems = await self.run(wire, lambda: list(map(self._encode_update, request.updates, owners, strict=True)))
        answer = await send(request, step_pb2.WriteStepsResponse)
        await self.run(wire, lambda: list(map(self._decode_result, answer.results, problems, strict=False)))
        return answer

    def _encode_update(self, update: step_pb2.StepUpdate, owner: Owner) -> step_pb2.StepUpdateResult | None:
        """Removes what it cannot encode, and then returns the update's result. The rest still tests the lease."""
        try:
            for finish in update.finish:
                self.coder.encode_values(finish, owner)
        except CorvoError as error:  # Another attempt would repeat the function's work.
            update.CopyFrom(step_pb2.StepUpdate(job_id=update.job_id, fence=update.fence, cursor=update.cursor))
            if not may_encode_later(error):
                return _rejection(error, step_pb2.STEP_ACTION_PARK)
            log.warning("The result of a step of job %s will be encoded again: %s", update.job_id, error)
            return _rejection(error, step_pb2.STEP_ACTION_RESEND)
        try:
            for start in update.start:
                self.coder.encode_start(start, owner)
        except CorvoError as error:
            update.ClearField("start")
            update.ClearField("suspend")
            return _rejection(error, step_pb2.STEP_ACTION_STOP)
        return None

    def _decode_result(self, result: step_pb2.StepUpdateResult, problem: step_pb2.StepUpdateResult | None) -> None:
        if result.HasField("error") or result.action == step_pb2.STEP_ACTION_LEASE_LOST:
            return
        try:
            self.coder.decode_values(() if problem else result.steps)
        except CorvoError as error:
            # The records of a suspended job are read again when it wakes up.
            is_suspended = result.action == step_pb2.STEP_ACTION_SUSPENDED
            suspended = step_pb2.StepUpdateResult(action=result.action)
            problem = suspended if is_suspended else _rejection(error, step_pb2.STEP_ACTION_STOP)
        if problem:
            result.CopyFrom(problem)


def _rejection(error: CorvoError, action: step_pb2.StepAction) -> step_pb2.StepUpdateResult:
    failure = pb.FrameError(message=str(error), reason=error.reason, code=error.code)
    return step_pb2.StepUpdateResult(action=action, error=failure)
