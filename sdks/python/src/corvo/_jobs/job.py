"""Job definitions, which tie a queue to its handler, its default options, and the types of its payload and result.

This module also builds the request for a job from its definition and the options of a call.
"""

import copy
import sys
import types
import typing
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Union, Unpack, overload

from corvo.v1 import worker_pb2 as pb

from .._core.conversions import Duration, millis, queue_name, seconds
from .._core.errors import TextBytesError
from .._core.payload import MISSING, Codec
from .._gen.flow_types import Flow
from .cron import Cron
from .flow import Collect, merged
from .job_options_gen import OPTION_FIELDS, OPTIONS_TAKING_NONE, JobOptions
from .outcome import Outcome
from .pattern import Pattern
from .trace import active_traceparent, active_tracestate

OnError = Callable[[Exception], Outcome | None]
"""Turns a handler's exception into an outcome, or returns None to fail the attempt as usual."""
DEFAULT_BACKOFF = "auto"
"""It means `equal_jitter` unless the worker's definition has another. The server's own default has no jitter."""
_LATER_FIELDS = pb.JobOptions.DESCRIPTOR.fields_by_name
WORKER_OPTIONS = ("max_attempts", "backoff", "backoff_base", "backoff_max", "time_limit")
"""The options with which a worker fills in what a job's producer has left unset."""
_LATER_OPTIONS = {name for name, (field, _) in OPTION_FIELDS.items() if field in _LATER_FIELDS}
"""The options that the server can keep for a job that it enqueues later."""


@dataclass(frozen=True, slots=True)
class NewJob:
    """A job that `corvo.add` has prepared for a call that takes a list of jobs."""

    _request: pb.EnqueueRequest


class JobDefinition[In, Out]:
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
        self.has_flow = bool(collect or options.get("flow"))
        self.payload: Codec[In] = Codec(payload, "payload")
        self.result: Codec[Out] = result_codec(result)
        self.handler: Callable[..., Any] | None = None
        self.takes = 1
        self.is_async = True
        self.awaits = True
        """The handler is `async def`, even if the wrapper of its decorator is not, so it takes a `Job`."""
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
        if callable(fixed.options.get("tags")):
            del fixed.options["tags"]
        if self.collect and callable(self.collect.key):
            fixed.collect = replace(self.collect, key="any")
        enqueue_request(self.queue, MISSING, {**fixed.options, "flow": flow_of(fixed, None, None)})

    def __call__(self, payload: In | list[In] = MISSING, job: Any = MISSING, /) -> Any:
        if self.handler is None:
            raise TypeError(
                f"job {self.queue!r} has no handler to call; define it with @corvo.job instead of define_job"
            )
        return self.handler(*(one for one in (payload, job) if one is not MISSING))

    def __repr__(self) -> str:
        return f"<corvo job {self.queue!r}>"


@overload
def define_job(
    queue: str, *, collect: Collect | None = None, **options: Unpack[JobOptions]
) -> JobDefinition[Any, Any]: ...
@overload
def define_job[In](
    queue: str, payload: type[In], *, collect: Collect[In] | None = None, **options: Unpack[JobOptions[In]]
) -> JobDefinition[In, Any]: ...
@overload
def define_job[In, Out](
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


def result_codec(declared: Any) -> Codec[Any]:
    """A type that pydantic cannot describe counts as undeclared, because most results are never read."""
    try:
        return Codec(declared, "result")
    except TextBytesError:
        raise
    except TypeError:
        return Codec(Any, "result")


def without_outcomes(declared: Any) -> Any:
    """Returns the result type in a return annotation such as `str | Snooze`."""
    members = typing.get_args(declared) if isinstance(declared, types.UnionType) else (declared,)
    kept = tuple(one for one in members if not (isinstance(one, type) and issubclass(one, Outcome)))
    return Union[kept] if kept else Any  # noqa: UP007 - made at run time


def queue_of(job: JobDefinition[Any, Any] | str) -> str:
    """The queue of a definition, or a queue's name."""
    if isinstance(job, str):
        return queue_name(job)
    if job.pattern:
        raise ValueError(f"{job.queue!r} is a pattern and not a queue; pass the name of one queue")
    return job.queue


def payload_text(job: JobDefinition[Any, Any] | str, payload: Any) -> str:
    """Serializes a payload. Raises if the worker would reject it or receive a different value."""
    if payload is MISSING:
        return ""
    if isinstance(job, str):
        return _ANY_PAYLOAD.checked(payload)
    return job.payload.checked([payload] if job.collect else payload)


_ANY_PAYLOAD: Codec[Any] = Codec(Any, "payload")


def _computed(job: JobDefinition[Any, Any] | str, payload: Any, name: str, option: Any) -> Any:
    """Returns the value of an option that may be a function of the payload."""
    if callable(option) and payload is MISSING:
        raise ValueError(f"job {queue_of(job)!r} computes its {name} from its payload, so give it a payload here")
    return option(payload) if callable(option) else option


def tags_of(job: JobDefinition[Any, Any] | str, payload: Any, given: object) -> Any:
    """Returns the tags of a job's definition together with those of the call, or None if neither has any."""
    tags: dict[str, Any] = {}
    for option in (None if isinstance(job, str) else job.options.get("tags"), given):
        part = _computed(job, payload, "tags", option)
        if not isinstance(part, Mapping | None):
            raise TypeError(f'tags must be a dictionary such as {{"customer": "acme"}}, not {type(part).__name__}')
        tags.update(part or {})
    return tags or None


def flow_of(
    job: JobDefinition[Any, Any] | str, payload: Any, given: Flow | Callable[[Any], Flow | None] | None
) -> Flow:
    """Returns the flow of a job's definition, with the flow of the call merged into it."""
    computed = partial(_computed, job, payload, "flow")
    if isinstance(job, str):
        return merged([computed(given)])
    own = merged([computed(job.options.get("flow"))])
    if job.collect:
        if own.sequence:
            raise ValueError(f"job {job.queue!r} has collect, which sets its sequence; remove flow.sequence")
        own = replace(own, sequence=computed(job.collect.sequence_for))
    return merged([own, computed(given)])


def job_defaults(job: JobDefinition[Any, Any]) -> pb.JobDefaults:
    """Returns the options of a definition that a worker states in its fetches."""
    options: Any = {name: value for name, value in job.options.items() if name in WORKER_OPTIONS}
    fields = {field.name: value for field, value in enqueue_request("any", MISSING, options).ListFields()}
    names = pb.JobDefaults.DESCRIPTOR.fields_by_name.keys() & fields.keys()
    return pb.JobDefaults(**{name: fields[name] for name in names if fields[name] != DEFAULT_BACKOFF})


def later_options(job: JobDefinition[Any, Any] | str, payload: Any) -> pb.JobOptions:
    """The options of a definition, for the callback of a batch."""
    if isinstance(job, str):
        return pb.JobOptions(retry_backoff=DEFAULT_BACKOFF)
    if unusable := ", ".join(sorted(job.options.keys() - _LATER_OPTIONS)):
        remedy = "Use a definition without that option here."
        raise ValueError(f"job {job.queue!r} has {unusable}, which a callback cannot have. {remedy}")
    computed: JobOptions = {"flow": flow_of(job, payload, None), "tags": tags_of(job, payload, None)}
    request = enqueue_request(job.queue, MISSING, job.options | computed)
    return pb.JobOptions(**{field.name: value for field, value in request.ListFields() if field.name in _LATER_FIELDS})


def enqueue_request(job: JobDefinition[Any, Any] | str, payload: Any, given: JobOptions) -> pb.EnqueueRequest:
    """The request for a job. Raises `ValueError` or `TypeError`, with the option's name, for what no server accepts."""
    options: Mapping[str, Any] = given if isinstance(job, str) else {**job.options, **given}
    if not options.keys() <= OPTION_FIELDS.keys():
        unknown = ", ".join(sorted(options.keys() - OPTION_FIELDS.keys()))
        raise TypeError(f"unknown job option {unknown}; the options are: {', '.join(OPTION_FIELDS)}")
    if "delay" in options and "scheduled_at" in options:
        raise ValueError("a job cannot have both delay and scheduled_at; remove one of them")
    fields: Any = {"queue": queue_of(job), "payload_json": payload_text(job, payload), "retry_backoff": DEFAULT_BACKOFF}
    if "flow" in options or (not isinstance(job, str) and job.collect):
        options = {**options, "flow": flow_of(job, payload, given.get("flow"))}
    if "tags" in options:
        options = {**options, "tags": tags_of(job, payload, given.get("tags"))}
    for name, value in options.items():
        if value is not None or name in OPTIONS_TAKING_NONE:
            field, encode = OPTION_FIELDS[name]
            fields[field] = encode(value)
    # The server would apply its default maximum of 10 minutes even to a longer first delay.
    if "retry_base_delay" in fields and millis("backoff_base", options["backoff_base"]) > 600_000:
        fields.setdefault("retry_max_delay", "0s")
    request = pb.EnqueueRequest(**fields)
    if not request.traceparent and (active := active_traceparent()):
        # In a list, the server would take a retry with another state for a different job with the same request ID.
        state = "" if request.codeq_trace_state or request.request_id else active_tracestate()
        request.MergeFrom(pb.EnqueueRequest(traceparent=active, codeq_trace_state=state))
    return request
