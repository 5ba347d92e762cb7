"""Identifies a job by its ID or by one of its keys. The server resolves a key in the request that acts on the job."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypeAlias

if TYPE_CHECKING:
    from .job import JobDefinition


@dataclass(frozen=True, slots=True)
class UniqueJob:
    """Identifies the latest job that was enqueued with this `unique_key`. `queue` can also be a job definition."""

    queue: JobDefinition[Any, Any] | str
    unique_key: str


@dataclass(frozen=True, slots=True)
class IdempotencyKey:
    """Identifies the job that was enqueued with this `idempotency_key`."""

    key: str


JobRef: TypeAlias = str | IdempotencyKey | UniqueJob
"""A job's ID, or a key that it was enqueued with."""


def job_ref_text(job: JobRef) -> str:
    """Returns the text for a request's `job_id`."""
    if isinstance(job, IdempotencyKey):
        return "idempotency:" + _text("key", job.key)
    if isinstance(job, UniqueJob):
        queue = _text("queue", getattr(job.queue, "queue", job.queue)).replace("%", "%25").replace("=", "%3D")
        return f"unique:{queue}=" + _text("unique_key", job.unique_key)
    return _text("job_id", job, "a string, a corvo.IdempotencyKey or a corvo.UniqueJob")


def is_key(text: str) -> bool:
    """Reports whether the result of `job_ref_text` is a key."""
    return text.startswith(("idempotency:", "unique:"))


def _text(name: str, value: object, expected: str = "a string") -> str:
    if not isinstance(value, str):
        raise TypeError(f"{name} must be {expected}, not {type(value).__name__}")
    return value
