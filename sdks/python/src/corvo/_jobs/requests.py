"""Parts that several requests have in common, and the limits on the size of a request."""

import os
from collections.abc import Sequence
from dataclasses import fields

from corvo.v1 import worker_pb2 as pb

from .._core.errors import error_of
from .._gen.types_gen import Artifact
from .._transport.wire import MESSAGE_BYTES_MAX
from .outcome import Usage


def new_request_id() -> str:
    """Returns a random request ID. Its prefix tells the server that every retry has exactly the same bytes."""
    return f"corvo-sdk-{os.urandom(16).hex()}"


def artifact_messages(artifacts: Sequence[Artifact]) -> list[pb.JobArtifact]:
    """Converts artifacts to their messages."""
    return [pb.JobArtifact(name=one.name, url=one.url) for one in artifacts]


def usage_report(usage: Usage | None) -> pb.UsageReport | None:
    """Converts usage to its message."""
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


def decode_usage(report: pb.UsageReport) -> Usage:
    """Converts usage from its message."""
    return Usage(**{field.name: getattr(report, field.name) for field in fields(Usage)})


JOB_BYTES_MAX = MESSAGE_BYTES_MAX - 512 * 1024
"""For the jobs of a message. The rest is left for the request ID, and for a batch's callback."""
JOBS_MAX = 10_000


def check_jobs_fit(jobs: Sequence[pb.EnqueueRequest]) -> None:
    """Raises if jobs do not fit into one request. If they were split, a failure would leave some of them stored."""
    size = sum(one.ByteSize() + 5 for one in jobs)
    if len(jobs) <= JOBS_MAX and size <= JOB_BYTES_MAX:
        return
    if len(jobs) == 1:
        message = f"job too large: {size} bytes (max {JOB_BYTES_MAX})"
        raise error_of(message, reason="PAYLOAD_TOO_LARGE", code="invalid_argument", field="payload_json")
    rule = "one call can enqueue at most 10,000 jobs or 15 MiB; split the jobs over several calls"
    message = f"the list has {len(jobs)} jobs and {size} bytes, but {rule}"
    raise error_of(message, reason="TOO_LARGE", code="invalid_argument", field="jobs")
