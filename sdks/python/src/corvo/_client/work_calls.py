"""The calls that fetch jobs, renew their leases and report their outcomes."""

import math
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from datetime import UTC, datetime
from typing import Any, Literal

from corvo.v1 import worker_pb2 as pb

from .._core.conversions import Duration, enum_word, millis, seconds, whole, word
from .._core.errors import CorvoError, frame_error
from .._core.payload import MISSING, object_json, optional_json, parsed
from .._gen.types_gen import Artifact
from .._jobs.fetched_job_gen import FetchedJob
from .._jobs.flow import LimitReport, encode_reports
from .._jobs.job import JobDefinition, NewJob, queue_of
from .._jobs.outcome import Usage
from .._jobs.requests import artifact_messages, check_jobs_fit, new_request_id, usage_report
from .._transport.connection import SDK_NAME, SDK_VERSION
from .enqueue_calls import EnqueueCalls

HEARTBEATS_PER_CALL = 1_000
"""Heartbeats are split into calls of this size, so that one call does not delay others on a busy server."""


@dataclass(frozen=True, slots=True)
class Acked:
    """The result of `ack`.

    Attributes:
        state: The job's new state. It is `completed`, except that an agent job can also be `pending` or `held`.
        hold_reason: Why an agent job is held, or None.
    """

    state: str
    hold_reason: str | None


@dataclass(frozen=True, slots=True)
class FailedAttempt:
    """The result of `fail`. `status` is the job's new state. Only a job with steps can have the last three."""

    status: Literal["retrying", "dead", "held", "parked", "rolling_back", "cancelled"]
    attempts_remaining: int
    next_attempt_at: datetime | None


@dataclass(frozen=True, slots=True)
class Committed:
    """The result of `commit`.

    Attributes:
        state: The job's state after the commit. With `keep`, it is `active` unless a budget has stopped the job.
        job_ids: The IDs of the enqueued jobs, in order. For a duplicate, this is the ID of the existing job.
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
    """The details that a worker reports in its heartbeats, which the dashboard shows.

    Attributes:
        worker_id: The ID that the worker also uses to fetch jobs, 1 to 255 bytes.
        hostname: The worker's host name, at most 255 bytes.
        sdk, sdk_version, version: The SDK's name and version, and your application's version, each up to 64 bytes.
        slots: How many jobs the worker can run at the same time.
        queues: The worker's queues: at most 100, with 4,096 bytes in total.
        leaving: True in the last heartbeat of a worker that is exiting, which removes it from the list of workers.
    """

    worker_id: str
    hostname: str = ""
    sdk: str = SDK_NAME
    sdk_version: str = SDK_VERSION
    version: str = ""
    slots: int = 0
    queues: Sequence[str] = ()
    leaving: bool = False


@dataclass(frozen=True, slots=True)
class Lease:
    """The server's response to the heartbeat of one job.

    Attributes:
        ok: False if the job was cancelled or its lease expired. Stop working on such a job.
        expires_at: When the lease expires unless it is renewed, by the server's clock.
        over_budget: True if the job has exceeded a budget.
        stop: Why the server asks the handler to stop, if `ok` is False although you still have the lease. Keep sending
            heartbeats until the handler has ended, and then report its outcome, which ends the lease.
    """

    ok: bool
    expires_at: datetime | None
    over_budget: bool
    stop: Literal["time_limit", "cancelled", "retried", "held", "deleted"] | None = None


@dataclass(slots=True)
class _Beaten:
    """Answers to one or more heartbeat calls."""

    jobs: dict[str, Lease] = field(default_factory=dict)
    cursors: dict[str, str] = field(default_factory=dict)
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
        """Leases jobs, for applications that do not use `Worker`. Returns an empty list if no job arrives in time.

        Finish each job with `ack`, `fail` or `release`, and renew long leases with `heartbeat`. A job that the client's
        codec cannot decode fails its attempt, and is left out.

        Args:
            queues: Up to 100 queues, which the server tries in this order.
            count: The maximum number of jobs to fetch, 1 to 10,000.
            lease: How long the jobs are reserved for you unless you send a heartbeat, 1 to 86,400 seconds.
            wait: How long to wait if no job is available, 0 to 60 seconds.
            worker_id, hostname: The names that the dashboard shows for this worker, each at most 255 bytes.
        """
        return await self._fetch(queues, count=count, lease=lease, wait=wait, worker_id=worker_id, hostname=hostname)

    async def _fetch(
        self,
        queues: Sequence[str | JobDefinition[Any, Any]],
        *,
        count: int,
        lease: Duration,
        wait: Duration,
        worker_id: str,
        hostname: str,
        free_slots: int | None = None,
        stop_grace: Duration | None = None,
    ) -> list[FetchedJob[Any]]:
        """Leases jobs as `fetch` does, and lets the Celery transport fetch ahead.

        `free_slots` is the number of jobs that can start at once. The jobs beyond that number may wait, so they have
        no limits and no group. With 0, the call does not wait. `stop_grace` is how long the server waits for a report
        after it has asked a handler to stop.
        """
        request = pb.LifecycleStreamRequest(
            queues=[queue_of(queue) for queue in queues],
            worker_id=worker_id,
            hostname=hostname,
            lease_duration=math.ceil(seconds("lease", lease, 1, 86_400)),
            fetch_count=whole("count", count, 1, 10_000),
            wait_ms=max(1, millis("wait", seconds("wait", wait, 0, 60))),
            free_slots=None if free_slots is None else whole("free_slots", free_slots, 0, 10_000),
            stop_grace_ms=None if stop_grace is None else millis("stop_grace", stop_grace),
            retry_id=new_request_id(),
            can_decode=bool(self._connection.coding),
        )
        if not queues:
            raise ValueError("queues is an empty list; name at least one queue to fetch from")
        answer = await self._connection.exchange(request, self._connection.timeout + request.wait_ms / 1000)
        if answer.HasField("fetch_error"):
            raise frame_error(answer.fetch_error)
        return [FetchedJob(job, parsed) for job in answer.jobs if await self._decode_or_fail(job)]

    async def _decode_or_fail(self, job: pb.FetchBatchJob) -> bool:
        try:
            if coding := self._connection.coding:
                await coding.decode_fetched(self._connection.wire, job)
        except CorvoError as error:
            with suppress(CorvoError):  # The lease then expires instead.
                await self.fail(job.job_id, str(error), fence=job.fence)
            return False
        return True

    async def ack(
        self,
        job_id: str,
        *,
        fence: int = 0,
        result: Any = MISSING,
        result_error: str = "",
        checkpoint: Any = MISSING,
        exit_chain: bool = False,
        agent_status: Literal["continue", "hold", "done"] | None = None,
        hold_reason: str = "",
        usage: Usage | None = None,
        artifacts: Sequence[Artifact] = (),
        limits: Sequence[LimitReport] = (),
        request_id: str | None = None,
    ) -> Acked:
        """Completes a job that you leased with `fetch`, or finishes one iteration of an agent job.

        Args:
            fence: The fencing token from `job.fence`. Without it, the call applies to whichever lease is current.
            result: The job's result, at most 4 MB of JSON by default.
            result_error: Why the result cannot be stored. Pass it in place of `result`.
            checkpoint: A new checkpoint. By default, the previous checkpoint is kept.
            exit_chain: True skips the remaining steps of the job's chain.
            agent_status: `continue` asks for another iteration, and `hold` asks for approval.
            hold_reason: Tells the approver why the job is held.
            usage: The tokens and cost that were used since the last report.
            artifacts: Up to 100 files that belong to the result.
            limits: Reports the attempt's real cost to the job's limits, or pauses their keys.

        Raises:
            StaleFenceError: Another worker now has the job.
            WrongStateError: The job is not running.
        """
        request = pb.AckRequest(
            job_id=job_id,
            fence=fence,
            result_json=optional_json(result, "result"),
            result_error=result_error,
            checkpoint_json=optional_json(checkpoint, "checkpoint"),
            step_status="exit" if exit_chain else "",
            agent_status=agent_status or "",
            hold_reason=hold_reason,
            usage=usage_report(usage),
            artifacts=artifact_messages(artifacts),
            limits=encode_reports(limits),
            request_id=request_id or new_request_id(),
        )
        answer = await self._connection.call(request, pb.AckResponse)
        return Acked(answer.state or "completed", answer.hold_reason or None)

    async def _ack_many(self, jobs: Sequence[FetchedJob[Any]], *, request_id: str | None = None) -> list[bool]:
        """Completes up to 10,000 jobs from `fetch` in one request, without results.

        Returns:
            For each job, whether it was completed. It is False if the job was cancelled or its lease has expired.
        """
        if not jobs:
            return []
        items = [pb.AckBatchItem(job_id=job.id, fence=job.fence) for job in jobs]
        request = pb.AckBatchRequest(items=items, request_id=request_id or new_request_id())
        answer = await self._connection.call(request, pb.AckBatchResponse)
        return [outcome == pb.ACK_OUTCOME_ACKED for outcome in answer.outcomes]

    async def fail(
        self,
        job_id: str,
        error: str,
        *,
        backtrace: str = "",
        error_type: str = "",
        fence: int = 0,
        retry_after: Duration | None = None,
        final: bool = False,
        cancel: bool = False,
        reason: Literal["discarded", "rejected", "timed_out", "cancelled", "exhausted"] | None = None,
        failed_steps: Sequence[str] = (),
        limits: Sequence[LimitReport] = (),
        request_id: str | None = None,
    ) -> FailedAttempt:
        """Reports a failed attempt of a job that you leased with `fetch`.

        Args:
            error, backtrace: The error message and the traceback. Each is truncated to 64 KiB.
            error_type: The name of the exception's class, such as `builtins.ValueError`.
            retry_after: The delay before the next attempt. Default: the job's backoff.
            final: True makes the job dead even if it has attempts left.
            cancel: True records the error and cancels the job. Use it when another job repeats the work.
            reason: Why the handler has given up, which implies `final`. All but `exhausted` roll a job's steps back.
            failed_steps: The full names of the steps whose failures have ended the handler.
            limits: Reports the attempt's real cost to the job's limits, or pauses their keys.
        """
        request = pb.FailRequest(
            job_id=job_id,
            error=error,
            backtrace=backtrace,
            error_type=error_type,
            fence=fence,
            request_id=request_id or new_request_id(),
            final=final,
            cancel=cancel,
            reason=f"FAILURE_REASON_{(reason or 'unspecified').upper()}",
            failed_steps=failed_steps,
            limits=encode_reports(limits),
            retry_after_ms=None if retry_after is None else millis("retry_after", retry_after),
        )
        answer = await self._connection.call(request, pb.FailResponse)
        at = answer.next_attempt_at.ToDatetime(UTC) if answer.HasField("next_attempt_at") else None
        return FailedAttempt(word(answer.status or "retrying"), answer.attempts_remaining, at)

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
        limits: Sequence[LimitReport] = (),
        request_id: str | None = None,
    ) -> None:
        """Returns a job that you leased with `fetch` to the front of its queue, without using up an attempt.

        Args:
            delay: How long the job waits before it can be fetched again.
            cancel: True cancels the job instead of returning it to its queue.
            reason: Why the job was released or cancelled.
            count_attempt: True uses up an attempt, and puts the job behind the other jobs with the same priority.
            unstarted: You fetched the job ahead and never started it, so its count of `releases` does not rise.
            limits: Reports the attempt's real cost to the job's limits, or pauses their keys.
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
            limits=encode_reports(limits),
        )
        await self._connection.call(request, pb.ReleaseResponse)

    async def commit(
        self,
        job_id: str,
        *,
        fence: int = 0,
        add: Iterable[NewJob] = (),
        checkpoint: Any = MISSING,
        usage: Usage | None = None,
        result: Any = MISSING,
        result_error: str = "",
        keep: bool = False,
        exit_chain: bool = False,
        agent_status: Literal["continue", "hold", "done"] | None = None,
        hold_reason: str = "",
        limits: Sequence[LimitReport] = (),
        request_id: str | None = None,
    ) -> Committed:
        """Atomically saves a checkpoint, reports usage and enqueues child jobs for a job that you leased with `fetch`.

        Args:
            add: The jobs to enqueue, at most 10,000 and 15 MiB. They become children of this job by default.
            keep: True keeps the job running instead of completing it. You cannot combine it with `result`, `exit_chain`
                or `agent_status`.
            fence, checkpoint, usage, result, result_error, exit_chain, agent_status, hold_reason, limits: See `ack`.

        Raises:
            StaleFenceError: Another worker has the job.
            WrongStateError: The job is not leased.
        """
        request = pb.CommitRequest(
            job_id=job_id,
            fence=fence,
            jobs=[one._request for one in add],
            checkpoint_json=optional_json(checkpoint, "checkpoint"),
            usage=usage_report(usage),
            result_json=optional_json(result, "result"),
            result_error=result_error,
            keep=keep,
            limits=encode_reports(limits),
            step_status="exit" if exit_chain else "",
            agent_status=agent_status or "",
            hold_reason=hold_reason,
            request_id=request_id or new_request_id(),
        )
        if request.jobs:
            await self._connection.encode(request)
            check_jobs_fit(request.jobs)
        answer = await self._connection.call(request, pb.CommitResponse)
        return Committed(answer.state, list(answer.job_ids))

    async def heartbeat(self, jobs: Mapping[str, Heartbeat], *, worker: WorkerFacts | None = None) -> dict[str, Lease]:
        """Renews the leases of jobs that you leased with `fetch`. A `Worker` does this automatically.

        Pass `worker` to appear in the list of workers, even while you have no jobs.
        """
        return (await self.beat(jobs, pb.WorkerFacts(**asdict(worker)) if worker else None)).jobs

    async def beat(
        self,
        jobs: Mapping[str, Heartbeat],
        worker: pb.WorkerFacts | None = None,
        timeout: float | None = None,
    ) -> _Beaten:
        """Like `heartbeat`, but also returns the operator's command. Only the SDK calls it."""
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
            answer = await self._connection.call(request, pb.HeartbeatResponse, timeout=timeout)
            all_of.order = answer.order
            for job_id, said in answer.jobs.items():
                until = said.lease_expires_at.ToDatetime(UTC) if said.HasField("lease_expires_at") else None
                # If a budget has just stopped the job, the server still says "ok", but does not renew the lease.
                is_stopped = said.budget_exceeded and not until
                stop = enum_word(pb.StopCause, "STOP_CAUSE_", said.stop) if said.stop else None
                all_of.jobs[job_id] = Lease(said.status == "ok" and not is_stopped, until, said.budget_exceeded, stop)
                if said.steps_cursor:
                    all_of.cursors[job_id] = said.steps_cursor
        return all_of
