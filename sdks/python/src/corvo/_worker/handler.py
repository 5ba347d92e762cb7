"""The decorator `corvo.job`, which reads a handler's signature and turns the handler into a job definition."""

import inspect
import sys
import typing
from annotationlib import Format
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, Protocol, Unpack, overload

from .._core.conversions import Duration, seconds, whole
from .._core.payload import Codec
from .._jobs.cron import Cron
from .._jobs.flow import Collect
from .._jobs.job import JobDefinition, OnError, result_codec, soft_limit, without_outcomes
from .._jobs.job_options_gen import JobOptions
from .._jobs.outcome import Outcome
from .._jobs.pattern import Pattern
from .delivery import Job, SyncJob


class Handles(Protocol):
    """The decorator that `job` returns. A handler is `async def` or `def`, and takes the payload and optionally the
    job.
    """

    # With `Job[In, ...]`, a handler that takes a plain `Job` would turn the payload's type into `Any`.
    @overload
    def __call__[In, Out](self, f: Callable[[In], Awaitable[Out | Outcome]], /) -> JobDefinition[In, Out]: ...
    @overload
    def __call__[In, Out](
        self, f: Callable[[In, Job[Any, Any]], Awaitable[Out | Outcome]], /
    ) -> JobDefinition[In, Out]: ...
    @overload
    def __call__[In, Out](self, f: Callable[[In], Out | Outcome], /) -> JobDefinition[In, Out]: ...
    @overload
    def __call__[In, Out](self, f: Callable[[In, SyncJob[Any, Any]], Out | Outcome], /) -> JobDefinition[In, Out]: ...
    @overload
    def __call__[Out](self, f: Callable[[], Awaitable[Out | Outcome]], /) -> JobDefinition[None, Out]: ...
    @overload
    def __call__[Out](self, f: Callable[[], Out | Outcome], /) -> JobDefinition[None, Out]: ...


class HandlesItems(Protocol):
    """The decorator that `job` returns for a job that collects items. The handler takes a list of them."""

    @overload
    def __call__[In, Out](self, f: Callable[[list[In]], Awaitable[Out | Outcome]], /) -> JobDefinition[In, Out]: ...
    @overload
    def __call__[In, Out](
        self, f: Callable[[list[In], Job[Any, Any]], Awaitable[Out | Outcome]], /
    ) -> JobDefinition[In, Out]: ...
    @overload
    def __call__[In, Out](self, f: Callable[[list[In]], Out | Outcome], /) -> JobDefinition[In, Out]: ...
    @overload
    def __call__[In, Out](
        self, f: Callable[[list[In], SyncJob[Any, Any]], Out | Outcome], /
    ) -> JobDefinition[In, Out]: ...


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
    becomes the job's result, and an exception fails the attempt. It can also raise an `Outcome`. The type
    hints in its signature are used to validate the payload and the result.

    Args:
        queue: The queue's name (1 to 255 bytes), or a definition from `define_job`, whose types and options then apply.
            With a `Pattern`, the handler gets the jobs of every matching queue that has no handler of its own in the
            worker. If several patterns match, the longest applies.
        collect: Collects the payloads into lists, so that `enqueue` takes one item and the handler gets a list.
        on_error: Turns the handler's exceptions into outcomes. If it returns None, the worker's `on_error` is asked.
        handler_timeout: The time limit for one attempt. After it, the handler is cancelled with the reason `TIMEOUT`.
            A result that it still returns completes the job. Default: no limit.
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
    if not isinstance(queue, str | Pattern | JobDefinition):
        name = getattr(queue, "__name__", "emails")
        raise TypeError(f'corvo.job needs the name of a queue; write @corvo.job("{name}")')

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
                made.result = result_codec(result)
        made.handler, made.takes = handler, takes
        made.is_async = inspect.iscoroutinefunction(handler)
        made.awaits = made.is_async or inspect.iscoroutinefunction(inspect.unwrap(handler))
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


def _codec_for_handler(shared: Codec[Any], hint: Any) -> Codec[Any]:
    """Returns a definition's codec if it gives the handler the type that it expects, and otherwise one that does."""
    declared = shared.declared
    if typing.get_origin(declared) is typing.Annotated:
        declared = typing.get_args(declared)[0]
    fitting = (Any, declared, *getattr(typing.get_origin(declared) or declared, "__mro__", ()))
    return shared if hint in fitting else Codec(hint, shared.what)


def signature_of(handler: Callable[..., Any], local: Mapping[str, Any]) -> tuple[Any, Any, int]:
    """Returns a handler's payload type, result type and number of arguments. `local` resolves its annotations."""
    kinds = (inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.POSITIONAL_OR_KEYWORD)
    parameters = inspect.signature(handler, annotation_format=Format.FORWARDREF).parameters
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
    if hint in (Any, object):
        return parameter.default is parameter.empty
    origin = typing.get_origin(hint) or hint
    if origin is typing.Union or origin is typing.Annotated:
        return any(_takes_job(parameter, one) for one in typing.get_args(hint))
    if isinstance(origin, typing.TypeAliasType):
        return _takes_job(parameter, origin.__value__)
    return origin in Job.__mro__ or origin in SyncJob.__mro__ or Protocol in getattr(origin, "__bases__", ())
