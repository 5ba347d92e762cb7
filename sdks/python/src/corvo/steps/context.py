"""Connects a handler's tasks and threads to its `Execution`, which is created only if the job uses steps or output."""

from __future__ import annotations

import asyncio
import concurrent.futures
import threading
from collections.abc import Callable, Coroutine, Sequence
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, TypeVar

from corvo.v1.output_pb2 import OUTPUT_KIND_LOG, OutputEntry
from corvo.v1.worker_pb2 import FetchBatchJob

from .._core.calls import fill
from .._core.errors import Interrupted
from .._core.threads import post, running_loop
from .._jobs.failures import apply_on_error, has_signalled_subprocess
from .._jobs.job import OnError
from .._jobs.outcome import Failed, Outcome, Retry, Suspend
from .branches import Branches
from .closures import Closures
from .execution import Execution
from .host import StepHost
from .lease import StepLease
from .rollback import Rollback

if TYPE_CHECKING:
    from .step_run import StepRun

T = TypeVar("T")
current_job: ContextVar[StepContext | None] = ContextVar("corvo_job", default=None)
current_step: ContextVar[StepRun | None] = ContextVar("corvo_step", default=None)
_creation = threading.RLock()


class StepContext:
    """The way to one delivery's steps and output. Any thread may use it.

    Attributes:
        owner: The task of an `async def` handler or the thread ID of a `def` handler, while the handler runs.
        get_job: Returns the job for `current_job`, from the start of the handler until the attempt is over.
        on_error: The functions that turn an exception into an outcome.
        is_closed: True when the attempt is over.
        is_cut_off: The handler has ended with an error that a shutdown has caused, instead of an outcome.
        branches: The handler's tasks, if it takes the job as an argument.
        closures: The variables that the handler's undos read, if it has declared any.
        refusals: How many steps were called after the handler had been told to stop.
        worker_span: In a process of the pool, the trace context of the span that the worker has opened for the job.
        process_failure: The outcome that a process of the pool has chosen for the exception that is its cause.
        was_between_steps: What a process of the pool has reported as its execution's `is_between_steps`.
    """

    execution: Execution | None = None
    owner: asyncio.Task[Any] | int | None = None
    get_job: Callable[[], Any] | None = None
    on_error: Sequence[OnError | None] = ()
    _cancelled_task: asyncio.Task[Any] | None = None
    _is_loaded = is_closed = is_cut_off = False
    refusals = 0
    worker_span = ""
    process_failure: Outcome | None = None
    was_between_steps: bool | None = None
    branches: Branches | None = None
    closures: Closures | None = None

    def __init__(self, host: StepHost, job: FetchBatchJob, lease: StepLease) -> None:
        self.host, self.job, self.lease = host, job, lease

    def start(self) -> Execution:
        """Returns the execution, and creates it on first use."""
        with _creation:
            if not self.execution:
                self.execution = Execution(self.host, self.job, self.lease, self.track(), self._cancel_handler)
            return self.execution

    def track(self) -> Branches:
        """Returns the handler's tasks."""
        self.branches = self.branches or Branches()
        return self.branches

    async def load(self, *, blocking: bool) -> None:
        """Reads the records of a job that has some, unless that has already happened."""
        if not self._is_loaded:
            self._is_loaded = True
            await self.call(self.start().load(), blocking=blocking)

    def key_of(self, name: str) -> str:
        """Returns the idempotency key of a step."""
        return self.start().key_of(name)

    def track_closures(self) -> Closures:
        """Returns `closures`, and creates it on first use."""
        with _creation:
            self.closures = self.closures or Closures()
            return self.closures

    @property
    def rollback(self) -> Rollback | None:
        """The job's rollback, if it is rolling back."""
        return self.execution.rollback if self.execution else None

    async def start_undos(self, rollback: Rollback) -> None:
        """Replaces the execution that has collected the undos with the one that runs them."""
        rollback.has_started = True
        self.execution = await self.start().hand_over()

    async def call(self, work: Coroutine[Any, Any, T], *, blocking: bool = False) -> T:
        """Runs a coroutine on the execution's event loop. With `blocking`, this coroutine never suspends."""
        here = running_loop()
        if self.execution and here is self.execution.loop:
            return await work
        if self.is_closed or self.start().loop.is_closed():
            work.close()
            raise Interrupted
        future = asyncio.run_coroutine_threadsafe(work, self.start().loop)
        try:
            return future.result() if blocking or not here else await asyncio.wrap_future(future)
        except concurrent.futures.CancelledError:
            raise Interrupted from None

    @property
    def verdict(self) -> Outcome | None:
        """The attempt's outcome if the steps have decided it."""
        return self.execution.verdict if self.execution else None

    @property
    def may_restart(self) -> bool:
        """False for a job with a single attempt that would have to start from the beginning."""
        job = self.job
        return job.max_retries > 1 or self.lease.can_resume or bool(job.steps_cursor or job.checkpoint_json)

    @property
    def is_shutting_down(self) -> bool:
        """Whether a shutdown has interrupted the handler, or a signal may have ended one of its subprocesses."""
        lease = self.lease
        return lease.cancelled == "SHUTDOWN" if lease.cancelled else lease.was_signalled and self.may_restart

    def is_from_shutdown(self, error: object) -> bool:
        """Whether a shutdown has caused an error. Before the shutdown timeout, the error itself has to show that."""
        return self.is_shutting_down and (bool(self.lease.cancelled) or has_signalled_subprocess(error))

    def outcome_of(self, error: Exception, rules: Sequence[OnError | None]) -> Outcome:
        """Applies `on_error`, unless a shutdown has caused the error. In a shutdown, `Failed` releases the job."""
        if self.is_from_shutdown(error):
            return Failed(error)
        outcome = apply_on_error(error, rules)
        return Failed(error) if self.is_shutting_down and isinstance(outcome, Retry) else outcome

    @property
    def is_between_steps(self) -> bool:
        """Whether the attempt has ended without cutting a step's function short."""
        if self.was_between_steps is not None:
            return self.was_between_steps
        return bool(self.execution and self.execution.is_between_steps)

    @property
    def interruption(self) -> str | None:
        """Why the steps have interrupted the handler, or None if they have not."""
        if self.execution and self.verdict and self.execution.interrupted.is_set():
            return "SUSPENDED" if isinstance(self.verdict, Suspend) else "STEP_FAILED"
        return None

    @property
    def step(self) -> StepRun | None:
        """The running step of this job from whose function the caller was called, if any."""
        step = current_step.get()
        return step if step and step._context is self and step._is_running else None

    @property
    def is_replaying(self) -> bool:
        """Whether the caller is repeating code that an earlier execution has already run."""
        is_over = self.execution.replay.is_over if self.execution else not self.job.steps_cursor
        return not self.step and (not is_over or bool(self.rollback))

    def emit(self, entries: Sequence[OutputEntry], step: StepRun | None = None) -> None:
        """Adds entries to the job's output, under the given step or else the caller's."""
        step = step or self.step
        if self.is_closed or not entries or (self.rollback and not step):
            return
        if step and entries[0].kind != OUTPUT_KIND_LOG:
            fill(entries[0], reset=not step._has_streamed)
            step._has_streamed = True
        for entry in entries:
            fill(entry, step=step.name if step else "")
        self.start().output.append(entries)

    async def flush(self, *, blocking: bool = False) -> None:
        """Sends the buffered output, if there is any."""
        if self.execution and not (blocking and self.is_closed):
            await self.call(self.execution.output.flush(), blocking=blocking)

    def _cancel_handler(self) -> None:
        """Cancels the handler's own task, because `gather` and `TaskGroup` can hide a cancelled child from it."""
        if isinstance(self.owner, asyncio.Task) and not self.owner.cancelling():
            self._cancelled_task = self.owner
            self.owner.cancel()

    def leave_handler(self) -> None:
        """Lets the handler's task continue with the middleware as if the steps had not cancelled it."""
        if self._cancelled_task:
            self._cancelled_task.uncancel()
        self.owner = self._cancelled_task = None

    def close(self) -> None:
        """Rejects the steps and output of tasks and threads that outlive the attempt."""
        self.is_closed, self.get_job = True, None
        if self.execution:
            post(self.execution.loop, self.execution.close)
