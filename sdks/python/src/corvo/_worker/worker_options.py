"""A worker's events and its validated options."""

import inspect
import logging
import math
import os
import socket
from collections.abc import Callable
from dataclasses import dataclass
from itertools import count
from typing import Any, Literal

from .._core.conversions import Duration, one_of, seconds, short, whole
from .._jobs.fetched_job_gen import FetchedJob

log = logging.getLogger("corvo")
IN_POOL = "it runs in the process pool"
"""The detail of the event `started` for a handler with `process=True`."""


@dataclass(frozen=True, slots=True)
class WorkerEvent:
    """Something that happened in a worker. The option `on_event` receives these events.

    Event types:
        started: A handler has started.
        acked: The server has stored the job's result. This happens at most once for each delivery.
        failed: The server has recorded a failed attempt. `detail` is the job's new state, such as `dead`.
        released: The job was released, snoozed or cancelled by this worker.
        suspended: The job has left this worker to wait for a step.
        asked_to_stop: A time limit has passed, or the job was cancelled, held, retried or deleted. Its handler is
            cancelled, and the worker keeps the lease until the handler has ended.
        lease_lost: The server has ended the lease, so the handler is cancelled and its outcome is not reported.
        ack_refused: The server rejected the result, because this worker no longer holds the lease.
        report_refused: A failure or a release could not be reported.
        given_up: The job was still running after the shutdown timeout.
        flow_missing: A job lacks a limit or the sequence of its definition. It is reported once for each queue.
        stuck: A handler is still running `stuck_grace` after its cancellation, so another job gets its slot.
        ordered: An operator has sent a command, which the worker obeys automatically.
        connection_lost: A request to the server has failed and will be retried.
        blocked: The event loop has been blocked for a second.

    Attributes:
        type: One of the event types above.
        job: The job that the event is about, if there is one.
        error: The handler's exception, or the error of a failed request.
        retry_in: The seconds until a failed request is retried.
        detail: More information, such as which request failed or which line blocks the event loop.
        order: The operator's command: `quiet`, `stop`, or None to resume.
    """

    type: Literal[
        "started",
        "acked",
        "failed",
        "released",
        "suspended",
        "asked_to_stop",
        "lease_lost",
        "ack_refused",
        "report_refused",
        "given_up",
        "flow_missing",
        "stuck",
        "ordered",
        "connection_lost",
        "blocked",
    ]
    job: FetchedJob[Any] | None = None
    error: BaseException | None = None
    retry_in: float | None = None
    detail: str | None = None
    order: str | None = None


_QUIET = frozenset({"started", "acked", "released", "suspended"})
_EVENT_TEXTS = {
    "started": "{job} started",
    "acked": "{job} completed",
    "failed": "{job} failed and is now {detail}",
    "released": "{job} was released",
    "suspended": "{job} was suspended",
    "asked_to_stop": "{job} was asked to stop",
    "lease_lost": "{job} was interrupted",
    "ack_refused": "The server rejected the result of {job}, because this worker no longer holds its lease",
    "report_refused": "Could not report the outcome of {job} to the server",
    "given_up": "{job} did not finish within the shutdown timeout, so its handler is cancelled",
    "flow_missing": "{job} runs without a limit or the sequence of its definition; set flow wherever you enqueue it",
    "stuck": "{job} is stuck, so another job gets its slot",
    "ordered": "An operator sent this worker the command '{order}'",
    "connection_lost": "The worker's {detail} request failed and will be retried",
    "blocked": "A handler is delaying other jobs",
}


def log_event(event: WorkerEvent) -> None:
    """The default `on_event`. It logs problems as warnings to the logger `corvo`, and other events at level DEBUG."""
    is_handed_back = event.type == "released" and event.detail is not None
    level = logging.DEBUG if event.type in _QUIET and not is_handed_back else logging.WARNING
    if log.isEnabledFor(level):
        text = _EVENT_TEXTS[event.type].format(job=event.job, detail=event.detail, order=event.order or "resume")
        details = (None if event.type in ("connection_lost", "failed") else event.detail, event.error)
        log.log(level, "%s", ": ".join([text, *(str(detail) for detail in details if detail)]))


@dataclass(frozen=True, slots=True)
class WorkerOptions:
    """Checked options of a worker. Durations are in seconds."""

    concurrency: int
    prefetch: int | None
    lease: int
    wait: float
    order: str
    shutdown_timeout: float
    stuck_grace: float
    worker_id: str
    hostname: str
    on_event: Callable[[WorkerEvent], None]

    def tell(self, event: WorkerEvent) -> None:
        """Calls `on_event`, and logs its exceptions so that they cannot stop the worker."""
        try:
            self.on_event(event)
        except Exception:
            log.exception("The worker's on_event callback raised an exception.")


def reject_async(**hooks: object) -> None:
    """Raises `TypeError` for an `async def` function among hooks that are called but never awaited."""
    for name, hook in hooks.items():
        if inspect.iscoroutinefunction(hook):
            raise TypeError(f"{name} must be a plain function, because the worker does not await it: remove `async`")


def worker_options(
    concurrency: int,
    prefetch: int | None,
    lease: Duration,
    wait: Duration,
    order: str,
    shutdown_timeout: Duration,
    stuck_grace: Duration,
    worker_id: str | None,
    hostname: str | None,
    on_event: Callable[[WorkerEvent], None],
) -> WorkerOptions:
    """Validates the options. Raises `ValueError` with the name of an option that is out of range."""
    return WorkerOptions(
        concurrency=whole("concurrency", concurrency, 1, 10_000),
        prefetch=None if prefetch is None else whole("prefetch", prefetch, 0, 10_000),
        lease=math.ceil(seconds("lease", lease, 3, 86_400)),
        wait=seconds("wait", wait, 0.001, 60),
        order=one_of("order", order, ("fair", "strict")),
        shutdown_timeout=seconds("shutdown_timeout", shutdown_timeout),
        stuck_grace=seconds("stuck_grace", stuck_grace, 0, 86_400),
        worker_id=short("worker_id", _worker_id() if worker_id is None else worker_id),
        hostname=short("hostname", socket.gethostname() if hostname is None else hostname),
        on_event=on_event,
    )


_workers = count(1)


def _worker_id() -> str:
    """Returns `host:pid`, with a number appended for every worker after the first in a process."""
    number = next(_workers)
    return f"{socket.gethostname()}:{os.getpid()}{f':{number}' if number > 1 else ''}"
