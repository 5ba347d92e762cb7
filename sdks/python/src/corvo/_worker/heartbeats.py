"""The thread that renews leases, and notices when the event loop is blocked."""

import asyncio
import sys
import sysconfig
import threading
import time
import traceback
from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import replace
from types import FrameType

from corvo.v1 import worker_pb2 as pb

from .._client.work_calls import HEARTBEATS_PER_CALL, Heartbeat, WorkCalls
from .._core.errors import CorvoError
from .._core.threads import post, run
from .._jobs.lease import LeaseState
from .._transport.connection import SDK_NAME, SDK_VERSION, Connection
from .._transport.servers import Servers
from .._transport.wire import Cancellable
from .lease_watch import LeaseWatch
from .worker_options import WorkerEvent, WorkerOptions

_LOOK_S = 0.25
_IDLE_S = 1.0
_SILENT_S = 1.0
_LEASES = 10
"""If the event loop is blocked for this many lease durations, its leases are left to expire."""
_LEAVE_S = 1.0

type Held = tuple[int, LeaseState]
"""The fencing token and the lease state of a job."""


class Heartbeats:
    """Renews all leases after a third of their duration, from its own thread.

    A failed heartbeat never cancels a handler, because lease timers are paused while the server is down.
    """

    def __init__(
        self,
        connection: Connection,
        servers: Servers,
        options: WorkerOptions,
        queues: Collection[str],
        held: dict[str, Held],
        ordered: Callable[[str], None],
    ) -> None:
        self._wire = Cancellable(servers)
        self._calls = WorkCalls(replace(connection, wire=self._wire))
        self._connection = connection
        self._options = options
        self._queues = queues
        self._held = held
        self._ordered = ordered
        self._loop = asyncio.get_running_loop()
        self._loop_thread = threading.get_ident()
        self._asked_at = 0.0
        self._heard = True
        self._reported = False
        self.answered_at = 0.0
        self._thread = threading.Thread(target=self._run, name="corvo-heartbeats", daemon=True)
        self._woken = threading.Event()
        """Set when a heartbeat is needed at once, or when the thread should exit."""
        self._lease_watch = LeaseWatch(connection, servers, options, queues, held, self._woken.set)

    def start(self) -> None:
        """Starts this thread and the lease watch."""
        self._thread.start()
        self._lease_watch.start()

    @property
    def silence(self) -> float:
        """How many seconds the event loop has been blocked."""
        return 0.0 if self._heard else time.monotonic() - self._asked_at

    @property
    def alive(self) -> bool:
        """Whether the event loop still works, as far as this thread can say."""
        return self.silence < _LEASES * self._options.lease

    def end(self) -> None:
        """Stops this thread and the lease watch."""
        self._lease_watch.end()
        self._wire.end()
        self._woken.set()
        self._thread.join(5)

    def leave(self) -> None:
        """Tells the server that this worker is exiting. A failure is ignored."""
        blocking = replace(self._connection, wire=self._connection.wire.blocking(), tries=1)
        with suppress(CorvoError):
            run(WorkCalls(blocking).beat({}, self._facts(leaving=True), _LEAVE_S))

    def _run(self) -> None:
        interval = self._options.lease / 3
        next_at = time.monotonic()
        while not self._wire.ended:
            now = time.monotonic()
            if now >= next_at:
                self._beat(interval)
                next_at = max(next_at + interval, time.monotonic())
            elif self._woken.is_set():
                self._woken.clear()
                self._beat(interval)
            if self._held:
                self._watch()
            if not self._wire.ended:
                self._woken.wait(min(_LOOK_S if self._held else _IDLE_S, max(0.0, next_at - time.monotonic())))

    def _beat(self, interval: float) -> None:
        """Renews all leases in calls of 1,000 jobs, so that one call does not delay others on a busy server."""
        leases = self._held.copy().items()
        held = [(job_id, fence, state) for job_id, (fence, state) in leases if state.is_ours]
        if not self.alive:
            held = []
        for at in range(0, max(1, len(held)), HEARTBEATS_PER_CALL):
            some = held[at : at + HEARTBEATS_PER_CALL]
            fences = {job_id: Heartbeat(fence=fence, lease=self._options.lease) for job_id, fence, _ in some}
            try:
                beaten = run(self._calls.beat(fences, self._facts(), interval))
            except CorvoError as error:
                if some and not self._wire.ended:
                    self._options.tell(WorkerEvent("connection_lost", error=error, retry_in=0, detail="heartbeat"))
                continue
            self.answered_at = time.monotonic()
            post(self._loop, self._ordered, beaten.order)
            for job_id, _, lease_state in some:
                lease = beaten.jobs.get(job_id)
                if lease is not None and not lease.ok:
                    lease_state.stop(lease.stop, is_lost=not lease.stop)
                if lease is not None and lease.expires_at:
                    lease_state.lease_expires_at = lease.expires_at
                if (cursor := beaten.cursors.get(job_id)) and (on_cursor := lease_state.on_cursor):
                    on_cursor(cursor)

    def _facts(self, *, leaving: bool = False) -> pb.WorkerFacts | None:
        """Returns the worker's details. A very long list of queues is left out, so that it cannot fail a heartbeat."""
        if not self._options.worker_id:
            return None
        queues = list(self._queues)  # the event loop may add one meanwhile
        fits = sum(len(queue.encode()) + 66 for queue in queues) <= 4096  # with the namespace before each
        return pb.WorkerFacts(
            worker_id=self._options.worker_id,
            hostname=self._options.hostname,
            sdk=SDK_NAME,
            sdk_version=SDK_VERSION,
            slots=self._options.concurrency,
            queues=queues if fits else (),
            capabilities=("quiet", "stop"),
            leaving=leaving,
        )

    def _watch(self) -> None:
        """Checks whether the event loop is blocked."""
        if self._heard:
            self._heard, self._reported, self._asked_at = False, False, time.monotonic()
            post(self._loop, self._hear)
        elif not self._reported and self.silence > _SILENT_S:
            self._reported = True
            where = blocking_line(sys._current_frames().get(self._loop_thread))
            self._options.tell(WorkerEvent("blocked", detail=f"the event loop is blocked by {where}"))

    def _hear(self) -> None:
        self._heard = True


_LIBRARIES = tuple(path for name, path in sysconfig.get_paths().items() if name in ("stdlib", "purelib", "platlib"))


def blocking_line(frame: FrameType | None) -> str:
    """The innermost line outside of libraries."""
    stack = traceback.extract_stack(frame) if frame else []
    own = [line for line in stack if not line.filename.startswith((*_LIBRARIES, "<"))]
    if not stack:
        return "an unknown line"
    line = (own or stack)[-1]
    return f"{line.filename}:{line.lineno} in {line.name}: {line.line}"
