"""Gives the handler one result at a time, and decides what happens when there is none to give.

After every change, the scheduler lets the handler run until it has come to rest. It then delivers the result that
`order` names. Without one, it waits for the branches that can still do something, and otherwise suspends the job.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from heapq import heappop, heappush
from typing import Protocol

from corvo.v1 import step_pb2 as pb

from .branches import Branches, Caller, Obstacle
from .journal import Journal
from .order import Order, Result
from .records import is_finished
from .rollback import Rollback

BRANCH_WAIT_MAX_S = 30.0
"""How long a job stays on its worker for a branch that is busy outside of steps, or for an asyncio timeout."""
_OVERDUE_S = 1.0
"""How long a replay waits for the handler to reach or cancel a step as an earlier execution did."""
_THREAD_TURN_S = 0.02
"""How long a thread that has received a result gets to make its next step call."""
_THREAD_GRACE_S = 0.05
"""How long a handler with several threads must make no step call before it is suspended."""
_MISSING_UNDO_S = 5.0
"""The same for the replay of a rollback, while it lacks an undo."""
_TURNS_MAX = 1_000
"""A branch that never rests must not keep the others from getting their results."""
_POLL_AT_DEADLINE_S, _POLL_FIRST_S, _POLL_MAX_S = 0.025, 0.1, 5.0

Misfit = Callable[[pb.StepRecord], str | None]
"""Returns why the signal in a finished record does not fit the handler's type, or None if it fits."""


class Steps(Protocol):
    """What the scheduler needs from its execution."""

    @property
    def is_idle(self) -> bool:
        """Whether no step is starting, no function is running and no write is in flight."""

    @property
    def is_adding_step(self) -> bool:
        """Whether a step that has started during the replay is running or being recorded."""

    def suspend(self, names: list[str], count: int) -> None:
        """Suspends the job until `count` of these steps have finished."""

    def refuse_suspension(self, name: str, obstacle: Obstacle) -> None:
        """Fails the attempt, because the job cannot be suspended to wait for this step."""

    def refuse_added_step(self, name: str) -> None:
        """Fails the attempt, because this new step could change the winner of a race."""


@dataclass(slots=True, eq=False)
class _Call:
    """A step call that continues when all of its steps have finished. A start continues when its step is recorded."""

    names: Sequence[str]
    open_steps: set[str]
    taken: asyncio.Future[None]
    caller: Caller
    is_start: bool
    misfit: Misfit | None
    is_abandoned: bool = False


class Scheduler:
    """The step calls of one execution that are waiting for their results.

    Attributes:
        is_catching_up: True while the handler may still receive results that earlier executions have received.
        collecting: The rollback for which this execution collects the undos, if any.
        is_reacting: True from a delivery until the handler has come to rest.
    """

    def __init__(self, steps: Steps, journal: Journal, branches: Branches, loop: asyncio.AbstractEventLoop) -> None:
        self._steps, self._journal, self._branches, self._loop = steps, journal, branches, loop
        self.order = Order()
        self.is_reacting = self._is_stopped = self._has_looked_once = False
        self.is_catching_up = False
        self.collecting: Rollback | None = None
        self._starts: list[asyncio.Future[None]] = []
        self._calls: dict[asyncio.Future[None], _Call] = {}
        self._parked: dict[Caller, asyncio.Future[None]] = {}
        self._open: dict[str, list[_Call]] = {}
        self._turn: asyncio.Handle | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._stalled_at: float | None = None
        self._overtaking_at: float | None = None
        self._has_waited_in_vain = False
        self._thread_turn: tuple[Caller, float] = (None, 0)
        """The thread that has received the latest result, and when its time to make another call is up."""
        self._poll_timer: asyncio.TimerHandle | None = None
        self._poll_delay = _POLL_FIRST_S
        self._deadlines: list[float] = []

    @property
    def has_calls(self) -> bool:
        """Whether the handler is waiting for a result."""
        return bool(self._calls)

    async def receive(
        self, names: Sequence[str], caller: Caller, *, is_start: bool = False, misfit: Misfit | None = None
    ) -> None:
        """Returns when it is the turn of these steps' result, or when the scheduler has been stopped."""
        await self.park(caller)
        if self._is_stopped:
            return
        call = _Call(names, set(names), self._loop.create_future(), caller, is_start, misfit)
        self._calls[call.taken] = call
        self._branches.in_steps.add(caller)
        try:
            for name in names:
                if not self._advance(call, self._journal.records.get(name)):
                    self._open.setdefault(name, []).append(call)
            self.on_call(caller)
            if call.open_steps or self._branches.has_tasks or self._branches.has_threads or not self._deliver():
                self.review()
            await call.taken
        finally:
            del self._calls[call.taken]
            self._branches.in_steps.discard(caller)
            self._branches.stir()
            for name in call.open_steps:
                self._open[name].remove(call)
                if not self._open[name]:
                    del self._open[name]
            if self._branches.has_threads:
                self._thread_turn = (caller, time.monotonic() + _THREAD_TURN_S)
            self._stalled_at = None
            self.review()
        if call.is_abandoned:
            await self.receive(names, caller, is_start=is_start, misfit=misfit)

    async def park(self, caller: Caller) -> None:
        """Waits for as long as a task is abandoned, or until the scheduler has been stopped."""
        if caller not in self._branches.joins.abandoned or self._is_stopped:
            return
        self._parked[caller] = self._loop.create_future()
        self._branches.in_steps.add(caller)
        self.review()
        try:
            await self._parked[caller]
        finally:
            del self._parked[caller]
            self._branches.in_steps.discard(caller)

    def _update_parked(self) -> bool:
        """Takes the calls of abandoned tasks out of the order, and puts others back. Returns True after a change."""
        abandoned = self._branches.joins.abandoned
        if not (abandoned or self._parked):
            return False
        self._branches.reclaim()
        moved = [turn for caller, turn in self._parked.items() if caller not in abandoned]
        for call in self._calls.values():
            if call.caller in abandoned and not call.taken.done():
                call.is_abandoned = True
                moved.append(call.taken)
        _wake(moved)
        return bool(moved)

    async def catch_up(self, caller: Caller, *, has_undo: bool) -> None:
        """Lets the other branches replay their results before a step starts, which may already have lost a race.

        A step with an undo also lets them react to a new result. If that result cancels the step's branch, the replay
        of a rollback may cancel it earlier, and would then never reach the undo.
        """
        if self.is_catching_up or (has_undo and self.is_reacting):
            await self.let_branches_run(caller)

    async def let_branches_run(self, caller: Caller) -> None:
        """Returns when the other branches have come to rest."""
        if not (self._branches.has_tasks or self._branches.has_threads) or self._is_stopped:
            return
        self._starts.append(turn := self._loop.create_future())
        self._branches.in_steps.add(caller)
        self.review()
        try:
            await turn
        finally:
            self._branches.in_steps.discard(caller)

    def on_call(self, caller: Caller) -> None:
        """Notes that a branch has reached its next step."""
        self._stalled_at = None
        if self._thread_turn[0] == caller:
            self._thread_turn = (None, 0)

    def on_change(self, records: Iterable[pb.StepRecord]) -> None:
        """Takes the records that the server has changed."""
        for record in records:
            if calls := [call for call in self._open.pop(record.name, ()) if not self._advance(call, record)]:
                self._open[record.name] = calls

    def _advance(self, call: _Call, record: pb.StepRecord) -> bool:
        """Returns False if the call has to go on waiting for this step."""
        if call.is_start and record.child_job_id:
            call.open_steps.clear()
            self.order.add_start(call.taken, record)
            return True
        if self.collecting and self.collecting.hides(record):
            return False
        if not is_finished(record):
            if record.kind not in (pb.STEP_KIND_UNSPECIFIED, pb.STEP_KIND_RUN):
                self._poll_early(record)
            return False
        if call.misfit and record.trigger == pb.WAIT_TRIGGER_SIGNAL and (problem := call.misfit(record)):
            skip = pb.StepWrite(name=record.name, after_version=record.finished_version, skip_signal=problem)
            if not self.collecting:
                self._journal.submit(skip)
            return False
        call.open_steps.remove(record.name)
        if not call.open_steps:
            records = [record] if len(call.names) == 1 else [self._journal.records.get(name) for name in call.names]
            self.order.add(call.taken, records)
        return True

    def stop(self) -> None:
        """Delivers no more results."""
        self._is_stopped = True
        for handle in filter(None, (self._turn, self._timer, self._poll_timer)):
            handle.cancel()

    def wake_all(self) -> None:
        """Wakes every caller without a result, after `stop`."""
        _wake([*self._calls, *self._starts, *self._parked.values()])

    # Deciding what happens next.

    def review(self) -> None:
        """Decides what happens next as soon as the handler is at rest. Call it after every change."""
        if not (self._turn or self._is_stopped):
            self._turn = self._loop.call_soon(self._await_rest, _TURNS_MAX)

    def _await_rest(self, turns_left: int) -> None:
        if self._branches.has_tasks and self._branches.unrest and turns_left:
            self._branches.unrest -= 1
            self._turn = self._loop.call_soon(self._await_rest, turns_left - 1)
            return
        self._turn = None
        if self._timer:
            self._timer.cancel()
        now = time.monotonic()
        if self._update_parked():
            self._branches.stir()
            self.review()
        elif now < self._thread_turn[1]:
            self._review_in(self._thread_turn[1] - now)
        elif self._awaits_slow_branch(now):
            self._review_in(0.01)
        elif self._deliver():
            self.review()
        else:
            self.is_reacting = False
            if self._stalled_at is None:
                self._stalled_at, self._has_looked_once = now, False
            if self._starts:
                self._release_starts(now - self._stalled_at)
            else:
                self.is_catching_up &= self.order.has_unreached
                self._stall(now - self._stalled_at)
            self._poll_later()

    def _awaits_slow_branch(self, now: float) -> bool:
        """Whether an inserted result has to wait for a branch that is busy outside of steps.

        A step that runs again after a retry is inserted too, and that branch may have received its results before it.
        """
        may_wait = self._branches.has_tasks and not self._has_waited_in_vain and self.order.may_overtake
        obstacle = self._branches.obstacle() if may_wait else None
        if not obstacle or obstacle.timeout_at is not None:
            self._overtaking_at = None
            return False
        self._overtaking_at = self._overtaking_at or now + _OVERDUE_S + self._journal.records.linger_ms / 1000
        self._has_waited_in_vain = now >= self._overtaking_at
        return not self._has_waited_in_vain

    def _deliver(self) -> bool:
        if not self.order.deliver(is_idle=self._steps.is_idle):
            return False
        self.is_reacting = True
        self._branches.stir()
        return True

    def _release_starts(self, waited: float) -> None:
        """Lets the waiting steps start, unless a slow branch may still be on its way to a recorded step."""
        is_overdue = waited >= _OVERDUE_S + self._journal.records.linger_ms / 1000
        if self.order.has_unreached and not is_overdue:
            obstacle = self._branches.obstacle()
            if (obstacle and obstacle.timeout_at is None) or (self._branches.has_threads and waited < _THREAD_GRACE_S):
                self._has_looked_once = False
                self._review_in(0.01)
                return
            if self._looks_again():
                return
        self.is_catching_up = self.order.has_unreached and not is_overdue
        _wake(self._starts)
        self._starts = []
        self.review()

    def _stall(self, waited: float) -> None:
        """Acts when there has been no result to deliver for `waited` seconds."""
        held, withdrawn = self.order.held(), self.order.withdrawn()
        is_blocked = not self._open and (self._parked or self._branches.joins.spared)
        if not (held or (self._steps.is_idle and (withdrawn or self._open or is_blocked))):
            return
        if held and self._steps.is_adding_step:  # Its branch may reach the missing step afterwards.
            return
        grace = _THREAD_GRACE_S if self._branches.has_threads else 0
        least = _OVERDUE_S if held or withdrawn or is_blocked else grace
        if self._branches.has_threads and self.collecting and self.collecting.lacks_undo:
            least = _MISSING_UNDO_S
        least += self._journal.records.linger_ms / 1000
        if waited < least:
            self._review_in(least - waited)
            return
        if any(taken.done() for taken in self._calls):  # A timeout has just cancelled a call, and its branch goes on.
            return
        obstacle = self._branches.obstacle()
        if obstacle and obstacle.timeout_at is not None:
            is_in_time = max(obstacle.timeout_at - time.monotonic(), 0) + waited < least + BRANCH_WAIT_MAX_S
            should_wait = not held and (bool(withdrawn) or is_in_time)
        else:
            should_wait = bool(obstacle) and waited < least + BRANCH_WAIT_MAX_S
        if should_wait:
            self._has_looked_once = False
            self._review_in(min(max(0.01, waited / 10), 1))
        elif self._looks_again() or self._halt_for_added_step(held or withdrawn, obstacle):
            return
        elif held:
            self.order.give_up(held)
            self.review()
        elif withdrawn:
            withdrawn.taken.set_result(None)
        elif is_blocked:
            self._branches.joins.unblock()
            self._stalled_at = None
            self.review()
        else:
            self._suspend(obstacle)

    def _halt_for_added_step(self, result: Result | None, obstacle: Obstacle | None) -> bool:
        """Returns True, and halts once no step runs, if the overdue records may lie behind an added wait or call."""
        if not result or self.collecting:
            return False
        blockers = self.order.blockers(result, map(self._journal.records.get, self._open))
        if blockers and self._steps.is_idle:
            # The result may be the only limit of a wait, so we suspend only for steps that end by themselves.
            if any(not (is_finished(one) or one.signals or one.question) for one in blockers):
                self._suspend(obstacle)
            else:
                self._steps.refuse_added_step(blockers[0].name)
        return bool(blockers)

    def _suspend(self, obstacle: Obstacle | None) -> None:
        if obstacle:
            self._steps.refuse_suspension(next(iter(self._open)), obstacle)
        else:
            fewest = min(len(call.open_steps) for calls in self._open.values() for call in calls)
            self._steps.suspend(list(self._open), fewest)

    def _looks_again(self) -> bool:
        """Returns True every other time, after scheduling a second look at branches that seem to be idle.

        A future that has just finished needs a few turns to wake its branch, which looks idle until then.
        """
        self._has_looked_once = self._branches.has_tasks and not self._has_looked_once
        if self._has_looked_once:
            self._branches.stir()
            self.review()
        return self._has_looked_once

    def _review_in(self, seconds: float) -> None:
        self._timer = self._loop.call_later(seconds, self.review)

    # Looking for finished waits while another branch keeps the job on this worker.

    def _poll_early(self, record: pb.StepRecord) -> None:
        if record.HasField("deadline"):
            heappush(self._deadlines, record.deadline.ToMilliseconds() / 1000)
        if self._poll_timer:
            self._poll_timer.cancel()
        self._poll_timer, self._poll_delay = None, _POLL_FIRST_S

    def _poll_later(self) -> None:
        if self._poll_timer or self._is_stopped or self._journal.is_busy or not self._open:
            return
        now = time.time()
        while self._deadlines and self._deadlines[0] <= now:
            heappop(self._deadlines)
            self._poll_delay = _POLL_AT_DEADLINE_S
        delay = min(self._poll_delay, self._deadlines[0] - now) if self._deadlines else self._poll_delay
        self._poll_timer = self._loop.call_later(delay, self._poll)

    def _poll(self) -> None:
        self._poll_timer, self._poll_delay = None, min(_POLL_MAX_S, self._poll_delay * 2)
        if self._open:
            self._journal.submit(None)


def _wake(futures: Iterable[asyncio.Future[None]]) -> None:
    for future in futures:
        if not future.done():
            future.set_result(None)
