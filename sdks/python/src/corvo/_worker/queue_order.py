"""Decides in which order a worker's fetch lists its queues. The server takes jobs from the earlier queues first.

A worker with patterns or many queues sends a queue set instead, and leaves the order to the server.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Container, Iterable, Sequence
from typing import Any

from corvo.v1.worker_pb2 import FetchBatchJob, JobDefaults, LifecycleStreamRequest, QueueSet

from .._jobs.job import JobDefinition, job_defaults

_LISTED_MAX = 16
"""The most queues that a worker names in every request."""


class QueueOrder:
    """Rotates the queues, keeps them in strict order, or puts first the queue with the fewest jobs for its weight."""

    def __init__(self, order: str, jobs: Iterable[JobDefinition[Any, Any]], excluded: Container[str] = ()) -> None:
        """The jobs whose queue or pattern is in `excluded` are not fetched, even through another job's pattern."""
        self._is_strict = order == "strict"
        self._rotation: deque[str] = deque()
        self._weights: dict[str, int] = {}
        """The weights that handlers have set. Without any, the queues simply take turns."""
        self._served: dict[str, float] = {}
        """For each queue, the jobs that it has supplied, divided by its weight."""
        self._defaults: dict[str, JobDefaults] = {}
        """The options of the definitions that have any."""
        self.listed: list[str] = []
        """The first few queues, which heartbeats report. The server knows the others from the queue set."""
        self._patterns: list[JobDefinition[Any, Any]] = []
        """The definitions that have a pattern, the longest first."""
        self._set = QueueSet(strict=self._is_strict)
        self._uses_set = False
        self._set_id = ""
        for job in jobs:
            if job.queue not in excluded:
                self.add(job)
            elif job.pattern:
                self._set.selectors.add(pattern=job.queue, exclude=True)
            else:
                self._set.selectors.add(queue=job.queue, exclude=True)

    def add(self, job: JobDefinition[Any, Any]) -> None:
        """Adds a job's queue. Raises `ValueError` if it has a weight although the order is strict."""
        if job.weight:
            if self._is_strict:
                raise ValueError(
                    f'job {job.queue!r} has a weight, which order="strict" would ignore; remove one of them'
                )
            self._weights[job.queue] = job.weight
        self._set_id = ""
        if (defaults := job_defaults(job)).ByteSize():
            self._defaults[job.queue] = defaults
        if job.pattern:
            self._set.selectors.add(pattern=job.queue, weight=job.weight, job_defaults=self._defaults.get(job.queue))
            self._patterns = sorted([*self._patterns, job], key=lambda one: -len(one.queue))
        else:
            self._set.selectors.add(queue=job.queue, weight=job.weight, job_defaults=self._defaults.get(job.queue))
        if job.pattern or len(self.listed) == _LISTED_MAX:
            self._uses_set = True
            return
        self.listed.append(job.queue)
        self._rotation.append(job.queue)
        self._served[job.queue] = min(self._served.values(), default=0.0)

    def by_pattern(self, queue: str) -> JobDefinition[Any, Any]:
        """Returns the definition with the longest pattern that matches a queue."""
        return next(job for job in self._patterns if job.pattern and job.pattern.matches(queue))

    def fill(self, frame: LifecycleStreamRequest) -> None:
        """Adds the worker's queues to a fetch."""
        if not self._uses_set:
            frame.queues.extend(self.next())
            if self._defaults:
                frame.job_defaults.extend(self._defaults.get(queue, JobDefaults()) for queue in frame.queues)
        elif self._set_id:
            frame.MergeFrom(LifecycleStreamRequest(queue_set_id=self._set_id))
        else:
            frame.queue_set.CopyFrom(self._set)

    def record_set_id(self, frame: LifecycleStreamRequest, set_id: str) -> None:
        """Remembers the ID in the response to a frame, unless a job has been added since the frame was sent."""
        if not self._uses_set:
            return
        had_latest_id = self._set_id and frame.queue_set_id == self._set_id
        if had_latest_id or len(frame.queue_set.selectors) == len(self._set.selectors):
            self._set_id = set_id

    def next(self) -> list[str]:
        """Returns the queues for the next fetch."""
        if self._weights:
            return sorted(self._served, key=self._served.__getitem__)
        queues = list(self._rotation)
        if not self._is_strict:
            self._rotation.rotate(-1)
        return queues

    def count(self, jobs: Sequence[FetchBatchJob]) -> None:
        """Counts the jobs of a fetch's response."""
        if self._uses_set or not (self._weights and jobs):
            return
        # A queue that is further behind had nothing to offer, and must not save up credit for later.
        least = min(self._served[job.queue] for job in jobs)
        self._served = {queue: max(served, least) for queue, served in self._served.items()}
        for job in jobs:
            self._served[job.queue] += 1 / self._weights.get(job.queue, 1)
