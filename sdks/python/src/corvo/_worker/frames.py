"""The worker's loop: it acknowledges finished jobs and fetches new ones in the same request, called a frame.

While jobs are available, one frame follows the other. When there are none, a frame with only a fetch waits on the
server, and acknowledgements go past it on another connection. The loop decides on the event loop what to send, and
threads do the sending, so that a handler that blocks the event loop cannot make the worker miss a job it was granted.
"""

import asyncio
import time
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Protocol

from corvo.v1 import worker_pb2 as pb

from .._client.work_calls import Heartbeat, WorkCalls
from .._core.calls import fill
from .._core.errors import CorvoError, final, frame_error
from .._core.threads import Threads, post, run
from .._jobs.requests import new_request_id
from .._transport.connection import Connection
from .._transport.servers import Servers
from .._transport.wire import Cancellable
from .queue_set import QueueSet
from .worker_options import WorkerEvent, WorkerOptions

_ACKS_MAX = 2_000
_ACK_BYTES_MAX = 768 * 1024
"""A frame stays below 1 MiB, which is nginx's default limit for a request."""
_TRIES_PER_LEASE = 12
"""No heartbeat renews the leases of an answer that was lost, so at least this many tries of a frame fit into a lease.

After a leader change, several may fail before one reaches the leader. With the default lease, that is the largest
back-off.
"""
_STOPPING_BACKOFF_S = 0.25
"""The largest back-off during a shutdown. After a longer one, the worker might exit without another try."""
_STOP_GRACE_DEFAULT_S = 30
_LINGER_S = 0.025
_ANSWER_S = 30.0
"""The time limit for a response, beyond the time that the server may wait for jobs."""
_CANCEL_S = 2.0
"""How long a worker that stops waits for the server to confirm that its fetch is cancelled."""


class Jobs(Protocol):
    """What the loop needs from the rest of the worker. All methods but `granted` are called on the event loop."""

    def granted(self, jobs: Sequence[pb.FetchBatchJob]) -> None:
        """Takes fetched jobs, in the thread that has received them."""
        ...

    def settled(self, ack: pb.AckBatchItem, outcome: pb.AckOutcome, error: CorvoError | None) -> None:
        """Takes the server's response to an acknowledgement. `error` says why it was rejected."""
        ...

    def proceed(self) -> None:
        """Is called after each frame."""
        ...

    def fail(self, error: BaseException) -> None:
        """Stops the worker, because the server rejects it for good."""
        ...


@dataclass(slots=True, eq=False)
class _Exchange:
    """A frame that is in flight, with the responses to its acknowledgements."""

    queues: QueueSet
    frame: pb.LifecycleStreamRequest
    wire: Cancellable
    queue_set_id: str = ""
    settled: list[tuple[pb.AckBatchItem, pb.AckOutcome, CorvoError | None]] = field(default_factory=list)


class FrameLoop:
    """Keeps at most one fetch and one frame with acknowledgements in flight. Usually they are the same frame.

    It fetches only when no acknowledgement is left waiting, which bounds the results that a worker holds in memory.
    """

    def __init__(
        self,
        connection: Connection,
        servers: Servers,
        options: WorkerOptions,
        queues: QueueSet,
        jobs: Jobs,
        demand: Callable[[], tuple[int, int]],
    ) -> None:
        """`demand` returns how many jobs to fetch, and how many of them could start at once."""
        self._demand = demand
        self._connection = replace(connection, tries=1)
        self._servers = servers
        self._options = options
        self._queues = queues
        self._jobs = jobs
        self._loop = asyncio.get_running_loop()
        self._threads = Threads("corvo-frames")
        self._acks: deque[pb.AckBatchItem] = deque()
        self._exchanges: set[_Exchange] = set()
        self._fetch: _Exchange | None = None
        self._acking: _Exchange | None = None
        self._frees_limits = False
        self._linger: asyncio.TimerHandle | None = None
        self._is_woken = False
        self._is_ended = False
        self._longest_backoff = options.lease / _TRIES_PER_LEASE
        self.answered_at = 0.0

    @property
    def is_fetching(self) -> bool:
        """Whether jobs may still arrive."""
        return any(exchange.frame.fetch_count for exchange in self._exchanges)

    def acknowledge(self, item: pb.AckBatchItem, frees_limits: bool, *, may_linger: bool = False) -> None:
        """Sends an acknowledgement with the next frame. `frees_limits` says that the job uses limits.

        With `may_linger`, the frame waits a moment for more acknowledgements, because no handler needs its fetch yet.
        """
        self._acks.append(item)
        self._frees_limits |= frees_limits
        if may_linger and not frees_limits:
            self._linger = self._linger or self._loop.call_later(_LINGER_S, self._flush)
        else:
            self._flush()

    def _flush(self) -> None:
        if self._linger:
            self._linger.cancel()
            self._linger = None
        self.wake()

    def fetch_again(self) -> None:
        """Starts a fetch that includes a new queue. A fetch that is waiting runs out, since it may be getting a job."""
        self._fetch = None
        self.wake()

    def use_queues(self, queues: QueueSet) -> None:
        """Makes later fetches ask for other queues."""
        self._queues = queues

    def wake(self) -> None:
        """Sends a frame if there is something to send, after the other work of this turn of the event loop."""
        if not self._is_woken:
            self._is_woken = True
            self._loop.call_soon(self._send)

    def stop_waiting(self) -> None:
        """Cancels the fetches that wait for a job, because the worker is shutting down."""
        self._longest_backoff = _STOPPING_BACKOFF_S
        for exchange in self._exchanges:
            if not exchange.frame.acks:
                exchange.wire.end()

    def end(self) -> None:
        """Cancels all frames. Jobs whose acknowledgement has no response are left to their leases."""
        self._is_ended = True
        for exchange in self._exchanges:
            exchange.wire.end()
        self._threads.close()

    def _send(self) -> None:
        self._is_woken = False
        if self._acking or self._linger or self._is_ended:
            return
        acks = self._next_acks()
        count, free_slots = (0, 0) if self._fetch or self._acks else self._demand()
        if self._frees_limits:
            # A fetch in the same frame would always get the freed units back, and starve the other queues.
            self._frees_limits = bool(self._acks)
            self._start(acks, 0, 0)
            acks = []
        if acks or free_slots:
            self._start(acks, count, free_slots)

    def _start(self, acks: list[pb.AckBatchItem], count: int, free_slots: int) -> None:
        """Sends one frame. Without acknowledgements, its fetch waits on the server."""
        options = self._options
        frame = pb.LifecycleStreamRequest(worker_id=options.worker_id, acks=acks, retry_id=new_request_id())
        exchange = _Exchange(self._queues, frame, Cancellable(self._servers))
        if acks:
            self._acking = exchange
        else:
            fill(frame, wait_ms=max(1, round(options.wait * 1000)))
        if count:
            self._fetch = exchange
            self._queues.fill(frame)
            fill(frame, hostname=options.hostname, lease_duration=options.lease)
            if options.stuck_grace != _STOP_GRACE_DEFAULT_S:  # A server that has not been upgraded rejects the field.
                fill(frame, stop_grace_ms=round(options.stuck_grace * 1000))
            fill(frame, fetch_count=min(count, 10_000), free_slots=free_slots)
            frame.can_decode = bool(self._connection.coding)
        self._exchanges.add(exchange)
        self._threads.submit(partial(self._deliver, exchange, frame), partial(self._delivered, exchange))

    def _next_acks(self) -> list[pb.AckBatchItem]:
        items: list[pb.AckBatchItem] = []
        size = 0
        while self._acks and len(items) < _ACKS_MAX:
            size += self._acks[0].ByteSize()
            if items and size > _ACK_BYTES_MAX:
                break
            items.append(self._acks.popleft())
        return items

    def _delivered(self, exchange: _Exchange, _: None, error: BaseException | None) -> None:
        self._exchanges.discard(exchange)
        exchange.queues.record_id(exchange.frame, exchange.queue_set_id)
        if self._fetch is exchange:
            self._fetch = None
        if self._acking is exchange:
            self._acking = None
        for settled in exchange.settled:
            self._jobs.settled(*settled)
        if error and not exchange.wire.ended:
            self._jobs.fail(error)
        self._jobs.proceed()

    # The methods below run in a thread.

    def _deliver(self, exchange: _Exchange, frame: pb.LifecycleStreamRequest) -> None:
        """If the frame is rejected for good, sends its acknowledgements in halves until the cause is alone."""
        acks = list(frame.acks)
        try:
            answer = self._answer(frame, exchange.wire)
        except CorvoError as error:
            if not acks and exchange.wire.ended:
                self._cancel_fetch(frame)
            if not acks or error.reason == "CANCELLED":
                raise
            if len(acks) == 1 and not frame.fetch_count:
                exchange.settled.append((acks[0], pb.ACK_OUTCOME_REFUSED, error))
                return
            for half in filter(None, (acks[: len(acks) // 2], acks[len(acks) // 2 :])):
                part = pb.LifecycleStreamRequest(worker_id=frame.worker_id, acks=half, retry_id=new_request_id())
                self._deliver(exchange, part)
            return
        exchange.queue_set_id = answer.queue_set_id
        if answer.jobs:
            self._jobs.granted(answer.jobs)
        errors = map(frame_error, answer.ack_errors)
        for ack, outcome in zip(acks, answer.outcomes, strict=True):
            exchange.settled.append((ack, outcome, next(errors, None) if outcome == pb.ACK_OUTCOME_REFUSED else None))

    def _cancel_fetch(self, poll: pb.LifecycleStreamRequest) -> None:
        """Returns the jobs that the server may have leased to a waiting fetch whose response was not read."""
        connection = replace(self._connection, wire=self._connection.wire.blocking())
        frame = pb.LifecycleStreamRequest(cancel_fetch=poll.retry_id, retry_id=new_request_id())
        with suppress(CorvoError):  # without a server, their leases expire
            run(connection.exchange(frame, _CANCEL_S))

    def _answer(self, frame: pb.LifecycleStreamRequest, wire: Cancellable) -> pb.LifecycleStreamResponse:
        """Resends the frame unchanged until it has a response: it counts once, and the same jobs come back."""
        connection, options = replace(self._connection, wire=wire), self._options
        sent_at, failures = time.monotonic(), 0
        while True:
            try:
                answer = run(connection.exchange(frame, frame.wait_ms / 1000 + _ANSWER_S))
                if not frame.acks and answer.HasField("fetch_error"):  # with acks, the next frame finds it again
                    raise frame_error(answer.fetch_error)
                if answer.jobs and failures and time.monotonic() - sent_at > options.lease / 3:
                    self._drop_expired(answer, connection)
                self.answered_at = time.monotonic()
                return answer
            except CorvoError as error:
                if frame.acks and error.code in ("unauthenticated", "permission_denied"):
                    post(self._loop, self._jobs.fail, error)  # the results still get their chance while it drains
                elif final(error):
                    raise
                backoff = min(self._longest_backoff, connection.backoff.wait(failures))
                wait = max(error.retry_after or 0.0, backoff)
                failures += 1
                detail = "ack" if frame.acks else "fetch"
                options.tell(WorkerEvent("connection_lost", error=error, retry_in=wait, detail=detail))
                wire.back_off(wait, error.retry_after)

    def _drop_expired(self, answer: pb.LifecycleStreamResponse, connection: Connection) -> None:
        """Renews leases that may have been granted long ago, and removes the jobs that are no longer this worker's.

        Only the server knows: leases stand still while it is away.
        """
        fences = {job.job_id: Heartbeat(fence=job.fence, lease=job.lease_duration) for job in answer.jobs}
        leases = run(WorkCalls(connection).beat(fences, None, self._options.lease / 3)).jobs
        for at in reversed(range(len(answer.jobs))):
            lease = leases.get(answer.jobs[at].job_id)
            if lease and not lease.ok:
                del answer.jobs[at]
