"""Runs one attempt: calls the handler, and turns what it returns or raises into an outcome."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, nullcontext, suppress
from functools import partial
from typing import Any

from .._core.errors import Interrupted, JobCancelledError
from .._jobs.failures import described, outcome_in
from .._jobs.job import JobDefinition, OnError
from .._jobs.outcome import Done, Failed, Outcome
from .._jobs.trace import in_trace
from ..steps.branches import Branch, current_branches
from ..steps.calls import Steps
from ..steps.context import StepContext, current_job
from ..steps.sync_calls import BlockingSteps
from .delivery import Job, SyncJob
from .exits import install_factory

Next = Callable[[], Awaitable[Any]]
Middleware = Callable[[Job[Any, Any], Next], Awaitable[Any]]
"""An `async def (job, call_next)` that wraps every handler. It must return the result of `await call_next()`."""
AroundJob = Callable[
    [Job[Any, Any] | SyncJob[Any, Any]], AbstractContextManager[Any] | AbstractAsyncContextManager[Any]
]
"""Makes a context manager that is entered around a handler, on the handler's own thread. See `Worker`."""
Execute = Callable[[JobDefinition[Any, Any], Job[Any, Any]], Awaitable[Any]]
"""Calls a handler: on the loop, in a thread or in a process."""


async def attempt(
    definition: JobDefinition[Any, Any],
    job: Job[Any, Any],
    execute: Execute,
    middleware: Sequence[Middleware] = (),
    on_error: OnError | None = None,
) -> Outcome:
    """Runs the middleware and the handler. Raises only `CancelledError` and `KeyboardInterrupt`."""
    context = job._context
    context.on_error = (definition.on_error, on_error)
    token = current_job.set(context)
    try:
        outcome = await _run_middleware(job, partial(_run_handler, definition, job, execute), middleware)
        if context.is_cut_off and not isinstance(outcome, Failed):  # Middleware sees that error, but cannot replace it.
            outcome = Failed(JobCancelledError("SHUTDOWN"))
        if context.execution:
            # Middleware may choose another outcome for a step's error, as it may for the handler's own.
            if not isinstance(context.verdict, Failed):
                outcome = context.verdict or outcome
            outcome = await context.call(context.execution.finish(outcome))
        return outcome
    finally:
        context.close()
        with suppress(ValueError):  # The garbage collector closes a stuck handler in another context.
            current_job.reset(token)


async def _run_handler(definition: JobDefinition[Any, Any], job: Job[Any, Any], execute: Execute) -> Any:
    """Returns or raises what middleware should see. Outcomes are returned, so that no span takes them for errors."""
    context = job._context
    context.is_cut_off = False
    try:
        returned = await execute(definition, job)
    except (KeyboardInterrupt, GeneratorExit):
        raise
    except BaseException as error:
        returned = context.verdict or outcome_in(error)
        if returned is None:
            context.is_cut_off |= context.is_from_shutdown(error)
            raise
    verdict = context.verdict
    if isinstance(ending := verdict or returned, Failed):
        context.is_cut_off |= context.is_from_shutdown(ending.error)
    if isinstance(verdict, Failed) and isinstance(verdict.error, BaseException):
        raise verdict.error
    return verdict or returned


async def _run_middleware(job: Job[Any, Any], step: Next, middleware: Sequence[Middleware]) -> Outcome:
    context = job._context
    for one in reversed(middleware):
        step = _wrapped(one, job, step)
    try:
        with in_trace(job, context.worker_span):
            returned = await step()
    except Outcome as outcome:
        return outcome_in(outcome) or outcome
    except Exception as error:  # noqa: BLE001 - whatever a handler raises fails its attempt
        if context.process_failure and context.process_failure.__cause__ is error:
            return context.process_failure
        if isinstance(error, JobCancelledError) or context.is_cut_off:  # `on_error` must not override these
            return Failed(error)
        return context.verdict or context.outcome_of(error, context.on_error)
    except asyncio.CancelledError:
        if context.verdict:
            return context.verdict
        raise
    except KeyboardInterrupt:
        raise
    except BaseException as error:  # noqa: BLE001 - `SystemExit` would end each worker that gets the job
        return Failed(error)
    return returned if isinstance(returned, Outcome) else Done(returned)


async def call_handler(definition: JobDefinition[Any, Any], job: Job[Any, Any], around: AroundJob | None = None) -> Any:
    """Calls a handler on the current thread. For a `def` handler, this coroutine never suspends."""
    context = job._context
    if context.job.steps_cursor:
        await context.load(blocking=not definition.is_async)
    is_job_used = around or definition.takes == 2
    given = job.for_thread() if is_job_used and not definition.is_async else job
    manager: Any = around(given) if around else nullcontext()
    if around and definition.is_async and hasattr(manager, "__aenter__"):
        async with manager:
            return await call_handler(definition, job)
    with manager:
        context.get_job = (lambda: given) if is_job_used or definition.is_async else job.for_thread
        context.owner = asyncio.current_task() if definition.is_async else threading.get_ident()
        try:
            returned = definition(*(job.payload, given)[: definition.takes])
            if definition.is_async and definition.takes == 2:
                returned = await _follow(definition, job, returned)
            elif definition.is_async:
                returned = await returned
        except BaseException as error:
            if not context.rollback or _is_from_outside(error, context):
                # `around` may replace the error.
                context.is_cut_off = context.is_from_shutdown(error) and not outcome_in(error)
                raise
            if not isinstance(error, asyncio.CancelledError):
                context.rollback.obstacle = context.rollback.obstacle or described(Failed(error))[0]
        finally:
            context.leave_handler()
        if not context.rollback:
            return returned
        steps: Steps = job if definition.is_async else BlockingSteps(context)
        return await steps._roll_back(context.rollback)


def _is_from_outside(error: BaseException, context: StepContext) -> bool:
    """Whether an exception comes neither from the handler nor from its steps."""
    if isinstance(error, Interrupted) and context.lease.cancelled in ("LEASE_LOST", "TIMEOUT"):
        return True
    if isinstance(error, asyncio.CancelledError):
        return not context.verdict and isinstance(context.owner, asyncio.Task) and bool(context.owner.cancelling())
    return isinstance(error, (KeyboardInterrupt, GeneratorExit))


async def _follow(definition: JobDefinition[Any, Any], job: Job[Any, Any], work: Coroutine[Any, Any, Any]) -> Any:
    """Awaits a handler that can use steps, which need to know its tasks."""
    branches = job._context.track()
    branches.package = str(definition.__module__).partition(".")[0]
    install_factory(asyncio.get_running_loop())
    token = current_branches.set(branches)
    try:
        return await Branch(branches, work)
    finally:
        with suppress(ValueError):  # The garbage collector closes a stuck handler in another context.
            current_branches.reset(token)


def _wrapped(middleware: Middleware, job: Job[Any, Any], step: Next) -> Next:
    return lambda: middleware(job, step)
