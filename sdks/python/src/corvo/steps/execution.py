"""One run of a handler from the top. This is the loop that replays its recorded calls and records the new ones.

The loop runs as a task on the host's event loop, for every kind of handler. Branches and functions only tell it what
they have done, and `turns` says which branch moves next. If the handler cannot go on, the execution reaches a verdict,
which replaces whatever the handler then returns or raises.
"""

import asyncio
import time
from collections.abc import Callable
from contextlib import nullcontext, suppress
from functools import partial

from corvo.v1 import step_pb2 as pb
from corvo.v1.worker_pb2 import FetchBatchJob

from .._core.calls import fill
from .._core.errors import Interrupted
from .._core.threads import post, soon
from .._jobs.failures import is_ordinary
from .._jobs.flow import encode_reports
from .._jobs.lease import LeaseState
from .._jobs.outcome import Failed, Outcome, Parked, Release, Suspend
from . import problems
from .callers import Caller, ThreadCaller
from .host import Rejection, StepHost
from .journal import Journal
from .output import Output
from .spans import Spans
from .stay import STAY_RECORDS_MIN, Stay
from .step_run import StepRun
from .turns import Branch, Call, Group, Turns

_SLOW_BRANCH_S = 0.05
"""How long an outcome waits for the branch that has the turn, in order to share a commit with its next call."""
_TURN_S_MAX = 60.0
_REFUSALS_MAX = 10_000
_MARKER_SUFFIX, _STEP_SUFFIX = "%patch", "%step"
"""A patch and a step can have the same name. The marker gives way to the step, unless it is already stored."""
_OUTCOMES = (pb.STEP_STATE_COMPLETED, pb.STEP_STATE_FAILED)


class Execution:
    """The steps of one delivery of a job. Only its constructor and `tell` may be called outside of `loop`.

    Attributes:
        verdict: The attempt's outcome, if the steps have decided it.
        unreached: The names of the records that the handler has yet to reach.
        is_over: The loop has ended, and so has the handler.
    """

    def __init__(
        self,
        host: StepHost,
        job: FetchBatchJob,
        lease: LeaseState,
        output: Output,
        give_up: Callable[[float], object],
        spans: Spans | None,
    ) -> None:
        """`give_up` is told how many seconds an interrupted handler has left before it counts as stuck."""
        self._host, self._lease, self._output, self._give_up = host, lease, output, give_up
        self._job, self._spans, self.loop = job, spans, host.loop
        self.root = Branch()
        self.turns = Turns(self.root)
        self.verdict: Outcome | None = None
        self.unreached: dict[str, None] = {}
        self.is_over = False
        self._journal = Journal(host, job, lease, output, self._take_record, spans)
        self._names: set[str] = set()
        self._patches: dict[str, bool] = {}
        self._starts: dict[str, pb.StepStart] = {}
        """The calls without a record, and the open functions that are not running."""
        self._running: dict[str, StepRun] = {}
        self._changed, self._sent = asyncio.Event(), asyncio.Event()
        self._notice = ""
        self._started_at, self._stay, self._may_stay = time.monotonic(), Stay(0), False
        self._handler_error: BaseException | None = None
        self._waiting_for_end: Caller | None = None
        self._refusals = 0
        self._is_aborted = self._is_stuck = self._has_run_function = False
        self._has_raised = False
        """A branch has raised an ordinary error, which explains unreached records better than other code does."""
        lease.on_cursor = partial(post, self.loop, self._take_notice)

    def tell(self, method: Callable[..., object], *arguments: object) -> None:
        """Calls one of the methods below on the event loop."""
        soon(self.loop, method, *arguments)

    # The loop.

    async def run(self, caller: Caller | None) -> None:
        """Runs until the handler has ended. `caller` is a handler that waits for its records before it begins."""
        try:
            if caller:
                await self._load()
                caller.resume(None)
            await self._repeat()
            if self.verdict:
                await self._stop()
        except BaseException as error:  # The event loop is closing, and nobody has made a mistake.
            self.verdict = Failed(error)
            self._abort("SHUTDOWN")
            self.turns.unwind()
            while self.turns.can_move:
                self.turns.give()
            raise
        finally:
            self.is_over, self._lease.on_cursor = True, None
            self._sent.set()
            self._journal.close(may_resume=bool(self.verdict or self._handler_error))
            for waiting in filter(None, (caller, self._waiting_for_end)):
                waiting.resume(None)

    async def _load(self) -> None:
        if not self._journal.is_current:
            await self._send()
        records = self._journal.records.all()
        self.unreached = {record.name: None for record in records if record.kind != pb.STEP_KIND_PATCH}
        has_time_limit = self._job.time_limit_ms > 0 or self._lease.has_handler_timeout
        self._may_stay = len(records) >= STAY_RECORDS_MIN and not has_time_limit

    async def _repeat(self) -> None:
        """Returns when the handler has ended, or there is a verdict."""
        while True:
            await self._await_turn()
            while self.turns.can_move and not self.verdict:
                self._give_turn()
                await self._await_turn()
                self._stay.moved()
            if self._may_stay:
                self._stay, self._may_stay = Stay(time.monotonic() - self._started_at), False
            if self.unreached:
                self._halt(Release() if self._lease.cancelled else self._history_changed())
            if self.verdict:
                return
            if self.root.has_ended:
                if self._journal.finishes or self._starts:
                    await self._send(with_starts=True)
                return
            if self._lease.is_stopping:
                self._halt(Release())
                return
            await self._send(with_starts=True, suspend=self._suspension())
            while self._running and not self._has_news():
                await self._await_change()
            if (pause := self._stay.pause) and not self._has_news():
                await self._await_change(pause)

    def _give_turn(self) -> None:
        try:
            self.turns.give()
        except RuntimeError as error:  # The process has as many threads as it may have.
            assert self.turns.holder
            self._halt(problems.no_thread(self.turns.holder.path, error))
            self.turns.end(self.turns.holder, None, Interrupted())

    async def _await_turn(self) -> None:
        """Waits until the branch that has the turn calls or ends. If it is slow, outcomes are sent without it."""
        since = time.monotonic()
        while (holder := self.turns.holder) and not self._is_aborted:
            has_outcomes, waited = bool(self._journal.finishes), time.monotonic() - since
            if has_outcomes and waited >= _SLOW_BRANCH_S:
                await self._send()
            elif holder.group and waited >= _TURN_S_MAX:
                self._halt(problems.branch_blocked(holder.path, _TURN_S_MAX))
                self._cancel_holder("BRANCH_BLOCKED")
                return
            else:
                limit = _SLOW_BRANCH_S if has_outcomes else _TURN_S_MAX if holder.group else None
                await self._await_change(limit and limit - waited)

    async def _await_change(self, seconds: float | None = None) -> None:
        self._changed.clear()
        timer = None if seconds is None else self.loop.call_later(seconds, self._changed.set)
        await self._changed.wait()
        if timer:
            timer.cancel()

    def _has_news(self) -> bool:
        is_behind = self._notice not in ("", self._journal.records.cursor)
        return bool(self.verdict or self._journal.finishes or self.turns.can_move or is_behind)

    def _take_notice(self, cursor: str) -> None:
        self._notice = cursor
        self._changed.set()

    def _suspension(self) -> pb.Suspension | None:
        blocked = self.turns.blocked
        if self._running or self._stay.pause or any(finish.name in blocked for finish in self._journal.finishes):
            return None
        call = next(iter(blocked.values()))
        count = call.missing if len(call.parts) == len(blocked) else 1
        return pb.Suspension(count=count, limits=encode_reports(self._lease.limit_reports(self._job)))

    async def _send(self, *, with_starts: bool = False, suspend: pb.Suspension | None = None) -> None:
        """Sends the queued outcomes, and does what the reply says."""
        self._notice = ""
        try:
            action, names = await self._journal.write(list(self._starts.values()) if with_starts else [], suspend)
        except Rejection as rejection:
            self._take_rejection(rejection)
            return
        finally:
            self._sent.set()
        if action == pb.STEP_ACTION_SUSPENDED:
            self._halt(Suspend(list(self.turns.blocked)))
        elif action == pb.STEP_ACTION_STOP:
            self._halt(Release())
        for name in names:
            self._launch(name)

    def _take_rejection(self, rejection: Rejection) -> None:
        if rejection.action == pb.STEP_ACTION_PARK:
            self._park(problems.rejected(rejection.error))
            return
        self._journal.finishes.clear()
        self._halt(Failed(rejection.error))
        self._abort("LEASE_LOST")
        if rejection.action == pb.STEP_ACTION_LEASE_LOST:
            self._lease.stop(None, is_lost=True)

    def _take_record(self, record: pb.StepRecord) -> None:
        if record.kind != pb.STEP_KIND_RUN or record.state in _OUTCOMES:
            self._starts.pop(record.name, None)
        if record.state in _OUTCOMES:
            self.turns.settle(record)

    # Functions.

    def _launch(self, name: str) -> None:
        call = self.turns.blocked[name]
        function = call.function
        if self._is_aborted or not function:
            return
        del self._starts[name]
        record, spans = self._journal.records.get(name), self._spans
        step = self._running[name] = StepRun(record, function, self._lease, self._output)

        async def run() -> None:
            with spans.in_function(record) if spans else nullcontext():
                finish = await step._call(spans)
            self.tell(self._take_finish, call, step, finish)

        call.caller.start_function(run)
        if function.timeout:
            step._timer = self.loop.call_later(function.timeout, self._time_out, call, step)

    def _time_out(self, call: Call, step: StepRun) -> None:
        step._abort("TIMED_OUT")
        step._timer = self.loop.call_later(self._host.stuck_grace, self._abandon, call, step)

    def _abandon(self, call: Call, step: StepRun) -> None:
        """Fails a function that ignores its timeout. If it blocks its branch, only another execution can go on."""
        self._take_finish(call, step, step._give_up())
        if isinstance(call.caller, ThreadCaller):
            self._is_stuck = True
            self._halt(Release())

    def _take_finish(self, call: Call, step: StepRun, finish: pb.StepFinish | Parked) -> None:
        name = step.name
        if self._running.get(name) is not step:
            return
        del self._running[name]
        if step._timer:
            step._timer.cancel()
        self._has_run_function = True
        self._changed.set()
        if isinstance(finish, Parked):
            self._park(finish)
        elif not (self._lease.is_lost or isinstance(self.verdict, Parked)):
            self._journal.finishes.append(finish)
            if finish.result_json and call.branch is self.root:  # The result and the next start share one commit.
                self.turns.settle(
                    pb.StepRecord(name=name, state=pb.STEP_STATE_COMPLETED, result_json=finish.result_json)
                )
            else:
                self._starts[name] = call.start

    # What branches do.

    def enter(self, call: Call | Group) -> None:
        """Blocks a branch in a call."""
        branch, name = call.branch, call.start.name
        if branch.has_ended or branch.open:
            self.refuse(call.caller, problems.overlapping(name, branch.open))
            return
        if self._lease.cancelled:
            self._halt(Release())
        if self.turns.is_unwinding:
            self.refuse(call.caller, None)
            return
        parts = call.parts if isinstance(call, Call) else ()
        starts = {start.name: start for start in (call.start, *parts)}
        records = [self._journal.records.get(name) for name in starts]
        for start, record in zip(starts.values(), records, strict=True):
            if problem := self._claim(start, record):
                self.refuse(call.caller, problem)
                return
        if records[0].name:
            fill(call.start, concurrency=records[0].concurrency)
        self._starts.update(starts)
        self.turns.block(call)
        for record in records:
            if record.name:
                self._take_record(record)
        self._changed.set()

    def _claim(self, start: pb.StepStart, record: pb.StepRecord) -> Outcome | None:
        """Marks a name as used and reached, or returns why the call cannot be made."""
        if start.name in self._names:
            return problems.duplicate(start.name)
        self._names.add(start.name)
        if (marker := self._starts.get(start.name)) and marker.kind == pb.STEP_KIND_PATCH:  # It has not been sent yet.
            del self._starts[start.name]
            marker.name += _MARKER_SUFFIX
            self._starts[marker.name] = marker
        self.unreached.pop(start.name, None)
        if record.name and (record.kind, record.fingerprint) != (start.kind, start.fingerprint):
            return problems.step_changed(record, start)
        return None

    def record(self, name: str) -> pb.StepRecord:
        """Returns a step's record, or an empty message. The branch that has the turn may call it from its thread."""
        return self._journal.records.get(name)

    def step_name(self, name: str) -> str:
        """Returns the name under which a call other than `patched` is recorded. It may be called like `record`."""
        return name + _STEP_SUFFIX if self._holds_marker(name) else name

    def _holds_marker(self, name: str) -> bool:
        return self.record(name).kind == pb.STEP_KIND_PATCH

    def patched(self, caller: Caller, start: pb.StepStart) -> None:
        """Answers at once whether the job runs the new code, and records that it does."""
        if self.turns.is_unwinding:
            self.refuse(caller, None)
            return
        name = start.name
        if name not in self._patches:
            is_recorded = self._holds_marker(name) or self._holds_marker(name + _MARKER_SUFFIX)
            self._patches[name] = is_recorded or not self.unreached
            if self._patches[name] and not is_recorded:
                start.name += _MARKER_SUFFIX if name in self._names else ""
                self._starts[start.name] = start
        caller.resume(self._patches[name])

    def refuse(self, caller: Caller, problem: Outcome | None) -> None:
        """Interrupts a call at once. A handler that swallows too many interruptions is left blocked."""
        if isinstance(problem, Parked):
            self._park(problem)
        elif problem:
            self._halt(problem)
        self._refusals += 1
        if self._refusals <= _REFUSALS_MAX:
            caller.resume(Interrupted())
        elif self.turns.is_unwinding:
            self._give_up(0)
        else:
            self._is_stuck = self._is_aborted = True

    def drop(self, name: str) -> None:
        """Notes that the task of an open call was cancelled."""
        if not (self.verdict or self._lease.cancelled):
            self._park(problems.cancelled_call(name))

    def end(self, branch: Branch, value: object, error: BaseException | None) -> None:
        """Takes what a branch has returned or raised."""
        if (name := branch.open or next(iter(branch.unawaited), None)) and not (self.verdict or self._lease.cancelled):
            self._park(problems.not_awaited(name))
        self._has_raised |= error is not None and is_ordinary(error)
        self.turns.end(branch, value, error)
        self._changed.set()

    def end_handler(self, caller: Caller, error: BaseException | None) -> None:
        """Ends the handler's own branch, and resumes it when the verdict is final."""
        self._handler_error, self._waiting_for_end = error, caller
        self.end(self.root, None, error)
        if self.is_over:
            caller.resume(None)

    async def prepare_commit(self, *, ends_job: bool) -> None:
        """Waits until the queued outcomes are stored. Raises `Interrupted` if the handler may not commit."""
        if ends_job and self.unreached:
            self._halt(self._history_changed())
        while self._journal.finishes and not (self.verdict or self.is_over):
            self._sent.clear()
            await self._sent.wait()
        if self.verdict:
            raise Interrupted

    # Stopping.

    def cancel(self, reason: str) -> None:
        """Takes the request to stop. A handler that is past its last call can still end in its own way."""
        if self.root.open or self.unreached or self._lease.is_lost:
            self._halt(Release())
            self._abort(reason)
        self._cancel_holder(reason)

    def _cancel_holder(self, reason: str) -> None:
        if (holder := self.turns.holder) and holder.task:
            soon(holder.task.get_loop(), holder.task.cancel, reason)

    def _history_changed(self) -> Outcome:
        unreached = next(iter(self.unreached))
        return problems.history_changed(unreached, list(self._starts), self._handler_error, self._has_raised)

    def _halt(self, verdict: Outcome) -> None:
        self.verdict = self.verdict or verdict
        self._changed.set()

    def _abort(self, reason: str) -> None:
        self._is_aborted = True
        for step in self._running.values():
            step._abort(reason)

    def _park(self, mistake: Parked) -> None:
        """A mistake replaces every other verdict, even if the job has just been suspended."""
        if isinstance(self.verdict, Parked) or self._lease.is_lost:
            return
        self.verdict = mistake
        self._abort("INTERRUPTED")
        self._changed.set()
        if self.turns.is_unwinding or self.is_over:
            self._host.keep(self._send_park(mistake))
        else:
            self._give_up(self._host.stuck_grace)

    async def _send_park(self, mistake: Parked) -> None:
        with suppress(Rejection):  # The worker then reports the mistake as a failed attempt.
            await self._journal.park(str(mistake))
            mistake.is_reported = True

    async def _stop(self) -> None:
        """Records the functions that are still running, and then unwinds the handler."""
        has_parked = False
        while True:
            if isinstance(self.verdict, Parked) and not has_parked:
                has_parked = True
                await self._send_park(self.verdict)
            elif self._journal.finishes and not (has_parked or self._lease.is_lost):
                await self._send()
            elif self._running:
                await self._await_change()
            else:
                break
        if type(self.verdict) is Release and self._lease.cancelled == "TIMEOUT" and not self._has_run_function:
            self.verdict = Failed(self._lease.error())  # Otherwise the job could time out for ever.
        self._give_up(0 if self._is_stuck else self._host.stuck_grace)
        self.turns.unwind()
        while self.turns.can_move or not self.root.has_ended:
            if self.turns.can_move and not self.turns.holder:
                self.turns.give()
            else:
                await self._await_change()
