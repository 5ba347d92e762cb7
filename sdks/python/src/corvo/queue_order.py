"""Decides in which order a worker's fetch lists its queues. The server takes jobs from the earlier queues first."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Sequence
from typing import Any

from corvo.v1.worker_pb2 import FetchBatchJob

from .job import JobDefinition


class QueueOrder:
    """Rotates the queues, keeps them in strict order, or puts first the queue with the fewest jobs for its weight."""

    def __init__(self, order: str, jobs: Iterable[JobDefinition[Any, Any]]) -> None:
        self._is_strict = order == "strict"
        self._rotation: deque[str] = deque()
        self._weights: dict[str, int] = {}
        """The weights that handlers have set. Without any, the queues simply take turns."""
        self._served: dict[str, float] = {}
        """For each queue, the jobs that it has supplied, divided by its weight."""
        for job in jobs:
            self.add(job)

    def add(self, job: JobDefinition[Any, Any]) -> None:
        """Adds a job's queue. Raises `ValueError` if it has a weight although the order is strict."""
        if job.weight:
            if self._is_strict:
                raise ValueError(
                    f'job {job.queue!r} has a weight, which order="strict" would ignore; remove one of them'
                )
            self._weights[job.queue] = job.weight
        self._rotation.append(job.queue)
        self._served[job.queue] = min(self._served.values(), default=0.0)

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
        if not (self._weights and jobs):
            return
        # A queue that is further behind had nothing to offer, and must not save up credit for later.
        least = min(self._served[job.queue] for job in jobs)
        self._served = {queue: max(served, least) for queue, served in self._served.items()}
        for job in jobs:
            self._served[job.queue] += 1 / self._weights.get(job.queue, 1)
