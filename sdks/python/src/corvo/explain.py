"""Why a job is not running."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime
from typing import Any

from corvo.v1.explain_pb2 import ExplainReasonCode

from .views import view


@dataclass(frozen=True, slots=True)
class WaitReason:
    """One thing that a job waits for.

    Attributes:
        code: For programs, for example `queue_paused`, `throttled`, `no_worker`, `waits_for_jobs`.
        message: The same as a sentence.
        until: When it ends by itself. None: unknown.
        remedy: A command line that changes it. None: there is none.
    """

    code: str
    message: str
    until: datetime | None
    job_ids: list[str]
    workers: list[str]
    name: str | None
    limit: int
    current: int
    actor: str | None
    at: datetime | None
    detail: str | None
    remedy: str | None


@dataclass(frozen=True, slots=True)
class Explanation:
    """Why a job is not running, its place in line, and when it may start.

    Attributes:
        summary: The first reason as a sentence.
        place: 1: it is the next one. None: it is not pending.
        pending: Pending jobs of its queue.
        rate_per_second: Jobs of its queue that start in a second.
        estimated_start_at: None: cannot be said.
    """

    job_id: str
    queue: str
    state: str
    summary: str
    reasons: list[WaitReason]
    place: int | None
    pending: int
    rate_per_second: float
    estimated_start_at: datetime | None

    def __str__(self) -> str:
        return f"job {self.job_id} of {self.queue!r} is {self.state}: {self.summary}"


def explanation(answer: Any) -> Explanation:
    """From the server's message."""
    return view(Explanation, answer, reasons=[_reason(one) for one in answer.reasons])


def _reason(reason: Any) -> WaitReason:
    code = ExplainReasonCode.Name(reason.code).removeprefix("EXPLAIN_REASON_CODE_").lower()
    return view(WaitReason, reason, code=code)
