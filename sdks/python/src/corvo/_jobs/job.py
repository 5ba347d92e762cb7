"""Job definitions, which tie a queue to its handler, its default options, and the types of its payload and result."""

from __future__ import annotations

import copy
import inspect
import sys
import types
import typing
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Generic, Protocol, TypeVar, Union, Unpack, overload

from .._core.conversions import Duration, queue_name, seconds, whole
from .._core.payload import MISSING, Codec
from .cron import Cron
from .flow import Collect
from .job_options import JobOptions, enqueue_request, flow_of
from .outcome import Outcome
from .pattern import Pattern

if TYPE_CHECKING:
    from corvo.v1.worker_pb2 import EnqueueRequest

    from .._worker.delivery import Job, SyncJob

In = TypeVar("In")
Out = TypeVar("Out")
OnError = Callable[[Exception], Outcome | None]
"""Turns a handler's exception into an outcome, or returns None to fail the attempt as usual."""


@dataclass(frozen=True, slots=True)
class Enqueued:
    """The result of enqueuing a job.

    Attributes:
        id: The new job's ID. For a duplicate or a merged request, it is the ID of the existing job.
        status: Whether the job can run now (`pending`), runs later (`scheduled`), already existed (`duplicate`), or
            was merged into the latest job of its sequence (`merged`).
    """

    id: str
    status: str

    @property
    def duplicate(self) -> bool:
        """Whether another job already has the same unique key or idempotency key, so that no job was created."""
        return self.status == "duplicate"

    @property
    def merged(self) -> bool:
        """Whether the payload went into the latest job of its sequence, so that no job was created."""
        return self.status == "merged"


@dataclass(frozen=True, slots=True)
class NewJob:
    """A job that `corvo.add` has prepared for a call that takes a list of jobs."""

    _request: EnqueueRequest


class JobDefinition(Generic[In, Out]):
    """Describes a kind of job: its queue, its default options, and the types of its payload and result.

    Create it with `@corvo.job` or `define_job`. Calling it runs the handler directly, without a server:
    `await resize(Resize("cat.png", 64))`.

    Attributes:
        queue: The name of the queue, or the text of `pattern`.
        pattern: The pattern of a handler for several queues, or None. You cannot enqueue such a definition.
        options: The default options for every job of this kind.
        collect: How the job collects items into lists, or None if it does not.
        handler: The function that processes the jobs, or None if `define_job` created the definition.
    """

    def __init__(
        self, queue: str | Pattern, payload: Any, result: Any, options: JobOptions, collect: Collect | None = None
    ) -> None:
        self.pattern = queue if isinstance(queue, Pattern) else None
        self.queue = queue.text if isinstance(queue, Pattern) else queue_name(queue)
        self.options = options
        self.collect = collect
        self.payload: Codec[In] = Codec(payload, "payload")
        self.result: Codec[Out] = Codec(result, "result")
        self.handler: Callable[..., Any] | None = None
        self.takes = 1
        self.is_async = True
        self.on_error: OnError | None = None
        self.handler_timeout: float | None = None
        self.process = False
        self.soft_time_limit: float | None = None
        self._loader: Callable[[], JobDefinition[Any, Any]] | None = None
        self._variant: Callable[[str], JobDefinition[Any, Any]] | None = None
        """Chooses another definition by a job's payload, because Django's tasks share their queues."""
        self.schedules: Sequence[Cron] = ()
        self.weight: int | None = None
        if self.pattern is None:
            self._check_options()

    def _check_options(self) -> None:
        """Makes an invalid option fail where the job is defined, unless the option depends on the payload."""
        fixed = copy.copy(self)
        fixed.options = self.options.copy()
        if callable(fixed.options.get("flow")):
            del fixed.options["flow"]
        if self.collect and callable(self.collect.key):
            fixed.collect = replace(self.collect, key="any")
        enqueue_request(self.queue, MISSING, {**self.options, "flow": flow_of(fixed, None, None)})

    def __call__(self, payload: In | list[In] = MISSING, job: Any = MISSING, /) -> Any:
        if self.handler is None:
            raise TypeError(
                f"job {self.queue!r} has no handler to call; define it with @corvo.job instead of define_job"
            )
        return self.handler(*(one for one in (payload, job) if one is not MISSING))

    def __repr__(self) -> str:
        return f"<corvo job {self.queue!r}>"


class Handles(Protocol):
    """The decorator that `job` returns. A handler is `async def` or `def`, and takes the payload and optionally the
    job.
    """

    # With `Job[In, ...]`, a handler that takes a plain `Job` would turn the payload's type into `Any`.
    @overload
    def __call__(self, f: Callable[[In], Awaitable[Out | Outcome]], /) -> JobDefinition[In, Out]: ...
    @overload
    def __call__(self, f: Callable[[In, Job[Any, Any]], Awaitable[Out | Outcome]], /) -> JobDefinition[In, Out]: ...
    @overload
    def __call__(self, f: Callable[[In], Out | Outcome], /) -> JobDefinition[In, Out]: ...
    @overload
    def __call__(self, f: Callable[[In, SyncJob[Any, Any]], Out | Outcome], /) -> JobDefinition[In, Out]: ...
    @overload
    def __call__(self, f: Callable[[], Awaitable[Out | Outcome]], /) -> JobDefinition[None, Out]: ...
    @overload
    def __call__(self, f: Callable[[], Out | Outcome], /) -> JobDefinition[None, Out]: ...


class HandlesItems(Protocol):
    """The decorator that `job` returns for a job that collects items. The handler takes a list of them."""

    @overload
    def __call__(self, f: Callable[[list[In]], Awaitable[Out | Outcome]], /) -> JobDefinition[In, Out]: ...
    @overload
    def __call__(
        self, f: Callable[[list[In], Job[Any, Any]], Awaitable[Out | Outcome]], /
    ) -> JobDefinition[In, Out]: ...
    @overload
    def __call__(self, f: Callable[[list[In]], Out | Outcome], /) -> JobDefinition[In, Out]: ...
    @overload
    def __call__(self, f: Callable[[list[In], SyncJob[Any, Any]], Out | Outcome], /) -> JobDefinition[In, Out]: ...


@overload
def job(
    queue: str | Pattern | JobDefinition[Any, Any],
    *,
    collect: None = None,
    on_error: OnError | None = None,
    handler_timeout: Duration | None = None,
    weight: int | None = None,
    process: bool = False,
    soft_time_limit: Duration | None = None,
    schedule: Cron | Sequence[Cron] = (),
    **options: Unpack[JobOptions],
) -> Handles: ...
@overload
def job(
    queue: str | Pattern | JobDefinition[Any, Any],
    *,
    collect: Collect,
    on_error: OnError | None = None,
    handler_timeout: Duration | None = None,
    weight: int | None = None,
    process: bool = False,
    soft_time_limit: Duration | None = None,
    schedule: Cron | Sequence[Cron] = (),
    **options: Unpack[JobOptions],
) -> HandlesItems: ...
def job(
    queue: str | Pattern | JobDefinition[Any, Any],
    *,
    collect: Collect | None = None,
    on_error: OnError | None = None,
    handler_timeout: Duration | None = None,
    weight: int | None = None,
    process: bool = False,
    soft_time_limit: Duration | None = None,
    schedule: Cron | Sequence[Cron] = (),
    **options: Unpack[JobOptions],
) -> Handles | HandlesItems:
    """Turns a function into a job definition that you can enqueue and pass to a `Worker`.

    An `async def` handler runs on the worker's event loop, and a `def` handler runs in a thread. Its return value
    becomes the job's result, and an exception fails the attempt. It can also return or raise an `Outcome`. The type
    hints in its signature are used to validate the payload and the result.

    Args:
        queue: The queue's name (1 to 255 bytes), or a definition from `define_job`, whose types and options then apply.
            With a `Pattern`, the handler gets the jobs of every matching queue that has no handler of its own in the
            worker. If several patterns match, the longest applies.
        collect: Collects the payloads into lists, so that `enqueue` takes one item and the handler gets a list.
        on_error: Turns the handler's exceptions into outcomes. If it returns None, the worker's `on_error` is asked.
        handler_timeout: The time limit for one attempt. After it, the handler is cancelled with the reason `TIMEOUT`
            and the attempt fails. Default: no limit.
        weight: The queue's share of a worker that has several busy queues, from 1 to 1,000. A queue with weight 3 gets
            three times as many starts as a queue with the default weight of 1. It does not work with `order="strict"`.
        process: True runs the handler in the worker's process pool. Use it for code that is CPU-bound, leaks memory or
            has to be stopped by force.
        soft_time_limit: Raises `SoftTimeLimitError` in a `def` handler with `process=True` after this time. Make it
            shorter than `time_limit` and `handler_timeout`. Default: no limit.
        schedule: Runs the job on a recurring schedule. The worker needs the option `schedule_set` for that.
        **options: The default options for every job of this kind. See `JobOptions`.

    Raises:
        TypeError: A type in the handler's signature has no JSON form, or its second parameter is not the job.
        ValueError: An option is out of range.
    """

    def handles(handler: Callable[..., Any]) -> JobDefinition[Any, Any]:
        payload, result, takes = signature_of(handler, sys._getframe(1).f_locals)
        if isinstance(queue, Pattern) and (options or collect or schedule):
            raise TypeError(f"the handler for {queue.text!r} enqueues nothing, so set job options where you enqueue")
        if isinstance(queue, str | Pattern):
            if collect and (typing.get_origin(payload) or payload) not in (list, Any):
                raise TypeError(f"job {queue!r} has collect, so its handler must take a list, such as list[Event]")
            made: JobDefinition[Any, Any] = JobDefinition(queue, payload, result, options, collect)
        else:
            if collect and not queue.collect:
                raise TypeError(f"job {queue.queue!r} has collect, so its producers need it too; pass it to define_job")
            made = JobDefinition(queue.queue, Any, Any, {**queue.options, **options}, collect or queue.collect)
            made.payload, made.result = _codec_for_handler(queue.payload, payload), queue.result
            if queue.result.declared is Any:
                made.result = Codec(result, "result")
        made.handler, made.takes = handler, takes
        made.is_async = inspect.iscoroutinefunction(handler)
        made.on_error, made.process = on_error, process
        made.schedules = (schedule,) if isinstance(schedule, Cron) else tuple(schedule)
        if handler_timeout is not None:
            made.handler_timeout = seconds("handler_timeout", handler_timeout, 0.001)
        hard_limits = (made.options.get("time_limit"), handler_timeout)
        made.soft_time_limit = soft_limit(soft_time_limit, *hard_limits, process=process, is_async=made.is_async)
        if weight is not None:
            made.weight = whole("weight", weight, 1, 1_000)
        made.__doc__, made.__module__ = handler.__doc__, handler.__module__
        return made

    return typing.cast(Handles, handles)


@overload
def define_job(
    queue: str, *, collect: Collect | None = None, **options: Unpack[JobOptions]
) -> JobDefinition[Any, Any]: ...
@overload
def define_job(
    queue: str, payload: type[In], *, collect: Collect[In] | None = None, **options: Unpack[JobOptions[In]]
) -> JobDefinition[In, Any]: ...
@overload
def define_job(
    queue: str,
    payload: type[In],
    result: type[Out],
    *,
    collect: Collect[In] | None = None,
    **options: Unpack[JobOptions[In]],
) -> JobDefinition[In, Out]: ...
def define_job(
    queue: str, payload: Any = Any, result: Any = Any, *, collect: Collect | None = None, **options: Unpack[JobOptions]
) -> JobDefinition[Any, Any]:
    """Defines a kind of job without its handler, for applications that only enqueue jobs.

    Args:
        queue: The queue's name, 1 to 255 bytes.
        payload, result: The types of the payload and the result. By default, any JSON value is accepted.
        collect: Collects the payloads into lists. `payload` is then the type of one item.
        **options: The default options for every job of this kind. See `JobOptions`.
    """
    return JobDefinition(queue, list[payload] if collect else payload, result, options, collect)


def soft_limit(limit: Duration | None, *hard: Duration | None, process: bool, is_async: bool = False) -> float | None:
    """Returns a soft time limit in seconds. Raises `ValueError` if it could never take effect."""
    if limit is None:
        return None
    soft = seconds("soft_time_limit", limit, 0.001)
    if not process:
        raise ValueError("soft_time_limit needs process=True, because Python cannot interrupt a thread")
    if is_async:
        raise ValueError("soft_time_limit needs a `def` handler; in an `async def` handler, use asyncio.timeout")
    if sys.platform == "win32":
        raise ValueError("soft_time_limit is not available on Windows; use time_limit")
    if any(one and seconds("time_limit", one) <= soft for one in hard):
        raise ValueError(f"soft_time_limit is {soft:g} s, but it must be shorter than time_limit and handler_timeout")
    return soft


def _codec_for_handler(shared: Codec[Any], hint: Any) -> Codec[Any]:
    """Returns a definition's codec if it gives the handler the type that it expects, and otherwise one that does."""
    declared = shared.declared
    if typing.get_origin(declared) is typing.Annotated:
        declared = typing.get_args(declared)[0]
    fitting = (Any, declared, *getattr(typing.get_origin(declared) or declared, "__mro__", ()))
    return shared if hint in fitting else Codec(hint, shared.what)


def signature_of(handler: Callable[..., Any], local: dict[str, Any]) -> tuple[Any, Any, int]:
    """Returns a handler's payload type, result type and number of arguments. `local` resolves its annotations."""
    kinds = (inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.POSITIONAL_OR_KEYWORD)
    parameters = inspect.signature(handler).parameters
    names = [name for name, p in parameters.items() if p.kind in kinds]
    if len(names) > 2:
        raise TypeError(
            f"{handler.__name__} takes {len(names)} arguments, but a handler gets only the payload and the job"
        )
    try:
        hints = typing.get_type_hints(handler, localns=local, include_extras=True)
    except NameError as error:
        remedy = "the types in a handler's signature must be available at run time"
        raise TypeError(f"{handler.__name__}: {error}; {remedy}") from None
    if len(names) == 2 and not _takes_job(parameters[names[1]], hints.get(names[1], Any)):
        problem = f"the second parameter of a handler receives the job, but {names[1]} expects another value"
        remedy = "Move that value into the payload, or annotate the parameter with corvo.Job or corvo.SyncJob."
        raise TypeError(f"{handler.__name__}: {problem}. {remedy}")
    payload = hints.get(names[0], Any) if names else Any
    return payload, without_outcomes(hints.get("return", Any)), len(names)


def _takes_job(parameter: inspect.Parameter, hint: Any) -> bool:
    from .._worker.delivery import Job, SyncJob  # noqa: PLC0415 - that module imports this one

    if hint in (Any, object):
        return parameter.default is parameter.empty
    origin = typing.get_origin(hint) or hint
    if _is_union(hint) or origin is typing.Annotated:
        return any(_takes_job(parameter, one) for one in typing.get_args(hint))
    if hasattr(origin, "__value__"):  # It is an alias from a `type` statement.
        return _takes_job(parameter, origin.__value__)
    return origin in Job.__mro__ or origin in SyncJob.__mro__ or Protocol in getattr(origin, "__bases__", ())


def without_outcomes(declared: Any) -> Any:
    """Returns the result type in a return annotation such as `str | Snooze`."""
    members = typing.get_args(declared) if _is_union(declared) else (declared,)
    kept = tuple(one for one in members if not (isinstance(one, type) and issubclass(one, Outcome)))
    return Union[kept] if kept else Any  # noqa: UP007 - made at run time


def _is_union(declared: Any) -> bool:
    return typing.get_origin(declared) in (Union, types.UnionType)
