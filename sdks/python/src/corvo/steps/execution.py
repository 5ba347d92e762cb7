"""One run of a handler from the top. It replays recorded steps, records new ones, and decides when the handler stops.

When a step fails or the job has to wait, the execution reaches a verdict, which replaces whatever the handler returns.
From then on no step starts. The step functions that are running may finish, and then the handler is interrupted.
Everything here runs on the host's event loop, while step functions run on their caller's task or thread.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import count, zip_longest
from typing import TYPE_CHECKING, Literal, NoReturn

from corvo.v1 import step_pb2 as pb
from corvo.v1.worker_pb2 import FetchBatchJob, UsageReport

from ..connection import fill
from ..errors import CorvoError, Interrupted, JobCancelledError
from ..failures import described
from ..outcome import Continue, Discard, Done, Failed, Hold, Outcome, Release, Retry, Snooze, Suspend
from ..threads import post
from .branches import Branches, Caller, Obstacle
from .host import Rejection, StepHost
from .journal import Journal
from .output import Output
from .records import Records, failure_among, is_finished, is_withdrawn
from .replay import CHANGED_LIST, UNDECIDED_PATCH, Replay, change_in, match_children
from .rollback import ROLLBACK, Rollback, Undo
from .scheduler import BRANCH_WAIT_MAX_S, Misfit, Scheduler

if TYPE_CHECKING:
    from ..delivery import LeaseState
    from .step_run import StepRun

_WATCH_S = 3.0
"""How often a handler's process, which sees no heartbeats, looks for a cancellation while a function is running."""
_LAST_CALL_S = 1.0
"""How long abandoned tasks get to reach an undo step, or to end, after their calls have failed."""
_ABANDONED = (
    "belongs to a branch that gather or a TaskGroup has stopped after an error in another branch. Some work may not "
    "have been undone. Wait for all branches with asyncio.gather(..., return_exceptions=True)."
)
_REPLAY_OVER = (
    "The job's undos cannot run, because its handler did not start or did not return when it was interrupted."
)

Cancels = Literal["always", "on_timeout", "never"]
"""Whether cancelling a call also cancels its steps. `on_timeout` spares the loser of a race between steps."""


def step_error(reason: str, name: str, problem: object, *, is_final: bool = False) -> Outcome:
    """Returns the outcome for a step that cannot be used. Unless it `is_final`, a deploy can still save the job."""
    message = f'{reason}: step "{name}" {problem}'
    return Discard(message) if is_final else Failed(CorvoError(message, reason=reason, code="aborted"))


@dataclass(slots=True)
class _Function:
    """A function that is running or about to run. `write` has the fields that all writes of its step share."""

    step: StepRun
    write: pb.StepWrite
    caller: Caller
    timer: asyncio.TimerHandle | None = None

    def write_of(self, write: pb.StepWrite) -> pb.StepWrite:
        """Adds the shared fields to a write, and returns it."""
        write.MergeFrom(self.write)
        return write


class Execution:
    """The steps and output of one delivery of a job.

    Attributes:
        verdict: The attempt's outcome, once the steps have decided it.
        rollback: The job's rollback, if it is rolling back.
        interrupted: Is set when the handler has been told to stop.
    """

    def __init__(
        self,
        host: StepHost,
        job: FetchBatchJob,
        lease: LeaseState,
        branches: Branches,
        cancel_handler: Callable[[], None],
        output: Output | None = None,
    ) -> None:
        self._host, self._job, self._lease, self._cancel_handler = host, job, lease, cancel_handler
        self._branches, self.loop = branches, host.loop
        self._joins = branches.joins
        self.output = output or Output(host, job)
        self.rollback: Rollback | None = None
        self._replay_over: Outcome | None = None
        """The verdict that ends the replay of a rollback. It only counts if the undos do not follow."""
        self.replay = Replay(has_records=bool(job.steps_cursor))
        self._journal = Journal(host, job, self.output, self)
        self._scheduler = Scheduler(self, self._journal, branches, self.loop)
        self._order = self._scheduler.order
        self.verdict: Outcome | None = None
        self._stopping = Release()
        """The verdict if a stopping worker has refused to start a function."""
        self._chosen: Outcome | None = None
        """The outcome of a function, if it has replaced the verdict of a shutdown."""
        self.interrupted = asyncio.Event()
        self._idle = asyncio.Event()
        self._is_finishing = self._is_aborted = self._has_stuck_function = False
        self._used: set[str] = set()
        self._loaded_version = 0
        self._functions: dict[str, _Function] = {}
        self._unreported: set[str] = set()
        """The steps whose functions have started, and have neither a recorded outcome nor asked for a release.

        A function that the handler has cancelled is included only if it has a single attempt.
        """
        self._reserving: set[str] = set()
        self._cancelled: list[tuple[list[pb.StepWrite], bool]] = []
        """The writes for each call that the handler has cancelled, and whether no step's result has caused that."""
        self._reports = 0
        """How many unconfirmed writes must be stored before another step starts."""
        self._reported = asyncio.Event()
        self._starting = 0
        self._watch_timer: asyncio.TimerHandle | None = None
        self._interruption: asyncio.Handle | None = None
        self._interrupted_at = 0.0
        self._unwound: set[Caller] = set()
        lease.on_cursor = partial(post, self.loop, self.refresh)

    async def load(self) -> None:
        """Reads the job's records. It is called before the handler, so that no step call has to wait for them."""
        self._journal.records = self._host.cache.take(self._job.job_id)
        if self._journal.records.cursor != self._job.steps_cursor:
            await self._journal.confirm(None)
        await self._check_active()
        records = [self._record(name) for name in self._journal.records.by_name]
        if ROLLBACK in self._journal.records.by_name:
            self.rollback = self._scheduler.collecting = Rollback(self._journal.records)
            self._replay_over = Failed(_REPLAY_OVER)
            records = [one for one in records if one.created_version < self.rollback.start.created_version]
            self.output.drop_logs()
        self._loaded_version = self._journal.records.version
        self._order.load(records)
        self._scheduler.is_catching_up = True
        self.replay.load(records)
        if self.replay.is_over:
            self.output.release_logs()

    def key_of(self, name: str) -> str:
        """Returns the idempotency key of a step."""
        records = self._journal.records
        prefix = f"{self._job.job_id}/{self._job.agent.iteration or 1}"
        generation = records.generations.get(name, 0)
        return f"{prefix}.{generation}/{name}" if generation else f"{prefix}/{name}"

    def has_step(self, name: str) -> bool:
        """Whether the job has a record of a step."""
        return name in self._journal.records.by_name

    def _record(self, name: str) -> pb.StepRecord:
        return self._journal.records.get(name)

    # Functions.

    async def begin_run(
        self,
        step: StepRun,
        caller: Caller,
        max_attempts: int,
        reserve_usd: float,
        uncancellable: bool,
        undo: Undo | None,
    ) -> pb.StepRecord | None:
        """Returns a finished record, or None if the caller must run the function and then report how that went."""
        write = pb.StepWrite(name=step.name, max_attempts=max_attempts, uncancellable=uncancellable)
        if is_finished(record := await self._claim(write, caller, undo)):
            return (await self.receive([step.name], caller, "always"))[0]
        fill(write, after_version=self._order.position)  # It may be cancelled before it gets its final position.
        function = _Function(step, write, caller)
        try:
            await self._prepare([write], caller, has_undo=bool(undo))
            if self._lease.is_stopping:  # The shutdown timeout could cut the function short.
                await self.halt(self._stopping)
            is_announced = (
                bool(reserve_usd or max_attempts or uncancellable or undo or self.rollback) or self._must_announce()
            )
            self._functions[step.name] = function
            if reserve_usd:
                self._reserving.add(step.name)
            self._review()
            if is_announced:
                announcement = pb.StepWrite(
                    reserve_usd=reserve_usd, begin=not reserve_usd, undo_key=step.key if undo else ""
                )
                await self._journal.confirm(function.write_of(announcement))
        except asyncio.CancelledError:
            if step.name in self._functions and reserve_usd:
                self._journal.submit(function.write_of(pb.StepWrite(settle=UsageReport())))
            self._remove(step.name)
            self._note_cancellation([function.write_of(pb.StepWrite(cancel=True))], "always")
            raise
        if is_announced:
            record = self._record(step.name)
            is_granted = record.state == pb.STEP_STATE_OPEN and (record.reserved_usd or not reserve_usd)
            # A granted step runs even after a verdict. Otherwise two parallel steps could snooze each other forever.
            if not is_granted or self._is_aborted or self._journal.was_rejected:
                self._remove(step.name)
                return (await self.receive([step.name], caller, "always"))[0]
        self._reserving.discard(step.name)
        self._unreported.add(step.name)
        self._branches.in_steps.add(caller)
        if step._timeout:
            function.timer = self.loop.call_later(step._timeout, self._abort, function)
        if self._host.is_in_process and not self._watch_timer:
            self._watch_timer = self.loop.call_later(_WATCH_S, self._watch)
        return None

    def _must_announce(self) -> bool:
        """Whether the server has to know about a function before it runs."""
        records = self._journal.records
        is_hold_near = bool(self._reserving)  # A budget may hold the job, unless the server knows of this function.
        return not records.by_name or records.is_cancelling or self._journal.attempts_left <= 0 or is_hold_near

    async def end_run(self, step: StepRun, caller: Caller, outcome: Outcome | None) -> pb.StepRecord:
        """Reports how a function has ended, and returns its finished record. `outcome` is None for a result."""
        self._branches.in_steps.discard(caller)
        if function := self._remove(step.name):
            if step._context.is_shutting_down:
                is_cut_off = isinstance(outcome, Failed)
            else:
                is_cut_off = bool(self._lease.cancelled or self._is_aborted)
            if outcome is None or (isinstance(outcome, (Failed, Retry, Discard)) and not is_cut_off):
                self._report_outcome(function, step._report, outcome)
            else:
                if not is_cut_off:
                    self._unreported.discard(step.name)
                    self._report_cancelled_functions()
                    self._overrule_shutdown(step, outcome)
                self._stop(outcome)
                self._settle(function)
        return (await self.receive([step.name], caller, "always"))[0]

    async def cancel_run(self, step: StepRun, caller: Caller) -> None:
        """Leaves a step whose function was cancelled, and remembers it if the handler itself has done that."""
        self._branches.in_steps.discard(caller)
        if function := self._remove(step.name):
            self._settle(function)
            if isinstance(caller, asyncio.Task) and caller.cancelling():
                self._note_cancellation([function.write_of(pb.StepWrite(cancel=True))], "always")
                if not self._is_aborted and (function.write.max_attempts or self._job.max_retries) > 1:
                    self._unreported.discard(step.name)

    def _report_cancelled_functions(self) -> None:
        """Records the cancellation of functions with a single attempt, so that a release need not fail any step."""
        names = (write.name for writes, _ in self._cancelled for write in writes)
        if not self._is_halted and not self._unreported.isdisjoint(names):
            self._send_reports()

    def _overrule_shutdown(self, step: StepRun, outcome: Outcome) -> None:
        """Lets the outcome that a function has chosen replace a verdict that only releases the job for a shutdown."""
        if self.verdict is self._stopping or (isinstance(self.verdict, Failed) and step._context.is_shutting_down):
            self.verdict = self._chosen = outcome

    def _remove(self, name: str) -> _Function | None:
        function = self._functions.pop(name, None)
        self._reserving.discard(name)
        if function and function.timer:
            function.timer.cancel()
        self._review()
        return function

    def _report_outcome(self, function: _Function, run: pb.StepOutcome, outcome: Outcome | None) -> None:
        def on_recorded() -> None:
            self._unreported.discard(function.step.name)
            if not is_finished(self._record(function.step.name)):
                if isinstance(outcome, Retry) and not self._unreported:  # Only a release reports cut-off functions.
                    self._overrule_shutdown(function.step, outcome)
                self._stop(outcome)
            elif is_loser and not self._is_halted:
                self._run_again(function.step.name)

        # A replay has no function that could swallow the cancellation, so it stops this branch where it lost its race.
        is_loser = function.step._has_swallowed_cancellation and self._branches.has_tasks
        fill(run, retryable=isinstance(outcome, (Failed, Retry)))
        self._journal.submit(function.write_of(pb.StepWrite(run=run)), on_recorded if outcome or is_loser else None)

    def _settle(self, function: _Function) -> None:
        """Reports what a function without an outcome has spent."""
        if function.step._report.HasField("usage"):
            self._journal.submit(function.write_of(pb.StepWrite(settle=function.step._report.usage)))
        elif not self.verdict and (usd := self._record(function.step.name).reserved_usd):
            # The server charges an unreported reservation when the attempt ends. But a handler that has cancelled the
            # function goes on, and its next reservation must not have to wait for this one.
            self._journal.submit(function.write_of(pb.StepWrite(settle=UsageReport(cost_usd=usd))))

    def _abort(self, function: _Function) -> None:
        """Tells a function to stop, because its timeout has passed."""
        if self._functions.get(function.step.name) is not function or function.step._stop_reason:
            return
        function.step._stop("TIMED_OUT")
        function.timer = self.loop.call_later(self._host.stuck_grace, self._abandon, function)

    def _abandon(self, function: _Function) -> None:
        """Fails a function that does not stop. It blocks its caller, so only another execution can get the error."""
        step = function.step
        self._remove(step.name)
        self._has_stuck_function = True
        self._report_outcome(function, step._report, step._stopped())
        self._journal.submit(None, partial(self._run_again, step.name))

    def refresh(self, cursor: str | None = None) -> None:
        """Looks for a cancellation, unless `cursor` shows that nothing has changed."""
        if self._functions and cursor != self._journal.records.cursor:
            self._journal.submit(None)

    def _watch(self) -> None:
        is_needed = self._functions and not self._is_aborted
        self._watch_timer = self.loop.call_later(_WATCH_S, self._watch) if is_needed else None
        self.refresh()

    # Patches, waits and children.

    async def patched(self, name: str, caller: Caller) -> pb.StepRecord | None:
        """Returns the record of a patch, or None if the job has passed this point under older code."""
        write = pb.StepWrite(name=name)
        is_undecided = not (self.replay.is_over or self._record(name).name)
        record = await self._claim(write, caller, is_patch=is_undecided)
        if is_undecided:
            write.MergeFrom(pb.StepWrite(after_version=self._order.position, run=pb.StepOutcome(result_json="false")))
            if not self.rollback:
                self.replay.patches.append(write)
            return None
        if record.result_json == "false":  # It took no place in the order when it was first returned.
            return None
        if not record.name:
            await self._prepare([write], caller)
            fill(write.run, result_json="true")
            self._journal.submit(write)
        return (await self.receive([name], caller, "never"))[0]

    async def open(
        self,
        writes: Sequence[pb.StepWrite],
        caller: Caller,
        undos: Sequence[Undo] = (),
        *,
        is_start: bool = False,
        misfit: Misfit | None = None,
    ) -> list[pb.StepRecord]:
        """Starts the waits or child jobs that are not recorded yet, and returns the records when it is their turn."""
        if caller in self._joins.spared and any(one.wait.signals or one.wait.question for one in writes):
            self._joins.stop(caller, writes[0].name)  # Its failed group could otherwise wait for ever.
        recorded = self._journal.records.by_name
        new = [write for write in writes if write.name not in recorded]
        for write, undo in sorted(zip_longest(writes, undos), key=lambda pair: pair[0].name not in recorded):
            await self._claim(write, caller, undo)
            if undo:
                fill(write, undo_key=self.key_of(write.name))
        if new:
            await self._prepare(new, caller, has_undo=any(undos))
        for at, write in enumerate(new):
            self._journal.submit(write, further=len(new) - at - 1)
        names = [write.name for write in writes]
        return await self.receive(names, caller, "never" if is_start else "always", is_start=is_start, misfit=misfit)

    async def open_list(
        self, name: str, writes: Sequence[pb.StepWrite], caller: Caller, undos: Sequence[Undo]
    ) -> list[pb.StepRecord]:
        """Gives each child of `call_all` the step that has its payload, and continues like `open`."""
        recorded = {}
        for index in count():
            record = self._record(f"{name}/{index}")
            if record.kind == pb.STEP_KIND_CALL and record.name not in self._used:
                recorded[index] = record.fingerprint
            elif index >= len(writes):
                break
        indexes = match_children([write.call.fingerprint for write in writes], recorded)
        if indexes is None:
            await self.fail_call(caller, step_error("STEP_CHANGED", name, CHANGED_LIST))
        for index in recorded.keys() - indexes:  # The list has lost these payloads, so no branch will reach them.
            self._reach(f"{name}/{index}")
        for write, index in zip(writes, indexes, strict=True):
            fill(write, name=f"{name}/{index}")
        return await self.open(writes, caller, undos)

    async def receive(
        self,
        names: Sequence[str],
        caller: Caller,
        cancels: Cancels,
        *,
        is_start: bool = False,
        misfit: Misfit | None = None,
    ) -> list[pb.StepRecord]:
        """Waits until these steps have finished and it is their turn, and returns their records."""
        if member := self._joins.members.get(caller):
            member.records = names
        await self._check_active()
        if names:
            try:
                await self._scheduler.receive(names, caller, is_start=is_start, misfit=misfit)
            except asyncio.CancelledError:
                if self._is_halted or is_start or not (self._failure_of(names) and self._joins.spare(caller)):
                    self._note_cancellation([pb.StepWrite(name=name, cancel=True) for name in names], cancels)
                    raise
                if member and member.is_cancelled:  # Its group waits for it, so the error can wait for its turn.
                    member.task.uncancel()
                    return await self.receive(names, caller, cancels)
            await self._check_active()
        return [self._record(name) for name in names]

    def _failure_of(self, names: Sequence[str]) -> pb.StepRecord | None:
        """Returns the error that a call is going to raise, if its steps have finished."""
        records = [self._record(name) for name in names]
        if (rollback := self._scheduler.collecting) and any(map(rollback.hides, records)):
            return None
        return failure_among(records) if all(is_finished(one) and not is_withdrawn(one) for one in records) else None

    # Starting a step.

    async def _claim(
        self, write: pb.StepWrite, caller: Caller, undo: Undo | None = None, *, is_patch: bool = False
    ) -> pb.StepRecord:
        """Marks a name as used, and returns its stored record, which is empty for a new step."""
        await self._check_active()
        self._scheduler.on_call(caller)
        if (name := write.name) in self._used:
            remedy = "Give each step its own name, for example by adding the loop's index."
            await self.fail_call(
                caller, step_error("DUPLICATE_STEP", name, f"is used twice in this job. {remedy}", is_final=True)
            )
        if undo and (problem := undo.closure.problem()):
            await self.fail_call(caller, step_error("UNDO_VARIABLE_CHANGED", name, problem))
        self._used.add(name)
        record = self._record(name)
        if record.name:
            if change := change_in(record, write):
                await self.fail_call(caller, step_error("STEP_CHANGED", name, change))
            self._reach(name)
            if undo and self.rollback:
                self.rollback.undos[name] = undo
            if undo and not record.undo_key and (is_finished(record) or record.kind == pb.STEP_KIND_CALL):
                self._report(pb.StepWrite(name=name, undo_key=self.key_of(name)))
        elif not is_patch:
            if self.replay.patches:
                await self.fail_call(caller, step_error("STEP_CHANGED", self.replay.patches[0].name, UNDECIDED_PATCH))
            self.output.write_logs()
        fill(write, inserted=record.inserted if record.name else not self.replay.is_over)
        return record

    def _reach(self, name: str) -> None:
        self._order.reach(name)
        if not self.replay.is_over:
            self.replay.reach(name)
            self.output.drop_logs()
            if self.replay.is_over:
                self.output.release_logs()
            while self.replay.patches:
                self._report(self.replay.patches.pop(0))

    async def _prepare(self, writes: Iterable[pb.StepWrite], caller: Caller, *, has_undo: bool = False) -> None:
        """Waits until new steps may start, and gives them the handler's position."""
        await self._wait_if_collecting(caller)
        await self._scheduler.park(caller)
        self._starting += 1
        try:
            if self._order.unhandled:  # A failure may be about to cancel this branch, which then has not handled it.
                await self._scheduler.let_branches_run(caller)
            await self._await_reports()
            for write in writes:
                fill(write, after_version=self._order.position)
            await self._scheduler.catch_up(caller, has_undo=has_undo)
            await self._await_reports()
        finally:
            self._starting -= 1
            self._review()
        await self._check_active()
        if caller in self._joins.abandoned:
            await self._prepare(writes, caller, has_undo=has_undo)

    async def _await_reports(self) -> None:
        """Waits until the server knows which failures the handler has received and which steps it has cancelled."""
        if not self._is_halted:
            self._send_reports()
        while self._reports:
            await self._reported.wait()

    def _note_cancellation(self, writes: list[pb.StepWrite], cancels: Cancels) -> None:
        """Keeps the writes until the handler goes on, as a `TaskGroup` also cancels for an error that is retried."""
        is_timeout = not self._scheduler.is_reacting
        if cancels == "always" or (cancels == "on_timeout" and is_timeout):
            writes = [write for write in writes if not is_withdrawn(self._record(write.name))]
            if writes and not self._is_halted:
                self._cancelled.append((writes, is_timeout))

    def _send_reports(self) -> None:
        for name, position in self._order.unhandled.items():
            self._report(pb.StepWrite(name=name, handled=True, after_version=position), partial(self._on_handled, name))
        self._order.unhandled.clear()
        for writes, is_timeout in self._cancelled:
            for write in writes:
                is_last = is_timeout and write is writes[-1]
                self._report(write, partial(self._check_timeout, [one.name for one in writes]) if is_last else None)
        self._cancelled.clear()

    def _report(self, write: pb.StepWrite, then: Callable[[], None] | None = None) -> None:
        def confirm() -> None:
            if then:
                then()
            self._reports -= 1
            if not self._reports:
                self._reported.set()

        self._reports += 1
        self._reported.clear()
        self._journal.submit(write, confirm)

    def _on_handled(self, name: str) -> None:
        self._order.position = max(self._order.position, self._record(name).handled_version)

    def _check_timeout(self, names: list[str]) -> None:
        """Starts over if a step has finished just before its timeout, because a replay would get its result in time."""
        records = [self._record(name) for name in names]
        if not any(map(is_withdrawn, records)) and max(one.finished_version for one in records) > self._loaded_version:
            self._run_again(names[0])

    def _run_again(self, finished_step: str) -> None:
        self._stop(Suspend([finished_step], 1, self._journal.records.cursor))

    # The replay of a rollback.

    async def _wait_if_collecting(self, caller: Caller) -> None:
        """Keeps the caller waiting until it is interrupted, because the replay never gets this record's outcome."""
        if self._scheduler.collecting:
            await self.receive([ROLLBACK], caller, "never")

    async def hand_over(self) -> Execution:
        """Interrupts what is left of the handler, and returns the execution that runs the undos."""
        self._is_finishing = True
        self._review()
        await self.interrupted.wait()
        if self.verdict not in (None, self._replay_over):
            raise Interrupted
        self._journal.close()
        following = Execution(self._host, self._job, self._lease, Branches(), self._cancel_handler, self.output)
        following.rollback, following.replay = self.rollback, Replay(has_records=False)
        following._journal.records = self._journal.records
        return following

    def _give_up_if_stuck(self) -> None:
        if not self._is_finishing:
            self._host.on_interrupt(self._job, 0)

    # What the journal and the scheduler ask and report.

    @property
    def has_running_steps(self) -> bool:
        return len(self._functions) > len(self._reserving)

    @property
    def is_idle(self) -> bool:
        return not (self._functions or self._journal.is_busy or self._starting)

    @property
    def is_between_steps(self) -> bool:
        """Whether no function has been left without an outcome, and no other can start."""
        return self._is_halted and not self._unreported

    @property
    def is_adding_step(self) -> bool:
        is_writing = self._journal.is_busy and not self.replay.is_over
        return is_writing or any(one.write.inserted for one in self._functions.values())

    @property
    def may_be_suspended(self) -> bool:
        """Whether the server has suspended the job, or may be doing so. A new delivery can overtake that response."""
        return not self.verdict.steps if isinstance(self.verdict, Suspend) else bool(self._reports and not self.verdict)

    def on_change(self, records: Iterable[pb.StepRecord]) -> None:
        self._unreported.difference_update(one.name for one in records if is_finished(one))
        self._scheduler.on_change(records)
        self._review()

    def on_result(self, result: pb.StepUpdateResult, writes: list[pb.StepWrite]) -> None:
        if result.action == pb.STEP_ACTION_LEASE_LOST:
            self._lose_lease(result.stop_reason)
        elif result.action == pb.STEP_ACTION_SUSPENDED:
            self.verdict = Suspend([], 0, "")
            self._lose_lease()
        elif result.action == pb.STEP_ACTION_SNOOZE:
            name = next((write.name for write in writes if write.reserve_usd), None)
            subject = f'step "{name}"' if name else "the job"
            self._stop(Snooze(result.retry_after_ms / 1000, reason=f"{subject} is waiting for a budget"))

    def on_rejection(self, name: str, rejection: Rejection) -> None:
        error = rejection.error
        if rejection.action == pb.STEP_ACTION_LEASE_LOST:
            self._lose_lease()
        elif rejection.action == pb.STEP_ACTION_SNOOZE:
            self._stop(Snooze(rejection.retry_after, reason=f'step "{name}" has to wait: {error}'))
        else:
            is_final = rejection.action != pb.STEP_ACTION_FAIL
            self._stop(step_error(error.reason, name, f"was rejected: {error}", is_final=is_final))

    def suspend(self, names: list[str], count: int) -> None:
        if self._replay_over:
            self._stop(self._replay_over)
        elif self._cancelled:
            self._send_reports()  # Their confirmation leads to another review.
        else:
            self._stop(Suspend(names, count, self._journal.records.cursor))

    def refuse_suspension(self, name: str, obstacle: Obstacle) -> None:
        if obstacle.timeout_at is None:
            cause = f"another branch has been busy outside of steps for {BRANCH_WAIT_MAX_S:g} seconds"
            remedy = "Move that work into a step, or finish or cancel its task before you wait."
        else:
            cause = f"an asyncio timeout of more than {BRANCH_WAIT_MAX_S:g} seconds would not survive that"
            remedy = "Use the step's own timeout argument, or job.first with a timeout."
        problem = f"has to wait, but the job cannot be suspended, because {cause} ({obstacle.place}). {remedy}"
        self._stop(self._replay_over or step_error("CANNOT_SUSPEND", name, problem))

    def refuse_added_step(self, name: str) -> None:
        problem = "is new and has not completed, so its branch could lose a race that it had won."
        remedy = "Put it behind job.patched, and restore any steps that you have removed or renamed."
        self._stop(step_error("STEP_CHANGED", name, f"{problem} {remedy}"))

    # Stopping the handler.

    @property
    def _is_halted(self) -> bool:
        return bool(self.verdict or self._is_finishing or self._lease.cancelled)

    async def _check_active(self) -> None:
        """Returns only if the handler may continue."""
        if self._lease.cancelled or self._lease.acknowledged:
            await self.halt(Failed(JobCancelledError(self._lease.cancelled or "LEASE_LOST")), abort=True)
        if self.verdict or self._is_finishing:
            await self.halt(None)

    async def fail_call(self, caller: Caller, verdict: Outcome) -> NoReturn:
        """Halts the execution. In the replay of a rollback, the other branches may still reach their undos."""
        if self.rollback:
            self.rollback.obstacle = self.rollback.obstacle or str(verdict)
        await self._wait_if_collecting(caller)
        await self.halt(verdict)

    async def halt(self, verdict: Outcome | None, *, abort: bool = False) -> NoReturn:
        """Sets the verdict if there is none, and interrupts the caller. `abort` does not let running steps finish."""
        self._stop(verdict, abort=abort)
        await asyncio.sleep(0)  # A handler that catches the interruption in a loop must not block the event loop.
        await self.interrupted.wait()
        raise Interrupted

    def _stop(self, verdict: Outcome | None, *, abort: bool = False) -> None:
        self.verdict = self.verdict or verdict
        self._is_aborted |= abort
        self._review()

    def _lose_lease(self, stop_reason: str = "") -> None:
        self._stop(Failed(self._lease.report_loss(stop_reason)), abort=True)

    def cancel(self, reason: str) -> None:
        """Interrupts the step calls in progress. During a shutdown, finished functions are still recorded."""
        is_in_step = self._scheduler.has_calls or not self.is_idle
        self._stop(Failed(JobCancelledError(reason)) if is_in_step else None, abort=True)
        if reason != "SHUTDOWN":
            self._journal.close()
            self._review()

    def _review(self) -> None:
        """Schedules what happens next. Call it after every change."""
        is_idle = not (self._functions or self._journal.is_busy)
        (self._idle.set if is_idle else self._idle.clear)()
        if not (self.verdict or self._is_finishing):
            self._scheduler.review()
            return
        self._scheduler.stop()
        if self._interruption:
            self._interruption.cancel()
        if (is_idle or self._is_aborted) and not self.interrupted.is_set():
            self._interruption = self.loop.call_soon(self._interrupt)

    def _interrupt(self) -> None:
        self._unwound, self._interrupted_at = set(self._branches.in_steps), time.monotonic()
        self._cancel_handler()
        self.interrupted.set()
        if self.verdict and self.verdict is self._replay_over:  # The undos may take longer than the grace period.
            self.loop.call_later(self._host.stuck_grace, self._give_up_if_stuck)
        elif self.verdict and not self._is_finishing:
            self._host.on_interrupt(self._job, 0 if self._has_stuck_function else self._host.stuck_grace)
        self._scheduler.wake_all()

    def note_refusal(self, caller: Caller) -> None:
        """Has the job woken if a branch has reached a step that the suspension knew nothing about."""
        suspension = self.verdict
        if isinstance(suspension, Suspend) and caller not in self._unwound and not suspension.late_ms:
            suspension.late_ms = 1 + round((time.monotonic() - self._interrupted_at) * 1000)
            if suspension.is_reported:
                self._host.report_late(self._job, suspension.late_ms)

    # After the handler.

    async def finish(self, outcome: Outcome) -> Outcome:
        """Waits for the steps that the handler has left running, sends the output, and returns the final outcome."""
        is_final = not (self._is_halted or self._lease.acknowledged or isinstance(outcome, (Snooze, Release)))
        self._is_finishing = True
        if is_final and (self._joins.abandoned or self._joins.unfinished):
            outcome = await self._end_abandoned(outcome)
        if self._is_aborted:
            self._cancel_functions()
        self._review()
        while not self._idle.is_set():
            await self._idle.wait()
        if self.replay.patches and not (self.verdict or self._lease.cancelled or isinstance(outcome, Failed)):
            outcome = step_error("STEP_CHANGED", self.replay.patches[0].name, UNDECIDED_PATCH)
        if isinstance(outcome, (Done, Continue)):
            outcome = self.verdict or outcome
        outcome = self._chosen or outcome  # A function can outlast its handler.
        if self._lease.is_ours:
            self.output.end(has_returned=isinstance(outcome, (Done, Continue, Hold)))
            await self.output.flush()
        self._journal.close()
        if self._journal.records.cursor and not isinstance(outcome, (Done, Continue)):
            self._host.cache.put(self._job.job_id, self._journal.records)
        self._journal.records = Records()
        return outcome

    async def _end_abandoned(self, outcome: Outcome) -> Outcome:
        """Fails the calls of abandoned tasks, and then the job if an undo may be missing."""
        joins, tasks, suspects = self._joins, [], []
        for task, calls in joins.abandoned.items():
            member, has_gone_on = joins.members[task], calls < joins.calls
            if member.step and (joins.has_error or has_gone_on) and not task.done():
                tasks.append(task)
                if member.may_be_undoing or (has_gone_on and self._is_at_work(task, member.records)):
                    suspects.append(member.step)
        joins.is_ending = bool(tasks)
        self._review()
        await self.interrupted.wait()
        if tasks:
            await asyncio.wait(tasks, timeout=_LAST_CALL_S)
        step = next(iter([*joins.unfinished.values(), *suspects]), None)
        if not step or self.verdict or self._lease.cancelled:
            return outcome
        cause = f" The handler's error was: {described(outcome)[0]}" if isinstance(outcome, (Failed, Discard)) else ""
        outcome = step_error("BRANCH_ABANDONED", step, _ABANDONED + cause, is_final=True)
        if name := next((one for one in (step, f"after-{step[:60]}") if not self._record(one).name), None):
            run = pb.StepOutcome(error=described(outcome)[0], error_reason="BRANCH_ABANDONED")
            await self._journal.confirm(pb.StepWrite(name=name, inserted=True, uncancellable=True, run=run))
        return outcome

    def _is_at_work(self, task: Caller, names: Sequence[str]) -> bool:
        """Whether a task is running a function, or has yet to get the result of a function or a child."""
        if task not in self._branches.in_steps or self._failure_of(names):
            return False
        if not names:
            return any(one.caller is task and not self._record(name).undo_key for name, one in self._functions.items())
        records = [self._record(name) for name in names]
        if records[0].undo_key:
            return False
        if records[0].kind == pb.STEP_KIND_CALL and not all(map(is_finished, records)):
            # The server makes a cancelled job wait for its children, which a retry may have sent back to their undo.
            return not any(self._record(name).error_reason == "JOB_CANCELLED" for name in self._used)
        return records[0].kind in (pb.STEP_KIND_RUN, pb.STEP_KIND_CALL)

    def failure_if_abandoned(self, caller: Caller) -> pb.StepRecord | None:
        """Returns the failure that an abandoned task's call raises after the handler has ended."""
        if self.verdict or not (self._joins.is_ending and caller in self._joins.abandoned):
            return None
        member = self._joins.members[caller]
        cancelled = pb.StepRecord(name=member.step, state=pb.STEP_STATE_CANCELLED, error_reason="STEP_CANCELLED")
        return self._failure_of(member.records) or cancelled

    def close(self) -> None:
        """Stops whatever is left of the execution, even if `finish` was cancelled."""
        self._is_finishing = self._is_aborted = True
        self._lease.on_cursor = lambda _: None
        self._journal.close()
        self._cancel_functions()
        self._review()

    def _cancel_functions(self) -> None:
        for function in self._functions.values():
            if isinstance(task := function.caller, asyncio.Task) and not task.cancelling():
                task.cancel()
