"""Finds the running job and step for code that does not get them as arguments, such as a framework's callbacks."""

from typing import Any

from ..steps import context
from ..steps.step_run import StepRun
from .delivery import Job, SyncJob


def current_job() -> Job[Any, Any] | SyncJob[Any, Any] | None:
    """Returns the job whose handler is running the caller, or None outside of a handler.

    It is a `Job` in an `async def` handler, and a `SyncJob` in a `def` handler. Tasks inherit it, and so do threads
    that copy the context, as `asyncio.to_thread` does. Inside `job.all` or `job.map`, it is the branch's own job.
    """
    running = context.current_job.get()
    if not (running and running.get_job):
        return None
    job: Job[Any, Any] | SyncJob[Any, Any] | None = context.branch_job.get()
    return job if job and job._context is running else running.get_job()


def current_step() -> StepRun | None:
    """Returns the step whose function is running the caller, or None outside of a step. See also `current_job`."""
    running = context.current_job.get()
    return running.step if running else None
