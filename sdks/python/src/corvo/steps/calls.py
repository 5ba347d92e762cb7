"""The step methods of the job that a handler gets. `sync_calls` runs the same coroutines for `def` handlers."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Iterator, Sequence
from contextlib import contextmanager
from datetime import datetime, timedelta
from typing import Any, Generic, Unpack, overload

from typing_extensions import TypeVar

from corvo.v1 import step_pb2 as pb

from ..connection import fill
from ..conversions import Duration, items, millis, moment, short
from ..errors import Interrupted, StepFailed
from ..failures import apply_on_error, described
from ..job import JobDefinition
from ..job_options import JobOptions, enqueue_request
from ..outcome import Outcome
from ..payload import MISSING, Codec, parsed
from .context import StepContext
from .execution import Execution, step_error
from .records import STEPS_MAX
from .results import Approval, Winner, codec_for, return_type
from .step_run import StepRun

In = TypeVar("In")
Default = TypeVar("Default")
T = TypeVar("T", default=Any)
StepFunction = Callable[[], T] | Callable[[StepRun], T]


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
        [record] = await self._steps._on_loop(execution.join([self.name]))
        return await self._steps._decode(record, self._codec)


class Steps:
    """Durable steps. Each step needs a name of 1 to 255 bytes that is unique within its job.

    Durations are seconds or a `timedelta`, up to 366 days. While a job waits, it is suspended and occupies no worker.
    Its handler then starts again from the top, and finished steps return their stored results.
    """

    __slots__ = ()
    _context: StepContext
    _blocking = False

    @overload
    async def step(
        self, name: str, function: StepFunction[Awaitable[T]], *, returns: Any = ..., reserve_usd: float = 0
    ) -> T: ...
    @overload
    async def step(self, name: str, function: StepFunction[T], *, returns: Any = ..., reserve_usd: float = 0) -> T: ...
    async def step(
        self, name: str, function: Callable[..., Any], *, returns: Any = MISSING, reserve_usd: float = 0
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

        Raises:
            StepFailed: The function failed in the last attempt or raised `Discard`, or a budget rejected the step.
        """
        execution = await self._enter(name)
        with _naming(name):
            if not callable(function):
                raise TypeError("pass a function instead of calling it, for example `lambda: charge(order)`")
            if not 0 <= reserve_usd <= 1_000_000:
                raise ValueError(f"reserve_usd must be 0 to 1000000, not {reserve_usd}")
            codec = codec_for(return_type(function) if returns is MISSING else returns, keeps_times=True)
        task = None if self._blocking else asyncio.current_task()
        record = await self._on_loop(execution.begin_run(name, reserve_usd, task))
        return await self._decode(record or await self._run(execution, name, function, codec), codec)

    async def sleep(self, name: str, duration: Duration) -> None:
        """Waits for a duration, counted from the first time that the job reached this step. It may be negative."""
        await self._wait(name, duration)

    async def sleep_until(self, name: str, time: datetime) -> None:
        """Waits until a time, which must have a time zone. A time in the past does not wait."""
        with _naming(name):
            deadline = moment("time", time)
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
            returns: The value's type. A value of another type fails the attempt. Default: any JSON value.
            signal: The signal's name. Default: the step's name.
            timeout: How long to wait. With 0, the step only takes a signal that has already arrived. Default: 366 days.
            default: What to return after the timeout, instead of raising.

        Raises:
            TimeoutError: No signal has arrived in time, and there is no `default`.
        """
        with _naming(name):
            codec = codec_for(returns)
        record = await self._wait(name, timeout, signals=[name if signal is None else signal])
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

    async def start(
        self,
        name: str,
        job: JobDefinition[In, T] | str,
        payload: In,
        *,
        detached: bool = False,
        **options: Unpack[JobOptions],
    ) -> Child[T]:
        """Enqueues a child job exactly once, and returns without waiting for it.

        Args:
            job: A job definition, or the name of a queue.
            detached: True lets the child keep running when this job finishes. By default, it is then cancelled.
            **options: See `JobOptions`. A child cannot have `unique_key`, `depends_on`, `chain` or `batch_id`.
        """
        execution = await self._enter(name)
        [record] = await self._on_loop(execution.open([_child(name, job, payload, detached, options)]))
        return Child(self, record, _result_codec(job))

    async def call(
        self,
        name: str,
        job: JobDefinition[In, T] | str,
        payload: In,
        *,
        detached: bool = False,
        **options: Unpack[JobOptions],
    ) -> T:
        """Enqueues a child job like `start`, and returns its result. Raises `StepFailed` if it does not complete."""
        return await (await self.start(name, job, payload, detached=detached, **options)).result()

    async def call_all(
        self,
        name: str,
        job: JobDefinition[In, T] | str,
        payloads: Iterable[In],
        *,
        detached: bool = False,
        **options: Unpack[JobOptions],
    ) -> list[T]:
        """Runs one child job for each payload, as the steps `name/0`, `name/1` and so on, and returns their results.

        It waits until all children have finished, and then raises `StepFailed` for the first in the list that failed.
        """
        execution = await self._enter(name)
        writes = [_child(f"{name}/{at}", job, payload, detached, options) for at, payload in enumerate(payloads)]
        await self._on_loop(execution.open(writes))
        records = await self._on_loop(execution.join([write.name for write in writes]))
        return [await self._decode(record, _result_codec(job)) for record in records]

    async def first(
        self,
        name: str,
        *,
        children: Sequence[Child[Any]] = (),
        signals: Sequence[str] = (),
        timeout: Duration | None = None,
    ) -> Winner:
        """Waits for whichever happens first. Unlike with `asyncio.wait`, every replay gets the same winner.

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
            [won] = await self._on_loop(self._context.start().join([record.trigger_name]))
            return Winner("child", won.name, await self._decode(won, codecs.get(won.name) or codec_for(Any)))
        if record.trigger == pb.WAIT_TRIGGER_SIGNAL:
            return Winner("signal", record.trigger_name, parsed(record.result_json))
        return Winner("timeout")

    async def patched(self, name: str) -> bool:
        """Returns False if the job had passed this point before you added the call, so that it can skip new code."""
        execution = await self._enter(name)
        return bool(await self._decode(await self._on_loop(execution.patched(name)), codec_for(bool)))

    async def _enter(self, name: str) -> Execution:
        """Checks that the caller may use a step with this name."""
        context = self._context
        if context.is_closed or context.verdict:
            await self._slow_down_endless_loop()
        if context.is_closed:
            raise Interrupted
        with _naming(name):
            if not isinstance(name, str):
                raise TypeError("the first argument must be the step's name")
            short("its name", name, 255, 1)
        execution = context.start()
        if context.owner != (threading.get_ident() if self._blocking else asyncio.current_task()):
            execution.is_parallel = True
        if outer := context.step:
            problem = f'is used inside the function of step "{outer.name}". Move it out into the handler.'
            await self._on_loop(execution.halt(step_error("NESTED_STEP", name, problem), abort=True))
        return execution

    async def _slow_down_endless_loop(self) -> None:
        """Nothing can stop a loop that catches every exception, but it must not take the processor from other jobs."""
        self._context.refusals += 1
        if self._context.refusals <= STEPS_MAX:
            return
        if self._blocking:
            threading.Event().wait(1)
        else:
            await asyncio.sleep(1)

    def _on_loop(self, work: Coroutine[Any, Any, T]) -> Awaitable[T]:
        return self._context.call(work, blocking=self._blocking)

    async def _run(
        self, execution: Execution, name: str, function: Callable[..., Any], codec: Codec[Any]
    ) -> pb.StepRecord:
        step = StepRun(self._context, name, execution.generation(name))
        try:
            result = await step._call(function, blocking=self._blocking)
        except BaseException:
            await self._on_loop(execution.cancel_run(name, step._report))
            raise
        if isinstance(result, Outcome):
            return await self._on_loop(execution.fail_run(name, step._report, result))
        try:
            text = codec.encode(result)
        except Exception as error:  # noqa: BLE001 - a serializer can raise anything, and a retry would do so again
            verdict = step_error("INVALID_JSON", name, f"returned a value that cannot be stored: {error}")
            await self._on_loop(execution.abandon_run(name, step._report, verdict))
            await self._on_loop(execution.halt(verdict))
        try:
            codec.verify(result, text)
        except Exception as error:  # noqa: BLE001 - a validator can raise anything
            misfit = ValueError(f'step "{name}" returned a value that does not fit the type {codec.type_name}: {error}')
            outcome = apply_on_error(misfit, self._context.on_error)
            fill(step._report, error=described(outcome)[0])
            return await self._on_loop(execution.fail_run(name, step._report, outcome))
        fill(step._report, result_json=text)
        return await self._on_loop(execution.complete_run(name, step._report))

    async def _wait(self, name: str, timeout: Duration | None, **fields: Any) -> pb.StepRecord:
        execution = await self._enter(name)
        with _naming(name):
            wait = pb.StepWait(**fields)
            if timeout is not None:  # A duration that is computed from the clock can be negative in a replay.
                length = timeout.total_seconds() if isinstance(timeout, timedelta) else timeout
                fill(wait, timeout_ms=millis("the duration", max(length, 0)))
        [record] = await self._on_loop(execution.open([pb.StepWrite(name=name, wait=wait)]))
        if record.question != wait.question:
            await self._on_loop(execution.halt(step_error("STEP_CHANGED", name, _question_change(record, wait))))
        [record] = await self._on_loop(execution.join([name]))
        return self._completed(record)

    def _completed(self, record: pb.StepRecord) -> pb.StepRecord:
        if record.state != pb.STEP_STATE_COMPLETED:
            self._context.start().failures.add(record.name)
            raise StepFailed(record.name, record.error or "it was cancelled", record.error_reason, record.child_job_id)
        return record

    async def _decode(self, record: pb.StepRecord, codec: Codec[T]) -> T:
        text = self._completed(record).result_json or "null"
        try:
            return codec.decode(text)
        except ValueError as error:
            problem = f"has a stored value that does not fit the type {codec.type_name}: {error}"
        return await self._on_loop(self._context.start().halt(step_error("STEP_CHANGED", record.name, problem)))


def _question_change(record: pb.StepRecord, wait: pb.StepWait) -> str:
    if record.question and wait.question:
        return "was recorded with another question. Values in a question must come from the payload or an earlier step."
    old, new = ("an approval" if question else "a wait" for question in (record.question, wait.question))
    return f"was recorded as {old}, but is now {new}. Give the new step another name."


def _child(
    name: str, job: JobDefinition[Any, Any] | str, payload: Any, detached: bool, options: JobOptions
) -> pb.StepWrite:
    with _naming(name):
        return pb.StepWrite(name=name, call=pb.StepCall(job=enqueue_request(job, payload, options), detached=detached))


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
