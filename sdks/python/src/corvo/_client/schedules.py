"""Creating schedules, which is written by hand because a schedule contains a whole job."""

from typing import Any, Unpack

from corvo.v1 import schedule_pb2 as pb

from .._core.calls import fill
from .._core.conversions import Duration, millis
from .._gen.calls_gen import SchedulesBase
from .._gen.words_gen import CatchUp, Overlap
from .._jobs.cron import Cron
from .._jobs.job import JobDefinition, enqueue_request
from .._jobs.job_options_gen import JobOptions
from .._transport.connection import Connection


class Schedules(SchedulesBase):
    """Manages schedules, which enqueue jobs at recurring times. Use it as `client.schedules`."""

    _connection: Connection

    async def put[In](
        self,
        name: str,
        cron: str,
        job: JobDefinition[In, Any] | str,
        payload: In,
        *,
        timezone: str = "",
        overlap: Overlap = "allow",
        catch_up: CatchUp = "last",
        jitter: Duration | str = "",
        paused: bool | None = None,
        description: str = "",
        request_id: str | None = None,
        **options: Unpack[JobOptions],
    ) -> bool:
        """Creates a schedule or replaces the schedule with the same name. Returns whether it replaced one.

        Args:
            cron: A cron expression with five or six fields, a shortcut such as `@daily`, or `@every 5m`.
            timezone: The IANA time zone in which `cron` is evaluated, such as `Europe/Madrid`. Default: UTC.
            overlap: What to do if a run is due while the previous job is unfinished: `skip` the run, `allow` both jobs,
                delay the run until that job finishes (`buffer_one`), or cancel that job (`cancel_previous`).
            catch_up: What to do about runs that were missed while the server was down: enqueue one job for the `last`
                run, `none`, or one job for each of the latest 100 runs (`all`).
            jitter: Delays each run by up to this duration to spread the load. Pass seconds, a `timedelta`, or text such
                as `30s`. At most one hour.
            paused: Pauses or resumes the schedule. By default, an existing schedule keeps its state.
            **options: The options for each job that the schedule enqueues. See `JobOptions`.

        Raises:
            InvalidRequestError: The server rejected the argument that `field` names, such as `cron` or `timezone`.
            ValueError, TypeError: An argument is invalid, and nothing was sent.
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
        return (await self._change(request, pb.PutScheduleResponse, request_id)).replaced


def schedule_request(cron: Cron, job: JobDefinition[Any, Any] | str, options: JobOptions) -> pb.PutScheduleRequest:
    """Builds one schedule as the server takes it. Without a name, it is named after the job's queue."""
    request = enqueue_request(job, cron.payload, options)
    if "delay" not in options:  # The schedule's time replaces the delay of the job's definition.
        request.ClearField("delay_ms")
    return pb.PutScheduleRequest(
        name=cron.name or request.queue,
        cron=cron.expression,
        job=request,
        timezone=cron.timezone,
        overlap=f"OVERLAP_POLICY_{cron.overlap.upper()}",
        catch_up=f"CATCH_UP_POLICY_{cron.catch_up.upper()}",
        jitter=cron.jitter if isinstance(cron.jitter, str) else f"{millis('jitter', cron.jitter)}ms",
        paused=cron.paused,
        description=cron.description,
    )
