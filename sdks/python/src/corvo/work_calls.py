"""What workers say: jobs are leased, kept and ended."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from datetime import datetime
from typing import Any, Literal

from corvo.v1 import worker_pb2 as pb

from .connection import SDK_NAME, SDK_VERSION
from .durations import Duration, millis, seconds, whole
from .enqueue_calls import EnqueueCalls
from .errors import error_of, frame_error
from .fetched_job import FetchedJob
from .job import JobDefinition, NewJob
from .outcome import Artifact, Usage
from .payload import MISSING, object_json, optional_json, parsed
from .requests import artifact_messages, new_request_id, queue_of, split, usage_report
from .views import time_of

HEARTBEATS_PER_CALL = 1_000
"""One call must not hold up the others of a busy server."""


@dataclass(frozen=True, slots=True)
class Acked:
    """What an acknowledged job is now.

    Attributes:
        state: `completed`; of an agent job also `pending` (the next iteration waits) or `held`.
        hold_reason: Why it is held. None: it is not.
    """

    state: str
    hold_reason: str | None


@dataclass(frozen=True, slots=True)
class FailedAttempt:
    """What a job is after a failed attempt: `retrying` or `dead`."""

    status: Literal["retrying", "dead"]
    attempts_remaining: int
    next_attempt_at: datetime | None


@dataclass(frozen=True, slots=True)
class Stepped:
    """What a step did.

    Attributes:
        state: `completed`, `active` (kept), `pending`, `held` or `cancelled`.
        job_ids: IDs of the added jobs, in their order; for a duplicate: of the job that holds the unique key.
    """

    state: str
    job_ids: list[str]


@dataclass(frozen=True, slots=True, kw_only=True)
class Heartbeat:
    """A heartbeat for one job. `progress` and `checkpoint` must be objects.

    `lease` is how long the lease lasts from now on; pass the job's `lease`. Default: 60 s, or the lease of the fetch if
    that is longer.
    """

    fence: int = 0
    lease: Duration = 0
    progress: Mapping[str, Any] | None = None
    checkpoint: Mapping[str, Any] | None = None
    usage: Usage | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkerFacts:
    """What a worker that fetches by itself says to operators.

    Attributes:
        worker_id: As in its fetches, 1 to 255 bytes.
        hostname: At most 255 bytes.
        sdk, sdk_version, version: What it is made with, and the version of the program. At most 64 bytes each.
        slots: Jobs that it does at a time. 0: not said.
        queues: Those that it serves, at most 100 and 4,096 bytes together.
    """

    worker_id: str
    hostname: str = ""
    sdk: str = SDK_NAME
    sdk_version: str = SDK_VERSION
    version: str = ""
    slots: int = 0
    queues: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class Lease:
    """The answer to a heartbeat.

    Attributes:
        ok: False: the job is not the caller's any more.
        expires_at: The lease lasts at least until then, by the server's clock. None: not leased.
        over_budget: The job costs more than a budget allows.
    """

    ok: bool
    expires_at: datetime | None
    over_budget: bool


@dataclass(slots=True)
class _Beaten:
    """Answers to one or more heartbeat calls."""

    jobs: dict[str, Lease] = field(default_factory=dict)
    order: str = ""


class WorkCalls(EnqueueCalls):
    """Calls about leased jobs."""

    async def fetch(
        self,
        queues: Sequence[str | JobDefinition[Any, Any]],
        *,
        count: int = 1,
        lease: Duration = 60,
        wait: Duration = 20,
        worker_id: str = "",
        hostname: str = "",
    ) -> list[FetchedJob[Any]]:
        """Leases jobs without a `Worker`. Then `ack`, `fail` or `release` them, and renew the lease by `heartbeat`.

        Args:
            queues: Up to 100, in the order in which they are asked.
            count: Jobs at most, 1 to 10,000.
            lease: 1 to 86,400 s.
            wait: How long to wait for the first job, 0 to 60 s. An empty list is a success.
            worker_id, hostname: Shown to operators, at most 255 bytes.
        """
        request = pb.LifecycleStreamRequest(
            queues=[queue_of(queue) for queue in queues],
            worker_id=worker_id,
            hostname=hostname,
            lease_duration=math.ceil(seconds("lease", lease, 1, 86_400)),
            fetch_count=whole("count", count, 1, 10_000),
            wait_ms=max(1, millis("wait", seconds("wait", wait, 0, 60))),
            retry_id=new_request_id(),
        )
        if not queues:
            raise ValueError("queues: the list is empty")
        answer = await self._connection.exchange(request, self._connection.timeout + request.wait_ms / 1000)
        if answer.HasField("fetch_error"):
            raise frame_error(answer.fetch_error)
        return [FetchedJob(job, parsed) for job in answer.jobs]

    async def ack(
        self,
        job_id: str,
        *,
        fence: int = 0,
        result: Any = MISSING,
        checkpoint: Any = MISSING,
        exit_chain: bool = False,
        agent_status: Literal["continue", "hold", "done"] | None = None,
        hold_reason: str = "",
        usage: Usage | None = None,
        artifacts: Sequence[Artifact] = (),
        request_id: str | None = None,
    ) -> Acked:
        """Completes a leased job.

        Args:
            fence: Of the lease. 0: whichever lease is running.
            result: At most 256 KiB as JSON.
            checkpoint: Default: the stored one stays.
            exit_chain: The chain of the job ends here.
            agent_status: Of an agent job: how its iteration ends.
            hold_reason: With `hold`.
            usage: Since the last report.
            artifacts: Up to 100 files that belong to the result.

        Raises:
            StaleFenceError: Another worker has the job.
            WrongStateError: The job is not leased.
        """
        request = pb.AckRequest(
            job_id=job_id,
            fence=fence,
            result_json=optional_json(result, "result"),
            checkpoint_json=optional_json(checkpoint, "checkpoint"),
            step_status="exit" if exit_chain else "",
            agent_status=agent_status or "",
            hold_reason=hold_reason,
            usage=usage_report(usage),
            artifacts=artifact_messages(artifacts),
            request_id=request_id or new_request_id(),
        )
        answer = await self._connection.call("WorkerService/Ack", request, pb.AckResponse)
        return Acked(answer.state or "completed", answer.hold_reason or None)

    async def fail(
        self,
        job_id: str,
        error: str,
        *,
        backtrace: str = "",
        fence: int = 0,
        retry_after: Duration | None = None,
        final: bool = False,
        request_id: str | None = None,
    ) -> FailedAttempt:
        """Reports a failed attempt.

        Args:
            error, backtrace: At most 64 KiB each; longer text is cut.
            retry_after: Time until the next attempt. Default: the job's back-off.
            final: The job is dead, whatever attempts are left.
        """
        request = pb.FailRequest(
            job_id=job_id,
            error=error,
            backtrace=backtrace,
            fence=fence,
            request_id=request_id or new_request_id(),
            final=final,
            retry_after_ms=None if retry_after is None else millis("retry_after", retry_after),
        )
        answer = await self._connection.call("WorkerService/Fail", request, pb.FailResponse)
        at = time_of(answer.next_attempt_at) if answer.HasField("next_attempt_at") else None
        return FailedAttempt("dead" if answer.status == "dead" else "retrying", answer.attempts_remaining, at)

    async def release(
        self,
        job_id: str,
        *,
        fence: int = 0,
        checkpoint: Any = MISSING,
        delay: Duration = 0,
        cancel: bool = False,
        reason: str = "",
        count_attempt: bool = False,
        unstarted: bool = False,
        request_id: str | None = None,
    ) -> None:
        """Gives a leased job back. The attempt does not count.

        Args:
            delay: The job waits so long before it can start again. Default: it is the next one of its queue.
            cancel: Nobody needs the job any more: it ends as cancelled.
            reason: Why, with `cancel`.
            count_attempt: The attempt counts after all, and the job goes behind the others of its priority.
            unstarted: You fetched the job ahead and never started it, so its count of `releases` does not rise.
        """
        request = pb.ReleaseRequest(
            job_id=job_id,
            fence=fence,
            checkpoint_json=optional_json(checkpoint, "checkpoint"),
            request_id=request_id or new_request_id(),
            delay_ms=millis("delay", delay),
            cancel=cancel,
            reason=reason,
            count_attempt=count_attempt,
            unstarted=unstarted,
        )
        await self._connection.call("WorkerService/Release", request, pb.ReleaseResponse)

    async def step(
        self,
        job_id: str,
        *,
        fence: int = 0,
        add: Iterable[NewJob] = (),
        checkpoint: Any = MISSING,
        usage: Usage | None = None,
        result: Any = MISSING,
        keep: bool = False,
        exit_chain: bool = False,
        agent_status: Literal["continue", "hold", "done"] | None = None,
        hold_reason: str = "",
        request_id: str | None = None,
    ) -> Stepped:
        """One step of a leased job, whole or not at all. Without `keep` it completes the job.

        Args:
            add: Jobs to add, at most 10,000 and 15 MiB; children of this one unless they have another parent.
            keep: The job stays with its worker. Excludes `result`, `exit_chain` and `agent_status`.
            fence, checkpoint, usage, result, exit_chain, agent_status, hold_reason: See `ack`.

        Raises:
            StaleFenceError: Another worker has the job.
            WrongStateError: The job is not leased.
        """
        jobs = [one._request for one in add]
        await self._check(jobs)
        if len(split(jobs)) > 1:
            limits = "the jobs of a step must fit into one request: 10,000 jobs, 15 MiB"
            raise error_of(limits, reason="TOO_LARGE", code="invalid_argument", field="jobs")
        request = pb.StepRequest(
            job_id=job_id,
            fence=fence,
            jobs=jobs,
            checkpoint_json=optional_json(checkpoint, "checkpoint"),
            usage=usage_report(usage),
            result_json=optional_json(result, "result"),
            keep=keep,
            step_status="exit" if exit_chain else "",
            agent_status=agent_status or "",
            hold_reason=hold_reason,
            request_id=request_id or new_request_id(),
        )
        answer = await self._connection.call("WorkerService/Step", request, pb.StepResponse)
        return Stepped(answer.state, list(answer.job_ids))

    async def heartbeat(self, jobs: Mapping[str, Heartbeat], *, worker: WorkerFacts | None = None) -> dict[str, Lease]:
        """Renews leases, for workers that fetch by themselves. `Worker` does it without being asked.

        With `worker`, the server lists the caller in `workers`, also without jobs.
        """
        return (await self.beat(jobs, pb.WorkerFacts(**asdict(worker)) if worker else None)).jobs

    async def beat(
        self,
        jobs: Mapping[str, Heartbeat],
        worker: pb.WorkerFacts | None = None,
        timeout: float | None = None,
    ) -> _Beaten:
        """Heartbeats, with what a worker says about itself. Internal."""
        updates = {
            job_id: pb.HeartbeatJobUpdate(
                fence=one.fence,
                lease_duration=math.ceil(seconds("lease", one.lease, 0, 86_400)),
                progress_json=object_json(one.progress, "progress"),
                checkpoint_json=object_json(one.checkpoint, "checkpoint"),
                usage=usage_report(one.usage),
            )
            for job_id, one in jobs.items()
        }
        names = list(updates)
        all_of = _Beaten()
        for at in range(0, max(1, len(names)), HEARTBEATS_PER_CALL):
            some = {name: updates[name] for name in names[at : at + HEARTBEATS_PER_CALL]}
            request = pb.HeartbeatRequest(jobs=some, worker=worker)
            answer = await self._connection.call(
                "WorkerService/Heartbeat", request, pb.HeartbeatResponse, timeout=timeout
            )
            all_of.order = answer.order
            for job_id, said in answer.jobs.items():
                until = time_of(said.lease_expires_at) if said.HasField("lease_expires_at") else None
                all_of.jobs[job_id] = Lease(said.status == "ok", until, said.budget_exceeded)
        return all_of
