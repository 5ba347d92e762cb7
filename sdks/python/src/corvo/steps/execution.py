"""One run of a handler from the top. It replays recorded steps, records new ones, and decides when the handler stops.

When a step fails or the job has to wait, the execution reaches a verdict, which replaces whatever the handler returns.
From then on no step starts. The step functions that are running may finish, and then the handler is interrupted.
Everything here runs on the host's event loop, while step functions run on their caller's task or thread.
"""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, NoReturn

from corvo.v1 import step_pb2 as pb
from corvo.v1.worker_pb2 import FetchBatchJob, UsageReport

from ..connection import fill
from ..conversions import enum_word
from ..errors import CorvoError, Interrupted, JobCancelledError, is_lease_lost
from ..outcome import Continue, Discard, Done, Failed, Outcome, Release, Retry, Snooze, Suspend
from .host import StepHost
from .journal import Confirmation, Journal
from .output import Output
from .records import Records, is_finished

if TYPE_CHECKING:
    from ..delivery import LeaseState

_QUIET_TURNS = 16
"""How many turns of the event loop a result gets to travel through nested tasks and reach the next step."""
_PARALLEL_GRACE_S = 0.05
"""How long a handler with several tasks or threads must make no step call before it is suspended."""
_POLL_AT_DEADLINE_S, _POLL_FIRST_S, _POLL_MAX_S = 0.025, 0.1, 5.0
_CANCELLED = re.compile(r"the handler cancelled it after (\d+\.\d+) s")
"""The recorded error of a function that the handler has cancelled."""
_CANCELLATION_MARGIN_S = 1.0


def step_error(reason: str, name: str, problem: object) -> Outcome:
    """Returns the outcome for a step that cannot be used. A rollback can fix `STEP_CHANGED`, so only it is retried."""
    message = f'{reason}: step "{name}" {problem}'
    return Failed(CorvoError(message, reason=reason, code="aborted")) if reason == "STEP_CHANGED" else Discard(message)


@dataclass(slots=True, eq=False)
class _Wait:
    """A branch of the handler that continues when all of these steps have finished."""

    open_steps: set[str]
    is_over: asyncio.Event
    timer: asyncio.TimerHandle | None = None


class Execution:
    """The steps and output of one delivery of a job.

    Attributes:
        verdict: The attempt's outcome, once the steps have decided it.
        is_replaying: True until the handler has reached all stored records or a new step.
        is_parallel: True once a task or thread other than the handler's own has used a step.
    """

    def __init__(
        self, host: StepHost, job: FetchBatchJob, lease: LeaseState, cancel_handler: Callable[[], None]
    ) -> None:
        self._host, self._lease, self._cancel_handler = host, lease, cancel_handler
        self._job_id, self._fetched_cursor = job.job_id, job.steps_cursor
        self._job, self.loop = job, host.loop
        self.output = Output(host, job.job_id, job.fence)
        self._journal = Journal(host, job, self.output, self._on_change)
        self.verdict: Outcome | None = None
        self.is_replaying = bool(job.steps_cursor)
        self.is_parallel = False
        self.interrupted = asyncio.Event()
        self._idle = asyncio.Event()
        self._loading = asyncio.Lock()
        self._is_loaded = not job.steps_cursor
        self._is_finishing = self._is_aborted = False
        self._used: set[str] = set()
        self._unreached: set[str] = set()
        self.failures: set[str] = set()
        """The failed steps whose errors the handler has received, until they are reported to the server."""
        self._reports: list[Confirmation] = []
        """The writes about failures that must be stored before another step starts."""
        self._running: dict[str, tuple[int, asyncio.Task[Any] | None]] = {}
        """For each running function, the version at which it started and its task."""
        self._cancelled: list[pb.StepWrite] = []
        """The failures of the functions that the handler has cancelled, until they are sent."""
        self._waits: dict[str, set[_Wait]] = {}
        self._timer: asyncio.Handle | None = None
        self._poll_delay = _POLL_FIRST_S

    # Steps.

    async def begin_run(self, name: str, reserve_usd: float, task: asyncio.Task[Any] | None) -> pb.StepRecord | None:
        """Returns a finished record, or None if the caller must run the function and then report how that went."""
        record = await self._claim(name, pb.STEP_KIND_RUN)
        if self._lease.is_stopping and not is_finished(record):  # The shutdown timeout could cut the function short.
            await self.halt(Release())
        if not is_finished(record):
            await self._report_failures(name)
        if reserve_usd and not is_finished(record):
            record = await self._reserve(name, reserve_usd)
        if is_finished(record):
            if task and (cancelled := _CANCELLED.fullmatch(record.error)):
                await self._await_cancellation(name, task, float(cancelled[1]))
            return record
        self._running[name] = (self._journal.records.version, task)
        self._review()
        return None

    async def _await_cancellation(self, name: str, task: asyncio.Task[Any], seconds: float) -> None:
        """Stands in for a cancelled function for as long as it ran, so that a replay can cancel it in the same way."""
        self._running[name] = (0, task)
        self._review()
        try:
            await asyncio.sleep(seconds + _CANCELLATION_MARGIN_S)
        finally:
            del self._running[name]
            self.failures.add(name)
            self._review()
        await self._check_active()

    def generation(self, name: str) -> int:
        """Returns how often a retry or a revision has repeated a step that had completed."""
        return self._journal.records.generations.get(name, 0)

    async def _report_failures(self, name: str) -> None:
        """Tells the server which failures the handler has received. A new step must not start before that is stored."""
        while self.failures:
            failed = self.failures.pop()
            if not self._journal.records.get(failed).handled_version:
                self._reports.append(self._journal.submit(pb.StepWrite(name=failed, handled=True)))
        await self._await_reports(name)

    async def _await_reports(self, name: str) -> None:
        self._reports = [one for one in self._reports if not one.done() or one.result()]
        for confirmation in self._reports[:]:  # Parallel steps share these, so a cancelled step must not cancel them.
            await self._confirmed(name, asyncio.shield(confirmation))

    async def _reserve(self, name: str, usd: float) -> pb.StepRecord:
        write = pb.StepWrite(name=name, after_version=self._journal.records.version, reserve_usd=usd)
        try:
            error = await self._journal.submit(write)
            if self._is_aborted:
                raise Interrupted
        except asyncio.CancelledError:
            self._journal.submit(pb.StepWrite(name=name, settle=UsageReport()))
            raise
        if error:
            await self._reject(name, error)
        record = self._journal.records.get(name)
        if not (record.reserved_usd or is_finished(record)):
            reason = f'step "{name}" is waiting for budget that other steps have reserved'
            await self.halt(Snooze(self._journal.retry_after, reason=reason))
        # A granted step runs even after a verdict. Otherwise two parallel steps could snooze each other forever.
        return record

    async def complete_run(self, name: str, run: pb.StepOutcome) -> pb.StepRecord:
        """Records a function's outcome, and returns the record when it is on disk."""
        version, _ = self._running.pop(name)
        if error := await self._journal.submit(pb.StepWrite(name=name, after_version=version, run=run)):
            if run.HasField("usage"):  # The result may be too large, but the function has spent this anyway.
                self._journal.submit(pb.StepWrite(name=name, after_version=version, settle=run.usage))
            await self._reject(name, error)
        await self._check_active()
        return self._journal.records.get(name)

    async def fail_run(self, name: str, run: pb.StepOutcome, outcome: Outcome) -> pb.StepRecord:
        """Records a function's error if it is final. Otherwise the outcome becomes the verdict."""
        is_last = isinstance(outcome, (Failed, Retry)) and self._journal.attempts_left <= 0
        if (is_last or isinstance(outcome, Discard)) and not (self._lease.cancelled or self._is_aborted):
            return await self.complete_run(name, run)
        self._record_cancellations()
        await self.abandon_run(name, run, outcome)
        return await self.halt(outcome)

    async def abandon_run(self, name: str, run: pb.StepOutcome, verdict: Outcome | None = None) -> None:
        """Leaves a step unfinished, and reports what its function has spent."""
        version, _ = self._running.pop(name)
        self.verdict = self.verdict or verdict
        if run.HasField("usage"):
            self._journal.submit(pb.StepWrite(name=name, after_version=version, settle=run.usage))
        elif not self.verdict and (usd := self._journal.records.get(name).reserved_usd):
            # The server charges an unreported reservation when the attempt ends. But a handler that has cancelled the
            # function goes on, and its next reservation must not have to wait for this one.
            self._journal.submit(pb.StepWrite(name=name, after_version=version, settle=UsageReport(cost_usd=usd)))
        self._review()

    async def cancel_run(self, name: str, run: pb.StepOutcome) -> None:
        """Leaves a step whose function was cancelled, and remembers it if the handler itself has done that."""
        version, task = self._running[name]
        if task and task.cancelling() and not (self.verdict or self._is_aborted or self._lease.cancelled):
            error = f"the handler cancelled it after {run.duration_ms / 1000:.3f} s"
            failure = pb.StepOutcome(error=error, duration_ms=run.duration_ms)
            self._cancelled.append(pb.StepWrite(name=name, after_version=version, run=failure))
        await self.abandon_run(name, run)

    def _record_cancellations(self) -> None:
        """Fails the cancelled steps, because the handler has gone on without them and a replay must not start them.

        It waits for the next step, as a `TaskGroup` also cancels functions for an error that will be retried.
        """
        while self._cancelled:
            write = self._cancelled.pop()
            self._reports.append(self._journal.submit(write))
            self.failures.add(write.name)  # Otherwise a retry of the job would repeat the step.

    async def patched(self, name: str) -> pb.StepRecord:
        """Records whether the job is passing this point for the first time."""
        was_replaying = self.is_replaying
        if record := await self.begin_run(name, 0, None):
            return record
        self.is_replaying = was_replaying and bool(self._unreached)
        return await self.complete_run(name, pb.StepOutcome(result_json="false" if self._unreached else "true"))

    async def open(self, writes: Sequence[pb.StepWrite]) -> list[pb.StepRecord]:
        """Starts the waits or child jobs that are not recorded yet, and returns the records of all of them."""
        kinds = (pb.STEP_KIND_CALL if write.HasField("call") else pb.STEP_KIND_WAIT for write in writes)
        new = [
            write for write, kind in zip(writes, kinds, strict=True) if not (await self._claim(write.name, kind)).name
        ]
        if new:
            await self._report_failures(new[0].name)
        for write in new:
            fill(write, after_version=self._journal.records.version)
        for name, confirmation in [(write.name, self._journal.submit(write)) for write in new]:
            await self._confirmed(name, confirmation)
        return [self._journal.records.get(write.name) for write in writes]

    async def join(self, names: Sequence[str]) -> list[pb.StepRecord]:
        """Waits until all of these recorded steps have finished, and returns their records."""
        await self._check_active()
        wait = _Wait({name for name in names if not is_finished(self._journal.records.get(name))}, asyncio.Event())
        if wait.open_steps:
            for name in wait.open_steps:
                self._waits.setdefault(name, set()).add(wait)
            self._poll_delay = _POLL_FIRST_S
            self._review()
            if len(names) == 1 and (record := self._journal.records.get(names[0])).HasField("deadline"):
                delay = record.deadline.ToMilliseconds() / 1000 - time.time()
                wait.timer = self.loop.call_later(delay, self._poll_soon)
            try:
                await wait.is_over.wait()
            finally:
                self._forget(wait)
            await self._check_active()
        return [self._journal.records.get(name) for name in names]

    def _forget(self, wait: _Wait) -> None:
        if wait.timer:
            wait.timer.cancel()
        for name in wait.open_steps:
            self._waits[name].remove(wait)
            if not self._waits[name]:
                del self._waits[name]
        self._review()

    async def _claim(self, name: str, kind: pb.StepKind) -> pb.StepRecord:
        """Marks a name as used, and returns its stored record, which is empty for a new step."""
        await self._check_active()
        if not self._is_loaded:
            await self._load(name)
        if name in self._used:
            remedy = "Give each step its own name, for example by adding the loop's index."
            await self.halt(step_error("DUPLICATE_STEP", name, f"is used twice in this job. {remedy}"))
        record = self._journal.records.get(name)
        if record.name and record.kind != kind:
            old, new = (enum_word(pb.StepKind, "STEP_KIND_", one) for one in (record.kind, kind))
            problem = f"was recorded as a {old} step, but is now a {new} step. Give the new step another name."
            await self.halt(step_error("STEP_CHANGED", name, problem))
        self._used.add(name)
        self._unreached.discard(name)
        self.is_replaying = self.is_replaying and bool(record.name and self._unreached)
        self._review()
        self._record_cancellations()
        await self._await_reports(name)
        return record

    async def _load(self, name: str) -> None:
        async with self._loading:
            await self._check_active()
            if self._is_loaded:
                return
            if not self._journal.is_busy:  # It is busy if the task that started to load was cancelled.
                self._journal.records = self._host.cache.take(self._job_id)
            if self._journal.records.cursor != self._fetched_cursor:
                await self._confirmed(name, self._journal.submit(None))
            self._unreached, self._is_loaded = set(self._journal.records.by_name), True

    async def _confirmed(self, name: str, confirmation: Confirmation) -> None:
        if error := await confirmation:
            await self._reject(name, error)
        await self._check_active()

    async def _reject(self, name: str, error: CorvoError) -> NoReturn:
        if is_lease_lost(error):
            self._lease.lose()
            await self.halt(Failed(JobCancelledError("LEASE_LOST")), abort=True)
        if error.reason == "QUEUE_FULL":
            await self.halt(Snooze(error.retry_after or 1, reason=f'step "{name}" is waiting for room: {error}'))
        if error.code == "invalid_argument" or error.reason in ("TOO_LARGE", "PAYLOAD_TOO_LARGE", "STEP_CHANGED"):
            await self.halt(step_error(error.reason, name, f"was rejected: {error}"))
        message = f'{error.reason}: step "{name}" could not be recorded: {error}'
        await self.halt(Failed(CorvoError(message, reason=error.reason, code=error.code)))

    # Stopping the handler.

    async def _check_active(self) -> None:
        """Returns only if the handler may continue."""
        if self._lease.cancelled or self._lease.acknowledged:
            await self.halt(Failed(JobCancelledError(self._lease.cancelled or "LEASE_LOST")), abort=True)
        if self.verdict or self._is_finishing:
            await self.halt(None)

    async def halt(self, verdict: Outcome | None, *, abort: bool = False) -> NoReturn:
        """Sets the verdict if there is none, and interrupts the caller. `abort` does not let running steps finish."""
        self.verdict = self.verdict or verdict
        self._is_aborted |= abort
        self._review()
        await asyncio.sleep(0)  # A handler that catches the interruption in a loop must not block the event loop.
        await self.interrupted.wait()
        raise Interrupted

    def cancel(self, reason: str) -> None:
        """Interrupts the step calls in progress. During a shutdown, finished functions are still recorded."""
        if self._running or self._waits or self._journal.is_busy:
            self.verdict = self.verdict or Failed(JobCancelledError(reason))
        self._is_aborted = True
        if reason != "SHUTDOWN":
            self._journal.close()
        self._review()

    def _on_change(self, records: Iterable[pb.StepRecord]) -> None:
        for record in filter(is_finished, records):
            for wait in self._waits.pop(record.name, ()):
                wait.open_steps.remove(record.name)
                if not wait.open_steps:
                    wait.is_over.set()
        self._review()

    def _review(self) -> None:
        """Schedules what happens next unless something else changes first. Call it after every change."""
        if self._timer:
            self._timer.cancel()
        is_idle = not (self._running or self._journal.is_busy)
        (self._idle.set if is_idle else self._idle.clear)()
        if self.verdict or self._is_finishing:
            if (is_idle or self._is_aborted) and not self.interrupted.is_set():
                self._timer = self.loop.call_soon(self._interrupt)
        elif self._waits and is_idle:
            grace = _PARALLEL_GRACE_S if self.is_parallel else 0
            self._timer = self.loop.call_later(grace, self._suspend_after, _QUIET_TURNS)
        elif self._waits and not self._journal.is_busy:
            self._timer = self.loop.call_later(self._poll_delay, self._poll)

    def _poll(self) -> None:
        """Looks for finished waits while a step function in another branch keeps the job on this worker."""
        self._poll_delay = min(_POLL_MAX_S, self._poll_delay * 2)
        self._journal.submit(None)

    def _poll_soon(self) -> None:
        """Makes the polls frequent again, because a wait's deadline has come."""
        self._poll_delay = _POLL_AT_DEADLINE_S
        self._review()

    def _suspend_after(self, turns: int) -> None:
        if turns:
            self._timer = self.loop.call_soon(self._suspend_after, turns - 1)
            return
        if self._cancelled:
            self._record_cancellations()  # Their confirmation leads to another review.
            return
        fewest = min(len(wait.open_steps) for waits in self._waits.values() for wait in waits)
        self.verdict = Suspend(list(self._waits), fewest, self._journal.records.cursor)
        self._interrupt()

    def _interrupt(self) -> None:
        self._cancel_handler()
        self.interrupted.set()
        if self.verdict and not self._is_finishing:
            self._host.on_interrupt(self._job)
        for waits in self._waits.values():
            for wait in waits:
                wait.is_over.set()

    # After the handler.

    async def finish(self, outcome: Outcome) -> Outcome:
        """Waits for the steps that the handler has left running, sends the output, and returns the final outcome."""
        self._is_finishing = True
        if self._is_aborted:
            self._cancel_functions()
        self._review()
        while not self._idle.is_set():
            await self._idle.wait()
        if isinstance(outcome, (Done, Continue)):
            outcome = self.verdict or outcome
        if self._lease.is_ours:
            await self.output.flush()
        self._journal.close()
        if self._journal.records.cursor and not isinstance(outcome, (Done, Continue)):
            self._host.cache.put(self._job_id, self._journal.records)
        self._journal.records = Records()
        return outcome

    def close(self) -> None:
        """Stops whatever is left of the execution, even if `finish` was cancelled."""
        self._is_finishing = self._is_aborted = True
        self._journal.close()
        self._cancel_functions()
        self._review()

    def _cancel_functions(self) -> None:
        for _, task in self._running.values():
            if task and not task.cancelling():
                task.cancel()
