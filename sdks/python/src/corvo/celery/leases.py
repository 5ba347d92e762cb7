"""The jobs that a process has fetched. Threads renew their leases and report their outcomes to the server.

An outage therefore never blocks Celery's event loop. The jobs belong to the process and not to a connection, because
their tasks keep running when Celery reconnects.
"""

import logging
import os
import socket
import sys
import threading
import time
import uuid
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache, partial
from typing import Any

import corvo

from .broadcasts import PREFIX
from .settings import Settings, is_temporary, shared_client

log = logging.getLogger("corvo")
_ACKS_MAX = 1_000
_ERROR_CHARACTERS_MAX = 30_000
_FLUSH_S = 30.0
"""How long a process that is closing its connection waits for the server to confirm outcomes."""

type Report = Callable[..., object]
"""Sends a job's outcome. It gets the keyword arguments `fence` and `request_id`."""


@dataclass(eq=False, slots=True)
class Delivery:
    """A job that this process has fetched. Only the first outcome counts.

    Attributes:
        on_end: Is called when the job gets an outcome, so that another job can be fetched.
        on_lost: Is called from another thread if the job was cancelled or held, or its lease has expired.
        is_delivered: A consumer has received the message.
        is_in_pool: Celery has passed the task to its pool. The task's end then decides the job's outcome, and not
            Celery's acknowledgement, which by default comes before the task runs.
        has_ended: The job has an outcome.
    """

    job: corvo.FetchedJob[Any]
    leases: Leases
    on_end: Callable[[Delivery], None]
    on_lost: Callable[[], None] | None = None
    is_delivered: bool = False
    is_in_pool: bool = False
    has_ended: bool = False

    def complete(self, result: str | None = None) -> None:
        """Completes the job."""
        self.leases.end(self, partial(self.leases.client.ack, self.job.id, result=result) if result else None)

    def fail(self, error: str, backtrace: str = "", *, final: bool = True, cancel: bool = False) -> None:
        """Makes the job dead. Without `final`, this uses up one of its deliveries, or cancels it with `cancel`."""
        error, backtrace = (
            text.encode(errors="backslashreplace").decode()
            for text in (error[:_ERROR_CHARACTERS_MAX], backtrace[-_ERROR_CHARACTERS_MAX:])
        )
        report = partial(self.leases.client.fail, self.job.id, error, backtrace=backtrace, final=final, cancel=cancel)
        self.leases.end(self, report)

    def release(self, **options: Any) -> None:
        """Returns the job to its queue, or cancels it. It takes the options of the client's `release`."""
        self.leases.end(self, partial(self.leases.client.release, self.job.id, **options))


class Leases:
    """Keeps each job's lease until the server has confirmed its outcome."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.client = shared_client(settings)
        self.worker: corvo.WorkerFacts | None = None
        """How the dashboard shows this process while it is a Celery worker."""
        self.held: dict[str, Delivery] = {}
        self._ended: list[tuple[Delivery, Report | None]] = []
        self._changed = threading.Condition()
        threading.Thread(target=self._report_outcomes, name="corvo-outcomes", daemon=True).start()
        if "gevent.monkey" in sys.modules:  # A greenlet would not run while a task keeps the CPU busy.
            sys.modules["gevent.monkey"].get_original("_thread", "start_new_thread")(self._renew, ())
        else:
            threading.Thread(target=self._renew, name="corvo-leases", daemon=True).start()

    def add(self, job: corvo.FetchedJob[Any], on_end: Callable[[Delivery], None]) -> Delivery:
        """Starts to renew a job's lease."""
        with self._changed:
            delivery = self.held[job.id] = Delivery(job, self, on_end)
        return delivery

    def end(self, delivery: Delivery, report: Report | None) -> None:
        """Reports a job's outcome in the background. Without `report`, the job is completed."""
        with self._changed:
            if delivery.has_ended:
                return
            delivery.has_ended = True
            self._ended.append((delivery, report))
            self._changed.notify_all()
        delivery.on_end(delivery)

    def flush(self) -> None:
        """Waits until the server has confirmed all outcomes. If it is down, their jobs' leases expire later."""
        with self._changed:
            self._changed.wait_for(lambda: not self._ended, _FLUSH_S)

    def leave(self, worker: corvo.WorkerFacts) -> None:
        """Removes a worker from the dashboard, unless the server is down."""
        with suppress(corvo.CorvoError):
            self.client.with_options(request_timeout=2).heartbeat({}, worker=replace(worker, leaving=True))

    def _report_outcomes(self) -> None:
        while True:
            with self._changed:
                ended = self._changed.wait_for(lambda: self._ended[:_ACKS_MAX])
            if jobs := [delivery.job for delivery, report in ended if not report]:
                accepted = self._insist(partial(self.client._ack_many, jobs), jobs)
                for job, is_accepted in zip(jobs, accepted or (), strict=False):
                    if not is_accepted and not job.queue.startswith(PREFIX):  # A temporary queue may be gone already.
                        log.warning("Could not complete %s, because it was cancelled or its lease had expired.", job)
            for delivery, report in ended:
                if report:
                    self._insist(partial(report, fence=delivery.job.fence), delivery.job)
            with self._changed:
                del self._ended[: len(ended)]
                for delivery, _ in ended:
                    if self.held.get(delivery.job.id) is delivery:
                        del self.held[delivery.job.id]
                self._changed.notify_all()

    def _insist(self, request: Callable[..., Any], subject: object) -> Any:
        """Retries a request for as long as an outage lasts. Returns None if the server rejects it."""
        request_id = uuid.uuid4().hex
        while True:
            try:
                return request(request_id=request_id)
            except Exception as error:  # noqa: BLE001 - all other jobs depend on this thread
                log.warning("Could not report the outcome of %s: %s", subject, error)
                if not (isinstance(error, corvo.CorvoError) and is_temporary(error)):
                    return None
            time.sleep(1)

    def _renew(self) -> None:
        client = self.settings.connect()  # With gevent, threads cannot share sockets.
        lease = self.settings.lease
        while True:
            time.sleep(min(5, lease / 3))
            held = self.held.copy()
            beats = {job_id: corvo.Heartbeat(fence=one.job.fence, lease=lease) for job_id, one in held.items()}
            if not beats and not self.worker:
                continue
            with suppress(corvo.CorvoError):  # Leases are paused while the server is down.
                leases = client.with_options(request_timeout=lease / 3).heartbeat(beats, worker=self.worker)
                for delivery in (held[job_id] for job_id, renewed in leases.items() if not renewed.ok):
                    on_lost, delivery.on_lost = delivery.on_lost, None
                    if on_lost and not delivery.has_ended:
                        on_lost()


def process_id() -> str:
    """Returns this process's ID in the list of workers."""
    return f"{socket.gethostname()}:{os.getpid()}"


def leases_of(settings: Settings) -> Leases:
    """Returns this process's jobs. A forked process has none of its parent's."""
    return _leases(settings, os.getpid())


@cache
def _leases(settings: Settings, _pid: int) -> Leases:
    return Leases(settings)
