"""Lets a worker learn at once that the server asks a handler to stop, or that a job's steps have changed.

While a job runs for longer than a moment, a thread keeps a long poll open. The response only says that something has
changed, and an early heartbeat then finds out for which jobs.
"""

import threading
from collections.abc import Callable, Collection, Mapping
from dataclasses import replace

from corvo.v1 import worker_pb2 as pb

from .._core.errors import CorvoError, final
from .._core.threads import run
from .._transport.connection import Connection
from .._transport.servers import Servers
from .._transport.wire import Cancellable
from .worker_options import WorkerOptions

_DELAY_S = 0.25
"""How long a job runs before the worker starts to watch, so that short jobs cost no extra requests."""
_REJECTED_S = 60.0
"""The wait after the server has rejected the poll."""
_ANSWER_S = 30.0


class LeaseWatch:
    """Calls `changed` from its own thread. It reports no errors, because the heartbeats work without it."""

    def __init__(
        self,
        connection: Connection,
        servers: Servers,
        options: WorkerOptions,
        queues: Collection[str],
        held: Mapping[str, object],
        changed: Callable[[], None],
    ) -> None:
        self._wire = Cancellable(servers)
        self._connection = replace(connection, wire=self._wire, tries=1)
        self._options = options
        self._queues = queues
        self._held = held
        self._changed = changed
        self._thread = threading.Thread(target=self._run, name="corvo-lease-watch", daemon=True)

    def start(self) -> None:
        """Starts the thread."""
        self._thread.start()

    def end(self) -> None:
        """Stops the thread."""
        self._wire.end()
        self._thread.join(5)

    def _run(self) -> None:
        revision, failures = 0, 0
        while self._await_long_job():
            poll = pb.LifecycleStreamRequest(
                worker_id=self._options.worker_id,
                queues=list(self._queues),
                wait_ms=max(1, round(self._options.wait * 1000)),
                watch_leases=revision,
            )
            try:
                answer = run(self._connection.exchange(poll, self._options.wait + _ANSWER_S))
            except CorvoError as error:
                self._wire.pause(_REJECTED_S if final(error) else self._connection.backoff.wait(failures))
                failures += 1
                continue
            failures = 0
            if answer.lease_revision != revision:
                revision = answer.lease_revision
                self._changed()

    def _await_long_job(self) -> bool:
        """Waits until the worker has held the same job before and after a pause. Returns False if the worker stops."""
        while not self._wire.ended:
            before = list(self._held)
            self._wire.pause(_DELAY_S)
            if any(job_id in self._held for job_id in before):
                return not self._wire.ended
        return False
