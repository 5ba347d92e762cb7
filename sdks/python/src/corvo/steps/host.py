"""What the jobs of one worker share for their steps and output: an event loop, merged requests and cached records."""

import asyncio
import threading
import time
from collections import OrderedDict
from collections.abc import Callable, Coroutine, Sequence
from contextvars import Context
from dataclasses import replace
from itertools import count
from typing import Any

from corvo.v1 import output_pb2, step_pb2, worker_pb2

from .._client.step_records import Records
from .._core.errors import CorvoError, OutOfSpaceError, frame_error, is_lease_lost, is_temporary
from .._core.retry import Backoff
from .._core.threads import post
from .._transport.connection import Connection
from .batcher import Batcher

_FLUSH_INTERVAL_S = 0.1
_CACHE_BYTES_MAX = 64 * 1024 * 1024
_FEATURES_S = 10.0
"""How long a list of the server's features is good for. It grows when a cluster has been upgraded."""


class RecordCache:
    """Keeps the records of the unfinished jobs that ran most recently, so that they read only what has changed."""

    def __init__(self, bytes_max: int = _CACHE_BYTES_MAX) -> None:
        self._jobs: OrderedDict[str, Records] = OrderedDict()
        self._bytes_free = bytes_max
        self._lock = threading.RLock()

    def take(self, job_id: str) -> Records:
        """Removes and returns a job's records, so that two executions never share them. They may be out of date."""
        with self._lock:
            records = self._jobs.pop(job_id, None)
            self._bytes_free += records.size if records else 0
        return records or Records()

    def put(self, job_id: str, records: Records) -> None:
        """Stores records that the caller no longer changes."""
        with self._lock:
            self.take(job_id)
            self._jobs[job_id] = records
            self._bytes_free -= records.size
            while self._bytes_free < 0:
                self.take(next(iter(self._jobs)))


class Rejection(Exception):
    """An update that has changed nothing. `action` says what the worker has to do, after `retry_after` seconds."""

    def __init__(self, error: CorvoError, action: step_pb2.StepAction, retry_after: float = 0) -> None:
        super().__init__(str(error))
        self.error, self.action, self.retry_after = error, action, retry_after

    @classmethod
    def of_request(cls, error: CorvoError) -> Rejection:
        """A request that has failed as a whole, for example at a proxy, has no action in its response."""
        if isinstance(error, OutOfSpaceError):
            return cls(error, step_pb2.STEP_ACTION_RESEND, error.retry_after or 0)
        if is_lease_lost(error):
            return cls(error, step_pb2.STEP_ACTION_LEASE_LOST)
        is_invalid = error.code == "invalid_argument" or error.reason.endswith("TOO_LARGE")
        return cls(error, step_pb2.STEP_ACTION_PARK if is_invalid else step_pb2.STEP_ACTION_STOP)


class StepHost:
    """All state of steps belongs to this object's event loop, so the same code serves every kind of handler.

    A `def` handler in a process or in a test has no loop to pass. The host then starts one in a thread when needed.

    Attributes:
        stuck_grace: How many seconds a handler or a step's function has to return after it was told to stop.
    """

    def __init__(
        self,
        connection: Connection,
        loop: asyncio.AbstractEventLoop | None,
        cache: RecordCache | None = None,
        *,
        stuck_grace: float = 30,
    ) -> None:
        self.stuck_grace = stuck_grace
        self.connection = replace(connection, tries=1)
        self.cache = cache or RecordCache()
        self.chunks = Batcher(self._append_output)
        self._updates = Batcher(self._write_steps)
        self._loop = loop
        self._closed = asyncio.Event()
        self._tasks: set[asyncio.Task[None]] = set()
        self._flushes: list[Callable[[], object]] = []
        self._features_lock = asyncio.Lock()

    @property
    def loop(self) -> asyncio.AbstractEventLoop:
        """The event loop. Only one thread at a time may read this property before the loop exists."""
        if self._loop is None:
            self._loop = asyncio.new_event_loop()
            threading.Thread(target=self._run_own_loop, name="corvo-steps", daemon=True).start()
        return self._loop

    def _run_own_loop(self) -> None:
        with asyncio.Runner(loop_factory=lambda: self.loop) as runner:
            runner.run(self._closed.wait())

    async def update(self, update: step_pb2.StepUpdate) -> step_pb2.StepUpdateResult:
        """Sends a job's update, and resends it for as long as the server asks for that. Raises `Rejection`."""
        tries = count()
        while True:
            try:
                result = await self._updates.send(update, len(update.finish) + len(update.start))
                if not result.HasField("error") and result.action != step_pb2.STEP_ACTION_LEASE_LOST:
                    return result
                rejection = Rejection(frame_error(result.error), result.action, result.retry_after_ms / 1000)
            except CorvoError as error:
                rejection = Rejection.of_request(error)
            if rejection.action != step_pb2.STEP_ACTION_RESEND:
                raise rejection
            await asyncio.sleep(Backoff().wait(next(tries), rejection.retry_after or None))

    async def supports(self, feature: str) -> bool:
        """Whether the server lists a feature. It waits for the end of an outage."""
        known = self.connection.features
        async with self._features_lock:
            tries = count()
            while feature not in known.names and known.until <= time.monotonic():
                try:
                    request = worker_pb2.GetServerInfoRequest()
                    info = await self.connection.call(request, worker_pb2.GetServerInfoResponse)
                    known.names = tuple(info.features)
                except CorvoError as error:
                    if is_temporary(error) and not self._closed.is_set():
                        await asyncio.sleep(Backoff().wait(next(tries), error.retry_after))
                        continue
                known.until = time.monotonic() + _FEATURES_S
        return feature in known.names

    def keep(self, work: Coroutine[Any, Any, None]) -> None:
        """Runs something in the background, outside of any job's context."""
        task = asyncio.create_task(work, context=Context())
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def flush_soon(self, flush: Callable[[], object]) -> None:
        """Calls the function within 100 ms. All jobs share one timer, so that their output shares a request."""
        if not self._flushes:
            self.loop.call_later(_FLUSH_INTERVAL_S, self._flush_all, context=Context())
        self._flushes.append(flush)

    def _flush_all(self) -> None:
        flushes, self._flushes = self._flushes, []
        for flush in flushes:
            flush()

    def close(self) -> None:
        """Stops retrying requests, and stops the host's own loop. Any thread may call it."""
        if self._loop:
            for close in (self._updates.close, self.chunks.close, self._closed.set):
                post(self._loop, close)

    async def _write_steps(self, updates: list[step_pb2.StepUpdate]) -> Sequence[step_pb2.StepUpdateResult]:
        request = step_pb2.WriteStepsRequest(updates=updates)
        return (await self.connection.call(request, step_pb2.WriteStepsResponse)).results

    async def _append_output(self, chunks: list[output_pb2.OutputChunk]) -> Sequence[output_pb2.OutputChunkResult]:
        request = output_pb2.AppendOutputRequest(chunks=chunks)
        return (await self.connection.call(request, output_pb2.AppendOutputResponse)).results
