"""Knows which tasks a failed `asyncio.gather` has abandoned, and which ones a failed `TaskGroup` has cancelled.

Such a task must not do new work while the handler undoes the old, and its own undo must not be skipped silently. See
"Abandoned branches" in conformance/sdks/STEPS.md.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, NoReturn

from .._core.errors import JobCancelled, StepFailed


@dataclass(slots=True, eq=False)
class Member:
    """One task of a handler. `step` and `has_error` include the tasks that it has created.

    Attributes:
        parent: The task that has created it.
        step: The name of its latest step call.
        records: The names of the records that its own latest call is waiting for.
        has_error: It has received a step's error.
        may_be_undoing: It has received that error itself, or has called a step since.
        is_cancelled: Its `TaskGroup` has failed.
    """

    task: Any
    parent: Member | None
    step: str = ""
    records: Sequence[str] = ()
    has_error: bool = False
    may_be_undoing: bool = False
    is_cancelled: bool = False


class Joins:
    """The tasks of one handler, as members of its joins.

    Attributes:
        calls: How many steps the handler has called outside of abandoned tasks.
        has_error: True once any task has received a step's error.
        abandoned: The tasks that nobody is waiting for any more, each with the value that `calls` had at that time.
        spared: The cancelled tasks that get their step's error in place of the cancellation.
        unfinished: The tasks whose undo may be missing, each with the step at which it was stopped.
        is_ending: True once the handler has ended, if the calls of abandoned tasks then have to fail.
    """

    def __init__(self) -> None:
        self.members: dict[Any, Member] = {}
        self.calls = 0
        self.has_error = self.is_ending = False
        self.abandoned: dict[Any, int] = {}
        self.spared: set[Any] = set()
        self.unfinished: dict[Any, str] = {}

    def add(self, task: object, creator: object) -> None:
        """Notes a new task."""
        self.members[task] = Member(task, self.members.get(creator))
        if creator in self.abandoned:
            self.abandoned[task] = self.abandoned[creator]

    def remove(self, task: object) -> None:
        """Forgets a task that has ended."""
        self.members.pop(task, None)
        self.abandoned.pop(task, None)
        self.spared.discard(task)

    def _lineage(self, task: object) -> Iterator[Member]:
        member = self.members.get(task)
        while member:
            yield member
            member = member.parent

    def note_error(self, task: object) -> None:
        """Notes that a step call raises an error."""
        self.has_error = True
        for member in self._lineage(task):
            member.has_error = True
            member.may_be_undoing |= member.task is task

    def admit(self, task: object, name: str, handling: BaseException | None) -> None:
        """Notes a step call in the `except` or `finally` block for `handling`, or cancels it if it must not go on."""
        self.calls += task not in self.abandoned
        for member in self._lineage(task):
            member.step, member.may_be_undoing = name, member.has_error
            if member.task is task:
                member.records = ()
            if self.is_ending and member.has_error and member.task in self.abandoned:
                self.stop(task, name)
            is_undo = member.task is task and member.is_cancelled and isinstance(handling, (StepFailed, JobCancelled))
            if member.task in self.spared and not (is_undo or isinstance(handling, asyncio.CancelledError)):
                self.stop(task, name)

    def stop(self, task: object, name: str) -> NoReturn:
        """Cancels a step call that may have been part of an undo."""
        self.unfinished.setdefault(task, name)
        self.spared.discard(task)
        self.abandoned.pop(task, None)
        raise asyncio.CancelledError

    def abandon(self, tasks: set[Any]) -> None:
        """Abandons these tasks, and those that they have created."""
        for task in self.members:
            if any(member.task in tasks for member in self._lineage(task)):
                self.abandoned.setdefault(task, self.calls)

    def note_failed_group(self, tasks: Iterable[Any]) -> None:
        """Takes the tasks that a `TaskGroup` cancels because of an error."""
        for task in tasks:
            if (member := self.members.get(task)) and not (member.is_cancelled or task.done() or self.is_ending):
                member.is_cancelled = True
                if member.may_be_undoing:
                    self.unfinished[task] = member.step

    def spare(self, task: object) -> bool:
        """Returns whether a cancelled call whose step has failed raises that error, because its group has failed."""
        member = next((one for one in self._lineage(task) if one.is_cancelled), None)
        if not member or task in self.spared:
            return False
        self.spared.update(one for one in (task, member.task) if one in self.members)
        self.unfinished.pop(task, None)
        return True

    def unblock(self) -> None:
        """Call this if nothing else can go on. The handler then needs its spared tasks to end, or else the others."""
        if not self.spared:
            self.abandoned.clear()
        while self.spared:
            task = self.spared.pop()
            self.unfinished.setdefault(task, self.members[task].step)
            task.cancel()
