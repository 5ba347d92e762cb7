"""Decides which result the handler gets next, so that every execution sees its results in the same order.

Each result has a place, which is normally the version at which its step finished. This file only compares records.
`scheduler` decides when the handler is ready for the next result.
"""

from __future__ import annotations

import asyncio
import math
from collections import OrderedDict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from heapq import heappop, heappush
from itertools import count

from corvo.v1 import step_pb2 as pb

from .records import failure_among, is_withdrawn


@dataclass(slots=True, eq=False)
class Result:
    """What one step call returns or raises.

    Attributes:
        taken: Is done once the caller has been woken, or has been cancelled.
        place: Its place in the order.
        version: The position that the handler has after the delivery.
        after_version: The position at which its step started.
        failure: The record whose error the caller raises, if any.
    """

    taken: asyncio.Future[None]
    place: float
    version: int
    after_version: int
    failure: pb.StepRecord | None = None


_Queue = list[tuple[float, int, int, Result]]


class Order:
    """The results that the handler is waiting for, and whose steps have finished.

    Attributes:
        position: The highest version that the handler has received.
        unhandled: The failures that the handler has received and the server does not know about, each with the
            position at which it was received.
    """

    def __init__(self) -> None:
        self.position = 0
        self.unhandled: dict[str, int] = {}
        self._ahead: OrderedDict[str, tuple[int, int]] = OrderedDict()
        """The `after_version` and `finished_version` of the records that the handler has yet to reach, by the first."""
        self._ordered: _Queue = []
        self._inserted: _Queue = []
        self._failures: _Queue = []
        self._withdrawn: _Queue = []
        self._numbers = count()

    def load(self, records: Iterable[pb.StepRecord]) -> None:
        """Takes the records of earlier executions."""
        for record in sorted(records, key=lambda one: one.after_version):
            if record.error_reason != "BRANCH_ABANDONED":  # No execution has reached it at that position.
                self._ahead[record.name] = (record.after_version, record.finished_version)

    def reach(self, name: str) -> None:
        """Notes that the handler has called a step."""
        self._ahead.pop(name, None)

    @property
    def has_unreached(self) -> bool:
        """Whether the handler is still expected to call a recorded step."""
        return bool(self._ahead)

    @property
    def may_overtake(self) -> bool:
        """Whether an inserted result is next, although the handler has yet to reach a recorded step."""
        ordered, inserted = _first(self._ordered), _first(self._inserted)
        return bool(inserted and self._ahead and not self._precedes(ordered, inserted))

    def _precedes(self, ordered: Result | None, inserted: Result | None) -> bool:
        return bool(ordered and not (inserted and inserted.place < ordered.place) and not self._must_wait(ordered))

    def add(self, taken: asyncio.Future[None], records: Sequence[pb.StepRecord]) -> None:
        """Adds the result of a call whose steps have all finished."""
        last = max(records, key=lambda one: one.finished_version)
        failure = failure_among(records)
        result = Result(taken, last.finished_version, last.finished_version, last.after_version, failure)
        queue = self._inserted if last.inserted else self._ordered
        if any(map(is_withdrawn, records)):
            queue, result.version, result.failure = self._withdrawn, 0, None
        elif failure and failure.handled_version:
            result.place, result.version = failure.received_version + 0.5, failure.handled_version
        elif failure:
            queue, result.place = self._failures, math.inf
        heappush(queue, (result.place, result.version, next(self._numbers), result))

    def add_start(self, taken: asyncio.Future[None], record: pb.StepRecord) -> None:
        """Adds the result of `job.start`, which returns as soon as its record exists."""
        result = Result(taken, record.created_version, record.created_version, record.after_version)
        queue = self._inserted if record.inserted else self._ordered
        heappush(queue, (result.place, result.version, next(self._numbers), result))

    def deliver(self, *, is_idle: bool) -> bool:
        """Wakes the caller whose turn it is, if there is one. `is_idle` says that no function or write is under way."""
        ordered, inserted, failure = _first(self._ordered), _first(self._inserted), _first(self._failures)
        if ordered and self._precedes(ordered, inserted):
            result = ordered
        elif inserted:
            result = inserted
        elif failure and is_idle and not ordered and not self._must_wait(failure):
            result = failure
        else:
            return False
        if result.failure and not result.failure.handled_version:
            self.unhandled[result.failure.name] = self.position
        self.position = max(self.position, result.version)
        result.taken.set_result(None)
        return True

    def held(self) -> Result | None:
        """Returns the next result if it is waiting for a slower branch of the handler."""
        result = _first(self._ordered) or _first(self._failures)
        return result if result and self._must_wait(result) else None

    def blockers(self, result: Result, open_steps: Iterable[pb.StepRecord]) -> list[pb.StepRecord]:
        """Returns the inserted waits and calls that may keep a branch from winning a race against this result again."""
        starts = [start for start, end in self._ahead.values() if not 0 < end <= result.after_version]
        may_have_lost = any(result.after_version < start < result.place for start in starts)
        if not may_have_lost or (result.failure and result.failure.error_reason == "JOB_CANCELLED"):
            return []
        failed = [one.failure for *_, one in self._failures if one.failure and not (one is result or one.taken.done())]
        return [one for one in (*open_steps, *failed) if one.inserted and one.kind != pb.STEP_KIND_RUN]

    def give_up(self, result: Result) -> None:
        """Stops waiting for the steps that started before this result, because the code seems to have lost them."""
        while self._ahead and next(iter(self._ahead.values()))[0] < result.place:
            self._ahead.popitem(last=False)

    def withdrawn(self) -> Result | None:
        """Returns a call that an earlier execution has cancelled, and that this one has not cancelled yet."""
        return _first(self._withdrawn)

    def _must_wait(self, result: Result) -> bool:
        while self._ahead:
            after_version, finished_version = next(iter(self._ahead.values()))
            if after_version >= result.place:
                return False
            if not 0 < finished_version <= result.after_version:
                return True
            self._ahead.popitem(last=False)  # The handler has passed this step, so it was removed from the code.
        return False


def _first(queue: _Queue) -> Result | None:
    while queue and queue[0][-1].taken.done():
        heappop(queue)
    return queue[0][-1] if queue else None
