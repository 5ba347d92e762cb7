"""What the jobs of one worker share for their steps and output: an event loop, merged requests and cached records."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Sequence
from contextvars import Context
from dataclasses import replace
from itertools import count

from corvo.v1 import output_pb2, step_pb2
from corvo.v1.worker_pb2 import FetchBatchJob

from ..connection import Connection
from ..errors import CorvoError, OutOfSpaceError, is_temporary
from ..retry import Backoff
from ..threads import post
from .batcher import Batcher
from .records import RecordCache

_FLUSH_INTERVAL_S = 0.1


class StepHost:
    """All state of steps belongs to this object's event loop, so the same code serves every kind of handler.

    A `def` handler in a process or in a test has no loop to pass. The host then starts one in a thread when needed.
    """

    def __init__(
        self, connection: Connection, loop: asyncio.AbstractEventLoop | None, cache: RecordCache | None = None
    ) -> None:
        self.connection = replace(connection, tries=1)
        self.cache = cache or RecordCache()
        self.chunks = Batcher(self._append_output)
        self.on_interrupt: Callable[[FetchBatchJob], None] = lambda _: None
        """Called when the steps have decided a job's outcome and have told its handler to stop."""
        self._updates = Batcher(self._write_steps)
        self._loop = loop
        self._closed = asyncio.Event()
        self._flushes: list[Callable[[], object]] = []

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
        """Sends a job's update, and retries while the server is unavailable or full. Raises `CorvoError`."""
        tries = count()
        while True:
            try:
                return await self._updates.send(update, len(update.steps))
            except CorvoError as error:
                # A full queue may need this job's worker slot to drain, so the job must not wait here.
                if error.reason == "QUEUE_FULL" or not (is_temporary(error) or isinstance(error, OutOfSpaceError)):
                    raise
                await asyncio.sleep(Backoff().wait(next(tries), error.retry_after))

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
        await self.connection.features.require(self.connection, {"steps"})
        request = step_pb2.WriteStepsRequest(updates=updates)
        return (await self.connection.call(request, step_pb2.WriteStepsResponse)).results

    async def _append_output(self, chunks: list[output_pb2.OutputChunk]) -> Sequence[output_pb2.OutputChunkResult]:
        await self.connection.features.require(self.connection, {"output"})
        request = output_pb2.AppendOutputRequest(chunks=chunks)
        return (await self.connection.call(request, output_pb2.AppendOutputResponse)).results
