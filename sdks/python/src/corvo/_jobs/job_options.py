"""The options of a job, and how each one maps to a field of `EnqueueRequest`.

To add an option, add it to `JobOptions` and to `OPTION_FIELDS`. Definitions, schedules, callbacks and the outbox all
use that table.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import partial
from typing import Any, TypedDict, get_args

from corvo.v1 import worker_pb2 as pb

from .._core.conversions import Duration, items, millis, one_of, remaining, seconds, short, timestamp, whole
from .._core.payload import object_json, optional_json
from .._gen.flow_types import Flow
from .._gen.words_gen import Backoff, Priority
from .flow import DAY, encode_flow

DEFAULT_BACKOFF = "auto"
"""It means `equal_jitter` unless the worker's definition has another. The server's own default has no jitter."""


class JobOptions[In = Any](TypedDict, total=False):
    """The options of a job. Durations are seconds or a `timedelta`, up to 366 days.

    Attributes:
        priority: Jobs with a higher priority are fetched first within their queue. From highest to lowest, the values
            are `critical`, `high`, `normal` (the default), and 3 to 9. `low` means 5. A child that a step or a commit
            adds has its parent's priority by default.
        max_attempts: How many times the job is tried, including the first attempt, before it is dead. Default: 3.
        backoff: How the delay between attempts grows. The default, `equal_jitter`, waits between half and all of the
            `exponential` delay. `full_jitter` waits between zero and all of it.
        backoff_base: The delay after the first failed attempt, before jitter. Default: 5 seconds.
        backoff_max: The longest delay between attempts. Use `math.inf` for no limit. Default: 600 seconds, or no
            limit if `backoff_base` is longer than that.
        delay: How long the job waits before it can run. A negative delay counts as 0. You cannot combine it with
            `scheduled_at`.
        scheduled_at: The earliest time at which the job can run. It must have a time zone.
        unique_key: Prevents duplicates. While an unfinished job in the same queue has this key (1 to 255 bytes),
            `enqueue` creates nothing and returns that job as a `duplicate`.
        unique_period: How long `unique_key` keeps blocking duplicates after the job has completed. Default: 0.
        expire_after: If no worker has fetched the job after this time, the job is dead. By default, it never expires.
        time_limit: The longest time that one attempt may run, up to a day. The server then fails the attempt, and the
            handler is cancelled with the reason `TIMEOUT`. Default: no limit.
        flow: The job's limits, group and sequence, or a function that returns them for a payload. A call's flow is
            merged into the definition's: its group and sequence take precedence, and limits are combined by name.
        tags: Labels that you can search for, at most 16 KiB as JSON.
        checkpoint: The initial value of `job.last_checkpoint`, at most 4 MB of JSON by default.
        parent_id: The ID of a parent job. `client.batches.children` lists a parent's children.
        batch_id: Adds the job to an open batch from `client.batches.create`.
        depends_on: The IDs of up to 1,000 jobs that must complete before this job can run. They must exist.
        ignore_missing_dependencies: Treats a job in `depends_on` as completed if it was already deleted or purged.
        agent: Makes this an agent job, which runs in iterations (see `Continue`).
        traceparent: The W3C trace context that the worker's span continues. Default: the active OpenTelemetry span.
        tracestate: The W3C `tracestate` that belongs to `traceparent`. Default: that of the active span.
        callback_url: A URL of up to 2,048 bytes that receives a POST when the job is completed, dead or cancelled.
        creator: Records you as the job's creator. The server accepts only your own `caller_id`.
    """

    priority: Priority
    max_attempts: int
    backoff: Backoff
    backoff_base: Duration
    backoff_max: Duration
    delay: Duration
    scheduled_at: datetime
    unique_key: str
    unique_period: Duration
    expire_after: Duration
    time_limit: Duration
    flow: Flow | Callable[[In], Flow | None]
    tags: Mapping[str, Any]
    checkpoint: Any
    parent_id: str
    batch_id: str
    depends_on: Sequence[str]
    ignore_missing_dependencies: bool
    agent: Agent
    traceparent: str
    tracestate: str
    callback_url: str
    creator: str


class EnqueueOptions(JobOptions, total=False):
    """The options of `enqueue`: everything in `JobOptions`, and the options that a definition cannot have.

    Attributes:
        request_id: Makes it safe for your application to retry the call. For one hour, a request with the same ID (up
            to 128 bytes) returns the first response and creates no second job.
        idempotency_key: A key of 1 to 255 bytes. While the job is unfinished, and for at least 24 hours,
            another enqueue with this key adds nothing and returns the first
            job, whatever its payload and options.
    """

    request_id: str
    idempotency_key: str


@dataclass(frozen=True, slots=True)
class Agent:
    """The limits of an agent job. None means no limit.

    Attributes:
        max_iterations: How many iterations the job may run before it is held for approval.
        max_cost_usd: How much all iterations together may cost, in US dollars, before the job is held for approval.
        iteration_timeout: The time limit for one iteration. An iteration that takes longer counts as a failed attempt.
    """

    max_iterations: int | None = None
    max_cost_usd: float | None = None
    iteration_timeout: Duration | None = None


def _duration(name: str, value: Duration) -> str:
    """Formats a duration as text, because the server treats 0 in the numeric fields as unset."""
    return f"{millis(name, value)}ms"


def _key(name: str, key: str) -> str:
    """The server cannot tell an empty key from no key, so it would accept every duplicate."""
    if key == "":
        raise ValueError(f"{name} is empty; pass a key, or leave {name} out")
    return short(name, key)


def _time_allowed(name: str, value: Duration, most: float = 366 * DAY) -> int:
    """The server reads 0 as no limit, but a caller who has computed it means that no time is left."""
    if (value.total_seconds() if isinstance(value, timedelta) else value) <= 0:
        raise ValueError(f"{name} must be more than 0; skip a job that has no time left, or omit {name} for no limit")
    return max(1, millis(name, seconds(name, value, 0, most)))


def _backoff_max(name: str, value: Duration) -> str:
    """The server reads 0 as no limit, which is the opposite of what a caller would mean by it."""
    if not value:
        raise ValueError(f'{name} must be more than 0; use backoff="none" to retry at once, or math.inf for no limit')
    return "0s" if value == math.inf else _duration(name, value)


def _agent(agent: Agent) -> pb.AgentConfig:
    timeout = agent.iteration_timeout
    return pb.AgentConfig(
        max_iterations=whole("max_iterations", agent.max_iterations or 0, 0, 2**31 - 1),
        max_cost_usd=agent.max_cost_usd or 0,
        iteration_timeout="" if timeout is None else f"{millis('iteration_timeout', timeout)}ms",
    )


def _unchanged(_: str, value: Any) -> Any:
    return value


OPTION_FIELDS: dict[str, tuple[str, Callable[[str, Any], Any]]] = {
    "priority": ("priority", partial(one_of, words=[word for word in get_args(Priority) if isinstance(word, str)])),
    "max_attempts": ("max_retries", partial(whole, least=0, most=1_000_000)),
    "backoff": ("retry_backoff", partial(one_of, words=get_args(Backoff))),
    "backoff_base": ("retry_base_delay", _duration),
    "backoff_max": ("retry_max_delay", _backoff_max),
    "delay": ("delay_ms", lambda name, value: millis(name, remaining(name, value))),
    "scheduled_at": ("scheduled_at", timestamp),
    "unique_key": ("unique_key", _key),
    "unique_period": ("unique_period", lambda name, value: math.ceil(seconds(name, value))),
    "expire_after": ("expire_after_ms", _time_allowed),
    "time_limit": ("time_limit_ms", partial(_time_allowed, most=DAY)),
    "flow": ("flow", lambda _, value: encode_flow(value)),
    "tags": ("tags_json", lambda name, value: object_json(value, name)),
    "checkpoint": ("checkpoint_json", lambda name, value: optional_json(value, name)),
    "parent_id": ("parent_id", _unchanged),
    "batch_id": ("batch_id", _unchanged),
    "depends_on": ("depends_on", items),
    "ignore_missing_dependencies": ("ignore_missing_dependencies", _unchanged),
    "agent": ("agent", lambda _, value: _agent(value)),
    "traceparent": ("traceparent", _unchanged),
    "tracestate": ("codeq_trace_state", _unchanged),
    "callback_url": ("callback_url", _unchanged),
    "creator": ("creator", _unchanged),
    "request_id": ("request_id", partial(short, most=128)),
    "idempotency_key": ("idempotency_key", _key),
}
"""For each of `EnqueueOptions`, its field in the request, and a function that checks and converts its value."""
