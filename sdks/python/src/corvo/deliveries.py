"""The jobs that a worker has in hand."""

from __future__ import annotations

import asyncio
import contextvars
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from corvo.v1 import worker_pb2 as pb

from .acks import AckSender, ack_item
from .attempt import AroundJob, Middleware, attempt, call_handler, judged
from .client import Client
from .connection import Connection
from .delivery import Job, Standing
from .errors import JobCancelledError
from .exits import contain_exits
from .frames import Fetcher, FrameLine
from .heartbeats import Held
from .job import JobDefinition, OnError
from .outcome import Continue, Discard, Done, Failed, Hold, Outcome, Release
from .process import Processes
from .reports import report
from .servers import Servers
from .threads import HandlerThreads, keep, post, until
from .wire import run
from .worker_options import WorkerEvent, WorkerOptions

_LAST_ANSWER_S = 0.25
"""For a fetch that is under way when the worker stops: its jobs may be granted already."""
_LAST_WORDS_S = 2.0
"""For handlers that save where they are, after the worker's time to stop is over."""
_LAST_REPORTS_S = 5.0
_UNACKED_MAX = 2_000
"""With so many results, failures and releases without an answer, a worker fetches nothing."""
_ACKED = frozenset({pb.ACK_OUTCOME_ACKED, pb.ACK_OUTCOME_CONTINUED, pb.ACK_OUTCOME_HELD})
_INVALID = frozenset({pb.ACK_OUTCOME_REFUSED, pb.ACK_OUTCOME_BUDGET_EXCEEDED})


@dataclass(slots=True, eq=False)
class _Delivery:
    """A job in hand. `finished`: it has an outcome, which the server is being told."""

    job: Job[Any, Any]
    definition: JobDefinition[Any, Any]
    standing: Standing
    task: asyncio.Task[Any] | None = None
    finished: bool = False


@dataclass(frozen=True, slots=True)
class Handling:
    """How a worker does its jobs.

    Attributes:
        definitions: By queue.
        on_error: For exceptions for which the job has no rule.
        state: What handlers share.
    """

    definitions: Mapping[str, JobDefinition[Any, Any]]
    middleware: Sequence[Middleware]
    on_error: OnError | None
    state: Any
    around: AroundJob | None


class Deliveries:
    """Fetches jobs, has their handlers called, and reports their ends.

    All state belongs to the event loop. Threads fetch and acknowledge.
    """

    def __init__(
        self,
        client: Client,
        connection: Connection,
        servers: Servers,
        options: WorkerOptions,
        handling: Handling,
        stop: Callable[[], None],
    ) -> None:
        """`stop` is called when nothing more is fetched; `error` says why, if the worker cannot go on."""
        self._client = client
        self._connection = connection
        self._options = options
        self._handling = handling
        self._stop = stop
        self._loop = asyncio.get_running_loop()
        self._context = contextvars.copy_context()
        self._held: dict[str, _Delivery] = {}
        self._ready: deque[_Delivery] = deque()
        self._attempts: set[asyncio.Task[None]] = set()
        self._reports: set[asyncio.Task[None]] = set()
        self._changed = asyncio.Event()
        self._fetching = True
        self._finishing = False
        self._acks = AckSender(FrameLine(connection, servers), options, self._settled)
        self._processes = Processes(handling.around)
        self.fetcher = Fetcher(
            FrameLine(connection, servers), options, list(handling.definitions), self._granted, self._fetched
        )
        self.threads = HandlerThreads()
        self.leases: dict[str, Held] = {}
        """For the thread that renews them."""
        self.running = 0
        self.quiet = False
        """An operator wants no more jobs to be fetched."""
        self.error: BaseException | None = None

    @property
    def held(self) -> int:
        """Jobs whose end the server does not know."""
        return len(self._held)

    def start(self) -> None:
        """Fetches jobs from now on."""
        self._acks.start()
        self.fetcher.start()
        self.proceed()

    def proceed(self) -> None:
        """Starts handlers as long as hands are free, and has more jobs fetched."""
        while self._ready and self.running < self._options.concurrency:
            self._context.copy().run(self._start, self._ready.popleft())  # the caller may be the end of another job
        self.fetcher.set_room(self._room())
        self._changed.set()

    def _start(self, delivery: _Delivery) -> None:
        self.running += 1
        self._options.tell(WorkerEvent("started", job=delivery.job))
        keep(self._attempts, self._changed, self._attempt(delivery))

    def _room(self) -> int:
        in_hand = self.running + len(self._ready)
        if self.quiet or self._acks.full or len(self._held) - in_hand >= _UNACKED_MAX:
            return 0
        return self._options.concurrency + self._options.prefetch - in_hand

    # Jobs come and go.

    def _granted(self, jobs: Sequence[pb.FetchBatchJob]) -> None:
        """In the thread that fetches: from now on their leases are renewed, also if the event loop is blocked."""
        deliveries = [self._delivery(job) for job in jobs]
        for one in deliveries:
            self.leases[one.job.id] = (one.job.fence, one.standing)
        post(self._loop, self._take, deliveries)

    def _delivery(self, message: pb.FetchBatchJob) -> _Delivery:
        definition = self._handling.definitions[message.queue]
        standing = Standing()
        job: Job[Any, Any] = Job(message, definition.payload.decode, self._connection, self._handling.state, standing)
        delivery = _Delivery(job, definition, standing)
        standing.lose = partial(post, self._loop, self._lost, delivery)
        return delivery

    def _take(self, deliveries: Sequence[_Delivery]) -> None:
        for one in deliveries:
            if earlier := self._held.get(one.job.id):  # no heartbeat will ask for it any more
                self._lost(earlier)
            self._held[one.job.id] = one
        self._ready.extend(deliveries)
        self.fetcher.taken(len(deliveries))
        self.proceed()

    def _release(self, delivery: _Delivery) -> None:
        """The server has heard the end of a job, or does not want to hear it."""
        job_id = delivery.job.id
        if self._held.get(job_id) is delivery:
            del self._held[job_id]
        if self.leases.get(job_id) == (delivery.job.fence, delivery.standing):
            del self.leases[job_id]

    # One job.

    async def _attempt(self, delivery: _Delivery) -> None:
        timeout = delivery.definition.handler_timeout
        timer = self._loop.call_later(timeout, self._expire, delivery) if timeout else None
        # A task that is cancelled before it runs would never come here, and its hand would never be free.
        delivery.task = asyncio.current_task()
        rules = self._handling
        contain_exits(self._loop)
        try:
            if delivery.standing.cancelled:
                raise asyncio.CancelledError(delivery.standing.cancelled)
            outcome = await attempt(delivery.definition, delivery.job, self._execute, rules.middleware, rules.on_error)
        except asyncio.CancelledError as error:
            outcome = Failed(error)
        except KeyboardInterrupt as error:  # it may be a Ctrl-C: the first one stops the worker, the second one ends it
            if self._finishing:
                raise
            outcome, self.error = Failed(error), error
            self._stop()
        finally:
            if timer:
                timer.cancel()
            self.running -= 1
        self._end(delivery, outcome)
        self.proceed()

    async def _execute(self, definition: JobDefinition[Any, Any], job: Job[Any, Any]) -> Any:
        if definition.process:
            return await self.threads.run(self._processes.run, definition, job.for_thread(), job._standing)
        if definition.is_async:
            return await call_handler(definition, job, self._handling.around)
        return await self.threads.run(lambda: run(call_handler(definition, job, self._handling.around)))

    def _end(self, delivery: _Delivery, outcome: Outcome) -> None:
        """A handler has returned, or raised."""
        standing = delivery.standing
        if standing.acknowledged:
            self._options.tell(WorkerEvent("acked", job=delivery.job))
            self._release(delivery)
        elif delivery.finished or standing.cancelled == "LEASE_LOST":
            return
        elif standing.cancelled == "SHUTDOWN" and isinstance(outcome, Failed):
            self._report(delivery, Release())
        else:
            self._conclude(delivery, outcome)

    def _conclude(self, delivery: _Delivery, outcome: Outcome) -> None:
        """An attempt is over, and the server will hear how."""
        if isinstance(outcome, (Done, Continue, Hold)):
            self._acknowledge(delivery, outcome)
        else:
            self._report(delivery, outcome)

    def _acknowledge(self, delivery: _Delivery, outcome: Done | Continue | Hold) -> None:
        try:
            item = ack_item(delivery.job, outcome, delivery.definition.result.encode)
        except Exception as error:  # noqa: BLE001 - a result that is too large, has no JSON, or has the wrong type
            # Another attempt would repeat the handler's work, and fail in the same way.
            discard = Discard()
            discard.__cause__ = error
            self._report(delivery, discard)
            return
        delivery.finished = True
        self._acks.add(item)

    def _settled(self, items: Sequence[pb.AckBatchItem], answer: pb.LifecycleStreamResponse) -> None:
        """Acknowledgements were answered."""
        unsaid = [pb.ACK_OUTCOME_UNSPECIFIED] * (len(items) - len(answer.outcomes))
        for item, outcome in zip(items, [*answer.outcomes, *unsaid], strict=True):
            delivery = self._held.get(item.job_id)
            if delivery is None or delivery.job.fence != item.fence:  # it was leased again meanwhile
                continue
            if outcome in _INVALID:
                self._report(delivery, Failed(answer.error))
                continue
            if outcome in _ACKED:
                self._options.tell(WorkerEvent("acked", job=delivery.job))
            else:
                word = pb.AckOutcome.Name(outcome).removeprefix("ACK_OUTCOME_")
                self._options.tell(WorkerEvent("ack_refused", job=delivery.job, detail=word))
            self._release(delivery)
        self.proceed()

    def _report(self, delivery: _Delivery, outcome: Outcome) -> None:
        """Tells the server in the background. If that fails, the lease ends by itself, and another attempt follows."""
        delivery.finished = True
        keep(self._reports, self._changed, self._tell(delivery, outcome))

    async def _tell(self, delivery: _Delivery, outcome: Outcome) -> None:
        try:
            event = await report(self._client, delivery.job, outcome)
        except Exception as error:  # noqa: BLE001 - for example a checkpoint without JSON
            event = await report(self._client, delivery.job, Failed(error))
        self._options.tell(event)
        self._release(delivery)
        self.proceed()

    # Cancellation.

    def _lost(self, delivery: _Delivery) -> None:
        """The server says that a job is not this worker's. Of a finished one its acknowledgement will tell."""
        if delivery.finished or not delivery.standing.is_ours:
            return
        self._options.tell(WorkerEvent("lease_lost", job=delivery.job))
        self._cancel(delivery, "LEASE_LOST")
        if delivery in self._ready:
            self._ready.remove(delivery)
        self._release(delivery)
        self.proceed()

    def _cancel(self, delivery: _Delivery, reason: str) -> None:
        """Tells a handler to stop. The hand is free when it has returned."""
        delivery.standing.cancelled = reason
        delivery.standing.on_cancel(reason)
        if delivery.task and delivery.definition.is_async and not delivery.definition.process:
            delivery.task.cancel(reason)

    def _expire(self, delivery: _Delivery) -> None:
        """The attempt took too long, unless a step has ended the job or another worker has it."""
        if delivery.standing.is_ours:
            self._cancel(delivery, "TIMEOUT")
            rules = (delivery.definition.on_error, self._handling.on_error)
            self._conclude(delivery, judged(JobCancelledError("TIMEOUT"), rules))

    # The end.

    def _fetched(self, error: Exception | None) -> None:
        """The thread that fetches has ended."""
        self._fetching = False
        self.error = self.error or error
        self._stop()
        self._changed.set()

    async def finish(self) -> None:
        """Jobs in hand may finish. Then their handlers are cancelled, and what still runs is given back."""
        self._finishing = True
        self.fetcher.stop(_LAST_ANSWER_S)
        # Otherwise it could fetch what is given back.
        await until(self._changed, lambda: not self._fetching, _LAST_REPORTS_S)
        await until(self._changed, lambda: not self._held, self._options.shutdown_timeout)
        left = [one for one in self._held.values() if not one.finished]
        for delivery in left:
            self._options.tell(WorkerEvent("given_up", job=delivery.job))
            self._cancel(delivery, "SHUTDOWN")
        self._ready.clear()
        if left:
            await until(self._changed, lambda: self.running == 0, _LAST_WORDS_S)
        for delivery in left:
            if not delivery.finished and self._held.get(delivery.job.id) is delivery:
                self._report(delivery, Release())
        await until(self._changed, lambda: not self._reports and not (left and self._held), _LAST_REPORTS_S)

    def end(self) -> None:
        """Breaks off what still tries to reach the server."""
        for task in self._reports:
            task.cancel()
        self._acks.end()

    def close(self) -> None:
        """Lets threads and processes of handlers end."""
        self.threads.close()
        self._processes.close()
