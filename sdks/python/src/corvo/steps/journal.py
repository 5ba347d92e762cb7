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
from typing import Protocol

from corvo.v1 import step_pb2 as pb
from corvo.v1.worker_pb2 import FetchBatchJob

from .._client.step_records import Records
from .._core.errors import CorvoError, is_temporary
from .._core.retry import Backoff
from .batcher import take_batch
from .host import Rejection, StepHost
from .output import Output


class Listener(Protocol):
    """What the journal needs from its execution."""

    @property
    def has_running_steps(self) -> bool:
        """Whether a function is running, or may start without a reservation."""

    def on_change(self, records: Iterable[pb.StepRecord]) -> None:
        """Takes changed records. It is called with none when `is_busy` changes."""

    def on_result(self, result: pb.StepUpdateResult, writes: list[pb.StepWrite]) -> None:
        """Takes the response to an update that was accepted."""

    def on_rejection(self, name: str, rejection: Rejection) -> None:
        """Halts the execution, because a write of this step was rejected. A read has no name."""


@dataclass(slots=True)
class _Request:
    write: pb.StepWrite | None
    size: int
    then: Callable[[], None] | None
    further_steps: int
    parts: int = 1


class Journal:
    """The records of one lease.

    Attributes:
        attempts_left: How many more attempts the job has if this attempt fails.
        was_rejected: True after a rejected write. From then on, only the outcomes and costs of functions are sent.
    """

    def __init__(self, host: StepHost, job: FetchBatchJob, output: Output, listener: Listener) -> None:
        self._host, self._job_id, self._fence = host, job.job_id, job.fence
        self._output, self._listener = output, listener
        self.records = Records()
        self.attempts_left = job.max_retries - (job.attempt - job.attempts_before)
        self._queue: deque[_Request] = deque()
        self._batch: deque[_Request] = deque()
        self._sender: asyncio.Task[None] | None = None
        self._is_closed = self.was_rejected = False

    @property
    def is_busy(self) -> bool:
        """Whether a request is unconfirmed."""
        return self._sender is not None

    def submit(self, write: pb.StepWrite | None, then: Callable[[], None] | None = None, further: int = 0) -> None:
        """Writes a step. With None, it only reads the records that have changed.

        Args:
            then: Is called when `records` reflects the write, or else after the execution has halted.
            further: How many more new steps of the same call will follow.
        """
        self._queue.append(_Request(write, write.ByteSize() if write else 0, then, further))
        if self._is_closed:
            self.close()
        elif not self._sender:
            self._sender = asyncio.create_task(self._drain(), context=Context())
            self._listener.on_change(())

    async def confirm(self, write: pb.StepWrite | None) -> None:
        """Submits a write, and waits until `submit` would call `then`."""
        confirmed = asyncio.Event()
        self.submit(write, confirmed.set)
        await confirmed.wait()

    def close(self) -> None:
        """Drops all unconfirmed and later requests, because the job no longer belongs to this execution."""
        self._is_closed = True
        if self._sender:
            self._sender.cancel()
        self._sender = None
        _conclude(self._batch)
        _conclude(self._queue)

    async def _drain(self) -> None:
        while self._queue:
            self._batch = deque(take_batch(self._queue))
            if not await self._send(list(self._batch)):
                # The rejection is about the whole update. This finds the step at fault, and saves the others' results.
                for request in list(self._batch):
                    await self._send([request])
            _conclude(self._batch)
        self._sender = None
        self._listener.on_change(())

    async def _send(self, batch: list[_Request]) -> bool:
        """Returns False if several writes were rejected together."""
        writes = [one.write for one in batch if one.write and not (self.was_rejected and _starts_step(one.write))]
        if self.was_rejected and not writes:
            return True
        try:
            await self._write(writes, batch[-1].further_steps)
        except Rejection as rejection:
            if len(writes) > 1 and rejection.action != pb.STEP_ACTION_LEASE_LOST:
                return False
            write = writes[0] if writes else pb.StepWrite()
            if rejection.action == pb.STEP_ACTION_FAIL_STEP and write.run.result_json:
                write.run.MergeFrom(pb.StepOutcome(error=f"TOO_LARGE: {rejection.error}", error_reason="TOO_LARGE"))
                write.run.ClearField("result_json")
                return await self._send(batch)
            self.was_rejected = True
            self._listener.on_rejection(write.name, rejection)
            if write.run.HasField("usage"):  # The function has spent this anyway.
                self.submit(pb.StepWrite(name=write.name, after_version=write.after_version, settle=write.run.usage))
        return True

    async def _write(self, writes: list[pb.StepWrite], further_steps: int = 0) -> None:
        await self._output.flush()
        has_more_outcomes = any(one.write and one.write.HasField("run") for one in self._queue)
        update = pb.StepUpdate(
            job_id=self._job_id,
            fence=self._fence,
            steps=writes,
            cursor=self.records.cursor,
            has_running_steps=has_more_outcomes or self._listener.has_running_steps,
            further_steps=further_steps,
        )
        result = await self._host.update(update)
        if result.state == "active":
            self.attempts_left = result.attempts_left
            self.records.linger_ms, self.records.is_cancelling = result.linger_ms, result.cancelling
            self.records.apply(result)
            self._listener.on_change(result.steps)
        self._listener.on_result(result, writes)
        if result.has_more and result.state == "active":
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
                    raise Rejection.of_request(error) from None
                await asyncio.sleep(Backoff().wait(next(tries), error.retry_after))
                continue
            self._listener.on_change(page.steps)
            if not page.has_more:
                return


def _starts_step(write: pb.StepWrite) -> bool:
    return not (write.HasField("run") or write.HasField("settle"))


def _conclude(requests: deque[_Request]) -> None:
    while requests:
        if then := requests.popleft().then:
            then()
