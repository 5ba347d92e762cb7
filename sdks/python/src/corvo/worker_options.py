"""What a worker reports, and how it can be set up."""

from __future__ import annotations

import inspect
import logging
import math
import os
import socket
from collections.abc import Callable
from dataclasses import dataclass
from itertools import count
from typing import Any, Literal

from .durations import Duration, one_of, seconds, short, whole
from .fetched_job import FetchedJob

log = logging.getLogger("corvo")


@dataclass(frozen=True, slots=True)
class WorkerEvent:
    """Something that a person or a metric may want to know.

    Attributes:
        type: `started`: a handler begins.
            `acked`: the job is completed, on disk; at most once per delivery.
            `failed`: the attempt failed, and the server knows.
            `released`: the server has the job back.
            `lease_lost`: the job is not this worker's any more; its handler was cancelled.
            `ack_refused`: the result came too late: somebody cancelled the job, or another worker has it.
            `report_refused`: the server could not be told about a failed or released job; the lease ends by itself.
            `given_up`: the job was still running when the worker's time to stop was over.
            `stuck`: a handler is still running `stuck_grace` after its cancellation, so its slot is used again.
            `ordered`: an operator wants the worker to be `quiet` or to `stop`, which it does; `order` None: it works
                again.
            `connection_lost`: something did not reach the server; it is repeated after `retry_in` seconds.
            `blocked`: the event loop has been silent for a second; `detail` has the line that blocks it.
        job: Which job.
        error: Why.
        retry_in: Seconds.
        detail: More about it in words: the outcome of a refused ack, what was under way, the line that blocks.
        order: What the operator said.
    """

    type: Literal[
        "started",
        "acked",
        "failed",
        "released",
        "lease_lost",
        "ack_refused",
        "report_refused",
        "given_up",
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


_QUIET = frozenset({"started", "acked", "released"})


def log_event(event: WorkerEvent) -> None:
    """Logs warnings with the logger `corvo`, and what goes well at the level DEBUG."""
    level = logging.DEBUG if event.type in _QUIET else logging.WARNING
    if log.isEnabledFor(level):
        parts = (event.job, event.detail, event.error, event.order and f"order: {event.order}")
        log.log(level, "%s: %s", event.type.replace("_", " "), "; ".join(str(part) for part in parts if part))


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
        """A mistake of the listener must not stop the work."""
        try:
            self.on_event(event)
        except Exception:
            log.exception("on_event failed")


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
    """Raises `ValueError` with the name of what is out of range."""
    return WorkerOptions(
        concurrency=whole("concurrency", concurrency, 1, 10_000),
        prefetch=None if prefetch is None else whole("prefetch", prefetch, 0, 10_000),
        lease=math.ceil(seconds("lease", lease, 3, 86_400)),
        wait=seconds("wait", wait, 0.001, 60),
        order=one_of("order", order, ("fair", "strict")),
        shutdown_timeout=seconds("shutdown_timeout", shutdown_timeout),
        stuck_grace=seconds("stuck_grace", stuck_grace),
        worker_id=short("worker_id", _worker_id() if worker_id is None else worker_id),
        hostname=short("hostname", socket.gethostname() if hostname is None else hostname),
        on_event=on_event,
    )


_workers = count(1)


def _worker_id() -> str:
    """`host:pid`, and from the second worker of a process on a number."""
    number = next(_workers)
    return f"{socket.gethostname()}:{os.getpid()}{f':{number}' if number > 1 else ''}"
