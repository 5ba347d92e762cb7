"""Combines concurrent reads of jobs into one `BulkGetJobs` request.

The first caller of a batch sends it for all. Whoever does not get a job from it, for any reason, then calls `GetJob`,
and so gets the error of a single read.
"""

import asyncio
import os
import threading
import time
from contextlib import suppress

from corvo.v1.job_pb2 import BulkGetJobsRequest, BulkGetJobsResponse, GetJobRequest, GetJobResponse, Job

from .._core.errors import CorvoError, error_of
from .._core.threads import PerLoop
from .endpoint import method_path
from .http1 import Metadata
from .wire import Awaiting, Wire

_OPEN_MAX = 2
"""While this many requests are open, a batch collects callers. It does so for `_COLLECT_S` at most."""
_COLLECT_S = 0.05
_BATCH_SIZE_MAX = 200
_GET, _BULK_GET = method_path(GetJobRequest.DESCRIPTOR), method_path(BulkGetJobsRequest.DESCRIPTOR)
type _Event = threading.Event | asyncio.Event


class _Batch:
    def __init__(self, metadata: Metadata, event: type[_Event]) -> None:
        self.metadata = metadata
        self.job_ids: list[str] = []
        self.jobs: dict[str, Job] = {}
        self.may_send, self.done = event(), event()


class _Readers:
    """The callers that can share a request: the tasks of one event loop, or the threads of one process."""

    def __init__(self, event: type[_Event]) -> None:
        self._event = event
        self._lock = threading.Lock()
        self._open = 0
        self._next: _Batch | None = None
        """Callers can join this batch. It has not been sent, so its response includes all their earlier writes."""

    async def get_job(self, wire: Wire, request: GetJobRequest, timeout: float, metadata: Metadata) -> GetJobResponse:
        until = time.monotonic() + timeout
        with self._lock:
            batch = self._next
            if batch is None or batch.metadata != metadata or len(batch.job_ids) == _BATCH_SIZE_MAX:
                if batch:
                    batch.may_send.set()
                batch = self._next = _Batch(metadata, self._event)
            batch.job_ids.append(request.job_id)
            is_first, is_busy = len(batch.job_ids) == 1, self._open >= _OPEN_MAX
        if not is_first:
            await _wait(batch.done, timeout)
        else:
            try:
                try:
                    if is_busy:
                        await _wait(batch.may_send, min(_COLLECT_S, timeout))
                finally:
                    with self._lock:
                        self._open += 1
                        self._next = None if self._next is batch else self._next
                if len(batch.job_ids) == 1:
                    return await wire.unary(_GET, request, GetJobResponse, _left(until), metadata)
                with suppress(CorvoError):
                    combined = BulkGetJobsRequest(job_ids=batch.job_ids, partial=True)
                    answer = await wire.unary(_BULK_GET, combined, BulkGetJobsResponse, _left(until), metadata)
                    batch.jobs = {job.id: job for job in answer.jobs}
            finally:
                with self._lock:
                    self._open -= 1
                    if self._next:
                        self._next.may_send.set()
                batch.done.set()
        if job := batch.jobs.get(request.job_id):
            return GetJobResponse(job=job)
        return await wire.unary(_GET, request, GetJobResponse, _left(until), metadata)


class JobReads:
    """Reads jobs for all callers of one client. Threads and event loops can share it."""

    def __init__(self) -> None:
        self._by_loop = PerLoop(lambda: _Readers(asyncio.Event))
        self._by_process: dict[int, _Readers] = {}
        """A forked process has none of its parent's threads, so it must not join their batches."""

    def readers(self, wire: Wire) -> _Readers:
        """Returns the callers with which this one can share a request."""
        if isinstance(wire, Awaiting):
            return self._by_loop.get()
        return self._by_process.get(os.getpid()) or self._by_process.setdefault(os.getpid(), _Readers(threading.Event))


async def _wait(event: _Event, seconds: float) -> None:
    if not isinstance(event, asyncio.Event):
        event.wait(seconds)
        return
    with suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await event.wait()


def _left(until: float) -> float:
    if (left := until - time.monotonic()) > 0:
        return left
    raise error_of("the request timed out", reason="TIMEOUT", code="deadline_exceeded")
