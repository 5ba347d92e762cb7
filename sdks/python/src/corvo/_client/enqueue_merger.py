"""Merges concurrent calls of `enqueue` on one event loop into frames, so that they share a request and a disk sync.

There is no timer. If no enqueue is in flight, a job gets a request of its own. Otherwise it waits for the next free
request, together with the jobs that arrive meanwhile. Each caller still gets its own result, error and timeout, and can
be cancelled alone.
"""

import asyncio
import copy
import time
from collections import deque
from dataclasses import dataclass, replace

from corvo.v1 import worker_pb2 as pb

from .._core.calls import fill
from .._core.enqueued import Enqueued
from .._core.errors import CorvoError, error_of, frame_error, is_temporary
from .._jobs.requests import new_request_id
from .._transport.connection import Connection

_FRAME_BYTES_MAX = 64 * 1024
_FRAME_JOBS_MAX = 200
_FRAMES_MAX = 2
"""With two frames in flight, the client prepares one while the server syncs the other."""
_STATUS = {
    pb.ENQUEUE_OUTCOME_SCHEDULED: "scheduled",
    pb.ENQUEUE_OUTCOME_DUPLICATE: "duplicate",
    pb.ENQUEUE_OUTCOME_MERGED: "merged",
}


def enqueued(job_id: str, outcome: pb.EnqueueOutcome) -> Enqueued:
    """The result for one job of a list or a frame."""
    return Enqueued(job_id, _STATUS.get(outcome, "pending"))


async def enqueue_alone(connection: Connection, request: pb.EnqueueRequest, timeout: float | None = None) -> Enqueued:
    """Adds a job with a request of its own."""
    fill(request, request_id=request.request_id or new_request_id())
    answer = await connection.call(request, pb.EnqueueResponse, timeout=timeout)
    return Enqueued(answer.job_id, "duplicate" if answer.unique_existing else answer.status or "pending")


@dataclass(frozen=True, slots=True)
class _Rejected:
    """The job was not added, and its caller decides whether to send it again. None: its whole frame was rejected."""

    error: CorvoError | None


type _Outcome = Enqueued | _Rejected | Exception


@dataclass(slots=True)
class _Caller:
    job: bytes
    deadline: float
    outcome: asyncio.Future[_Outcome]

    def settle(self, outcome: _Outcome) -> None:
        if not self.outcome.done():  # otherwise it was cancelled, or has timed out
            self.outcome.set_result(outcome)

    def time_out(self) -> None:
        self.settle(
            error_of(
                "the enqueue request timed out; the job may have been added anyway",
                reason="TIMEOUT",
                code="deadline_exceeded",
            )
        )


class EnqueueMerger:
    """The enqueues of one client on one event loop."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._waiting: deque[_Caller] = deque()
        self._senders: set[asyncio.Task[None]] = set()
        self._is_sender_starting = False
        self._is_single_call_running = False

    async def enqueue(self, request: pb.EnqueueRequest) -> Enqueued:
        """Has the same effect as `enqueue_alone`."""
        connection = self._connection
        if not self._is_single_call_running and not self._senders:
            self._is_single_call_running = True
            try:
                return await enqueue_alone(connection, request)
            finally:
                self._is_single_call_running = False
        job = request.SerializeToString()
        if request.request_id or request.idempotency_key or len(job) > _FRAME_BYTES_MAX:
            return await enqueue_alone(connection, request)
        loop = asyncio.get_running_loop()
        caller = _Caller(job, time.monotonic() + connection.timeout, loop.create_future())
        self._waiting.append(caller)
        self._start_sender()
        timer = loop.call_later(connection.timeout, caller.time_out)
        try:
            outcome = await caller.outcome
        finally:
            timer.cancel()
        if isinstance(outcome, Exception):
            raise outcome
        return await self._retry(request, outcome.error, caller.deadline) if isinstance(outcome, _Rejected) else outcome

    async def _retry(self, request: pb.EnqueueRequest, error: CorvoError | None, deadline: float) -> Enqueued:
        """Sends the job alone, so that a full queue, for example, does not hold up the jobs of other queues."""
        connection = self._connection
        if error:
            wait = connection.backoff.wait(0, error.retry_after)
            if not is_temporary(error) or connection.tries == 1 or time.monotonic() + wait >= deadline:
                raise error
            await asyncio.sleep(wait)
            connection = replace(connection, tries=connection.tries - 1)
        return await enqueue_alone(connection, request, deadline - time.monotonic())

    def _start_sender(self) -> None:
        if self._waiting and not self._is_sender_starting and len(self._senders) < _FRAMES_MAX:
            self._is_sender_starting = True
            sender = asyncio.create_task(self._send())
            self._senders.add(sender)
            sender.add_done_callback(self._sent)

    def _sent(self, sender: asyncio.Task[None]) -> None:
        self._senders.discard(sender)
        if sender.cancelled():  # perhaps before it could start
            self._is_sender_starting = False
        self._start_sender()

    async def _send(self) -> None:
        """Sends one frame. If its outcome is unknown, the connection resends it unchanged, and it counts once."""
        self._is_sender_starting = False
        frame = pb.LifecycleStreamRequest(retry_id=new_request_id())
        callers: list[_Caller] = []
        size = 0
        while self._waiting and size < _FRAME_BYTES_MAX and len(callers) < _FRAME_JOBS_MAX:
            caller = self._waiting.popleft()
            if not caller.outcome.done():
                frame.enqueues.add().MergeFromString(caller.job)  # both messages have the same fields
                callers.append(caller)
                size += len(caller.job)
        self._start_sender()
        if not callers:
            return
        timeout = callers[-1].deadline - time.monotonic()
        try:
            answer = await self._connection.exchange(frame, timeout)
            job_ids, errors = list(answer.enqueued_job_ids)[::-1], list(answer.enqueue_errors)[::-1]
            for caller, outcome in zip(callers, answer.enqueue_outcomes, strict=True):
                is_refused = outcome == pb.ENQUEUE_OUTCOME_REFUSED
                caller.settle(_Rejected(frame_error(errors.pop())) if is_refused else enqueued(job_ids.pop(), outcome))
        except Exception as error:  # noqa: BLE001 - each caller raises it
            # For example, a proxy may reject the frame as too large although it accepts each of the jobs.
            send_alone = isinstance(error, CorvoError) and not (error.retryable or error.outcome_unknown)
            for caller in callers:
                caller.settle(_Rejected(None) if send_alone else copy.copy(error))
