"""Compares the handler's step calls with their records, and knows whether the handler is still repeating old steps."""

from __future__ import annotations

import hashlib
import json
from collections import defaultdict, deque
from collections.abc import Iterable, Sequence

from corvo.v1 import step_pb2 as pb
from corvo.v1.worker_pb2 import EnqueueRequest

from .._core.conversions import enum_word
from .._core.payload import parsed
from .records import is_withdrawn

_RENAME = "Give the new step another name, or restore the earlier code."
_VARY = "Build payloads from the job's payload or from earlier steps, or pass payload_may_vary=True."
CHANGED_LIST = f"has a new payload in place of a recorded one. {_VARY}"
UNDECIDED_PATCH = (
    "cannot tell whether the job had passed it, because no recorded step directly follows it. If you have added a "
    "step after it, put that step behind patched() too. If you have removed steps, restore them until such jobs have "
    "finished."
)


class Replay:
    """How far an execution has come in the records of earlier ones.

    Attributes:
        is_over: True once the handler has reached the newest record.
        patches: The patches that have returned False, which is stored when the handler next reaches a record.
    """

    def __init__(self, *, has_records: bool) -> None:
        self.is_over = not has_records
        self.patches: list[pb.StepWrite] = []
        self._last = ""

    def load(self, records: Iterable[pb.StepRecord]) -> None:
        """Takes the records of earlier executions."""
        # A cancellation can be recorded long after the handler has passed its step.
        passed = (one for one in records if not (one.inserted or (one.kind == pb.STEP_KIND_RUN and is_withdrawn(one))))
        last = max(passed, key=lambda one: one.created_version, default=None)
        self._last, self.is_over = (last.name, False) if last else ("", True)

    def reach(self, name: str) -> None:
        """Notes that the handler has called a recorded step."""
        self.is_over = self.is_over or name == self._last


def fingerprint(job: EnqueueRequest) -> str:
    """Identifies the queue and payload of a child job."""
    payload = json.dumps(parsed(job.payload_json, {}), sort_keys=True, separators=(",", ":"), ensure_ascii=False)
    return hashlib.sha256(f"{job.queue}\n{payload}".encode()).hexdigest()[:16]


def change_in(record: pb.StepRecord, write: pb.StepWrite) -> str | None:
    """Returns how a step call differs from its record, or None if it matches."""
    wait, kind = write.wait, pb.STEP_KIND_RUN
    if write.HasField("wait"):
        kind = pb.STEP_KIND_QUESTION if wait.question else pb.STEP_KIND_WAIT
    elif write.HasField("call"):
        kind = pb.STEP_KIND_CALL
    if record.kind != kind:
        old, new = (enum_word(pb.StepKind, "STEP_KIND_", one) for one in (record.kind, kind))
        return f"was recorded as a {old} step, but is now a {new} step. {_RENAME}"
    if kind == pb.STEP_KIND_RUN:
        return None
    if record.question != wait.question:
        return "was recorded with another question. Values in a question must come from the payload or an earlier step."
    for what, before, now in (("signals", record.signals, wait.signals), ("children", record.steps, wait.steps)):
        if set(before) != set(now):
            return f"was recorded with the {what} {sorted(before)}, but now waits for {sorted(now)}. {_RENAME}"
    if record.fingerprint and write.call.fingerprint and record.fingerprint != write.call.fingerprint:
        return f"was recorded with another queue or payload. {_VARY}"
    return None


def match_children(fingerprints: Sequence[str], recorded: dict[int, str]) -> list[int] | None:
    """Returns the index of each payload's step, or None if a new payload has replaced a recorded one."""
    free: defaultdict[str, deque[int]] = defaultdict(deque)
    for index, one in recorded.items():
        free[one].append(index)
    indexes = [free[one].popleft() if one and free[one] else -1 for one in fingerprints]
    unmatched = recorded.keys() - indexes
    for at, one in enumerate(fingerprints):  # Without a fingerprint on either side, only the index can match.
        if indexes[at] < 0 and at in unmatched and not (one and recorded[at]):
            indexes[at] = at
            unmatched.remove(at)
    if unmatched and -1 in indexes:
        return None
    new = (index for index in range(len(fingerprints) + len(recorded)) if index not in recorded)
    return [next(new) if index < 0 else index for index in indexes]
