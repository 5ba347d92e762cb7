"""Tells the server about attempts that did not complete their job."""

import asyncio
from functools import partial
from typing import Any

from corvo.v1.worker_pb2 import ReleaseRequest, ReleaseResponse

from .._client.client import Client
from .._core.errors import CorvoError, JobCancelledError, is_lease_lost
from .._core.payload import MISSING
from .._core.retry import Backoff
from .._jobs.failures import described
from .._jobs.flow import encode_reports
from .._jobs.outcome import Cancel, Discard, Failed, Final, Outcome, Parked, Release, Retry, Snooze, Suspend
from .._jobs.requests import new_request_id
from ..steps.problems import Misfit
from .delivery import Job
from .worker_options import WorkerEvent

_SHORT_TEXT_MAX = 200
"""If a proxy rejects an error and its backtrace as too large, this many characters of the error are sent."""


class Unstarted(Release):
    """The worker gives back a job that it has fetched but not started."""


async def report(client: Client, job: Job[Any, Any], outcome: Outcome) -> WorkerEvent:
    """Fails or releases a job, and keeps retrying during an outage until the worker stops."""
    await job._context.flush()
    if isinstance(outcome, Suspend):
        return WorkerEvent("suspended", job=job, detail=str(outcome))
    error = outcome.error if isinstance(outcome, Failed) else outcome.__cause__
    cause = error if isinstance(error, BaseException) else outcome.__cause__ or outcome
    if isinstance(outcome, Parked) and outcome.is_reported:
        return WorkerEvent("failed", job=job, error=cause, detail="parked")
    request_id = new_request_id()  # the same for each try, so that it counts once
    while True:
        try:
            state = await _report(client, job, outcome, request_id)
            if state is None:
                detail = "it is left to other workers" if isinstance(outcome, Misfit) else None
                return WorkerEvent("released", job=job, error=cause, detail=detail)
            return WorkerEvent("failed", job=job, error=cause, detail=state)
        except CorvoError as refused:
            is_about_content = refused.code == "invalid_argument" or refused.reason == "CODEC_FAILED"
            if is_about_content and getattr(outcome, "checkpoint", MISSING) is not MISSING:
                return await report(client, job, Failed(refused))
            if is_lease_lost(refused) and (job._lease_state.cancelled or isinstance(cause, JobCancelledError)):
                return WorkerEvent("lease_lost", job=job, error=job._lease_state.error())
            if refused.reason == "CANCELLED" or not (refused.retryable or refused.outcome_unknown):
                return WorkerEvent("report_refused", job=job, error=refused)
        await asyncio.sleep(Backoff().wait(30))


async def _report(client: Client, job: Job[Any, Any], outcome: Outcome, request_id: str) -> str | None:
    """Returns the job's new state after a failure, and None after a release."""
    limits = job._limit_reports(outcome)
    if isinstance(outcome, (Snooze, Release)):
        delay, reason = (outcome.delay, outcome.reason) if isinstance(outcome, Snooze) else (0, "")
        await client.release(
            job.id,
            fence=job.fence,
            checkpoint=outcome.checkpoint,
            delay=delay,
            reason=reason,
            unstarted=isinstance(outcome, Unstarted),
            limits=limits,
            request_id=request_id,
        )
        return None
    if isinstance(outcome, Cancel):
        reason = outcome.reason or str(outcome.__cause__ or "")
        await client.release(job.id, fence=job.fence, cancel=True, reason=reason, limits=limits, request_id=request_id)
        return None
    text, backtrace = described(outcome)
    # A handler that was told to stop may have left its path for that reason. An older server gets a failed attempt.
    if isinstance(outcome, Misfit) and not job._lease_state.cancelled and await job._context.host.supports("hand_back"):
        request = ReleaseRequest(job_id=job.id, fence=job.fence, limits=encode_reports(limits), request_id=request_id)
        request.unknown_history, request.reason = True, text
        await client._connection.call(request, ReleaseResponse)
        return None
    why: Any = outcome._why if isinstance(outcome, Discard) else None
    fail = partial(
        client.fail,
        job.id,
        fence=job.fence,
        error_type=outcome._error_type or _type_of(outcome),
        retry_after=outcome.after if isinstance(outcome, Retry) else None,
        final=isinstance(outcome, (Discard, Final)),
        reason=why,
        failed_steps=outcome._failed_steps if why else (),
        limits=limits,
    )
    try:
        failed = await fail(text, backtrace=backtrace, request_id=request_id)
    except CorvoError as error:
        if error.reason != "TOO_LARGE":
            raise
        failed = await fail(text[:_SHORT_TEXT_MAX], request_id=f"{request_id}-short")
    return failed.status


def _type_of(outcome: Outcome) -> str:
    """Returns the class of the application's exception, if it says more than `Exception`."""
    cause = outcome.error if isinstance(outcome, Failed) else outcome.__cause__
    if not isinstance(cause, Exception) or type(cause) is Exception or isinstance(cause, (Outcome, CorvoError)):
        return ""
    return f"{type(cause).__module__}.{type(cause).__qualname__}"
