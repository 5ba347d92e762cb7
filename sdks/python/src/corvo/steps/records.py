"""A worker's copy of a job's step records, and the cache that lets a resumed job read only what has changed."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable

from corvo.v1 import step_pb2 as pb

from ..connection import Connection

STEPS_MAX = 10_000
"""The number of steps that a job can have."""
_CACHE_BYTES_MAX = 64 * 1024 * 1024
_OVERHEAD_BYTES = 256
"""Roughly what Python needs for a record or a job beyond the serialized data."""


class Records:
    """The records of one job as of `cursor`.

    They are kept serialized, because a message would keep its whole response in memory, including other jobs' results.
    """

    def __init__(self) -> None:
        self.by_name: dict[str, bytes] = {}
        self.generations: dict[str, int] = {}
        """The generations of the steps' keys, for the steps whose generation is not 0."""
        self.cursor = ""
        self.version = 0
        self.linger_ms = 0
        self.is_cancelling = False
        self.size = _OVERHEAD_BYTES

    def get(self, name: str) -> pb.StepRecord:
        """Returns a step's record, or an empty message if the step has none."""
        return pb.StepRecord.FromString(self.by_name.get(name, b""))

    def apply(self, changes: pb.StepUpdateResult | pb.ListStepsResponse) -> None:
        """Takes over the records that have changed since `cursor`."""
        for record in changes.steps:
            data, earlier = record.SerializeToString(), self.by_name.get(record.name)
            self.size += len(data) + (_OVERHEAD_BYTES if earlier is None else -len(earlier))
            self.by_name[record.name] = data
        self.cursor, self.version = changes.cursor, changes.version

    async def read_page(self, connection: Connection, job_id: str) -> pb.ListStepsResponse:
        """Reads and applies the next changes. Call it again while the response has `has_more`."""
        page = await connection.call(pb.ListStepsRequest(job_id=job_id, cursor=self.cursor), pb.ListStepsResponse)
        if page.restarted:
            self.by_name, self.generations, self.size = {}, {}, _OVERHEAD_BYTES
        self.generations.update(page.generations)
        self.size += _OVERHEAD_BYTES * len(page.generations)
        self.apply(page)
        return page


def is_finished(record: pb.StepRecord) -> bool:
    """Whether the step has its final outcome."""
    return record.state not in (pb.STEP_STATE_UNSPECIFIED, pb.STEP_STATE_OPEN)


def is_withdrawn(record: pb.StepRecord) -> bool:
    """Whether the handler itself has cancelled the step."""
    return record.error_reason == "STEP_CANCELLED"


def is_failure(record: pb.StepRecord) -> bool:
    """Whether the step has finished without a result."""
    return record.state in (pb.STEP_STATE_FAILED, pb.STEP_STATE_CANCELLED)


def failure_among(records: Iterable[pb.StepRecord]) -> pb.StepRecord | None:
    """Returns the failure that a call raises. A replay may list them in another order, so a handled one comes first."""
    return min(filter(is_failure, records), key=lambda one: not one.handled_version, default=None)


class RecordCache:
    """Keeps the records of the unfinished jobs that ran most recently."""

    def __init__(self, bytes_max: int = _CACHE_BYTES_MAX) -> None:
        self._jobs: OrderedDict[str, Records] = OrderedDict()
        self._bytes_free = bytes_max

    def take(self, job_id: str) -> Records:
        """Removes and returns a job's records, so that two executions never share them. They may be out of date."""
        records = self._jobs.pop(job_id, None)
        self._bytes_free += records.size if records else 0
        return records or Records()

    def put(self, job_id: str, records: Records) -> None:
        """Stores records that the caller no longer changes."""
        self.take(job_id)
        self._jobs[job_id] = records
        self._bytes_free -= records.size
        while self._bytes_free < 0:
            self.take(next(iter(self._jobs)))
