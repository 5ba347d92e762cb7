"""Tells the server from which queues a worker fetches.

Several queues and patterns are sent once, as a queue set, and later fetches send only its ID. The server decides in
which order they are served.
"""

from collections.abc import Container, Iterable
from typing import Any

from corvo.v1 import worker_pb2 as pb

from .._jobs.job import JobDefinition, job_defaults

_LISTED_MAX = 16
"""The most queues that a heartbeat names."""


class QueueSet:
    """A worker's queues and patterns."""

    def __init__(self, order: str, jobs: Iterable[JobDefinition[Any, Any]], excluded: Container[str] = ()) -> None:
        """The jobs whose queue or pattern is in `excluded` are not fetched, even through another job's pattern."""
        self.listed: list[str] = []
        """The first few queues, which heartbeats report. The server knows the others from the queue set."""
        self._patterns: list[JobDefinition[Any, Any]] = []
        """The definitions that have a pattern, the longest first."""
        self._set = pb.QueueSet(strict=order == "strict")
        self._id = ""
        for job in jobs:
            if job.queue not in excluded:
                self.add(job)
            elif job.pattern:
                self._set.selectors.add(pattern=job.queue, exclude=True)
            else:
                self._set.selectors.add(queue=job.queue, exclude=True)

    def add(self, job: JobDefinition[Any, Any]) -> None:
        """Adds a job's queue. Raises `ValueError` if it has a weight although the order is strict."""
        if job.weight and self._set.strict:
            raise ValueError(f'job {job.queue!r} has a weight, which order="strict" would ignore; remove one of them')
        self._id = ""
        given = job_defaults(job)
        defaults = given if given.ByteSize() else None
        if job.pattern:
            self._set.selectors.add(pattern=job.queue, weight=job.weight, job_defaults=defaults)
            self._patterns = sorted([*self._patterns, job], key=lambda one: -len(one.queue))
        else:
            self._set.selectors.add(queue=job.queue, weight=job.weight, job_defaults=defaults)
            if len(self.listed) < _LISTED_MAX:
                self.listed.append(job.queue)

    def by_pattern(self, queue: str) -> JobDefinition[Any, Any]:
        """Returns the definition with the longest pattern that matches a queue."""
        return next(job for job in self._patterns if job.pattern and job.pattern.matches(queue))

    def fill(self, frame: pb.LifecycleStreamRequest) -> None:
        """Adds the worker's queues to a fetch."""
        if len(self._set.selectors) == len(self.listed) == 1:
            only = self._set.selectors[0]
            frame.queues.append(only.queue)
            if only.HasField("job_defaults"):
                frame.job_defaults.append(only.job_defaults)
        elif self._id:
            frame.MergeFrom(pb.LifecycleStreamRequest(queue_set_id=self._id))
        else:
            frame.queue_set.CopyFrom(self._set)

    def record_id(self, frame: pb.LifecycleStreamRequest, set_id: str) -> None:
        """Remembers the ID in the response to a frame, unless a job has been added since the frame was sent."""
        had_latest_id = self._id and frame.queue_set_id == self._id
        if had_latest_id or len(frame.queue_set.selectors) == len(self._set.selectors):
            self._id = set_id
