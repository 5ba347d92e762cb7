"""Sends one running job's updates to the server, and keeps a copy of its step records up to date."""

import asyncio
from collections import deque
from collections.abc import Callable, Sequence
from itertools import count
from typing import NamedTuple

from corvo.v1 import step_pb2 as pb
from corvo.v1.worker_pb2 import FetchBatchJob

from .._client.step_records import Records
from .._core.errors import CorvoError, is_temporary
from .._core.retry import Backoff
from .._jobs.lease import LeaseState
from .batcher import take_batch
from .host import Rejection, StepHost
from .output import Output
from .spans import Spans

_CHARGES_MAX = 100
"""The server rejects an update that charges more steps than this, if their job has many ancestors."""
_STEPS_MAX = 500
"""The server applies an update in one piece, and its other callers wait meanwhile."""


class _Part(NamedTuple):
    message: pb.StepFinish | pb.StepStart
    size: int
    parts: int = 1


class Journal:
    """The records of one lease. Its methods raise `Rejection`.

    Attributes:
        finishes: The outcomes of functions that the server has not confirmed, in order.
        is_current: The worker's cache had the records with which the job was fetched.
    """

    def __init__(
        self,
        host: StepHost,
        job: FetchBatchJob,
        lease: LeaseState,
        output: Output,
        on_record: Callable[[pb.StepRecord], None],
        spans: Spans | None,
    ) -> None:
        self._host, self._job, self._lease, self._output, self._on_record = host, job, lease, output, on_record
        self.records = host.cache.take(job.job_id) if job.steps_cursor else Records()
        self.is_current = self.records.cursor == job.steps_cursor
        self.finishes: list[pb.StepFinish] = []
        self._has_costs, self._spans = False, spans

    async def write(self, starts: Sequence[pb.StepStart], suspend: pb.Suspension | None) -> tuple[int, list[str]]:
        """Sends `finishes` and the starts, and returns the server's action and the functions to run."""
        if any(one.fingerprint_fields for one in starts) and not await self._host.supports("fingerprint_fields"):
            for one in starts:
                one.ClearField("fingerprint_fields")
        messages: list[pb.StepFinish | pb.StepStart] = [*self.finishes, *starts]
        left = deque(_Part(one, one.ByteSize()) for one in messages)
        self._has_costs |= any(one.HasField("usage") for one in self.finishes) or any(one.reserve_usd for one in starts)
        run: list[str] = []
        while True:
            parts = take_batch(left, _CHARGES_MAX if self._has_costs else _STEPS_MAX) if left else []
            batch = [part.message for part in parts]
            finish = [one for one in batch if isinstance(one, pb.StepFinish)]
            start = [one for one in batch if isinstance(one, pb.StepStart)]
            further = sum(part.message.name not in self.records.by_name for part in left)
            update = pb.StepUpdate(finish=finish, start=start, further_steps=further, suspend=None if left else suspend)
            result = await self._update(update)
            del self.finishes[: len(finish)]
            run += result.run
            if result.action or not left:
                return result.action, run
            if run or any(record.finished_version for record in result.steps):
                suspend = None

    async def park(self, mistake: str) -> None:
        """Parks the job, and saves the queued outcomes unless they are the reason."""
        finishes, self.finishes = self.finishes, []
        try:
            await self._update(pb.StepUpdate(finish=finishes, park=mistake))
        except Rejection:
            if not finishes:
                raise
            await self._update(pb.StepUpdate(park=mistake))

    def close(self, *, may_resume: bool) -> None:
        """Leaves the records to the job's next execution on this worker."""
        records, self.records = self.records, Records()
        if may_resume and records.cursor:
            self._host.cache.put(self._job.job_id, records)

    async def _update(self, update: pb.StepUpdate) -> pb.StepUpdateResult:
        await self._output.flush()
        if self._spans and self._spans.new_traceparent and await self._host.supports("step_traces"):
            update.MergeFrom(pb.StepUpdate(traceparent=self._spans.new_traceparent))
        update.MergeFrom(pb.StepUpdate(job_id=self._job.job_id, fence=self._job.fence, cursor=self.records.cursor))
        self._lease.is_leaving = ends_lease(update)
        result = None
        try:
            result = await self._host.update(update)
        finally:
            self._lease.is_leaving = result is not None and ends_lease(update, result)
        if update.park:
            return result
        self.records.apply(result)
        self._pass_on(result.steps, result)
        if result.has_more and not result.action:
            await self._read(result)
            # A read may come from a node that is behind, whereas an update always reflects every earlier write.
            result.MergeFrom(pb.StepUpdateResult(action=(await self._update(pb.StepUpdate())).action))
        return result

    def _pass_on(self, records: Sequence[pb.StepRecord], reply: pb.StepUpdateResult) -> None:
        for record in records:
            self._on_record(record)
            if self._spans:
                self._spans.take_record(record, reply)

    async def _read(self, reply: pb.StepUpdateResult) -> None:
        tries = count()
        while True:
            try:
                page = await self.records.read_page(self._host.connection, self._job.job_id)
            except CorvoError as error:
                if not is_temporary(error):
                    raise Rejection.of_request(error) from None
                await asyncio.sleep(Backoff().wait(next(tries), error.retry_after))
                continue
            self._pass_on(page.steps, reply)
            if not page.has_more:
                return


def ends_lease(update: pb.StepUpdate, result: pb.StepUpdateResult | None = None) -> bool:
    """Whether an update has ended its lease on purpose. Without its result, whether it may do so."""
    return bool(update.park) or (result.action == pb.STEP_ACTION_SUSPENDED if result else update.HasField("suspend"))
