"""Questions about a job's step records, and the cache that lets a resumed job read only what has changed."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable

from corvo.v1 import step_pb2 as pb

from .._client.step_records import Records

_CACHE_BYTES_MAX = 64 * 1024 * 1024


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
