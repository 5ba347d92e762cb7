"""The backend for Django's tasks framework. Each task becomes a job in the Corvo queue with the name of its queue."""

import inspect
import sys
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime
from functools import cached_property
from importlib import import_module
from typing import Any, cast

from django.apps import apps
from django.conf import settings
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.tasks import Task, TaskResult, TaskResultStatus as Status, signals
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.base import TaskError
from django.tasks.exceptions import InvalidTask, TaskResultDoesNotExist
from django.utils import timezone
from django.utils.json import normalize_json

from corvo import (
    EnqueueOptions,
    InvalidRequestError,
    JobError,
    JobInfo,
    NotFoundError,
    Priority,
    SyncClient,
    connect_sync,
    define_job,
    outbox,
)

from .._jobs.job import WORKER_OPTIONS, soft_limit
from .task_options import options_of

# A worker chooses a task's settings by its payload, before a codec could decode that.
_CONNECTION_OPTIONS = tuple(name for name in inspect.signature(connect_sync).parameters if name != "codec")
_POOL_OPTIONS = ("process", "soft_time_limit")
_STATUSES = {
    "active": Status.RUNNING,
    "completed": Status.SUCCESSFUL,
    "dead": Status.FAILED,
    "cancelled": Status.FAILED,
}
_OTHER_FAILURE = "corvo.JobFailedError"
"""The exception class of failures in which the task raised nothing, such as a crash of its worker."""

_TIMEOUT_SECONDS = 10
"""The default time limit of a call. A view must get its error before gunicorn kills the worker, after 30 seconds."""

_clients: dict[str, SyncClient] = {}
"""By their options. Django makes a backend for each thread or request, and all of them share the connections."""


class Backend(BaseTaskBackend):
    """Stores tasks in Corvo, where `manage.py corvo_worker` runs them.

    `OPTIONS` takes the arguments of `corvo.connect`, such as `url` and `api_key`, and these options of a job:
    `max_attempts` (default 1), `backoff`, `backoff_base`, `backoff_max` and `time_limit`. To set the options of a
    single task, such as its limits, use the decorator `job_options`. `process` and `soft_time_limit` in `OPTIONS` are
    the defaults for that decorator.
    """

    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = True

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        self._params = params

    @property
    def connection_options(self) -> dict[str, Any]:
        """The arguments of `corvo.connect` in `OPTIONS`."""
        return {name: value for name, value in self.options.items() if name in _CONNECTION_OPTIONS}

    @property
    def job_options(self) -> Any:
        """The options that `OPTIONS` gives to every job."""
        given = {name: value for name, value in self.options.items() if name in WORKER_OPTIONS and value is not None}
        return {"max_attempts": 1} | given

    @cached_property
    def client(self) -> SyncClient:
        """The Corvo client, for what the framework cannot do, such as `client.cancel(result.id)`. Do not close it.

        Raises:
            ImproperlyConfigured: `OPTIONS` is invalid. Web servers do not run the system checks that would say so.
        """
        key = repr(self.options)
        if key not in _clients:
            if problem := next(self._option_problems(), None):
                raise ImproperlyConfigured(f"TASKS[{self.alias!r}]: {problem}")
            _clients.setdefault(key, connect_sync(**{"request_timeout": _TIMEOUT_SECONDS, **self.connection_options}))
        return _clients[key]

    def enqueue(self, task: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
        """Adds a task at once, even inside a database transaction. Raises `CorvoError` if that fails."""
        client = self.client
        payload, options = self._job_for(task, args, kwargs)
        result = self.result_for(client.enqueue(task.queue_name, payload, **options).id, task.queue_name, payload, task)
        signals.task_enqueued.send(type(self), task_result=result)
        return result

    def _job_for(
        self, task: Any, args: Sequence[Any], kwargs: Mapping[str, Any]
    ) -> tuple[dict[str, Any], EnqueueOptions]:
        self.validate_task(task)
        _find_task(task.module_path)  # fails here, rather than in the worker
        payload = {
            "task": task.module_path,
            "args": normalize_json(args),
            "kwargs": normalize_json(kwargs),
            "backend": self.alias,
            "priority": task.priority,
            "enqueued_at": datetime.now(UTC).isoformat(),
        }
        options = self.job_options | {"priority": corvo_priority(task.priority)} | options_of(task, args, kwargs)
        if task.run_after:
            aware = task.run_after if timezone.is_aware(task.run_after) else timezone.make_aware(task.run_after)
            options["scheduled_at"], payload["run_after"] = aware, aware.isoformat()
        return payload, cast(EnqueueOptions, options)

    def get_result(self, result_id: str) -> Any:
        """Reads a task's state from Corvo. Raises `TaskResultDoesNotExist` if the ID is not that of a task."""
        try:
            job = self.client.job(str(result_id))
            result = self.result_for(job.id, job.queue, job.payload)
        except (NotFoundError, InvalidRequestError, InvalidTask) as error:
            raise TaskResultDoesNotExist(result_id) from error
        add_history(result, job)
        update(result, status=_STATUSES.get(job.state, Status.READY), _return_value=job.result)
        if _STATUSES.get(job.state) in (Status.SUCCESSFUL, Status.FAILED):
            update(result, finished_at=_local(job.completed_at or job.cancelled_at or job.failed_at))
        if job.result_error:
            text = f"the task has succeeded, but its result could not be stored: {job.result_error}"
            result.errors.append(TaskError(exception_class_path=_OTHER_FAILURE, traceback=text))
        if result.status == Status.FAILED and not result.errors:
            result.errors.append(TaskError(exception_class_path=_OTHER_FAILURE, traceback=f"job is {job.state}"))
        return result

    def result_for(self, job_id: str, queue: str, payload: Any, task: Any = None) -> Any:
        """Returns the `TaskResult` of a job that has not started. Raises `InvalidTask` if the job is not a task.

        Only `task` is required in the payload, so that other programs can enqueue tasks too.
        """
        try:
            args, kwargs = payload.get("args", []), payload.get("kwargs", {})
            if not (isinstance(args, list) and isinstance(kwargs, dict)):
                raise TypeError("args must be a list, and kwargs must be an object")
            alias = payload.get("backend")
            task = task or _find_task(payload["task"]).using(
                backend=alias if alias in settings.TASKS else self.alias,
                queue_name=queue,
                priority=payload.get("priority"),
                run_after=_parsed_time(payload.get("run_after")),
            )
            enqueued_at = _parsed_time(payload.get("enqueued_at"))
        except (AttributeError, KeyError, TypeError, ValueError) as error:
            shape = '{"task": "myapp.tasks.add", "args": [], "kwargs": {}}'
            raise InvalidTask(f"The payload must look like {shape}: {error!r}") from error
        return TaskResult(
            task=task,
            id=job_id,
            status=Status.READY,
            enqueued_at=enqueued_at,
            started_at=None,
            finished_at=None,
            last_attempted_at=None,
            args=args,
            kwargs=kwargs,
            backend=task.backend,
            errors=[],
            worker_ids=[],
        )

    def check(self, **kwargs: Any) -> Iterator[Any]:
        """Checks the settings, without contacting the server."""
        where = f"TASKS[{self.alias!r}]"
        for problem in self._option_problems():
            yield checks.Error(problem, obj=where, id="corvo.E001")
        for problem in self._queue_problems():
            yield checks.Error(problem, obj=where, id="corvo.E002")
        for name in sorted(self._params.keys() - {"BACKEND", "OPTIONS", "QUEUES"}):
            hint = "The backend reads only BACKEND, QUEUES and OPTIONS."
            yield checks.Error(f"Corvo's backend has no setting {name!r}.", hint=hint, obj=where, id="corvo.E003")
        if not apps.is_installed("corvo.django"):
            hint = "Add 'corvo.django' to INSTALLED_APPS."
            yield checks.Warning("manage.py corvo_worker is not available.", hint=hint, obj=where, id="corvo.W001")

    def _option_problems(self) -> Iterator[str]:
        if not isinstance(self.options, Mapping):
            yield "OPTIONS must be a dictionary."
            return
        for name, value in self.options.items():
            try:
                if name in _CONNECTION_OPTIONS:
                    connect_sync(**{name: value}).close()
                elif name in WORKER_OPTIONS:
                    define_job("check", **{name: value})
                elif name == "soft_time_limit":
                    soft_limit(value, self.options.get("time_limit"), process=bool(self.options.get("process")))
                elif name == "process":
                    if not isinstance(value, bool):
                        yield f"OPTIONS['process'] must be True or False, not {value!r}."
                else:
                    known = ", ".join((*_CONNECTION_OPTIONS, *WORKER_OPTIONS, *_POOL_OPTIONS))
                    yield f"OPTIONS has the unknown option {name!r}. Use one of: {known}."
            except (ValueError, TypeError, AttributeError) as error:
                yield f"OPTIONS[{name!r}] is invalid: {error}"

    def _queue_problems(self) -> Iterator[str]:
        if isinstance(self._params.get("QUEUES"), str) or not all(isinstance(queue, str) for queue in self.queues):
            yield "QUEUES must be a list of names."
            return
        for queue in self.queues:
            try:
                define_job(queue)
            except ValueError as error:
                yield f"QUEUES is invalid: {error}"


def add_to_outbox(connection: Any, task: Any, /, *args: Any, **kwargs: Any) -> str:
    """Enqueues a task through the outbox, so that it runs only if the current transaction commits.

    The task has no ID until `corvo outbox relay` sends it, so there is no `TaskResult` and no `task_enqueued` signal.

    Args:
        connection: `django.db.connection`, or the connection of the database that has the table `corvo_outbox`.
        task: A task whose backend is Corvo's. `task.using(...)` works too.
        *args, **kwargs: The task's arguments.

    Returns:
        The key of the row.
    """
    backend = task.get_backend()
    if not isinstance(backend, Backend):
        raise InvalidTask(f"The outbox needs corvo.django.Backend, but {task.name} uses {type(backend).__name__}.")
    payload, options = backend._job_for(task, args, kwargs)
    return outbox.add(connection, task.queue_name, payload, **options)


def corvo_priority(priority: int) -> Priority:
    """Maps Django's priorities, -100 to 100, to Corvo's ten."""
    if priority >= 0:
        return "critical" if priority >= 50 else "high" if priority >= 1 else "normal"
    return cast(Priority, str(3 + (-int(priority) - 1) * 7 // 100))


def _find_task(path: str) -> Any:
    """Returns the task with this path. Importing a module runs its code, so a payload cannot choose just any module."""
    module, _, name = path.rpartition(".")
    packages = [app.name for app in apps.get_app_configs()] + [(settings.SETTINGS_MODULE or "").partition(".")[0]]
    is_known = module in sys.modules or any(f"{module}.".startswith(f"{package}.") for package in packages if package)
    if not is_known or module.endswith("__main__"):
        remedy = "Move it into one, or pass its module to corvo_worker as an argument."
        raise InvalidTask(f"{path} is not in an installed app. {remedy}")
    try:
        task = vars(import_module(module)).get(name)
    except ImportError as error:
        raise InvalidTask(f"{path} cannot be imported: {error}") from error
    if not issubclass(type(task), Task):
        raise InvalidTask(f"{path} is not a function with the @task decorator of django.tasks.")
    return task


def update(result: Any, **fields: Any) -> None:
    """Sets fields of a `TaskResult`, which is frozen for everyone but its backend."""
    for name, value in fields.items():
        object.__setattr__(result, name, value)


def add_history(result: Any, job: JobInfo) -> None:
    """Fills in the attempts so far. Django counts them by `worker_ids`, so a worker that is not known is `""`."""
    workers = {error.attempt: error.worker_id for error in job.errors}
    if job.worker_id:
        workers[job.attempt] = job.worker_id
    update(
        result,
        errors=[_task_error(error) for error in job.errors],
        worker_ids=[workers.get(attempt) or "" for attempt in range(1, job.attempt + 1)],
        enqueued_at=result.enqueued_at or _local(job.created_at),
        started_at=_local((job.errors[0].started_at if job.errors else None) or job.started_at),
        last_attempted_at=_local(job.started_at),
    )


def _task_error(error: JobError) -> Any:
    path = error.error_type or _OTHER_FAILURE
    return TaskError(exception_class_path=path, traceback=error.backtrace or error.error)


def _parsed_time(text: str | None) -> datetime | None:
    return _local(datetime.fromisoformat(text)) if text else None


def _local(time: datetime | None) -> datetime | None:
    """Without `USE_TZ`, Django's times are naive."""
    return time if time is None or settings.USE_TZ else timezone.make_naive(time)
