"""The job object that a handler gets as its second argument."""

import logging
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from datetime import datetime
from typing import Any, Literal, get_args

from .._client.work_calls import Committed, Heartbeat, WorkCalls
from .._core.conversions import one_of
from .._core.errors import (
    CorvoError,
    Interrupted,
    JobCancelledError,
    NotFoundError,
    StaleFenceError,
    WrongStateError,
)
from .._core.payload import MISSING, json_text
from .._core.threads import run
from .._jobs.fetched_job_gen import FetchedJob
from .._jobs.flow import LimitReport, units
from .._jobs.job import NewJob
from .._jobs.lease import LeaseState
from .._jobs.outcome import Final, Outcome, RateLimited, Release, Usage
from .._jobs.results import Unstored, stored_result, unstored
from .._transport.connection import Connection
from ..steps.calls import Steps
from ..steps.context import StepContext
from ..steps.output import LogLevel, data_entry, log_entry, text_entries
from ..steps.sync_calls import SyncSteps
from ..steps.turns import Branch

log = logging.getLogger("corvo")


class _Held[In = Any, State = Any](FetchedJob[In]):
    """The shared base of `Job` and `SyncJob`."""

    __slots__ = ("__weakref__", "_context", "_lease_state", "_own_branch", "connection", "state")

    def __init__(
        self, context: StepContext, lease: LeaseState, read: Callable[[str], In], connection: Connection, state: State
    ) -> None:
        super().__init__(context.job, read)
        self.state = state
        self.connection = connection
        self._lease_state = lease
        self._context = context
        self._own_branch: Branch | None = None

    @property
    def cancelled(self) -> str | None:
        """Why the handler should stop, or None if it may continue.

        The reasons are `LEASE_LOST`, `SHUTDOWN`, `TIMEOUT`, `SUSPENDED` (the job has to wait for a step) and
        `INTERRUPTED` (the steps have stopped the handler for another reason). After `SHUTDOWN`, a plain return counts
        as stopping, so raise `corvo.Done` if the work is done.
        """
        return self._lease_state.cancelled or self._context.interruption

    @property
    def lease_expires_at(self) -> datetime | None:
        """When the lease expires unless the worker renews it, by the server's clock. None until the first heartbeat."""
        return self._lease_state.lease_expires_at

    def raise_if_cancelled(self) -> None:
        """Raises `JobCancelledError` if the handler should stop. Call it regularly in a long `def` handler."""
        if self._lease_state.cancelled:
            raise self._lease_state.error()
        if self._context.interruption:
            raise Interrupted

    def write(self, text: str) -> None:
        """Streams text, such as a model's tokens, to the job's output. Do not await it.

        Like all output outside of steps, it is dropped while the handler replays its recorded steps.
        """
        self._context.emit(text_entries(text))

    def data(self, value: Any) -> None:
        """Adds a JSON value of up to 64 KiB to the job's output. Any other value is replaced by a warning."""
        self._context.emit([data_entry(value)])

    def log(self, message: str, /, level: LogLevel = "info", **fields: Any) -> None:
        """Adds a log line with structured fields to the job's output, truncated to 64 KiB. See also `LogHandler`."""
        self._context.emit([log_entry(message, one_of("level", level, get_args(LogLevel)), fields)])

    def charge(self, limit: str, cost: float) -> None:
        """Reports the attempt's real cost to one of the job's rate limits, such as the tokens that a model has used.

        Calls for the same limit add up, and their sum replaces the cost that the job was enqueued with. This method
        does not contact the server, so do not await it. The sum is sent when the attempt finishes, even if it fails.

        Args:
            limit: The name of one of the job's limits.
            cost: The units that were used, from 0 to 1,000,000,000. A fraction is rounded up.

        Raises:
            ValueError: The job does not use this limit, or the cost is out of range.
        """
        self._lease_state.charges.append((self._own_limit("charge", limit), units("cost", cost, 0)))

    def _own_limit(self, caller: str, limit: str) -> str:
        names = [use.name for use in self._message.flow.limits]
        if limit not in names:
            remedy = f"its limits are: {', '.join(names)}" if names else "add the limit to the job's flow"
            raise ValueError(f"{caller} names the limit {limit!r:.80}, which the job does not use; {remedy}")
        return limit

    def _limit_reports(self, outcome: Outcome | None = None) -> list[LimitReport]:
        """Returns what the attempt reports to its limits. Raises `ValueError` if the outcome names another limit."""
        pause = None
        if isinstance(outcome, RateLimited):
            pause = {self._own_limit("RateLimited", outcome.limit): outcome.pause}
        return self._lease_state.limit_reports(self._message, pause)

    def _shutdown_outcome(self) -> Release | Final:
        """Returns the outcome of a handler that the worker's shutdown has cut off."""
        if self._context.may_restart:
            return Release()
        return Final(
            "the worker shut down before the handler finished, and a job with a single attempt is not started again; "
            "raise shutdown_timeout or max_attempts"
        )

    def _calls(self) -> WorkCalls:
        if self._lease_state.is_lost:
            raise self._lease_state.error()
        return WorkCalls(self.connection)

    def _taken_away(self, *, by_budget: bool = False, is_lost: bool = False) -> JobCancelledError:
        """Tells the worker that the server no longer accepts this handler's work, and returns the handler's error."""
        if by_budget:
            self._lease_state.stop_reason = "per-job budget exceeded"
        self._lease_state.stop(None, is_lost=is_lost)
        return self._lease_state.error()

    async def _commit(self, **words: Any) -> Committed:
        context, keep, blocking = self._context, words["keep"], isinstance(self, SyncJob)
        if context.execution and (not keep or words.get("add")):
            await context.call(context.execution.prepare_commit(ends_job=not keep), blocking=blocking)
        if not keep:
            await context.flush(blocking=blocking)
            stored = stored_result(self.id, words["result"], lambda result: json_text(result, "result"))
            if isinstance(stored, Unstored):
                words.update(result=MISSING, result_error=stored.reason)
        limits = () if keep else self._limit_reports()
        try:
            committed = await self._send_commit(limits=limits, **words)
        except (StaleFenceError, WrongStateError, NotFoundError) as error:
            raise self._taken_away() from error
        if words.get("checkpoint", MISSING) is not MISSING:
            self._lease_state.can_resume = True
        if committed.state != "active":
            if keep:
                raise self._taken_away(by_budget=True)
            self._lease_state.acknowledged = True
        return committed

    async def _send_commit(self, **words: Any) -> Committed:
        """Commits without the result if the server, which alone knows the limit, finds it too large."""
        try:
            return await self._calls().commit(self.id, fence=self.fence, **words)
        except CorvoError as error:
            is_too_large = error.reason == "TOO_LARGE" and (not error.field or error.field == "result_json")
            if not is_too_large or words.get("result", MISSING) is MISSING:
                raise
            words.update(result=MISSING, result_error=unstored(self.id, error).reason)
        return await self._calls().commit(self.id, fence=self.fence, **words)

    async def _progress(self, value: Mapping[str, Any]) -> None:
        if self._context.is_replaying:
            return
        await self._context.flush(blocking=isinstance(self, SyncJob))
        try:
            await self._beat(Heartbeat(fence=self.fence, lease=self.lease, progress=value))
        except JobCancelledError:
            raise
        except (TypeError, ValueError, CorvoError) as error:
            log.warning("The progress of job %s was dropped: %s", self.id, error)

    async def _beat(self, heartbeat: Heartbeat) -> bool:
        lease = (await self._calls().heartbeat({self.id: heartbeat}))[self.id]
        if lease.stop == "time_limit":  # The handler can still finish its work.
            self._lease_state.stop(lease.stop)
        elif not lease.ok:
            raise self._taken_away(by_budget=lease.over_budget, is_lost=not lease.stop)
        self._lease_state.lease_expires_at = lease.expires_at or self._lease_state.lease_expires_at
        return lease.over_budget


class SyncJob[In = Any, State = Any](_Held[In, State], SyncSteps):
    """The second argument of a `def` handler, typed as `SyncJob[Payload, State]`.

    `state` is the value that the worker's `lifespan` yields. Methods that call the server raise `JobCancelledError` if
    this worker no longer has the job.

    A step's function runs on the handler's thread, and each branch of `all` or `map` in a new one. Nothing can
    interrupt a thread, so a function with a `timeout` should call `step.raise_if_cancelled` regularly.
    """

    __slots__ = ()

    def checkpoint(self, value: Any) -> None:
        """Saves the handler's state (at most 4 MB as JSON), so that a retry can resume from `last_checkpoint`."""
        run(self._commit(checkpoint=value, keep=True))

    def progress(self, value: Mapping[str, Any]) -> None:
        """Publishes the job's progress, such as `{"percent": 40}`, to the dashboard and to event subscribers.

        A value that cannot be stored is dropped with a warning.
        """
        run(self._progress(value))

    def usage(self, usage: Usage) -> bool:
        """Reports the tokens and cost used since the last report. Returns True if the job has exceeded a budget."""
        return run(self._beat(Heartbeat(fence=self.fence, lease=self.lease, usage=usage)))

    def commit(
        self,
        *,
        add: Iterable[NewJob] = (),
        checkpoint: Any = MISSING,
        usage: Usage | None = None,
        result: Any = MISSING,
        keep: bool = False,
        exit_chain: bool = False,
        agent_status: Literal["continue", "hold", "done"] | None = None,
        hold_reason: str = "",
    ) -> Committed:
        """Atomically saves a checkpoint, reports usage and enqueues child jobs. See `Job.commit` for the arguments."""
        end = {"exit_chain": exit_chain, "agent_status": agent_status, "hold_reason": hold_reason}
        return run(self._commit(add=add, checkpoint=checkpoint, usage=usage, result=result, keep=keep, **end))


class Job[In = Any, State = Any](_Held[In, State], Steps):
    """The second argument of an `async def` handler, typed as `Job[Payload, State]`.

    `state` is the value that the worker's `lifespan` yields. If the handler should stop, it gets a `CancelledError`,
    and `cancelled` says why. Methods that call the server raise `JobCancelledError` if this worker no longer has the
    job.
    """

    __slots__ = ()

    async def checkpoint(self, value: Any) -> None:
        """Saves the handler's state (at most 4 MB as JSON), so that a retry can resume from `last_checkpoint`.

        A handler that is cancelled by the worker's shutdown still has 2 seconds to call it.
        """
        await self._commit(checkpoint=value, keep=True)

    async def progress(self, value: Mapping[str, Any]) -> None:
        """Publishes the job's progress, such as `{"percent": 40}`, to the dashboard and to event subscribers.

        A value that cannot be stored is dropped with a warning.
        """
        await self._progress(value)

    async def usage(self, usage: Usage) -> bool:
        """Reports the tokens and cost used since the last report. Returns True if the job has exceeded a budget.

        If that budget holds or cancels the job, the handler is cancelled.
        """
        return await self._beat(Heartbeat(fence=self.fence, lease=self.lease, usage=usage))

    async def commit(
        self,
        *,
        add: Iterable[NewJob] = (),
        checkpoint: Any = MISSING,
        usage: Usage | None = None,
        result: Any = MISSING,
        keep: bool = False,
        exit_chain: bool = False,
        agent_status: Literal["continue", "hold", "done"] | None = None,
        hold_reason: str = "",
    ) -> Committed:
        """Atomically saves a checkpoint, reports usage and enqueues child jobs. It also completes the job by default.

        Args:
            add: The jobs to enqueue as children of this job, created with `corvo.add`. At most 10,000 and 15 MiB.
            checkpoint: State for the next attempt, at most 4 MB as JSON. By default, the previous checkpoint is
                kept.
            usage: The tokens and cost that were used since the last report.
            result: The job's result, at most 4 MB of JSON by default.
            keep: True keeps the job running. Otherwise the call completes the job, and the handler's return value is
                ignored. You cannot combine it with `result`, `exit_chain` or `agent_status`.
            exit_chain: True skips the remaining steps of the job's chain.
            agent_status: `continue` asks for another iteration, and `hold` asks for approval.
            hold_reason: Tells the approver why the job is held, in at most 4 KiB.
        """
        end = {"exit_chain": exit_chain, "agent_status": agent_status, "hold_reason": hold_reason}
        return await self._commit(add=add, checkpoint=checkpoint, usage=usage, result=result, keep=keep, **end)

    def for_thread(self) -> SyncJob[In, State]:
        """Returns this job with blocking methods. Only the SDK calls it."""
        blocking = replace(self.connection, wire=self.connection.wire.blocking())
        return SyncJob(self._context, self._lease_state, self._read, blocking, self.state)
