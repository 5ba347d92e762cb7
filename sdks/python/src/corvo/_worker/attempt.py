"""Runs one attempt: calls the handler, and turns what it returns or raises into an outcome."""

import asyncio
import inspect
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, nullcontext, suppress
from functools import partial
from typing import Any

from .._core.errors import CorvoError, Interrupted, JobCancelledError
from .._core.threads import is_collected, running_loop, running_task
from .._jobs.failures import outcome_in
from .._jobs.job import JobDefinition, OnError
from .._jobs.outcome import Cancel, Continue, Discard, Done, Failed, Hold, Outcome
from .._jobs.trace import open_telemetry
from ..steps.context import StepContext, current_job
from ..steps.spans import Spans
from .delivery import Job, SyncJob

Next = Callable[[], Coroutine[Any, Any, Any]]
Middleware = Callable[[Job[Any, Any], Next], Awaitable[object]]
"""An `async def (job, call_next)` that wraps every handler. What it returns is ignored. See `Worker.use`."""
AroundJob = Callable[
    [Job[Any, Any] | SyncJob[Any, Any]], AbstractContextManager[Any] | AbstractAsyncContextManager[Any]
]
"""Makes a context manager that is entered around a handler, on the handler's own thread. See `Worker`."""
type Execute = Callable[[JobDefinition[Any, Any], Job[Any, Any]], Awaitable[Any]]
"""Calls a handler: on the loop, in a thread or in a process."""
_FINAL = (Done, Continue, Hold, Discard, Cancel)
_NEW_VALUE = (
    "has a new value each time, so the handler cannot run again with the same payload. "
    "Have the producer send the field, or compute it in the handler from the job's ID."
)


async def attempt(
    definition: JobDefinition[Any, Any],
    job: Job[Any, Any],
    execute: Execute,
    middleware: Sequence[Middleware] = (),
    on_error: OnError | None = None,
) -> Outcome:
    """Runs the middleware and the handler. Raises only `KeyboardInterrupt`."""
    context = job._context
    context.on_error = (definition.on_error, on_error)
    context.lease.has_handler_timeout = definition.handler_timeout is not None
    token = current_job.set(context)
    step: Next = partial(_run_handler, definition, job, execute)
    for one in reversed(middleware):
        step = partial(_through, one, job, step)
    try:
        outcome = await _outcome_of(job, step)
        if context.is_cut_off and not isinstance(outcome, Failed):  # Middleware sees that error, but cannot replace it.
            outcome = Failed(JobCancelledError("SHUTDOWN"))
        if context.job.steps_cursor and not (context.has_begun or context.execution) and isinstance(outcome, _FINAL):
            await _replay_nothing(context, outcome)
        if context.lease.is_ours:
            with suppress(asyncio.CancelledError):  # A request to stop can cross the handler's end.
                await context.flush()
        return context.verdict or outcome
    finally:
        context.close()
        with suppress(ValueError):  # The garbage collector closes a stuck handler in another context.
            current_job.reset(token)


async def _replay_nothing(context: StepContext, outcome: Outcome) -> None:
    """Middleware and hooks can decide without the handler, but must not end a job that has unreached records."""
    context.is_in_handler, blocking = True, not running_loop()
    with suppress(Interrupted, CorvoError, asyncio.CancelledError):  # The verdict says what has happened.
        try:
            await context.load(blocking=blocking)
        finally:
            await context.end_steps(outcome, blocking=blocking)


async def _outcome_of(job: Job[Any, Any], step: Next) -> Outcome:
    context, task = job._context, running_task()
    try:
        if api := open_telemetry():
            context.spans = Spans(api, context.job)
        with context.spans.in_handler(context.worker_span) if context.spans else nullcontext():
            try:
                return Done(await step())
            except (Outcome, Interrupted) as raised:  # The span must not take them for errors.
                return outcome_for(raised, context)
    except BaseException as error:  # Even `SystemExit` would end each worker that gets the job.
        if isinstance(error, KeyboardInterrupt) or is_collected(error, task):
            raise
        return outcome_for(error, context)


def outcome_for(error: BaseException, context: StepContext) -> Outcome:
    """Returns the outcome of an attempt that has ended with an exception."""
    if context.process_failure and context.process_failure.__cause__ is error:
        return context.process_failure
    if outcome := context.verdict or outcome_in(error):
        return outcome
    if context.lease.cancelled and isinstance(error, (asyncio.CancelledError, Interrupted)):
        error = context.lease.error().with_traceback(error.__traceback__)
    is_cancelled = isinstance(error, JobCancelledError) and error.reason != "TIMEOUT"
    if is_cancelled or context.is_cut_off or not isinstance(error, Exception):  # `on_error` must not override these.
        return Failed(error)
    return context.outcome_of(error)


async def _run_handler(definition: JobDefinition[Any, Any], job: Job[Any, Any], execute: Execute) -> Any:
    context = job._context
    context.is_cut_off = False
    try:
        return await execute(definition, job)
    except BaseException as error:
        context.is_cut_off |= context.is_from_shutdown(error) and not outcome_in(error)
        raise


class _Rest:
    """The `call_next` of one middleware. It keeps what the handler has done, so that the middleware cannot drop it."""

    def __init__(self, step: Next) -> None:
        self._step = step
        self._work: Coroutine[Any, Any, Any] | None = None
        self._ended = asyncio.Event()
        self._result: Any = None
        self._error: BaseException | None = None

    def __call__(self) -> Coroutine[Any, Any, Any]:
        self._work = self._run()
        return self._work

    async def _run(self) -> Any:
        self._ended.clear()
        try:
            self._result, self._error = await self._step(), None
        except BaseException as error:
            self._error = error
            raise
        finally:
            self._ended.set()
        return self._result

    async def wait(self) -> None:
        """Waits for a handler that the middleware has called and not awaited."""
        if self._work and not self._ended.is_set():
            await asyncio.sleep(0)  # This lets a task begin that the middleware has made for it.
            if inspect.getcoroutinestate(self._work) == inspect.CORO_CREATED:
                await self._work
            elif inspect.getcoroutinestate(self._work) != inspect.CORO_CLOSED:
                await self._ended.wait()

    def result(self) -> Any:
        """Returns or raises what the handler did."""
        if not self._ended.is_set():
            remedy = "Await call_next(), or raise an outcome such as corvo.Done() to skip the handler."
            raise RuntimeError(f"A middleware returned without running the handler. {remedy}")
        if self._error is not None:
            raise self._error
        return self._result


async def _through(middleware: Middleware, job: Job[Any, Any], step: Next) -> Any:
    rest = _Rest(step)
    try:
        await middleware(job, rest)
    finally:
        await rest.wait()
    return rest.result()


async def call_handler(definition: JobDefinition[Any, Any], job: Job[Any, Any], around: AroundJob | None = None) -> Any:
    """Calls a handler on the current thread. For a `def` handler, this coroutine never suspends."""
    if around:
        returned = await _call_inside(around, definition, job)
    else:
        returned = await _call(definition, job, None)
    if isinstance(returned, Outcome):  # From here on, an outcome is always raised.
        raise returned
    return returned


async def _call_inside(around: AroundJob, definition: JobDefinition[Any, Any], job: Job[Any, Any]) -> Any:
    """The context manager sees the handler's error and may replace it, but cannot swallow it."""
    given = job if definition.is_async else job.for_thread()
    manager: Any = around(given)
    raised: list[BaseException] = []

    async def call() -> Any:
        try:
            return await _call(definition, job, given)
        except (Done, Continue, Hold) as success:  # A transaction must not take it for a failure.
            return success
        except BaseException as error:
            job._context.is_cut_off = job._context.is_from_shutdown(error) and not outcome_in(error)
            raised.append(error)
            raise

    if definition.is_async and hasattr(manager, "__aenter__"):
        async with manager:
            return await call()
    else:
        with manager:
            return await call()
    raise raised[0]


async def _call(definition: JobDefinition[Any, Any], job: Job[Any, Any], given: Any) -> Any:
    """Runs the handler as the outermost branch of its steps."""
    context, blocking, task = job._context, not definition.is_async, running_task()
    if definition.awaits:
        given = job
    elif given is None and definition.takes == 2:
        given = job.for_thread()
    context.get_job = job.for_thread if given is None else lambda: given
    if not blocking:
        context.follow(task)
    if context.execution:
        raise RuntimeError("middleware called a handler again that has used steps; raise corvo.Retry instead")
    context.is_in_handler = True
    try:
        if context.job.steps_cursor:
            await context.load(blocking=blocking)
        context.has_begun = True
        fetched = context.job
        if job.attempt > 1 or fetched.releases or fetched.retried or fetched.steps_cursor:  # It may have run before.
            definition.payload.require_same(fetched.payload_json or "{}", _NEW_VALUE)
        returned = definition(*(job.payload, given)[: definition.takes])
        if not blocking:
            returned = await returned
        elif inspect.isawaitable(returned):  # A decorator has hidden an `async def` handler behind a `def`.
            returned = await context.call(_awaited(returned, context), blocking=True)
        if not isinstance(returned, Outcome):
            context.lease.raise_if_shut_down()
    except BaseException as error:
        if context.execution and not is_collected(error, task):
            await context.end_steps(error, blocking=blocking)
        raise
    finally:
        context.is_in_handler = False
    if context.execution:
        await context.end_steps(returned if isinstance(returned, Outcome) else None, blocking=blocking)
    return returned


async def _awaited(work: Awaitable[Any], context: StepContext) -> Any:
    context.follow(asyncio.current_task())
    if context.lease.cancelled:
        context.cancel(context.lease.cancelled)
    try:
        return await work
    except SystemExit as error:  # It would end the event loop.
        raise RuntimeError(f"SystemExit: {error.code}") from error
