"""Waits for jobs to finish. All callers of a client share one stream of events.

Events only wake a caller: the state of its job decides. The stream does not filter by job, because a filter cannot
change, and each stream needs a connection of its own.
"""

from __future__ import annotations

import asyncio
import math
import threading
import time
from contextlib import suppress
from dataclasses import replace

from .._core.errors import CorvoError, error_of, is_temporary
from .._core.threads import iterate, post, run
from .._gen.types_gen import Event, JobInfo
from .._gen.words_gen import EventType
from .._transport.connection import Connection
from .._transport.servers import Servers
from .._transport.wire import Cancellable
from .job_calls import JobCalls

FINAL = frozenset({"completed", "dead", "cancelled"})
"""The states of a job that has finished."""

_OF_JOBS: tuple[EventType, ...] = ("completed", "dead", "cancelled", "deleted")
_OF_QUEUES: tuple[EventType, ...] = ("queue_cleared", "queue_deleted")
_LOOK_AGAIN_S = 5.0
"""A job is also read this often without an event, because a restore can replace it silently."""
_POLL_S = 0.1
"""How often a job is read while there is no stream."""
_FOREIGN_MAX = 2_000
"""Above this many events per second about other jobs, polling is cheaper than the stream."""
_REST_S = 30.0
"""How long to poll after the stream was too busy or was rejected."""
_LINGER_S = 0.25
"""The stream outlives the last caller, so that calls in a row share it."""


class JobFailedError(CorvoError):
    """The job that `call` waited for has no result. `job` has its state and its errors.

    `reason` is `JOB_FAILED` if it is dead or cancelled, and `RESULT_NOT_STORED` if it has done its work and completed.
    """

    def __init__(self, job: JobInfo) -> None:
        if job.state == "completed":
            message = f"job {job.id} is completed, but its result could not be stored: {job.result_error}"
            super().__init__(message, reason="RESULT_NOT_STORED", code="aborted")
        else:
            last = job.errors[-1].error if job.errors else job.state
            super().__init__(f"job {job.id} is {job.state}: {last}", reason="JOB_FAILED", code="aborted")
        self.job = job


class _Waiter:
    """A caller. Any thread can wake it, also before it sleeps."""

    def __init__(self, blocking: bool) -> None:
        self.queue: str | None = None
        self._loop = None if blocking else asyncio.get_running_loop()
        self.woken = threading.Event() if blocking else asyncio.Event()

    def wake(self) -> None:
        if self._loop:
            post(self._loop, self.woken.set)
        else:
            self.woken.set()

    async def sleep(self, seconds: float) -> None:
        if isinstance(self.woken, threading.Event):
            self.woken.wait(seconds)
            return
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self.woken.wait()


async def _read(connection: Connection, job_id: str, until: float) -> JobInfo | None:
    """Reads the job. Returns None after a temporary error, and raises any other error."""
    longest = min(connection.timeout, max(1.0, until - time.monotonic()))
    try:
        return await JobCalls(replace(connection, timeout=longest)).job(job_id)
    except CorvoError as error:
        if is_temporary(error):
            return None
        raise


class JobWaiters:
    """Waits for jobs to finish, for all callers of one client. Threads and event loops can share it."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._lock = threading.Lock()
        self._waiters: dict[str, set[_Waiter]] = {}
        self._left_at = 0.0
        self._watcher: threading.Thread | None = None
        self._live: Cancellable | None = None
        """The stream's transport. It is set only while the stream is open, so that no finished job can be missed."""

    async def finished(self, connection: Connection, job_id: str, timeout: float | None) -> JobInfo:
        """See `Client.finished`. `connection` is the caller's, with its options."""
        until = math.inf if timeout is None else time.monotonic() + timeout
        waiter = _Waiter(blocking=connection.wire.blocking() is connection.wire)
        with self._lock:  # before the first read, so that no end falls between the two
            self._waiters.setdefault(job_id, set()).add(waiter)
        try:
            while True:
                job = await _read(connection, job_id, until)
                if job and job.state in FINAL:
                    return job
                left = until - time.monotonic()
                if left <= 0:
                    message = "timed out while waiting for job " + job_id
                    message += f", which is still {job.state}" if job else ", because the server did not respond"
                    raise error_of(message, reason="TIMEOUT", code="deadline_exceeded")
                if job:
                    waiter.queue = job.queue
                self._start()
                await waiter.sleep(min(left, self._interval()))
                waiter.woken.clear()
        finally:
            with self._lock:
                self._waiters[job_id].discard(waiter)
                if not self._waiters[job_id]:
                    del self._waiters[job_id]
                self._left_at = time.monotonic()

    def wake_all(self, queue: str | None = None) -> None:
        """Makes all callers read their jobs again, or only the callers whose job may be in `queue`."""
        with self._lock:
            waiters = [one for some in self._waiters.values() for one in some]
        for one in waiters:
            if queue is None or one.queue in (None, queue):
                one.wake()

    def _interval(self) -> float:
        """At most 100 reads a second beside a stream, and 500 without one."""
        jobs = len(self._waiters)
        return max(_LOOK_AGAIN_S, jobs / 100) if self._live else max(_POLL_S, jobs / 500)

    def _start(self) -> None:
        with self._lock:
            if self._connection.servers and not (self._watcher and self._watcher.is_alive()):
                self._watcher = threading.Thread(
                    target=self._watch, args=(self._connection.servers,), name="corvo-endings", daemon=True
                )
                self._watcher.start()

    def _watch(self, servers: Servers) -> None:
        """Starts the thread that reads events, and ends it when no caller waits any more."""
        wire = Cancellable(servers)
        threading.Thread(target=self._read, args=(wire,), name="corvo-events", daemon=True).start()
        while True:
            wire.pause(_LINGER_S)
            with self._lock:
                if not self._waiters and time.monotonic() - self._left_at >= _LINGER_S:
                    self._watcher = self._live = None
                    wire.end()
                    return

    def _read(self, wire: Cancellable) -> None:
        """Callers never get the errors of the stream: they poll, for example if their key may not read events."""
        while not wire.ended:
            rest = _REST_S
            try:
                self._follow(wire)
            except CorvoError as error:
                rest = 1.0 if is_temporary(error) else _REST_S
            with self._lock:
                was_live = self._live is wire
                if was_live:
                    self._live = None
            if was_live:
                self.wake_all()
            wire.pause(rest)

    def _follow(self, wire: Cancellable) -> None:
        """Returns when there are too many events of other jobs."""
        calls = JobCalls(replace(self._connection, wire=wire))
        newest = run(calls.events(limit=1)).newest
        with self._lock:
            if wire.ended:
                return
            self._live = wire
        self.wake_all()  # for ends before `newest`
        since, foreign = time.monotonic(), 0
        for event in iterate(calls.subscribe(types=_OF_JOBS + _OF_QUEUES, after=newest)):
            if time.monotonic() - since > 1:
                since, foreign = time.monotonic(), 0
            foreign += not self._tell(event)
            if foreign > _FOREIGN_MAX + len(self._waiters):
                return

    def _tell(self, event: Event) -> bool:
        """Wakes the callers that an event concerns. Returns False if nobody waits for its job."""
        if not event.job_id:
            self.wake_all(event.queue if event.type in _OF_QUEUES else None)  # otherwise a gap
            return True
        with self._lock:
            waiters = list(self._waiters.get(event.job_id, ()))
        for one in waiters:
            one.wake()
        return bool(waiters)
