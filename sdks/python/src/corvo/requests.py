"""Requests for jobs, as the server reads them."""

from __future__ import annotations

import math
import uuid
from collections.abc import Sequence
from typing import Any

from corvo.v1 import worker_pb2 as pb

from .durations import Duration, millis, moment, one_of, queue_name, seconds, short, whole
from .errors import PayloadTooLargeError
from .job import Agent, Chain, EnqueueOptions, JobDefinition, JobOptions, Step, with_defaults
from .outcome import Usage
from .payload import MISSING, json_text, object_json, optional_json
from .trace import active_traceparent

_PRIORITIES = ("normal", "high", "critical")
_BACKOFFS = ("equal_jitter", "full_jitter", "exponential", "linear", "fixed", "none")
DEFAULT_BACKOFF = "equal_jitter"
"""With jitter, jobs that failed together are not retried together. The server's own default has none."""


def new_request_id() -> str:
    """Random, 128 bits. The prefix promises the server that the request is repeated byte for byte."""
    return f"corvo-sdk-{uuid.uuid4().hex}"


def queue_of(job: JobDefinition[Any, Any] | str) -> str:
    """The queue of a definition, or a queue's name."""
    return queue_name(job) if isinstance(job, str) else job.queue


def payload_text(job: JobDefinition[Any, Any] | str, payload: Any, *, check: bool = False) -> str:
    """JSON of a payload. Raises if it has none, and with `check` if the job's worker would refuse it.

    Steps of chains cannot be checked, because the server adds fields to their payloads.
    """
    if payload is MISSING:
        return ""
    if isinstance(job, str):
        return json_text(payload, "payload")
    return job.payload.checked(payload) if check else job.payload.encode(payload)


def enqueue_request(job: JobDefinition[Any, Any] | str, payload: Any, given: JobOptions) -> pb.EnqueueRequest:
    """The request for a job. Raises `ValueError` or `TypeError`, with the option's name, for what no server accepts."""
    options = with_defaults(job, given)
    unknown = set(options) - _KNOWN
    if unknown:
        raise TypeError(f"unknown option {', '.join(sorted(unknown))}; see EnqueueOptions")
    if "delay" in options and "scheduled_at" in options:
        raise ValueError("delay and scheduled_at exclude each other")
    request = pb.EnqueueRequest(
        queue=queue_of(job),
        payload_json=payload_text(job, payload, check=True),
        priority=one_of("priority", options.get("priority", "normal"), _PRIORITIES) if "priority" in options else "",
        unique_key=short("unique_key", options.get("unique_key", "")),
        unique_period=math.ceil(seconds("unique_period", options.get("unique_period", 0))),
        max_retries=whole("max_attempts", options["max_attempts"], 0, 1_000_000) if "max_attempts" in options else None,
        retry_backoff=one_of("backoff", options.get("backoff", DEFAULT_BACKOFF), _BACKOFFS),
        retry_base_delay=_duration("backoff_base", options.get("backoff_base")),
        retry_max_delay=_duration("backoff_max", options.get("backoff_max")),
        expire_after_ms=millis("expire_after", options.get("expire_after")),
        delay_ms=millis("delay", options.get("delay")),
        tags_json=object_json(options.get("tags"), "tags"),
        checkpoint_json=optional_json(options.get("checkpoint", MISSING), "checkpoint"),
        parent_id=options.get("parent_id", ""),
        batch_id=options.get("batch_id", ""),
        depends_on=options.get("depends_on", ()),
        ignore_missing_dependencies=options.get("ignore_missing_dependencies", False),
        traceparent=options.get("traceparent") or active_traceparent(),
        request_id=short("request_id", options.get("request_id", ""), 128),
    )
    if "scheduled_at" in options:
        request.scheduled_at.FromDatetime(moment("scheduled_at", options["scheduled_at"]))
    if "chain" in options:
        request.chain.CopyFrom(_chain(request.queue, options["chain"]))
    if "agent" in options:
        request.agent.CopyFrom(_agent(options["agent"]))
    return request


_KNOWN = EnqueueOptions.__optional_keys__


def _duration(name: str, value: Duration | None) -> str:
    """As text, because the numeric fields take 0 for "not given"; `inf` is no limit."""
    if value is None:
        return ""
    return "0s" if value == math.inf else f"{millis(name, value)}ms"


def _chain(queue: str, chain: Chain) -> pb.Chain:
    if not chain.then:
        raise ValueError("chain: `then` has no step")

    def step(one: Step) -> pb.ChainStep:
        return pb.ChainStep(queue=queue_of(one.job), payload_json=payload_text(one.job, one.payload))

    return pb.Chain(
        steps=[pb.ChainStep(queue=queue), *map(step, chain.then)],
        on_failure=step(chain.on_failure) if chain.on_failure else None,
        on_exit=step(chain.on_exit) if chain.on_exit else None,
    )


def _agent(agent: Agent) -> pb.AgentConfig:
    timeout = agent.iteration_timeout
    return pb.AgentConfig(
        max_iterations=whole("max_iterations", agent.max_iterations or 0, 0, 2**31 - 1),
        max_cost_usd=agent.max_cost_usd or 0,
        iteration_timeout="" if timeout is None else f"{millis('iteration_timeout', timeout)}ms",
    )


def usage_report(usage: Usage | None) -> pb.UsageReport | None:
    """Usage as the server reads it."""
    if usage is None:
        return None
    return pb.UsageReport(
        input_tokens=usage.input_tokens,
        output_tokens=usage.output_tokens,
        cache_creation_tokens=usage.cache_creation_tokens,
        cache_read_tokens=usage.cache_read_tokens,
        model=usage.model,
        provider=usage.provider,
        cost_usd=usage.cost_usd,
    )


MESSAGE_BYTES_MAX = 16 * 1024 * 1024
"""The server reads at most so much in one message."""
JOB_BYTES_MAX = MESSAGE_BYTES_MAX - 512 * 1024
"""For the jobs of a message. The rest is left for the request ID, and for a batch's callback or its ID on each job."""
JOBS_MAX = 10_000
PAYLOAD_BYTES_DEFAULT = 256 * 1024
"""Longest payload, unless the server runs with another `--max-payload-size`."""


def split(jobs: Sequence[pb.EnqueueRequest]) -> list[list[pb.EnqueueRequest]]:
    """As few messages as possible. A job that is too large by itself gets a message of its own."""
    parts: list[list[pb.EnqueueRequest]] = [[]]
    size = 0
    for one in jobs:
        length = one.ByteSize() + 5
        if parts[-1] and (len(parts[-1]) == JOBS_MAX or size + length > JOB_BYTES_MAX):
            parts.append([])
            size = 0
        parts[-1].append(one)
        size += length
    return parts


def refuse_longer(jobs: Sequence[pb.EnqueueRequest], bytes_max: int) -> None:
    """Refuses a payload in the server's words. If it were sent, the connection would end with all its calls."""
    for at, one in enumerate(jobs):
        size = len(one.payload_json.encode())
        if size > bytes_max:
            where = "" if len(jobs) == 1 else f"jobs[{at}]"
            raise PayloadTooLargeError(
                f"{where and where + ': '}payload too large: {size} bytes (max {bytes_max})",
                reason="PAYLOAD_TOO_LARGE",
                code="invalid_argument",
                field=f"{where and where + '.'}payload_json",
            )
