"""The thread that fetches jobs."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import replace

from corvo.v1 import worker_pb2 as pb

from .connection import Connection
from .errors import CorvoError, error_of, final
from .requests import new_request_id
from .servers import Servers
from .threads import post
from .wire import Cancellable, run
from .work_calls import Heartbeat, WorkCalls, frame_error, refuses_frames, unary_fetch
from .worker_options import WorkerEvent, WorkerOptions

_GATHER_S = 0.002
"""How long after an answer a fetch waits for handlers that end at once: one job costs the server as much as many."""
_TRIES_PER_LEASE = 12
"""No heartbeat renews the leases of an answer that was lost, so at least this many tries of a fetch fit into a lease.

After a leader change, several may fail before one reaches the leader. With the default lease, that is the largest
back-off.
"""
_ANSWER_S = 30.0
"""For an answer, beyond the time that the server may wait for jobs."""
_CALLS_S = 300.0
"""How long unary calls take the place of frames that a proxy refuses."""
_WAIT_MAX_S = 60
"""`FetchBatch` waits for a job as long as the lease, but not longer than this."""


class FrameLine:
    """Frames of a worker, one at a time, for one thread. Another thread can end them.

    A frame is a `StreamLifecycle` of one request and one answer, so no acknowledgement waits behind a fetch. Where a
    proxy refuses that method, or passes it on over HTTP/1.1, `FetchBatch` and `AckBatch` serve for five minutes.
    """

    def __init__(self, connection: Connection, servers: Servers) -> None:
        self.wire = Cancellable(servers)
        self.backoff = connection.backoff
        self._connection = replace(connection, wire=self.wire, tries=1)
        self._calls_until = 0.0

    def exchange(self, frame: pb.LifecycleStreamRequest) -> pb.LifecycleStreamResponse:
        """The answer to a frame. Raises `CorvoError`; then the same frame can go again, and counts once."""
        try:
            answer = self._exchange(frame)
        except CorvoError as error:
            if error.reason != "NOT_LEADER":
                raise
            answer = self._exchange(frame)  # at the leader, if the server has named it
        if not answer.error or answer.jobs:
            return answer
        if not frame.acks:
            raise frame_error(answer.error)
        if len(answer.outcomes) < len(frame.acks):  # it took nothing, and has outcomes only for what is wrong
            raise error_of(answer.error, reason="OVERLOADED", code="resource_exhausted")
        return answer

    def confirmed(self, jobs: Sequence[pb.FetchBatchJob], timeout: float) -> list[pb.FetchBatchJob]:
        """Renews leases that may have been granted long ago, and returns the jobs that are still this worker's.

        Only the server knows: leases stand still while it is away.
        """
        fences = {job.job_id: Heartbeat(fence=job.fence, lease=job.lease_duration) for job in jobs}
        leases = run(WorkCalls(self._connection).beat(fences, None, timeout)).jobs
        return [job for job in jobs if job.job_id not in leases or leases[job.job_id].ok]

    def _exchange(self, frame: pb.LifecycleStreamRequest) -> pb.LifecycleStreamResponse:
        if time.monotonic() >= self._calls_until:
            method, timeout = "WorkerService/StreamLifecycle", frame.wait_ms / 1000 + _ANSWER_S
            try:
                return run(self._connection.call(method, frame, pb.LifecycleStreamResponse, timeout=timeout))
            except CorvoError as error:
                if not refuses_frames(error):
                    raise
            self._calls_until = time.monotonic() + _CALLS_S
        return run(self._call(frame))

    async def _call(self, frame: pb.LifecycleStreamRequest) -> pb.LifecycleStreamResponse:
        """The work of a frame by a unary call. The ID of the frame makes it safe to repeat, too."""
        call = self._connection.call
        if frame.acks:
            acks = pb.AckBatchRequest(items=frame.acks, request_id=frame.retry_id)
            acked = await call("WorkerService/AckBatch", acks, pb.AckBatchResponse, timeout=_ANSWER_S)
            return pb.LifecycleStreamResponse(outcomes=acked.outcomes)
        fetch = unary_fetch(frame)
        fetched = await call("WorkerService/FetchBatch", fetch, pb.FetchBatchResponse, timeout=_WAIT_MAX_S + _ANSWER_S)
        return pb.LifecycleStreamResponse(jobs=fetched.jobs)


class Fetcher:
    """Fetches as many jobs as there is room for. One frame is open at a time.

    Everything but `_run` is called on the event loop.
    """

    def __init__(
        self,
        line: FrameLine,
        options: WorkerOptions,
        queues: Sequence[str],
        granted: Callable[[Sequence[pb.FetchBatchJob]], None],
        ended: Callable[[Exception | None], None],
    ) -> None:
        self._line = line
        self._options = options
        self._queues = list(queues)
        self._granted = granted
        self._ended = ended
        self._loop = asyncio.get_running_loop()
        self._changed = threading.Condition()
        self._room = 0
        self._on_the_way = 0
        self._stopping = False
        self._backoff = line.backoff
        self.answered_at = 0.0
        self._thread = threading.Thread(target=self._serve, name="corvo-fetch", daemon=True)

    def start(self) -> None:
        """Starts the thread."""
        self._thread.start()

    def set_room(self, room: int) -> None:
        """So many more jobs may come, not counting those that are on their way from this thread to the event loop."""
        with self._changed:
            self._room = room
            self._changed.notify()

    def taken(self, jobs: int) -> None:
        """The event loop has so many jobs of this thread. Until `set_room` they take the room that was left."""
        with self._changed:
            self._on_the_way -= jobs
            self._room -= jobs

    def stop(self, patience: float) -> None:
        """No new frame. The open one gets `patience` seconds, because its jobs may be granted already."""
        with self._changed:
            self._stopping = True
            self._changed.notify()
        self._loop.call_later(patience, self._line.wire.end)

    def _serve(self) -> None:
        error = None
        try:
            self._run()
        except Exception as thrown:  # noqa: BLE001 - raised by `run` of the worker
            error = thrown
        post(self._loop, self._ended, error)

    def _run(self) -> None:
        frame: pb.LifecycleStreamRequest | None = None
        sent_at, failures = 0.0, 0
        beat = self._options.lease / 3
        while (room := self._next_room()) > 0:
            # A frame without an answer goes again unchanged, and the same jobs come back.
            if frame is None:
                frame, sent_at = self._frame(room), time.monotonic()
            try:
                jobs: Sequence[pb.FetchBatchJob] = self._line.exchange(frame).jobs
                if jobs and failures and time.monotonic() - sent_at > beat:
                    jobs = self._line.confirmed(jobs, beat)
            except CorvoError as error:
                if self._line.wire.ended:
                    return
                if final(error):
                    raise
                longest = self._options.lease / _TRIES_PER_LEASE
                wait = max(error.retry_after or 0.0, min(longest, self._backoff.wait(failures)))
                failures += 1
                self._options.tell(WorkerEvent("connection_lost", error=error, retry_in=wait, detail="fetch"))
                self._line.wire.back_off(wait, error.retry_after)
                continue
            frame, failures = None, 0
            self.answered_at = time.monotonic()
            if jobs:
                with self._changed:
                    self._on_the_way += len(jobs)
                self._granted(jobs)

    def _next_room(self) -> int:
        """Waits for room, and right after an answer also for half of the hands. 0: the worker stops."""
        half = (self._options.concurrency + self._options.prefetch) / 2
        with self._changed:
            while not self._stopping:
                room = self._room - self._on_the_way
                gathering = self.answered_at + _GATHER_S - time.monotonic()
                if room >= half or (room > 0 and gathering <= 0):
                    return min(room, 10_000)
                self._changed.wait(gathering if gathering > 0 else None)
            return 0

    def _frame(self, room: int) -> pb.LifecycleStreamRequest:
        request = pb.LifecycleStreamRequest(
            queues=self._queues,
            worker_id=self._options.worker_id,
            hostname=self._options.hostname,
            lease_duration=self._options.lease,
            fetch_count=room,
            wait_ms=max(1, round(self._options.wait * 1000)),
            retry_id=new_request_id(),
        )
        if self._options.order == "fair":
            self._queues.append(self._queues.pop(0))
        return request
