"""Identifies a job by its ID or by one of its keys. The server resolves a key in the request that acts on the job."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Protocol, TypeAlias

from .errors import error_of


class HasQueue(Protocol):
    """A job definition, of which a reference needs only the queue."""

    @property
    def queue(self) -> str: ...


@dataclass(frozen=True, slots=True)
class UniqueJob:
    """Identifies the latest job that was enqueued with this `unique_key`. `queue` can also be a job definition."""

    queue: HasQueue | str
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
    job_id = _text("job_id", job, "a string, a corvo.IdempotencyKey or a corvo.UniqueJob")
    # An ID often comes from an application's user, who must not reach other jobs by guessing their keys.
    if job_id.startswith(("idempotency:", "unique:")):
        message = f"No job has the ID {job_id!r}. For a key, pass a corvo.IdempotencyKey or a corvo.UniqueJob."
        raise error_of(message, reason="NOT_FOUND", code="not_found")
    return job_id


def _text(name: str, value: object, expected: str = "a string") -> str:
    if not isinstance(value, str):
        raise TypeError(f"{name} must be {expected}, not {type(value).__name__}")
    return value
