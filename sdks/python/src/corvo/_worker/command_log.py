"""The log of `corvo-worker`: a line for each job, and a few lines for each outage of the server."""

import asyncio
import logging
import math
import time
from collections.abc import Callable, Sequence
from typing import Any

from .._client.client import Client
from .._core.errors import CorvoError
from .._jobs.failures import frames_to_show
from .._jobs.fetched_job_gen import FetchedJob
from .._jobs.outcome import Outcome
from .worker_options import WorkerEvent, log, log_event

_REPEAT_S = 30
"""The same warning about the server is logged at most this often."""
_ATTEMPT_ENDS = frozenset({"acked", "failed", "released", "suspended", "lease_lost", "ack_refused", "report_refused"})


def configure_logging(level: str | None, muted: Sequence[str] = ()) -> None:
    """Logs to stderr, unless the application has set up the root logger or the logger `corvo` itself."""
    log.disabled = False  # `dictConfig` disables existing loggers by default
    if not log.hasHandlers():
        handler = logging.StreamHandler()
        handler.addFilter(lambda record: record.name not in muted)
        layout = "%(asctime)s %(levelname)s %(name)s: %(message)s"
        logging.basicConfig(level=(level or "info").upper(), format=layout, handlers=[handler])
    if level or not log.level:
        log.setLevel((level or "info").upper())


def queue_and_id(job: FetchedJob[Any]) -> str:
    """Names a job in the log."""
    return f"{job.queue} {job.id}"


class WorkerLog:
    """Turns the events of a worker into log lines."""

    def __init__(self, client: Client, describe: Callable[[FetchedJob[Any]], str]) -> None:
        self._client = client.with_options(request_timeout=5, tries=1)
        self._describe = describe
        self._started_at: dict[tuple[str, int], float] = {}
        self._last_warning = ("", -math.inf)
        self._is_connected = False

    def write(self, event: WorkerEvent) -> None:
        """Logs an event. Events about jobs come on the event loop, and others from any thread."""
        job, now = event.job, time.monotonic()
        if event.type == "connection_lost":
            self._warn_about_server(event, now)
        elif job and event.type == "started":
            self._started_at[job.id, job.fence] = now
            log_event(event)
        elif job and event.type in _ATTEMPT_ENDS:
            self._write_end(event, job, now - self._started_at.pop((job.id, job.fence), now))
        else:
            log_event(event)

    def _write_end(self, event: WorkerEvent, job: FetchedJob[Any], seconds: float) -> None:
        if event.type == "acked":
            log.info("%s completed in %.3f s", self._describe(job), seconds)
        elif event.type == "failed":
            error = None if isinstance(event.error, Outcome) else event.error
            raised = None if error is None else (type(error), error, frames_to_show(error))
            attempt = f"attempt {job.attempt} of {job.attempt + job.attempts_left}"
            text = "%s failed (%s) and is now %s: %s"
            log.error(text, self._describe(job), attempt, event.detail, event.error, exc_info=raised)
        elif event.type == "suspended":
            log.info("%s is %s", self._describe(job), event.detail)
        elif event.type == "released" and seconds and not event.detail:  # a job that never started is not worth a line
            log.info("%s was released: %s", self._describe(job), event.error)
        else:
            log_event(event)

    def _warn_about_server(self, event: WorkerEvent, now: float) -> None:
        text, (last_text, last_at) = str(event.error), self._last_warning
        if text != last_text or now - last_at >= _REPEAT_S:
            self._last_warning = (text, now)
            log.warning("A request to the server failed and will be retried: %s", text)
            if isinstance(event.error, CorvoError) and event.error.outcome_unknown:
                self._is_connected = False

    async def report_connection(self) -> None:
        """Logs when the server is first reached, and again after each outage. Runs until it is cancelled."""
        while True:
            if not self._is_connected:
                try:
                    log.info("Connected to Corvo %s.", await self._client.server_version())
                    self._is_connected = True
                except CorvoError:
                    pass  # the worker's own requests report it
            await asyncio.sleep(1)
