"""Gives Django tasks what the tasks framework has no place for: the options of a Corvo job, and the running job."""

import inspect
from collections.abc import Callable, Mapping, Sequence
from contextvars import ContextVar
from typing import Any

from corvo import Flow, SyncJob, define_job

from .._core.conversions import Duration
from .._jobs.job import soft_limit

running_job: ContextVar[SyncJob | None] = ContextVar("corvo_running_job", default=None)


def job_options[Function: Callable[..., Any]](
    *,
    flow: Flow | Callable[..., Flow | None] | None = None,
    time_limit: Duration | None = None,
    delay: Duration | None = None,
    max_attempts: int | None = None,
    process: bool | None = None,
    soft_time_limit: Duration | None = None,
) -> Callable[[Function], Function]:
    """Sets the options of a task's jobs. Put this decorator below `@task`. Other backends ignore it.

    Example:
        @task
        @job_options(flow=lambda org, report_id: corvo.Flow(group=org), time_limit=300)
        def export(org, report_id): ...

    Args:
        flow: The job's limits, group and sequence, or a function that returns them. The function gets the arguments of
            `enqueue`.
        time_limit: The longest time that one attempt may run, up to a day.
        delay: How long the job waits before it can run, unless the task has `run_after`. Use it to debounce a task.
        max_attempts: How many times the task is tried. It takes precedence over the backend's `OPTIONS`.
        process: Whether the task runs in the worker's process pool. Default: the backend's `OPTIONS`, or else False.
        soft_time_limit: Raises `corvo.SoftTimeLimitError` in the task after this time. It implies `process=True`.

    Raises:
        ValueError, TypeError: An option is invalid.
    """
    given = {"flow": flow, "time_limit": time_limit, "delay": delay, "max_attempts": max_attempts}
    options: dict[str, Any] = {name: value for name, value in given.items() if value is not None}
    define_job("check", **options)

    def decorate(function: Function) -> Function:
        if not callable(function):
            raise TypeError("@job_options must decorate a function, so put it below @task")
        vars(function)["corvo_options"] = options
        is_async = inspect.iscoroutinefunction(function)
        soft = soft_limit(soft_time_limit, time_limit, process=process is not False, is_async=is_async)
        vars(function)["corvo_pool"] = (True if soft else process, soft)
        return function

    return decorate


def options_of(task: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the options that `job_options` sets for one call of a task."""
    options = dict(getattr(task.func, "corvo_options", {}))
    if callable(options.get("flow")):
        options["flow"] = options["flow"](*args, **kwargs)
    if task.run_after:
        options.pop("delay", None)
    return options


def pool_options_of(task: Any, defaults: Mapping[str, Any]) -> tuple[bool, Duration | None]:
    """Returns whether a task runs in the pool, and its soft time limit. `defaults` are the backend's `OPTIONS`."""
    process, soft = getattr(getattr(task, "func", None), "corvo_pool", (None, None))
    if defaults.get("process") if process is None else process:
        return True, soft or defaults.get("soft_time_limit")
    return False, None


def current_job() -> SyncJob | None:
    """Returns the job of the running task, so that the task can call `charge` or `raise_if_cancelled`.

    It returns None outside Corvo's worker, for example in a test that uses Django's immediate backend.
    """
    return running_job.get()
