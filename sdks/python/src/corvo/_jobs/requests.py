"""Parts that several requests have in common, and the limits on the size of a request."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import fields

from corvo.v1 import worker_pb2 as pb

from .._core.errors import PayloadTooLargeError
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
"""For the jobs of a message. The rest is left for the request ID, and for a batch's callback or its ID on each job."""
JOBS_MAX = 10_000
PAYLOAD_BYTES_DEFAULT = 256 * 1024
"""The longest payload, unless the server runs with another `--max-payload-size`."""


def split(jobs: Sequence[pb.EnqueueRequest]) -> list[list[pb.EnqueueRequest]]:
    """Splits jobs into as few messages as possible. A job that is too large by itself gets a message of its own."""
    parts: list[list[pb.EnqueueRequest]] = [[]] if jobs else []
    size = 0
    for one in jobs:
        length = one.ByteSize() + 5
        if parts[-1] and (len(parts[-1]) == JOBS_MAX or size + length > JOB_BYTES_MAX):
            parts.append([])
            size = 0
        parts[-1].append(one)
        size += length
    return parts


def reject_large_payloads(jobs: Sequence[pb.EnqueueRequest], bytes_max: int) -> None:
    """Rejects a payload as the server would, before any part of a long list is sent."""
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
