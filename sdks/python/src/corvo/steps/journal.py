"""Keeps one running job's step records in sync with the server, with at most one request in flight.

Requests run in a task of their own, so a result is still recorded if the code that was waiting for it is cancelled.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Iterable
from contextvars import Context
from dataclasses import dataclass
from itertools import count

from corvo.v1 import step_pb2 as pb
from corvo.v1.worker_pb2 import FetchBatchJob

from ..errors import CorvoError, JobCancelledError, is_lease_lost, is_temporary
from ..retry import Backoff
from .batcher import take_batch
from .host import StepHost
from .output import Output
from .records import Records

Confirmation = asyncio.Future[CorvoError | None]
"""Resolves to None when `records` reflects the request, or else to the request's error."""


@dataclass(slots=True)
class _Request:
    write: pb.StepWrite | None
    size: int
    confirmation: Confirmation
    parts: int = 1


class Journal:
    """The records of one lease.

    Attributes:
        attempts_left: How many more attempts the job has if this attempt fails.
        retry_after: How many seconds to snooze after the latest reservation that was not granted.
    """

    def __init__(
        self, host: StepHost, job: FetchBatchJob, output: Output, on_change: Callable[[Iterable[pb.StepRecord]], None]
    ) -> None:
        """`on_change` is called with changed records, and with none when `is_busy` changes."""
        self._host, self._job_id, self._fence = host, job.job_id, job.fence
        self._output, self._on_change = output, on_change
        self.records = Records()
        self.attempts_left = job.max_retries - (job.attempt - job.attempts_before)
        self.retry_after = 1.0
        self._queue: deque[_Request] = deque()
        self._batch: list[_Request] = []
        self._sender: asyncio.Task[None] | None = None
        self._is_closed = False

    @property
    def is_busy(self) -> bool:
        """Whether a request is unconfirmed."""
        return self._sender is not None

    def submit(self, write: pb.StepWrite | None) -> Confirmation:
        """Writes a step. With None, it only reads the records that have changed."""
        request = _Request(write, write.ByteSize() if write else 0, self._host.loop.create_future())
        self._queue.append(request)
        if self._is_closed:
            self.close()
        elif not self._sender:
            self._sender = asyncio.create_task(self._drain(), context=Context())
            self._on_change(())
        return request.confirmation

    def close(self) -> None:
        """Fails all unconfirmed and later requests, because the job no longer belongs to this execution."""
        self._is_closed = True
        if self._sender:
            self._sender.cancel()
        _confirm([*self._batch, *self._queue], JobCancelledError("LEASE_LOST"))
        self._sender, self._batch = None, []
        self._queue.clear()

    async def _drain(self) -> None:
        while self._queue:
            self._batch = take_batch(self._queue)
            await self._send(self._batch)
        self._sender, self._batch = None, []
        self._on_change(())

    async def _send(self, batch: list[_Request]) -> None:
        writes = [request.write for request in batch if request.write]
        try:
            await self._write(writes)
        except CorvoError as error:
            if len(writes) <= 1 or is_lease_lost(error):
                _confirm(batch, error)
            else:
                await self._isolate(batch)
        else:
            _confirm(batch, None)

    async def _isolate(self, batch: list[_Request]) -> None:
        """Resends a rejected update step by step, to find the step at fault and to save the others' results."""
        error = None
        for request in batch:
            if request.write and not (error and request.write.HasField("call")):
                try:
                    await self._write([request.write])
                    _confirm([request], None)
                except CorvoError as rejection:
                    error = rejection
            _confirm([request], error)

    async def _write(self, writes: list[pb.StepWrite]) -> None:
        await self._output.flush()
        update = pb.StepUpdate(job_id=self._job_id, fence=self._fence, steps=writes, cursor=self.records.cursor)
        result = await self._host.update(update)
        if result.state != "active":  # A budget has stopped the job.
            raise JobCancelledError("LEASE_LOST")
        self.attempts_left = result.attempts_left
        self.retry_after = result.retry_after_ms / 1000 or self.retry_after
        self.records.apply(result)
        self._on_change(result.steps)
        if result.has_more:
            await self._read()
            # A read may come from a node that is behind, whereas an update always reflects every earlier write.
            await self._write([])

    async def _read(self) -> None:
        tries = count()
        while True:
            try:
                page = await self.records.read_page(self._host.connection, self._job_id)
            except CorvoError as error:
                if not is_temporary(error):
                    raise
                await asyncio.sleep(Backoff().wait(next(tries), error.retry_after))
                continue
            self._on_change(page.steps)
            if not page.has_more:
                return


def _confirm(requests: Iterable[_Request], error: CorvoError | None) -> None:
    for request in requests:
        if not request.confirmation.done():
            request.confirmation.set_result(error)
