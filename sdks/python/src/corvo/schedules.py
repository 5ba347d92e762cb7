"""Jobs at times."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import dataclass
from datetime import datetime
from typing import Any, TypeVar, Unpack

from corvo.v1 import schedule_pb2 as pb

from .connection import Calls, fill
from .cron import CatchUp, Cron, Overlap
from .job import JobDefinition, JobOptions
from .payload import parsed
from .requests import enqueue_request
from .views import time_of, view

In = TypeVar("In")
Times = list[datetime]


@dataclass(frozen=True, slots=True)
class Schedule:
    """A schedule and what it has done.

    Attributes:
        next_run_at: None: it is paused, or there is none.
        last_job_id: None: no job yet.
        set: The set that declares the schedule in code. None if it was created by hand.
        runs, skipped, missed: Slots with a job, without one because of `overlap`, and while no server ran.
    """

    name: str
    id: str
    cron: str
    timezone: str
    queue: str
    payload: Any
    overlap: str
    catch_up: str
    jitter: str | None
    paused: bool
    description: str | None
    created_at: datetime | None
    updated_at: datetime | None
    next_run_at: datetime | None
    last_slot_at: datetime | None
    last_job_id: str | None
    runs: int
    skipped: int
    missed: int
    buffered_slot_at: datetime | None
    set: str | None


@dataclass(frozen=True, slots=True)
class Run:
    """The job of `Schedules.run`. `duplicate`: nothing was added, because this job holds the unique key."""

    job_id: str
    duplicate: bool


class Schedules(Calls):
    """Jobs at times: `client.schedules`. Each slot adds one job, also when the leader changes."""

    async def put(
        self,
        name: str,
        cron: str,
        job: JobDefinition[In, Any] | str,
        payload: In,
        *,
        timezone: str = "",
        overlap: Overlap = "skip",
        catch_up: CatchUp = "last",
        jitter: str = "",
        paused: bool | None = None,
        description: str = "",
        request_id: str | None = None,
        **options: Unpack[JobOptions],
    ) -> bool:
        """Adds a schedule, or gives the one of this name a new content. Returns whether there was one.

        Args:
            cron: Five or six fields, `@daily` and the like, or `@every 5m`.
            timezone: For example `Europe/Madrid`. Default: UTC.
            overlap: At a slot while the job of the slot before has not ended.
            catch_up: For slots that passed while no server ran. `last`: one job for all of them.
            jitter: Each slot starts up to so much later, for example `30s`; at most an hour. Default: none.
            paused: Default: an existing schedule stays as it is, a new one is not paused.
            **options: Of each job. Durations are seconds or a `timedelta`. See `JobOptions`.

        Raises:
            InvalidRequestError: `field` is wrong, for example `cron` or `timezone`.
            ValueError, TypeError: An argument is wrong; nothing was sent.
        """
        timing = Cron(
            cron,
            payload,
            name=name,
            timezone=timezone,
            overlap=overlap,
            catch_up=catch_up,
            jitter=jitter,
            paused=paused,
            description=description,
        )
        request = schedule_request(timing, job, options)
        fill(request, name=name)  # an empty name must be rejected, and not be replaced by the queue's
        return (await self._change("ScheduleService/PutSchedule", request, pb.PutScheduleResponse, request_id)).replaced

    async def get(self, name: str) -> Schedule:
        """Raises `NotFoundError` if there is none."""
        request = pb.GetScheduleRequest(name=name)
        return _schedule(
            (await self._connection.call("ScheduleService/GetSchedule", request, pb.GetScheduleResponse)).schedule
        )

    async def list(self) -> AsyncIterator[Schedule]:
        """All of them, in the order in which they were made."""
        token = ""
        while True:
            request = pb.ListSchedulesRequest(limit=100, page_token=token)
            page = await self._connection.call("ScheduleService/ListSchedules", request, pb.ListSchedulesResponse)
            for one in page.schedules:
                yield _schedule(one)
            token = page.next_page_token
            if not token:
                return

    async def delete(self, name: str, *, request_id: str | None = None) -> None:
        """Deletes a schedule. Its jobs stay."""
        request = pb.DeleteScheduleRequest(name=name)
        await self._change("ScheduleService/DeleteSchedule", request, pb.DeleteScheduleResponse, request_id)

    async def pause(self, name: str, *, request_id: str | None = None) -> None:
        """Slots pass without a job."""
        request = pb.PauseScheduleRequest(name=name)
        await self._change("ScheduleService/PauseSchedule", request, pb.PauseScheduleResponse, request_id)

    async def resume(self, name: str, *, request_id: str | None = None) -> None:
        """Goes on with the next slot."""
        request = pb.ResumeScheduleRequest(name=name)
        await self._change("ScheduleService/ResumeSchedule", request, pb.ResumeScheduleResponse, request_id)

    async def run(self, name: str, *, request_id: str | None = None) -> Run:
        """Adds a job now, also if the schedule is paused. The slots stay as they are."""
        request = pb.RunScheduleRequest(name=name)
        return view(Run, await self._change("ScheduleService/RunSchedule", request, pb.RunScheduleResponse, request_id))

    async def next_runs(self, cron: str, *, timezone: str = "", count: int = 5) -> Times:
        """The next slots of an expression. `count`: at most 100."""
        request = pb.NextRunsRequest(cron=cron, timezone=timezone, count=count)
        answer = await self._connection.call("ScheduleService/NextRuns", request, pb.NextRunsResponse)
        return [time_of(at) for at in answer.runs]


def schedule_request(cron: Cron, job: JobDefinition[Any, Any] | str, options: JobOptions) -> pb.PutScheduleRequest:
    """Builds one schedule as the server takes it. Without a name, it is named after the job's queue."""
    request = enqueue_request(job, cron.payload, options)
    return pb.PutScheduleRequest(
        name=cron.name or request.queue,
        cron=cron.expression,
        job=request,
        timezone=cron.timezone,
        overlap=f"OVERLAP_POLICY_{cron.overlap.upper()}",
        catch_up=f"CATCH_UP_POLICY_{cron.catch_up.upper()}",
        jitter=cron.jitter,
        paused=cron.paused,
        description=cron.description,
    )


def _schedule(schedule: Any) -> Schedule:
    return view(
        Schedule,
        schedule,
        queue=schedule.job.queue,
        payload=parsed(schedule.job.payload_json, {}),
        overlap=pb.OverlapPolicy.Name(schedule.overlap).removeprefix("OVERLAP_POLICY_").lower(),
        catch_up=pb.CatchUpPolicy.Name(schedule.catch_up).removeprefix("CATCH_UP_POLICY_").lower(),
    )
