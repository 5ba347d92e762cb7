"""Declares the schedules of a worker's jobs as one named set.

The worker repeats the declaration for as long as it runs, which is how the server knows which versions of the
application are alive during a deploy or a rollback.
"""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

from corvo.v1 import schedule_pb2 as pb

from .._client.schedules import schedule_request
from .._core.errors import CorvoError, final
from .._jobs.job import JobDefinition
from .._transport.connection import Connection
from .worker_options import WorkerEvent

_RETRY_SECONDS = 5


class ScheduleSet:
    """The schedules of one worker. `name` is its option `schedule_set`."""

    def __init__(self, name: str | None) -> None:
        self._name = name
        self._request = pb.DeclareSchedulesRequest(name=name, allow_empty=True)
        self._has_started = False

    def add(self, job: JobDefinition[Any, Any]) -> None:
        """Adds the schedules of a job. Raises `ValueError` if they could never be declared."""
        if not job.schedules or self._name == "":
            return
        if self._name is None:
            raise ValueError(
                f"job {job.queue!r} has a schedule, so the worker needs schedule_set. "
                'Set it to the name of your application, or to "" if this worker should not declare schedules.'
            )
        if self._has_started:
            raise ValueError(f"job {job.queue!r} has a schedule, so add it to the worker before you call run()")
        for cron in job.schedules:
            request = schedule_request(cron, job, {})
            request.job.ClearField("delay_ms")  # the schedule says when its jobs run
            request.job.ClearField("traceparent")  # it would make each worker's version different
            request.job.ClearField("codeq_trace_state")
            self._request.schedules.append(request)

    @asynccontextmanager
    async def declared(
        self, connection: Connection, stopping: asyncio.Event, tell: Callable[[WorkerEvent], None]
    ) -> AsyncIterator[None]:
        """Declares the set until `stopping`. If the server rejects it for good, stops the worker and raises."""
        self._has_started = True
        task = asyncio.create_task(self._declare(connection, stopping, tell))
        try:
            yield
        finally:
            task.cancel()
            await asyncio.wait([task])
        if not task.cancelled():
            task.result()

    async def _declare(
        self, connection: Connection, stopping: asyncio.Event, tell: Callable[[WorkerEvent], None]
    ) -> None:
        was_accepted = False
        while self._name and not stopping.is_set():
            try:
                response = await connection.call(self._request, pb.DeclareSchedulesResponse)
                was_accepted = True
                await asyncio.sleep(response.repeat_after_ms / 1000)
            except CorvoError as error:
                if final(error) and not was_accepted:
                    stopping.set()
                    raise
                tell(WorkerEvent("connection_lost", error=error, retry_in=_RETRY_SECONDS, detail="schedules"))
                await asyncio.sleep(_RETRY_SECONDS)
