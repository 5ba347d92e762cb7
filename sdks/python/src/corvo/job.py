"""Kinds of jobs: which queue, which payload, which result, and for workers which handler."""

from __future__ import annotations

import inspect
import sys
import types
import typing
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING, Any, Generic, Literal, Protocol, TypedDict, TypeVar, Union, Unpack, overload

from .cron import Cron
from .durations import Duration, queue_name, seconds
from .outcome import Outcome
from .payload import MISSING, Codec

if TYPE_CHECKING:
    from corvo.v1.worker_pb2 import EnqueueRequest

    from .delivery import Job, SyncJob

In = TypeVar("In")
Out = TypeVar("Out")
State = TypeVar("State")
Priority = Literal["critical", "high", "normal", "3", "4", "5", "6", "7", "8", "9"]
OnError = Callable[[Exception], Outcome | None]
"""Maps an exception to an outcome. None: the job's back-off."""


class JobOptions(TypedDict, total=False):
    """Options of a job. Durations are seconds or a `timedelta`, up to 366 days.

    Attributes:
        priority: `critical`, `high`, `normal` (the default), or lower priorities from `"3"` to the lowest, `"9"`.
        max_attempts: Attempts in total, 0 to 1,000,000. Default 3.
        backoff: How the wait grows from one failed attempt to the next. Default `equal_jitter`: a random time between
            half and all of the `exponential` wait. `full_jitter` waits between 0 and all of it.
        backoff_base: Base of the back-off. Default 5 s.
        backoff_max: Longest back-off; `math.inf`: no limit. Default 600 s.
        delay: The job waits so long before it can start. The server's clock counts. Default: none.
        scheduled_at: Instead of `delay`: not before this time, which needs a time zone.
        unique_key: At most one live job of a queue has this key, up to 255 bytes. To add another one gives the existing
            job as a `duplicate`. Default: not unique.
        unique_period: How long the key is held after the job was completed, in whole seconds. Default 0.
        expire_after: The job dies if it has not started after this time. Default: never.
        tags: Labels, at most 16 KiB as JSON.
        checkpoint: What the first attempt finds as its last checkpoint, at most 256 KiB as JSON.
        parent_id: ID of the job that this one belongs to.
        batch_id: Open batch that the job joins. See `client.batches`.
        depends_on: IDs of up to 1,000 jobs that must be completed first. A job that does not exist is an error.
        ignore_missing_dependencies: Counts a job in `depends_on` as completed if it was already deleted or purged.
        chain: Jobs that follow this one.
        agent: Makes it an agent job, which runs in iterations.
        traceparent: W3C trace context for the worker. Default: that of the active OpenTelemetry span.
        callback_url: A URL of up to 2,048 bytes that receives a POST when the job is completed, dead or cancelled.
    """

    priority: Priority
    max_attempts: int
    backoff: Literal["equal_jitter", "full_jitter", "exponential", "linear", "fixed", "none"]
    backoff_base: Duration
    backoff_max: Duration
    delay: Duration
    scheduled_at: datetime
    unique_key: str
    unique_period: Duration
    expire_after: Duration
    tags: Mapping[str, Any]
    checkpoint: Any
    parent_id: str
    batch_id: str
    depends_on: Sequence[str]
    ignore_missing_dependencies: bool
    chain: Chain
    agent: Agent
    traceparent: str
    callback_url: str


class EnqueueOptions(JobOptions, total=False):
    """Options of one job: those of `JobOptions`, and those that make no sense as defaults.

    Attributes:
        request_id: Up to 128 bytes: within an hour the same ID adds one job, however often it is sent. Default: random.
        idempotency_key: Up to 255 bytes. For 24 hours, another enqueue with this key adds nothing and returns the first
            job, whatever its payload and options.
        ending: Stores a job that another system has already processed. No worker gets it.
    """

    request_id: str
    idempotency_key: str
    ending: Ending


@dataclass(frozen=True, slots=True)
class Ending:
    """How a job ended in another system.

    Attributes:
        result: The result of a completed job, at most 256 KiB as JSON.
        error: Why the job is dead or cancelled.
        attempts: How many attempts it had.
    """

    state: Literal["completed", "dead", "cancelled"]
    result: Any = MISSING
    error: str = ""
    attempts: int = 0


@dataclass(frozen=True, slots=True)
class Agent:
    """Limits of an agent job. A job above one of them is held for a person. None: no limit.

    Attributes:
        max_iterations: Iterations in total.
        max_cost_usd: Reported cost of all iterations in US dollars.
        iteration_timeout: Longest time of one iteration from its fetch; after that the attempt has failed.
    """

    max_iterations: int | None = None
    max_cost_usd: float | None = None
    iteration_timeout: Duration | None = None


@dataclass(frozen=True, slots=True)
class Step:
    """One job of a chain.

    `payload` must be an object; the server adds `previous_job_id` and `previous_result` to it.

    The job gets the options of its definition. Options that tie a job to others or to a point in time, such as
    `unique_key`, `depends_on` and `scheduled_at`, cannot apply to it, and raise `ValueError`.
    """

    job: JobDefinition[Any, Any] | str
    payload: Any = MISSING


@dataclass(frozen=True, slots=True)
class Chain:
    """Jobs that follow the first one, each added when the one before is completed.

    Attributes:
        then: At least one step.
        on_failure: Added once if a step dies; finds `failed_job_id`, `failed_step` and `error` in its payload.
        on_exit: Added once when the last step is completed, or when a step ends the chain.
    """

    then: Sequence[Step]
    on_failure: Step | None = None
    on_exit: Step | None = None


@dataclass(frozen=True, slots=True)
class Enqueued:
    """What became of a job that was added.

    Attributes:
        id: ID of the job. For a duplicate: of the job that holds the unique key.
        status: `pending`, `scheduled`, `duplicate`, or `ended` with the option `ending`.
    """

    id: str
    status: str

    @property
    def duplicate(self) -> bool:
        """Whether the unique key was held: nothing was added."""
        return self.status == "duplicate"


@dataclass(frozen=True, slots=True)
class NewJob:
    """A job to add, made by `add`."""

    _request: EnqueueRequest


class JobDefinition(Generic[In, Out]):
    """A kind of job. Made by `job` and `define_job`.

    Calling it calls the handler, without a server: `await resize(Resize("cat.png", 64))`.

    Attributes:
        queue: Name of its queue.
        options: Defaults for each job of this kind.
        handler: What a worker calls. None: `define_job` made it.
    """

    def __init__(self, queue: str, payload: Any, result: Any, options: JobOptions) -> None:
        from .requests import enqueue_request  # noqa: PLC0415 - it needs this module

        self.queue = queue_name(queue)
        self.options = options
        self.payload: Codec[In] = Codec(payload, "payload")
        self.result: Codec[Out] = Codec(result, "result")
        self.handler: Callable[..., Any] | None = None
        self.takes = 1
        self.is_async = True
        self.on_error: OnError | None = None
        self.handler_timeout: float | None = None
        self.process = False
        self.schedules: Sequence[Cron] = ()
        enqueue_request(queue, MISSING, options)  # so that a wrong option fails here

    def __call__(self, *arguments: Any) -> Any:
        if self.handler is None:
            raise TypeError(f"job {self.queue!r} has no handler")
        return self.handler(*arguments)

    def __repr__(self) -> str:
        return f"<corvo job {self.queue!r}>"


class Handles(Protocol):
    """Decorator for handlers: `async def` or `def`, with the payload, and if they want it the job."""

    @overload
    def __call__(self, f: Callable[[In], Awaitable[Out | Outcome]], /) -> JobDefinition[In, Out]: ...
    @overload
    def __call__(self, f: Callable[[In, Job[In, State]], Awaitable[Out | Outcome]], /) -> JobDefinition[In, Out]: ...
    @overload
    def __call__(self, f: Callable[[In], Out | Outcome], /) -> JobDefinition[In, Out]: ...
    @overload
    def __call__(self, f: Callable[[In, SyncJob[In, State]], Out | Outcome], /) -> JobDefinition[In, Out]: ...
    @overload
    def __call__(self, f: Callable[[], Awaitable[Out | Outcome]], /) -> JobDefinition[None, Out]: ...
    @overload
    def __call__(self, f: Callable[[], Out | Outcome], /) -> JobDefinition[None, Out]: ...


def job(
    queue: str | JobDefinition[Any, Any],
    *,
    on_error: OnError | None = None,
    handler_timeout: Duration | None = None,
    process: bool = False,
    schedule: Cron | Sequence[Cron] = (),
    **options: Unpack[JobOptions],
) -> Handles:
    """Defines a kind of job by its handler. Nothing is connected, and nothing is registered.

    An `async def` handler runs on the event loop of the worker, a `def` handler in a thread. What it returns is the
    job's result, or an `Outcome`. An exception fails the attempt.

    Args:
        queue: Name of the queue, 1 to 255 bytes, or a definition by `define_job`, whose types and options then count.
        on_error: Maps an exception to an outcome. None as its answer: the worker's `on_error`, then the job's back-off.
        handler_timeout: After this time the handler is cancelled with the reason `TIMEOUT`, and the attempt has failed.
            Default: none.
        process: Run the handler in a process of its own, for code that keeps the interpreter busy. The process is
            killed when the lease is lost, and replaced after 1,000 jobs. `job.state` is None there.
        schedule: When the job runs by itself. The worker needs a `schedule_set`. Default: never.
        **options: Defaults for each job of this kind. See `JobOptions`.

    Raises:
        TypeError: A type in the signature has no JSON.
        ValueError: An option is out of range.
    """

    def handles(handler: Callable[..., Any]) -> JobDefinition[Any, Any]:
        payload, result, takes = signature_of(handler, sys._getframe(1).f_locals)
        if isinstance(queue, str):
            made: JobDefinition[Any, Any] = JobDefinition(queue, payload, result, options)
        else:
            made = JobDefinition(queue.queue, None, None, {**queue.options, **options})
            made.payload, made.result = queue.payload, queue.result
        made.handler, made.takes = handler, takes
        made.is_async = inspect.iscoroutinefunction(handler)
        made.on_error, made.process = on_error, process
        made.schedules = (schedule,) if isinstance(schedule, Cron) else tuple(schedule)
        if handler_timeout is not None:
            made.handler_timeout = seconds("handler_timeout", handler_timeout, 0.001)
        made.__doc__, made.__module__ = handler.__doc__, handler.__module__
        return made

    return typing.cast(Handles, handles)


@overload
def define_job(queue: str, **options: Unpack[JobOptions]) -> JobDefinition[Any, Any]: ...
@overload
def define_job(queue: str, payload: type[In], **options: Unpack[JobOptions]) -> JobDefinition[In, Any]: ...
@overload
def define_job(
    queue: str, payload: type[In], result: type[Out], **options: Unpack[JobOptions]
) -> JobDefinition[In, Out]: ...
def define_job(
    queue: str, payload: Any = Any, result: Any = Any, **options: Unpack[JobOptions]
) -> JobDefinition[Any, Any]:
    """Defines a kind of job without its handler, for programs that only add jobs.

    Args:
        queue: Name of the queue, 1 to 255 bytes.
        payload, result: Their types. Default: anything that has JSON.
        **options: Defaults for each job of this kind. See `JobOptions`.
    """
    return JobDefinition(queue, payload, result, options)


def signature_of(handler: Callable[..., Any], local: dict[str, Any]) -> tuple[Any, Any, int]:
    """Types of payload and result, and how many arguments the handler takes. `local`: names where it is defined."""
    kinds = (inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.POSITIONAL_OR_KEYWORD)
    names = [name for name, p in inspect.signature(handler).parameters.items() if p.kind in kinds]
    if len(names) > 2:
        raise TypeError(f"{handler.__name__}: a handler takes the payload and the job, not {len(names)} arguments")
    try:
        hints = typing.get_type_hints(handler, localns=local, include_extras=True)
    except NameError as error:
        raise TypeError(f"{handler.__name__}: {error}; the types of a handler must be known at run time") from None
    payload = hints.get(names[0], Any) if names else Any
    return payload, _without_outcomes(hints.get("return", Any)), len(names)


def _without_outcomes(declared: Any) -> Any:
    members = typing.get_args(declared) if _is_union(declared) else (declared,)
    kept = tuple(one for one in members if not (isinstance(one, type) and issubclass(one, Outcome)))
    return Union[kept] if kept else Any  # noqa: UP007 - made at run time


def _is_union(declared: Any) -> bool:
    return typing.get_origin(declared) in (Union, types.UnionType)


def with_defaults(job: JobDefinition[Any, Any] | str, options: JobOptions) -> EnqueueOptions:
    """The options of a job: its own before those of its definition."""
    merged = dict(options) if isinstance(job, str) else {**job.options, **options}
    return typing.cast(EnqueueOptions, merged)
