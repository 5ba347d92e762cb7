"""Connects a handler's tasks and threads to its `Execution`, which is created only if the job uses steps or output."""

import asyncio
import concurrent.futures
import threading
from collections.abc import Callable, Coroutine, Sequence
from contextlib import suppress
from contextvars import ContextVar
from typing import Any

from corvo.v1.output_pb2 import OUTPUT_KIND_LOG, OutputEntry
from corvo.v1.worker_pb2 import FetchBatchJob

from .._core.calls import fill
from .._core.errors import Interrupted
from .._core.threads import post, running_loop
from .._jobs.failures import apply_on_error, has_signalled_subprocess
from .._jobs.job import OnError
from .._jobs.lease import LeaseState
from .._jobs.outcome import Failed, Outcome, Retry, Suspend
from .callers import Caller, TaskCaller, ThreadCaller
from .execution import Execution
from .host import StepHost
from .output import Output
from .spans import Spans
from .step_run import StepRun, current_step

current_job: ContextVar[StepContext | None] = ContextVar("corvo_job", default=None)
branch_job: ContextVar[Any] = ContextVar("corvo_branch_job", default=None)
"""The job that the caller's branch was given, inside a group."""
_creation = threading.RLock()


class StepContext:
    """The way to one delivery's steps and output. Any thread may use it.

    Attributes:
        task: The task that a request to stop cancels, unless the handler has made a call.
        get_job: Returns the job for `current_job`, from the start of the handler until the attempt is over.
        on_error: The functions that turn an exception into an outcome.
        check_call: Runs on the caller's thread before each call, and raises `ValueError` if it must not be made there.
        give_up: Is told how many seconds the handler has left after its steps have interrupted it.
        is_in_handler: The handler is running in this process, so it can make calls.
        has_begun: The handler has been called, in this process or in the pool.
        is_closed: The attempt is over.
        is_cut_off: The handler has ended with an error that a shutdown has caused, instead of an outcome.
        spans: None unless the application uses OpenTelemetry.
        worker_span: In a process of the pool, the trace context of the span that the worker has opened for the job.
        process_failure: The outcome that a process of the pool has chosen for the exception that is its cause.
        process_verdict: The verdict of the execution in a process of the pool.
    """

    execution: Execution | None = None
    task: asyncio.Task[Any] | None = None
    get_job: Callable[[], Any] | None = None
    on_error: Sequence[OnError | None] = ()
    check_call: Callable[[], None] | None = None
    give_up: Callable[[float], object] | None = None
    has_begun = is_in_handler = is_closed = is_cut_off = False
    spans: Spans | None = None
    worker_span = ""
    process_failure: Outcome | None = None
    process_verdict: Outcome | None = None
    _output: Output | None = None
    _has_streamed = False

    def __init__(self, host: StepHost, job: FetchBatchJob, lease: LeaseState) -> None:
        self.host, self.job, self.lease = host, job, lease

    @property
    def output(self) -> Output:
        """The job's output, which is created on first use."""
        with _creation:
            self._output = self._output or Output(self.host, self.job)
            return self._output

    def steps(self, waiting: Caller | None = None) -> Execution:
        """Returns the execution, and starts it on first use. It resumes `waiting` when it has read the records."""
        with _creation:
            if not self.execution:
                if not self.is_in_handler:
                    raise RuntimeError("steps are available only while the handler runs, and not in middleware")
                self.lease.can_resume = True
                self.execution = Execution(self.host, self.job, self.lease, self.output, self._give_up, self.spans)
                self.execution.root.task = self.task
                self.execution.tell(self.host.keep, self.execution.run(waiting))
            return self.execution

    def follow(self, task: asyncio.Task[Any] | None) -> None:
        """Makes a request to stop cancel this task, in which the handler runs."""
        self.task = task
        if self.execution:
            self.execution.root.task = task

    def _give_up(self, seconds: float) -> None:
        if self.give_up:
            self.give_up(seconds)

    def caller(self, *, blocking: bool) -> Caller:
        """Returns the object in which the current task or thread waits for the execution."""
        if not blocking:
            return TaskCaller()
        if running_loop() is self.host.loop:
            remedy = "If a decorator wraps an `async def` handler, give its wrapper @functools.wraps."
            raise TypeError(f"a SyncJob cannot be used on the worker's event loop. {remedy}")
        return ThreadCaller()

    async def load(self, *, blocking: bool) -> None:
        """Reads the job's records, so that no call has to wait for them."""
        self.steps(caller := self.caller(blocking=blocking))
        await caller.wait()
        if self.verdict:
            raise Interrupted

    async def end_steps(self, error: BaseException | None, *, blocking: bool) -> None:
        """Tells the execution that the handler has ended, and raises what middleware should see of its verdict."""
        execution = self.steps()
        while not execution.is_over:
            execution.tell(execution.end_handler, caller := self.caller(blocking=blocking), error)
            with suppress(asyncio.CancelledError):  # A request to stop can cross the handler's end.
                await caller.wait()
        if verdict := execution.verdict:
            raise exception_for(verdict)

    def cancel(self, reason: str) -> None:
        """Passes on the request to stop. Cancelling the task of an open call would be a mistake.

        In the pool, a signal handler calls it, so it has to wake even its own thread's event loop.
        """
        if self.execution and not self.execution.is_over:
            post(self.execution.loop, self.execution.cancel, reason)
        elif task := self.task:
            post(task.get_loop(), task.cancel, reason)

    async def call[T](self, work: Coroutine[Any, Any, T], *, blocking: bool = False) -> T:
        """Runs a coroutine on the host's event loop. With `blocking`, this coroutine never suspends."""
        with _creation:
            here, loop = running_loop(), self.host.loop
        if here is loop:
            return await work
        if self.is_closed or loop.is_closed():
            work.close()
            raise Interrupted
        future = asyncio.run_coroutine_threadsafe(work, loop)
        try:
            return future.result() if blocking or not here else await asyncio.wrap_future(future)
        except concurrent.futures.CancelledError:
            raise Interrupted from None

    @property
    def verdict(self) -> Outcome | None:
        """The attempt's outcome if the steps have decided it."""
        return self.execution.verdict if self.execution else self.process_verdict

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

    def outcome_of(self, error: Exception, rules: Sequence[OnError | None] | None = None) -> Outcome:
        """Applies `on_error`, unless a shutdown has caused the error. In a shutdown, `Failed` releases the job."""
        if self.is_from_shutdown(error):
            return Failed(error)
        outcome = apply_on_error(error, self.on_error if rules is None else rules)
        return Failed(error) if self.is_shutting_down and isinstance(outcome, Retry) else outcome

    @property
    def interruption(self) -> str | None:
        """Why the steps have interrupted the handler, or None if they have not."""
        if self.execution and self.execution.turns.is_unwinding:
            return "SUSPENDED" if isinstance(self.verdict, Suspend) else "INTERRUPTED"
        return None

    @property
    def step(self) -> StepRun | None:
        """The running step of this job from whose function the caller was called, if any."""
        step = current_step.get()
        return step if step and step._output is self._output and step._is_running else None

    @property
    def is_replaying(self) -> bool:
        """Whether the caller is repeating code that an earlier execution has already run."""
        return bool(self.execution.unreached if self.execution else self.job.steps_cursor and not self.has_begun)

    def emit(self, entries: Sequence[OutputEntry]) -> None:
        """Adds entries to the job's output, under the caller's step if it has one."""
        if step := self.step:
            step._emit(entries)
        elif entries and not (self.is_closed or self.is_replaying):
            if entries[0].kind != OUTPUT_KIND_LOG:
                # A replay does not repeat what the handler has written outside of steps, so it must not reset that.
                fill(entries[0], reset=not (self._has_streamed or self.job.steps_cursor))
                self._has_streamed = True
            self.output.append(entries)

    async def flush(self, *, blocking: bool = False) -> None:
        """Sends the buffered output, if there is any."""
        if self._output and not (blocking and self.is_closed):
            await self.call(self._output.flush(), blocking=blocking)

    def close(self) -> None:
        """Drops the output of tasks and threads that outlive the attempt."""
        self.is_closed = True
        self.get_job = self.task = self.give_up = None
        if self._output:
            self._output.is_closed = True


def exception_for(verdict: Outcome) -> BaseException:
    """Returns what hooks and middleware get if the steps have decided the outcome."""
    error = verdict.error if isinstance(verdict, Failed) else None
    return error if isinstance(error, BaseException) else Interrupted(str(verdict))
