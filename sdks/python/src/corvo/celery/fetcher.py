"""The thread that fetches jobs for the consumers of one channel."""

import random
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Protocol

import corvo

from . import broadcasts
from .leases import Delivery, Leases, log, process_id
from .messages import has_started
from .settings import is_temporary

_WAIT_S = 1.0
"""How long a fetch waits for a job, and so how long it takes to notice a shutdown or a new queue."""
_COUNT_MAX = 100
_QUEUES_MAX = 100
"""The server's limit for one fetch."""
_PREFETCH_PAUSE_S = 60.0
"""After a job with limits or a group, nothing is prefetched for this long, so that such jobs get their share."""
_STOP_GRACE_S = 86_400
"""Celery lets most tasks run to their end, so a cancelled job keeps its limits for as long as the server allows."""
_REGISTER_S = 20.0
_SWEEP_S = 300.0


class Pool(Protocol):
    """The pool of the Celery worker that a channel fetches for."""

    may_prefetch: bool

    def free_slots(self) -> int:
        """Returns how many more tasks could start now. It is negative if tasks are waiting for the pool."""
        ...


class Fetcher:
    """Fetches as many jobs as the prefetch count allows, and passes them to `arrived`.

    Attributes:
        queues: The queues to fetch from.
        listening: The channel's temporary queues for broadcasts, which exist for as long as it is open.
        prefetch_count: The most jobs without an outcome that the channel may have. With 0, up to 100 are prefetched.
        pool: The worker's pool, or None if the channel has other consumers.
        unfinished: The jobs that have no outcome yet.
        is_delivering: A consumer is receiving a job, which the pool may not count yet.
    """

    def __init__(self, leases: Leases, number: int, arrived: Callable[[Delivery | Exception], None]) -> None:
        self.leases = leases
        self.queues: tuple[str, ...] = ()
        self.listening: tuple[str, ...] = ()
        self.prefetch_count = 0
        self.pool: Pool | None = None
        self.unfinished: set[Delivery] = set()
        self.is_delivering = False
        self._listener_id = f"{process_id()}:listener-{number}"
        self._arrived = arrived
        self._turn = 0
        self._prefetch_at = 0.0
        self._is_closed = False
        self._changed = threading.Event()
        self._thread = threading.Thread(target=self._run, name="corvo-fetcher", daemon=True)
        self._register_at = time.monotonic() + _REGISTER_S
        self._sweep_at = time.monotonic() + random.uniform(0, _SWEEP_S)

    def wake(self) -> None:
        """Makes the thread act on changed attributes."""
        if self.queues and not self._thread.ident:
            self._thread.start()
        self._changed.set()

    def use_queues(self, queues: Iterable[str]) -> None:
        """Changes the queues to fetch from."""
        self.queues = tuple(queues)
        self._release_unwanted(self.unfinished.copy())
        self.wake()

    def listen(self, queue: str) -> None:
        """Creates a temporary queue that senders find as soon as this call returns."""
        self._register((*self.listening, queue))
        self.listening += (queue,)

    def _register(self, queues: tuple[str, ...]) -> None:
        """Senders skip a queue that has had no worker for a minute, and a busy worker does not fetch."""
        for queue in queues:
            if self.leases.client.queue(queue).retention is None:  # Every change takes a place in the audit log.
                self.leases.client.set_retention(queue, completed=0, cancelled=0)
        self.leases.client.heartbeat({}, worker=corvo.WorkerFacts(worker_id=self._listener_id, queues=queues))

    def close(self) -> None:
        """Stops fetching, releases the jobs that are not in the pool, and deletes the temporary queues."""
        self._is_closed = True
        self._changed.set()
        if self._thread.ident and self._thread is not threading.current_thread():
            self._thread.join(_WAIT_S + self.leases.settings.timeout)
        for delivery in sorted(self.unfinished.copy(), key=lambda one: one.job.id, reverse=True):
            if not delivery.is_in_pool:
                delivery.release(unstarted=True)
        self.leases.flush()
        with suppress(corvo.CorvoError):  # Another listener deletes them later.
            for queue in self.listening:
                self.leases.client.with_options(tries=1).destroy_queue(queue)
        if self.listening:
            self.leases.leave(corvo.WorkerFacts(worker_id=self._listener_id))
        if self.pool and (worker := self.leases.worker):
            self.leases.worker = None  # Celery sets it again if it reconnects.
            self.leases.leave(worker)

    def fetch(self, queues: list[str], count: int, wait: float, free_slots: int | None = None) -> list[Delivery]:
        """Leases jobs, and starts to renew their leases."""
        worker = self.leases.worker if self.pool else None
        jobs = self.leases.client._fetch(
            queues,
            count=count,
            lease=self.leases.settings.lease,
            wait=wait,
            worker_id=worker.worker_id if worker else self._listener_id if self.listening else "",
            hostname=worker.hostname if worker else "",
            free_slots=free_slots,
            stop_grace=_STOP_GRACE_S if worker else None,
        )
        deliveries = [self.leases.add(job, self._ended) for job in jobs]
        self.unfinished.update(deliveries)
        return deliveries

    def _ended(self, delivery: Delivery) -> None:
        self.unfinished.discard(delivery)
        self._changed.set()

    def _run(self) -> None:
        while not self._is_closed:
            try:
                self._changed.clear()
                self._maintain_queues()
                if not self._fetch_more():
                    self._changed.wait(_WAIT_S)
            except Exception as error:  # noqa: BLE001 - the consumer's thread raises it
                if isinstance(error, corvo.CorvoError) and is_temporary(error):
                    log.warning("Could not fetch jobs, and will try again: %s", error)
                elif isinstance(error, corvo.PermissionDeniedError) and self._has_only_temporary_queues():
                    broadcasts.warn_without_permission()
                else:
                    self._arrived(error)
                time.sleep(1)

    def _has_only_temporary_queues(self) -> bool:
        return all(queue.startswith(broadcasts.PREFIX) for queue in self.queues)

    def _wanted(self) -> tuple[int, int]:
        """Returns how many jobs to fetch, and how many of them could start at once."""
        undelivered = sum(not one.is_delivered for one in self.unfinished.copy())
        room = self.prefetch_count - len(self.unfinished) if self.prefetch_count else _COUNT_MAX - undelivered
        room = min(room, _COUNT_MAX)
        arriving = undelivered + self.is_delivering
        free_slots = min(room, self.pool.free_slots() - arriving) if self.pool else room
        # A worker that always replaced its prefetched jobs would never have a slot for a job with limits or a group.
        may_prefetch = self.pool and self.pool.may_prefetch and free_slots > 0 and time.monotonic() >= self._prefetch_at
        return room if may_prefetch else free_slots, free_slots

    def _fetch_more(self) -> bool:
        """Returns whether it has fetched. Otherwise there is nothing to do until something changes."""
        queues, (count, free_slots) = list(self.queues), self._wanted()
        if not queues or count <= 0:
            return False
        if not self.leases.settings.has_strict_order:
            self._turn = (self._turn + 1) % len(queues)
            queues = queues[self._turn :] + queues[: self._turn]
        deliveries: list[Delivery] = []
        for at in range(0, len(queues), _QUEUES_MAX):
            is_last = at + _QUEUES_MAX >= len(queues)
            if deliveries := self.fetch(queues[at : at + _QUEUES_MAX], count, _WAIT_S if is_last else 0, free_slots):
                break
        for delivery in deliveries:
            job = delivery.job
            if job._start_now:
                self._prefetch_at = time.monotonic() + _PREFETCH_PAUSE_S
            if job.attempt == 1 and has_started(job.last_checkpoint):
                self._forget_start(job)
            self._arrived(delivery)
        self._release_unwanted(deliveries)
        return True

    def _release_unwanted(self, deliveries: Iterable[Delivery]) -> None:
        """Releases the jobs whose consumer has gone, because nobody may ever read from this connection again."""
        for delivery in sorted(deliveries, key=lambda one: one.job.id, reverse=True):
            if delivery.job.queue not in self.queues and not delivery.is_delivered:
                delivery.release(unstarted=True)

    def _forget_start(self, job: corvo.FetchedJob[object]) -> None:
        """A job that an operator has retried still has the checkpoint which says that its task has started."""
        with suppress(corvo.CorvoError):
            self.leases.client.heartbeat({job.id: corvo.Heartbeat(fence=job.fence, lease=job.lease, checkpoint={})})

    def _maintain_queues(self) -> None:
        """Recreates this channel's temporary queues if they were deleted during an outage, and sweeps the others."""
        now = time.monotonic()
        if self.listening and now > self._register_at:
            self._register_at = now + _REGISTER_S
            with suppress(corvo.CorvoError):
                self._register(self.listening)
                if now > self._sweep_at:
                    self._sweep_at = now + _SWEEP_S
                    broadcasts.sweep(self.leases.client)
