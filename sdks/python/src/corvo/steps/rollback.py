"""The undos of a job that is rolling back. See "Rollback" in conformance/sdks/STEPS.md.

Such a delivery has two executions. The first replays the handler only to collect the undos, and the second runs them.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from corvo.v1 import step_pb2 as pb

from .._client.step_records import Records
from .._core.payload import Codec
from .closures import Closure

ROLLBACK = "~rollback"
UNDO_SUFFIX = "~undo"


@dataclass(frozen=True, slots=True)
class Undo:
    """A declared undo, with the result type, timeout and payload of its step."""

    closure: Closure
    codec: Codec[Any]
    timeout: float | None = None
    payload: Any = None


class Rollback:
    """What the replay has collected.

    Attributes:
        start: The record with which the server has started the rollback.
        undos: The undos that the handler has reached, by the names of their steps.
        obstacle: The first error that may have kept the handler from reaching a step.
        has_started: True once the replay is over.
    """

    def __init__(self, records: Records) -> None:
        self._records, self.start = records, records.get(ROLLBACK)
        self.undos: dict[str, Undo] = {}
        self.obstacle = ""
        self.has_started = False

    def hides(self, record: pb.StepRecord) -> bool:
        """Whether the replay gets no outcome for a step, because it had not finished before the rollback."""
        return not 0 < record.finished_version < self.start.created_version

    def steps_to_undo(self) -> list[pb.StepRecord]:
        """Returns the steps whose undos have not completed, latest first."""
        get = self._records.get
        undoable = (one for one in map(get, list(self._records.by_name)) if one.undo_key)
        left = (one for one in undoable if get(one.name + UNDO_SUFFIX).state != pb.STEP_STATE_COMPLETED)
        return sorted(left, key=lambda one: -one.created_version)

    @property
    def lacks_undo(self) -> bool:
        """Whether the handler has yet to reach a step that must be undone."""
        return any(one.name not in self.undos for one in self.steps_to_undo())
