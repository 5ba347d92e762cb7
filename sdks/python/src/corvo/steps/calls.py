"""The step methods of the job that a handler gets. `sync_calls` runs the same coroutines for `def` handlers."""

from __future__ import annotations

import asyncio
import inspect
import sys
import threading
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from datetime import datetime, timedelta
from functools import partial, wraps
from typing import Any, Generic, Unpack, cast, overload

from typing_extensions import TypeVar

from corvo.v1 import step_pb2 as pb

from .._core.calls import fill
from .._core.conversions import Duration, items, millis, seconds, short, timestamp, whole
from .._core.errors import Interrupted, JobCancelled, StepFailed
from .._core.payload import MISSING, Codec, parsed
from .._core.threads import post
from .._jobs.failures import apply_on_error, described
from .._jobs.job import JobDefinition, enqueue_request
from .._jobs.job_options import JobOptions
from .._jobs.outcome import Discard, Outcome, RolledBack
from .branches import Caller
from .closures import Closure
from .context import StepContext
from .execution import Execution, step_error
from .records import failure_among, is_failure, is_withdrawn
from .replay import fingerprint
from .results import Approval, Winner, codec_for, return_type
from .rollback import Rollback, Undo
from .scheduler import Misfit
from .step_run import StepRun, UndoRun

In = TypeVar("In")
Default = TypeVar("Default")
T = TypeVar("T", default=Any)
StepFunction = Callable[[], T] | Callable[[StepRun], T]
UndoFunction = Callable[[], object] | Callable[[UndoRun], object]
_Method = TypeVar("_Method", bound=Callable[..., Any])
_REFUSALS_MAX = 10_000
"""After this many step calls in a stopped handler, each further call takes a second."""


def _capturing_undo(method: _Method) -> _Method:
    """Turns `undo` into a `Closure` at the call, because a coroutine in `gather` starts only after its loop's end."""

    @wraps(method)
    def call(self: Steps, *arguments: Any, undo: Any = None, **options: Any) -> Any:
        closure = None if undo is None else self._context.track_closures().capture(undo)
        return method(self, *arguments, undo=closure, **options)

    # Mocks must still take it for a coroutine function.
    if sys.version_info >= (3, 12):
        inspect.markcoroutinefunction(call)
    else:
        vars(call)["_is_coroutine"] = vars(asyncio.coroutines)["_is_coroutine"]
    return cast("_Method", call)


class Child(Generic[T]):
    """A child job that `job.start` has enqueued.

    Attributes:
        id: The child's job ID.
        name: The name of the step that enqueued it.
    """

    def __init__(self, steps: Steps, record: pb.StepRecord, codec: Codec[T]) -> None:
        self.id, self.name = record.child_job_id, record.name
        self._steps, self._codec = steps, codec

    async def result(self) -> T:
        """Waits for the child and returns its result. Raises `StepFailed` if it is dead, cancelled or deleted."""
        execution = await self._steps._enter(self.name)
        [record] = await self._steps._on_loop(execution.receive([self.name], self._steps._caller, "on_timeout"))
        return await self._steps._decode(record, self._codec)


class Steps:
    """Durable steps. Each step needs a name of 1 to 255 bytes that is unique within its job.

    Durations are seconds or a `timedelta`, up to 366 days. While a job waits, it is suspended and occupies no worker.
    Its handler then starts again from the top, and finished steps return their stored results. Every method that starts
    or waits for a step raises `JobCancelled` if the job has been asked to cancel.
    """

    __slots__ = ()
    _context: StepContext
    _blocking = False

    @overload
    async def step(
        self,
        name: str,
        function: StepFunction[Awaitable[T]],
        *,
        returns: Any = ...,
        reserve_usd: float = 0,
        max_attempts: int | None = None,
        timeout: Duration | None = None,
        uncancellable: bool = False,
        undo: UndoFunction | None = None,
    ) -> T: ...
    @overload
    async def step(
        self,
        name: str,
        function: StepFunction[T],
        *,
        returns: Any = ...,
        reserve_usd: float = 0,
        max_attempts: int | None = None,
        timeout: Duration | None = None,
        uncancellable: bool = False,
        undo: UndoFunction | None = None,
    ) -> T: ...
    @_capturing_undo
    async def step(
        self,
        name: str,
        function: Callable[..., Any],
        *,
        returns: Any = MISSING,
        reserve_usd: float = 0,
        max_attempts: int | None = None,
        timeout: Duration | None = None,
        uncancellable: bool = False,
        undo: UndoFunction | None = None,
    ) -> Any:
        """Runs a function and stores its result, or returns the stored result if the step has already finished.

        If the function raises an exception while attempts are left, the attempt fails without your handler seeing the
        exception. A crash before the result is stored also repeats the function, so make it idempotent.

        Args:
            function: Takes a `StepRun` or no argument, and must not use other steps. It is called on the event loop,
                and its result is awaited if necessary. The result passes through JSON, and can have up to 256 KiB.
            returns: The result's type. Default: the function's return annotation, or else plain JSON values and
                times. A new result of another type counts as an error of the function, and is not stored.
            reserve_usd: Reserves this many US dollars in the job's budgets before the function runs. If the function
                reports no usage, or tokens without a cost, the whole amount is charged, even if it fails.
            max_attempts: How often the function may run in total, from 1 to 1,000. Default: as often as the job.
            timeout: How long each attempt of the function may take. It then gets a `CancelledError`, and
                `step.cancelled` is set. That counts as an error, unless it still returns a result within the worker's
                `stuck_grace`. Default: no limit.
            uncancellable: True lets the function start and finish although the job has been asked to cancel, unless
                that is forced. Set it for steps that undo work, such as a refund.
            undo: Reverses the step's action if the job fails for good or is cancelled, even if this step is the one
                that has failed. It takes an `UndoRun` or no argument, and is called like `function`. Undos run after
                the handler has ended and its children have stopped, one at a time and latest first. Each is recorded
                as the step `NAME~undo`, and has this step's `timeout` and the job's attempts. If it reads a variable
                that is assigned again, as in a loop, the attempt fails with `UNDO_VARIABLE_CHANGED`.

        Raises:
            StepFailed: The function failed in its last attempt or raised `Discard`, its result cannot be stored, or a
                budget rejected the step. You get it only after the functions of parallel steps have finished.
        """
        execution = await self._enter(name)
        with _naming(name):
            if not callable(function):
                raise TypeError("pass a function instead of calling it, for example `lambda: charge(order)`")
            if not 0 <= reserve_usd <= 1_000_000:
                raise ValueError(f"reserve_usd must be 0 to 1000000, not {reserve_usd}")
            codec = codec_for(return_type(function) if returns is MISSING else returns, keeps_times=True)
            attempts = 0 if max_attempts is None else whole("max_attempts", max_attempts, 1, 1000)
            step = StepRun(self._context, name, None if timeout is None else seconds("timeout", timeout, 0.001))
            step._reserve_usd = reserve_usd
        declared = Undo(self._checked(name, undo), codec, step._timeout) if undo else None
        record = await self._on_loop(
            execution.begin_run(step, self._caller, attempts, reserve_usd, uncancellable, declared)
        )
        return await self._decode(record or await self._run(execution, step, function, codec), codec)

    async def sleep(self, name: str, duration: Duration) -> None:
        """Waits for a duration, counted from the first time that the job reached this step. It may be negative."""
        await self._wait(name, duration)

    async def sleep_until(self, name: str, time: datetime) -> None:
        """Waits until a time, which must have a time zone. A time in the past does not wait."""
        with _naming(name):
            deadline = timestamp("time", time)
        await self._wait(name, None, deadline=deadline)

    @overload
    async def wait_for(
        self, name: str, returns: type[T], *, signal: str | None = None, timeout: Duration | None = None
    ) -> T: ...
    @overload
    async def wait_for(
        self,
        name: str,
        returns: type[T],
        *,
        signal: str | None = None,
        timeout: Duration | None = None,
        default: Default,
    ) -> T | Default: ...
    @overload
    async def wait_for(
        self,
        name: str,
        returns: Any = ...,
        *,
        signal: str | None = None,
        timeout: Duration | None = None,
        default: Any = ...,
    ) -> Any: ...
    async def wait_for(
        self,
        name: str,
        returns: Any = Any,
        *,
        signal: str | None = None,
        timeout: Duration | None = None,
        default: Any = MISSING,
    ) -> Any:
        """Returns the value of the next signal, even if it was sent before this call.

        Args:
            returns: The value's type. A signal of another type is skipped, and the wait goes on. Default: any value.
            signal: The signal's name. Default: the step's name.
            timeout: How long to wait. With 0, the step only takes a signal that has already arrived. Default: 366 days.
            default: What to return after the timeout, instead of raising.

        Raises:
            TimeoutError: No signal has arrived in time, and there is no `default`.
        """
        with _naming(name):
            codec = codec_for(returns)
        misfit = None if returns is Any else partial(_misfit, codec)
        record = await self._wait(name, timeout, misfit, signals=[name if signal is None else signal])
        if record.trigger != pb.WAIT_TRIGGER_TIMEOUT:
            return await self._decode(record, codec)
        if default is MISSING:
            raise TimeoutError(
                f'step "{name}" got no signal in time. Catch TimeoutError, or pass default= to wait_for.'
            )
        return default

    async def approval(self, name: str, question: str, *, timeout: Duration | None = None) -> Approval:
        """Asks a person, who answers in the dashboard or with `approve` or `reject`. The job continues either way.

        Args:
            question: The text that the person sees, with 1 to 4,096 bytes. If a replay asks a different question under
                the same name, the attempt fails with `STEP_CHANGED`.
            timeout: How long to wait for an answer. Default: 366 days.
        """
        with _naming(name):
            short("question", question, 4096, 1)
        record = await self._wait(name, timeout, question=question)
        timed_out = record.trigger == pb.WAIT_TRIGGER_TIMEOUT
        return Approval(record.approved, timed_out, record.actor or None, record.note or None)

    @_capturing_undo
    async def start(
        self,
        name: str,
        job: JobDefinition[In, T] | str,
        payload: In,
        *,
        detached: bool = False,
        payload_may_vary: bool = False,
        uncancellable: bool = False,
        undo: UndoFunction | None = None,
        **options: Unpack[JobOptions],
    ) -> Child[T]:
        """Enqueues a child job exactly once, and returns without waiting for it.

        Args:
            job: A job definition, or the name of a queue.
            detached: True lets the child keep running when this job finishes. By default, it is then cancelled.
            payload_may_vary: True lets a replay pass another payload or queue, such as one with a timestamp, and still
                get the recorded child. By default, that fails the attempt with `STEP_CHANGED`.
            uncancellable: True lets the child start and finish although this job has been asked to cancel, unless that
                is forced. Set it for children that undo work, such as a refund.
            undo: Reverses the child's work, like the `undo` of `step`. It runs after the child has finished, unless
                the child has rolled back with its own undos. So if the child's step voids a charge and this undo
                refunds it, only one of them runs. You cannot combine it with `detached`.
            **options: See `JobOptions`. A child cannot have `unique_key`, `depends_on` or `batch_id`.
        """
        execution = await self._enter(name)
        write = _child(name, job, payload, detached, payload_may_vary, uncancellable, options)
        undos = self._child_undos(name, undo, job, [payload])
        [record] = await self._on_loop(execution.open([write], self._caller, undos, is_start=True))
        return Child(self, record if record.child_job_id else self._completed(record), _result_codec(job))

    @_capturing_undo
    async def call(
        self,
        name: str,
        job: JobDefinition[In, T] | str,
        payload: In,
        *,
        detached: bool = False,
        payload_may_vary: bool = False,
        uncancellable: bool = False,
        undo: UndoFunction | None = None,
        **options: Unpack[JobOptions],
    ) -> T:
        """Enqueues a child job like `start`, and returns its result. Raises `StepFailed` if it does not complete."""
        execution = await self._enter(name)
        write = _child(name, job, payload, detached, payload_may_vary, uncancellable, options)
        undos = self._child_undos(name, undo, job, [payload])
        [record] = await self._on_loop(execution.open([write], self._caller, undos))
        return await self._decode(record, _result_codec(job))

    @_capturing_undo
    async def call_all(
        self,
        name: str,
        job: JobDefinition[In, T] | str,
        payloads: Iterable[In],
        *,
        detached: bool = False,
        payload_may_vary: bool = False,
        uncancellable: bool = False,
        undo: UndoFunction | None = None,
        **options: Unpack[JobOptions],
    ) -> list[T]:
        """Runs one child job for each payload, as the steps `name/0`, `name/1` and so on, and returns their results.

        It waits until all children have finished, and then raises `StepFailed` for the first in the list that failed.
        A replay finds each child by its payload, so the list may change its order, grow or shrink. If one payload has
        replaced another, the attempt fails with `STEP_CHANGED`. With `payload_may_vary`, only the index counts.
        """
        execution = await self._enter(name)
        child = partial(
            _child, job=job, detached=detached, may_vary=payload_may_vary, uncancellable=uncancellable, options=options
        )
        payloads = list(payloads)
        undos = self._child_undos(name, undo, job, payloads)
        writes = [child(f"{name}/{at}", payload=payload) for at, payload in enumerate(payloads)]
        records = await self._on_loop(execution.open_list(name, writes, self._caller, undos))
        if failure := failure_among(records):
            self._completed(failure)
        return [await self._decode(record, _result_codec(job)) for record in records]

    async def first(
        self,
        name: str,
        *,
        children: Sequence[Child[Any]] = (),
        signals: Sequence[str] = (),
        timeout: Duration | None = None,
    ) -> Winner:
        """Waits for whichever happens first. Its timeout keeps running while the job is suspended.

        Args:
            children: Up to 1,000 children from `start`. The losers keep running until this job finishes.
            signals: The names of up to 100 signals.
            timeout: How long to wait. Default: 366 days.

        Raises:
            StepFailed: The child that finished first is dead, cancelled or deleted.
        """
        with _naming(name):
            if not (items("signals", signals) or children or timeout is not None):
                raise ValueError("there is nothing to wait for; pass children, signals or a timeout")
        codecs = {child.name: child._codec for child in children}
        record = await self._wait(name, timeout, steps=list(codecs), signals=signals)
        if record.trigger == pb.WAIT_TRIGGER_STEP:
            [won] = await self._on_loop(self._context.start().receive([record.trigger_name], self._caller, "never"))
            return Winner("child", won.name, await self._decode(won, codecs.get(won.name) or codec_for(Any)))
        if record.trigger == pb.WAIT_TRIGGER_SIGNAL:
            return Winner("signal", record.trigger_name, parsed(record.result_json))
        return Winner("timeout")

    async def patched(self, name: str) -> bool:
        """Returns False if the job had passed this point before you added the call, so that it can skip new code."""
        execution = await self._enter(name)
        record = await self._on_loop(execution.patched(name, self._caller))
        return bool(record and await self._decode(record, codec_for(bool)))

    def _checked(self, name: str, undo: object) -> Closure:
        closure = cast("Closure", undo)  # See `_capturing_undo`.
        with _naming(name):
            if not callable(closure.function):
                raise TypeError("undo must be a function, for example `lambda: refund(order)`")
            if self._blocking and inspect.iscoroutinefunction(closure.function):
                raise TypeError("its undo is an async function, so its handler must be `async def`")
        return closure

    def _child_undos(
        self, name: str, undo: object, job: JobDefinition[Any, Any] | str, payloads: list[Any]
    ) -> list[Undo]:
        return [Undo(self._checked(name, undo), _result_codec(job), payload=one) for one in payloads if undo]

    async def _roll_back(self, rollback: Rollback) -> Outcome | None:
        """Runs the undos that the handler's replay has collected, and returns the verdict."""
        await self._on_loop(self._context.start_undos(rollback))
        for record in rollback.steps_to_undo():
            if failure := await self._undo(rollback, record):
                await self._on_loop(self._context.start().halt(failure))
        cause = f"this error: {rollback.start.error}" if rollback.start.error else "its cancellation."
        verdict = RolledBack(f"ROLLED_BACK: The job has undone its steps after {cause}")
        with suppress(Interrupted):  # An exception would make a transaction in `around_job` discard the undos' work.
            await self._on_loop(self._context.start().halt(verdict))
        return self._context.verdict

    async def _undo(self, rollback: Rollback, record: pb.StepRecord) -> Outcome | None:
        """Runs one step's undo. Returns the attempt's outcome if the rollback cannot go on."""
        execution, undo = self._context.start(), rollback.undos.get(record.name)
        if not undo:
            missing = "must be undone, but the handler has not reached it with an undo."
            remedy = "Restore the step and its undo, guard new steps with patched, and read changing data inside steps."
            cause = rollback.obstacle and f" The handler's error was: {rollback.obstacle}"
            return step_error("STEP_CHANGED", record.name, f"{missing} {remedy}{cause}")
        if problem := undo.closure.problem():
            return step_error("UNDO_VARIABLE_CHANGED", record.name, problem)
        result = await self._decode(record, undo.codec) if record.state == pb.STEP_STATE_COMPLETED else None
        step: UndoRun = UndoRun(self._context, record, undo, result)
        stored = await self._on_loop(execution.begin_run(step, self._caller, 0, 0, uncancellable=False, undo=None))
        try:
            self._completed(stored or await self._run(execution, step, undo.closure.function, None))
        except StepFailed as error:
            return apply_on_error(error, ())
        return None

    @property
    def _caller(self) -> Caller:
        return threading.get_ident() if self._blocking else asyncio.current_task()

    async def _enter(self, name: str) -> Execution:
        """Checks that the caller may use a step with this name."""
        context = self._context
        is_over = context.is_closed or (context.rollback and context.rollback.has_started and not context.step)
        if is_over or context.verdict:
            await self._slow_down_endless_loop()
        if is_over or context.is_closed:
            if not _is_unwinding():
                self._note_refusal()
            raise Interrupted
        with _naming(name):
            if not isinstance(name, str):
                raise TypeError("the first argument must be the step's name")
            short("its name", name, 255, 1)
        execution = context.start()
        context.lease.can_resume = True
        if context.job.steps_cursor:  # Middleware can use steps before the handler starts.
            await context.load(blocking=self._blocking)
        if self._caller != context.owner and self._caller not in context.track().by_task:
            context.track().has_threads = True
        if outer := context.step:
            problem = f'is used inside the function of step "{outer.name}". Move it out into the handler.'
            await self._on_loop(execution.halt(step_error("NESTED_STEP", name, problem, is_final=True), abort=True))
        if context.closures:
            context.closures.note_assignments()
        context.track().joins.admit(self._caller, name, sys.exception())
        return execution

    async def _slow_down_endless_loop(self) -> None:
        """Nothing can stop a loop that catches every exception, but it must not take the processor from other jobs."""
        self._context.refusals += 1
        if self._context.refusals <= _REFUSALS_MAX:
            return
        if self._blocking:
            threading.Event().wait(1)
        else:
            await asyncio.sleep(1)

    async def _on_loop(self, work: Coroutine[Any, Any, T]) -> T:
        is_unwinding = _is_unwinding()
        try:
            return await self._context.call(work, blocking=self._blocking)
        except Interrupted:
            if self._context.execution and (failure := self._context.execution.failure_if_abandoned(self._caller)):
                self._completed(failure)
            if not is_unwinding:
                self._note_refusal()
            raise

    def _note_refusal(self) -> None:
        """Reports a call that may have come too late for the suspension. The handler's own tasks were waited for."""
        caller, execution = self._caller, self._context.execution
        if execution and caller not in self._context.track().by_task:
            post(execution.loop, execution.note_refusal, caller)

    async def _run(
        self, execution: Execution, step: StepRun, function: Callable[..., Any], codec: Codec[Any] | None
    ) -> pb.StepRecord:
        try:
            result = await step._call(function, blocking=self._blocking)
        except BaseException:
            await self._on_loop(execution.cancel_run(step, self._caller))
            raise
        outcome = result if isinstance(result, Outcome) else self._encode(step, result, codec) if codec else None
        return await self._on_loop(execution.end_run(step, self._caller, outcome))

    def _encode(self, step: StepRun, result: Any, codec: Codec[Any]) -> Outcome | None:
        """Adds a function's result to its report, or else returns why that is a failure."""
        try:
            text = codec.encode(result)
        except Exception as error:  # noqa: BLE001 - a serializer can raise anything, and a retry would do so again
            message = f"INVALID_JSON: it returned a value that cannot be stored: {error}"
            fill(step._report, error=described(Discard(message))[0], error_reason="INVALID_JSON")
            return Discard(message)
        try:
            codec.verify(result, text)
        except Exception as error:  # noqa: BLE001 - a validator can raise anything
            problem = f'step "{step.name}" returned a value that does not fit the type {codec.type_name}: {error}'
            outcome = apply_on_error(ValueError(problem), self._context.on_error)
            fill(step._report, error=described(outcome)[0])
            return outcome
        fill(step._report, result_json=text)
        return None

    async def _wait(
        self, name: str, timeout: Duration | None, misfit: Misfit | None = None, **fields: Any
    ) -> pb.StepRecord:
        execution = await self._enter(name)
        with _naming(name):
            wait = pb.StepWait(**fields)
            if timeout is not None:  # A duration that is computed from the clock can be negative in a replay.
                length = timeout.total_seconds() if isinstance(timeout, timedelta) else timeout
                fill(wait, timeout_ms=millis("the duration", max(length, 0)))
        [record] = await self._on_loop(
            execution.open([pb.StepWrite(name=name, wait=wait)], self._caller, misfit=misfit)
        )
        return self._completed(record)

    def _completed(self, record: pb.StepRecord) -> pb.StepRecord:
        if not is_failure(record):
            return record
        self._context.track().joins.note_error(self._caller)
        key = self._context.key_of(record.name)
        if record.error_reason == "JOB_CANCELLED":
            raise JobCancelled(record.name, key)
        error = "the handler has cancelled it" if is_withdrawn(record) else record.error or "it was cancelled"
        raise StepFailed(record.name, error, record.error_reason, record.child_job_id, key)

    async def _decode(self, record: pb.StepRecord, codec: Codec[T]) -> T:
        text = self._completed(record).result_json or "null"
        try:
            return codec.decode(text)
        except ValueError as error:
            problem = f"has a stored value that does not fit the type {codec.type_name}: {error}"
        return await self._on_loop(
            self._context.start().fail_call(self._caller, step_error("STEP_CHANGED", record.name, problem))
        )


def _is_unwinding() -> bool:
    """Whether the caller is in an `except` or `finally` block that a cancellation has reached."""
    return isinstance(sys.exception(), asyncio.CancelledError)


def _misfit(codec: Codec[Any], record: pb.StepRecord) -> str | None:
    try:
        codec.decode(record.result_json or "null")
    except Exception as error:  # noqa: BLE001 - a validator can raise anything
        return f"the value does not fit the type {codec.type_name}: {error}"
    return None


def _child(
    name: str,
    job: JobDefinition[Any, Any] | str,
    payload: Any,
    detached: bool,
    may_vary: bool,
    uncancellable: bool,
    options: JobOptions,
) -> pb.StepWrite:
    with _naming(name):
        request = enqueue_request(job, payload, options)
    call = pb.StepCall(job=request, detached=detached, fingerprint="" if may_vary else fingerprint(request))
    return pb.StepWrite(name=name, call=call, uncancellable=uncancellable)


def _result_codec(job: JobDefinition[Any, T] | str) -> Codec[T]:
    return codec_for(Any) if isinstance(job, str) else job.result


@contextmanager
def _naming(name: str) -> Iterator[None]:
    """Adds the step's name to the error for an invalid argument."""
    try:
        yield
    except (TypeError, ValueError) as error:
        kind = TypeError if isinstance(error, TypeError) else ValueError
        raise kind(f'step "{name!s:.255}": {error}') from error
