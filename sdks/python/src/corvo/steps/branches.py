"""Follows the tasks of one handler, to know when they have come to rest and whether the job can be suspended.

A task factory runs each task that the handler creates through a `Branch`. Threads cannot be followed. Tasks that a
step's function creates are part of that step, and are not followed either.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Coroutine, Generator, Iterable
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from . import stacks
from .joins import Joins

Caller = asyncio.Task[Any] | int | None
"""The task or the ID of the thread that calls a step."""
current_branches: ContextVar[Branches | None] = ContextVar("corvo_branches", default=None)
_TURNS_AFTER_RUN = 2
"""A task that another task has created or woken runs within this many turns of the event loop."""
_TURNS_AFTER_END = 8
"""A task's result takes one more turn for each `gather` or `shield` that it passes without meeting another task."""


@dataclass(frozen=True, slots=True)
class Obstacle:
    """A branch whose progress would be lost if the job were suspended.

    Attributes:
        place: The line at which the branch is waiting.
        timeout_at: When the branch's asyncio timeout expires, by `time.monotonic`. None means that it is busy.
    """

    place: str
    timeout_at: float | None = None


class Branches:
    """The tasks of one handler.

    Attributes:
        package: The top-level package of the handler, whose code never counts as a library's.
        in_steps: The callers that are waiting for a step's result or are running its function.
        has_tasks: True once the handler has created a task.
        has_threads: True once a step was called by a thread or task that cannot be followed.
        unrest: For how many more turns of the event loop the handler may continue without a new result.
    """

    def __init__(self, package: str = "") -> None:
        self.package = package
        self.by_task: dict[Caller, Branch] = {}
        self.in_steps: set[Caller] = set()
        self.has_tasks = self.has_threads = False
        self.unrest = 0
        self.joins = Joins()
        self._busy: tuple[asyncio.Future[Any], Obstacle] | None = None
        """The future that a busy branch was last seen waiting for, which saves looking at all branches again."""

    def stir(self, turns: int = _TURNS_AFTER_RUN) -> None:
        """Notes that something has happened which may let a branch continue."""
        self.unrest = max(self.unrest, turns)

    def on_task_end(self, task: object) -> None:
        """Gives a task's result the time to reach the task that is waiting for it."""
        self.stir(_TURNS_AFTER_END)
        self.joins.remove(task)

    def on_failure(self, task: Caller) -> None:
        """Notes what becomes of the siblings of a task that is ending with an exception."""
        self.joins.remove(task)
        for join in stacks.failing_with(task):
            if isinstance(join, asyncio.TaskGroup):
                self.joins.note_failed_group(join._tasks)
            else:
                self.abandon(join)

    def abandon(self, gather: object) -> None:
        """Abandons the unfinished tasks of a failed `gather`, and those that they are waiting for."""
        tasks = (one for one in stacks.left_by(gather) if one in self.joins.members and one not in self.joins.abandoned)
        if left := self._with_awaited(tasks):
            self.joins.abandon(left)

    def reclaim(self) -> None:
        """Lets the abandoned tasks go on that another task is waiting for. The handler must be at rest."""
        for task in self._with_awaited(self.by_task.keys() - self.joins.abandoned.keys()):
            self.joins.abandoned.pop(task, None)

    def _with_awaited(self, tasks: Iterable[Caller]) -> set[Caller]:
        found = set(tasks)
        left = list(found)
        for task in left:
            if (branch := self.by_task.get(task)) and task not in self.in_steps:
                more = set(stacks.joined_by(stacks.chain_of(branch.work), branch.awaited) or ()) - found
                found |= more
                left.extend(more)
        return found

    def obstacle(self) -> Obstacle | None:
        """Returns a branch that is busy outside of steps, or else the branch whose asyncio timeout expires first."""
        if self._busy and not self._busy[0].done():
            return self._busy[1]
        chains = {task: stacks.chain_of(branch.work) for task, branch in reversed(self.by_task.items())}
        # Libraries start tasks in the background, which matter only if the handler is waiting for them.
        tasks = [task for task, chain in chains.items() if stacks.application_line(chain, self.package)]
        seen, blocked = set(tasks), {}
        for task in tasks:
            if task in self.in_steps:
                continue
            joined = stacks.joined_by(chains[task], self.by_task[task].awaited)
            if joined is None:
                return Obstacle(self._place(chains[task]))
            if senders := stacks.senders_to(chains[task], chains):
                joined = senders
            elif primitive := stacks.primitive_of(chains[task]):
                blocked[task] = primitive
                continue
            if outside := [one for one in joined if one not in chains and one not in self.in_steps]:
                obstacle = Obstacle(self._place(chains[task]))
                self._busy = (outside[0], obstacle) if type(outside[0]) is asyncio.Future else None
                return obstacle
            more = [one for one in chains.keys() & joined if one not in seen]
            tasks.extend(more)
            seen.update(more)
        if blocked:  # A lock, event or queue that no other branch has is released by something outside of the handler.
            known = {id(one) for task in tasks if task not in blocked for one in stacks.held_by(chains[task])}
            if task := next((task for task, primitive in blocked.items() if id(primitive) not in known), None):
                return Obstacle(self._place(chains[task]))
        timeouts = [(when, task) for task in tasks for when in stacks.timeouts_of(chains[task])]
        if not timeouts:
            return None
        when, task = min(timeouts, key=lambda one: one[0])
        return Obstacle(self._place(chains[task]), when - asyncio.get_running_loop().time() + time.monotonic())

    def _place(self, chain: stacks.Chain) -> str:
        return stacks.application_line(chain, self.package) or "a library's code"


class Branch:
    """Runs a coroutine of the handler, and notes when it runs and which future it is waiting for."""

    def __init__(self, branches: Branches, work: Coroutine[Any, Any, Any]) -> None:
        self._branches, self.work = branches, work
        self.awaited: object = None

    def __await__(self) -> Generator[Any, Any, Any]:
        branches, task = self._branches, asyncio.current_task()
        branches.by_task[task] = self
        resume: Any = self.work.send
        value = None
        try:
            while True:
                was_in_step = task in branches.in_steps
                try:
                    self.awaited = resume(value)
                except StopIteration as stop:
                    return stop.value
                except Exception:
                    branches.on_failure(task)
                    raise
                if branches.joins.has_error and branches.has_tasks and task not in branches.in_steps:
                    branches.joins.note_failed_group(stacks.cancelled_by_body(stacks.chain_of(self.work)))
                if not (was_in_step and task in branches.in_steps):
                    branches.stir()
                try:
                    resume, value = self.work.send, (yield self.awaited)
                except BaseException as error:  # noqa: BLE001 - it belongs to the coroutine
                    resume, value = self.work.throw, error
                    if isinstance(error, Exception):  # The failure may have come from a future that is not followed.
                        branches.abandon(self.awaited)
        finally:
            value = None
            branches.stir()
            del branches.by_task[task]
