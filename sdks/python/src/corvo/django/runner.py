"""Runs Django tasks as Corvo jobs."""

import json
import math
import sys
import traceback
from collections.abc import Sequence
from contextlib import suppress
from functools import cache, partial
from typing import Any

from django.conf import settings
from django.tasks import Task, TaskContext, TaskResultStatus as Status, signals, task_backends
from django.tasks.base import TaskError
from django.tasks.exceptions import InvalidTask
from django.utils import timezone
from django.utils.json import normalize_json

from corvo import (
    Cancel,
    CorvoError,
    Discard,
    Done,
    JobCancelledError,
    JobDefinition,
    Outcome,
    Retry,
    SyncJob,
    job,
)

from .._core.conversions import Duration
from .._jobs.failures import outcome_in
from .._jobs.job import OnError
from .._jobs.outcome import Failed, Final
from ..command import import_module
from .backend import Backend, _find_task, add_history, update
from .cleanup import _close_all
from .task_options import options_of, pool_options_of, running_job


class TaskRunner:
    """The handler of a backend's queues. Asynchronous tasks run in a thread too, each with its own event loop."""

    def __init__(self, backend: Backend, worker_id: str, on_error: OnError | None, modules: Sequence[str]) -> None:
        """`modules` are the modules with tasks that the worker has imported."""
        self._modules = modules
        self._backend = backend
        self._worker_id = worker_id
        self._on_error = on_error

    def job_for(self, queue: str) -> JobDefinition[Any, Any]:
        """Returns the definition that runs the tasks of a queue."""
        variant = cache(partial(self._definition, queue))

        def choose(payload_json: str) -> JobDefinition[Any, Any]:
            task, alias = None, None
            with suppress(Exception, SystemExit):  # `_run` reports a payload that names no task.
                payload = json.loads(payload_json)
                task, alias = _find_task(payload["task"]), str(payload.get("backend"))
            return variant(*self._pool_options(task, alias))

        # If this misses a task, the worker finds out that the queue needs the pool when the first such job arrives.
        values = (value for name in self._modules for value in vars(sys.modules[name]).values())
        tasks = [one for one in values if issubclass(type(one), Task) and one.queue_name == queue]
        needs_pool = any(self._pool_options(task, getattr(task, "backend", None))[0] for task in (None, *tasks))
        definition = self._definition(queue, needs_pool, None)
        definition._variant = choose
        # A fetch cannot tell the tasks of a queue apart, so a job from another program gets the fewest attempts of any.
        definition.options = options = self._backend.job_options
        attempts = [getattr(task.func, "corvo_options", {}).get("max_attempts", math.inf) for task in tasks]
        options["max_attempts"] = min([options["max_attempts"], *attempts])
        return definition

    def _pool_options(self, task: Any, alias: str | None) -> tuple[bool, Duration | None]:
        backend = settings.TASKS.get(alias) or settings.TASKS[self._backend.alias]
        return pool_options_of(task, backend.get("OPTIONS", {}))

    def _definition(self, queue: str, process: bool, soft_time_limit: Duration | None) -> JobDefinition[Any, Any]:
        definition = job(queue, flow=_flow_of, process=process, soft_time_limit=soft_time_limit)(self._run)
        definition._loader = partial(_load, self._backend.alias, self._worker_id, self._on_error, self._modules, queue)
        return definition

    def _run(self, payload: Any, delivery: SyncJob[Any, Any]) -> Any:
        try:
            result = self._backend.result_for(delivery.id, delivery.queue, payload)
        except InvalidTask as error:
            raise _with_type(Discard(), error) from error
        self._start(result, delivery)
        running_job.set(delivery)  # each job runs in a context of its own
        task, sender = result.task, type(self._backend)
        context = [TaskContext(task_result=result)] if task.takes_context else []
        signals.task_started.send_robust(sender, task_result=result)
        try:
            value = task.call(*context, *result.args, **result.kwargs)
            if not isinstance(value, Outcome):  # Otherwise `task_finished` would report a success.
                delivery._lease_state.raise_if_shut_down()
        except BaseException as error:  # noqa: BLE001 - even `sys.exit` fails only this task
            outcome = self._outcome_of(error, delivery)
            _record(result, outcome, is_last_attempt=not delivery.attempts_left)
            signals.task_finished.send_robust(sender, task_result=result)  # here, receivers can use `sys.exc_info`
            raise outcome from outcome.__cause__
        with suppress(TypeError, ValueError):  # The task has done its work, so its job completes anyway.
            value = normalize_json(value)
        update(result, status=Status.SUCCESSFUL, finished_at=timezone.now(), _return_value=value)
        signals.task_finished.send_robust(sender, task_result=result)
        return value

    def _start(self, result: Any, delivery: SyncJob[Any, Any]) -> None:
        if delivery.attempt > 1:
            with suppress(CorvoError):  # the task can run without the errors of earlier attempts
                add_history(result, self._backend.client.job(delivery.id))
        earlier = (result.worker_ids + [""] * delivery.attempt)[: delivery.attempt - 1]
        now = timezone.now()
        update(result, status=Status.RUNNING, worker_ids=[*earlier, self._worker_id])
        update(result, started_at=result.started_at or now, last_attempted_at=now)

    def _outcome_of(self, error: BaseException, delivery: SyncJob[Any, Any]) -> Outcome:
        """A task can raise an outcome such as `Retry`, `Snooze` or `RateLimited`. Any other exception is a failure."""
        context = delivery._context
        if context.verdict:  # What the task's steps have decided takes precedence.
            return context.verdict
        outcome = outcome_in(error) or Failed(error)
        if type(outcome) is Failed and isinstance(error, Exception) and not isinstance(error, JobCancelledError):
            outcome = context.outcome_of(error, [self._on_error])
        if type(outcome) is Failed and context.is_shutting_down:
            return delivery._shutdown_outcome()
        if isinstance(outcome, Failed):
            error = outcome.error if isinstance(outcome.error, BaseException) else error  # `on_error` can fail too.
            outcome = Retry()
            outcome.__cause__ = error
        return _with_type(outcome, error)


def _load(
    alias: str, worker_id: str, on_error: OnError | None, modules: Sequence[str], queue: str
) -> JobDefinition[Any, Any]:
    """Creates a queue's definition in a process of the pool."""
    for name in modules:
        import_module(name)
    _close_all()
    return job(queue)(TaskRunner(task_backends[alias], worker_id, on_error, modules)._run)


def _flow_of(payload: Any) -> Any:
    """Returns the flow that `job_options` gives a task, so that the worker can warn of a job without it."""
    with suppress(Exception, SystemExit):  # `_run` reports a payload that names no task.
        return options_of(_find_task(payload["task"]), payload.get("args", []), payload.get("kwargs", {})).get("flow")
    return None


def _record(result: Any, outcome: Outcome, *, is_last_attempt: bool) -> None:
    """Shows in the `TaskResult` what the server will make of an attempt that has ended with an exception."""
    if isinstance(outcome, (Retry, Discard, Failed)):
        error = outcome.__cause__ or outcome
        text = "".join(traceback.format_exception(error))
        result.errors.append(TaskError(exception_class_path=_class_path(error), traceback=text))
    if isinstance(outcome, Done):
        update(result, status=Status.SUCCESSFUL, finished_at=timezone.now(), _return_value=outcome.result)
    elif isinstance(outcome, (Discard, Cancel, Final)) or (isinstance(outcome, Retry) and is_last_attempt):
        update(result, status=Status.FAILED, finished_at=timezone.now())
    else:
        update(result, status=Status.READY)


def _class_path(error: BaseException) -> str:
    return f"{type(error).__module__}.{type(error).__qualname__}"


def _with_type(outcome: Outcome, error: BaseException) -> Outcome:
    """Has the server store the exception's class, which a `TaskError` needs."""
    outcome._error_type = _class_path(error)
    return outcome
