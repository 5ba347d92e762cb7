"""The jobs that a worker holds. Each waits for a slot, runs, or has finished and is being reported to the server."""

import asyncio
import contextvars
import math
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import count
from typing import Any

from corvo.v1 import worker_pb2 as pb

from .._client.client import Client
from .._client.work_calls import Heartbeat
from .._core.calls import fill
from .._core.coder import may_encode_later
from .._core.errors import CorvoError
from .._core.threads import Threads, keep, post, run, until
from .._jobs.flow import encode_reports
from .._jobs.job import JobDefinition, OnError, flow_of
from .._jobs.lease import LeaseState
from .._jobs.outcome import Continue, Done, Failed, Final, Hold, Outcome
from .._jobs.results import unstored
from .._transport.coding import Coding
from .._transport.connection import Connection
from .._transport.servers import Servers
from ..pool.options import PoolOptions
from ..pool.pool import Member, Pool
from ..steps.context import StepContext
from ..steps.host import StepHost
from .acks import ack_item
from .attempt import AroundJob, Execute, Middleware, attempt, call_handler, outcome_for
from .delivery import Job
from .exits import contain_exits
from .frames import FrameLoop
from .heartbeats import Held
from .prefetch import WAIT_MAX_S, Prefetch
from .queue_set import QueueSet
from .reports import Unstarted, report
from .worker_options import IN_POOL, WorkerEvent, WorkerOptions

_LAST_CHECKPOINT_S = 2.0
"""How long cancelled handlers have to save a checkpoint after the shutdown timeout."""
_LAST_REPORTS_S = 5.0
_LAST_ACKS_S = 1.0
"""How long to wait for the server to confirm jobs that finished just before the shutdown timeout."""
_POOL_HORIZON = 8
"""The pool fetches this many times further ahead, because a process that waits for a job leaves a whole core idle."""
_UNACKED_MAX = 2_000
"""The worker stops fetching while this many results, failures and releases are unconfirmed."""
_ACKED = frozenset({pb.ACK_OUTCOME_ACKED, pb.ACK_OUTCOME_CONTINUED, pb.ACK_OUTCOME_HELD})
_INVALID = frozenset({pb.ACK_OUTCOME_REFUSED, pb.ACK_OUTCOME_BUDGET_EXCEEDED})


@dataclass(slots=True, eq=False)
class _Delivery:
    """A job that the worker holds.

    Attributes:
        received_at: When it arrived, by `time.monotonic`.
        task: The task of its handler, while that runs.
        finished: It has an outcome that the server is being told, or it no longer belongs to this worker.
        stuck: Its handler ignored a cancellation, and has lost its slot.
        grace: Fires if its handler does not end in time after it was asked to stop.
        member: The process of the pool that is reserved for it, while it runs.
    """

    job: Job[Any, Any]
    definition: JobDefinition[Any, Any]
    lease_state: LeaseState
    received_at: float
    task: asyncio.Task[Any] | None = None
    finished: bool = False
    stuck: bool = False
    grace: asyncio.TimerHandle | None = None
    member: Member | None = None


@dataclass(frozen=True, slots=True)
class Handling:
    """A worker's handlers and hooks.

    Attributes:
        definitions: The job definitions, by queue.
        queues: The order in which fetches list the queues.
        on_error: Asked when a job's own `on_error` returns no outcome.
        state: The value that `lifespan` has yielded.
    """

    definitions: Mapping[str, JobDefinition[Any, Any]]
    queues: QueueSet
    middleware: Sequence[Middleware]
    on_error: OnError | None
    state: Any
    around: AroundJob | None
    pool: PoolOptions


class Deliveries:
    """Fetches jobs, has their handlers called, and reports their ends.

    All state belongs to the event loop. `FrameLoop` fetches and acknowledges.

    A worker with a process pool has a second `FrameLoop`, which fetches from all queues, but only as many jobs as the
    pool could start. The first one fills the remaining slots from the queues that never need a process.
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
        """`stop` is called if the worker cannot go on, and `error` then says why."""
        self._client = client
        self._connection = connection
        self._options = options
        self._handling = handling
        self._stop = stop
        self._loop = asyncio.get_running_loop()
        self._context = contextvars.copy_context()
        self._held: dict[str, _Delivery] = {}
        self._warned: set[str] = set()
        """The queues for which `flow_missing` has been reported."""
        self._ready: deque[_Delivery] = deque()
        self._acknowledging: dict[tuple[str, int], _Delivery] = {}
        """By job ID and fence, because the frame that acknowledges an agent's iteration can fetch the next one."""
        self._attempts: set[asyncio.Task[None]] = set()
        self._reports: set[asyncio.Task[None]] = set()
        self._changed = asyncio.Event()
        self._finishing = False
        self._prefetch = Prefetch(options.prefetch, options.concurrency)
        self._wait_timer: asyncio.TimerHandle | None = None
        hooks = (handling.around, handling.on_error)
        self._pool = Pool(handling.pool, hooks, options.stuck_grace, self.proceed, self.fail)
        self._pool_prefetch = Prefetch(options.prefetch, handling.pool.size_min * _POOL_HORIZON)
        self._pooled: set[str] = set()
        """The queues and patterns whose jobs may need a process."""
        self._has_other_queues = True
        self._pool_frames = FrameLoop(connection, servers, options, handling.queues, self, self._pool_demand)
        self._steps = StepHost(connection, self._loop, stuck_grace=options.stuck_grace)
        self.frames = FrameLoop(connection, servers, options, handling.queues, self, self._demand)
        self._frame_loops = [self.frames]
        self.threads = Threads("corvo-handler")
        self.leases: dict[str, Held] = {}
        """For the thread that renews them."""
        self.running = 0
        self.stuck = 0
        """Handlers that ignore their cancellation. They do not count as running."""
        self.quiet = False
        """An operator wants no more jobs to be fetched."""
        self.error: BaseException | None = None
        self._add_to_pool({queue: one for queue, one in handling.definitions.items() if one.process})

    def add(self, definition: JobDefinition[Any, Any]) -> None:
        """Starts to fetch the jobs of another definition."""
        self._add_to_pool({definition.queue: definition} if definition.process else {})
        for frames in self._frame_loops:
            frames.fetch_again()

    def _add_to_pool(self, definitions: Mapping[str, JobDefinition[Any, Any]]) -> None:
        """Leaves these queues and patterns to the pool's loop."""
        self._pooled.update(definitions)
        if not self._pooled:
            return
        for definition in definitions.values():
            self._pool.add(definition)
        self._has_other_queues = len(self._pooled) < len(self._handling.definitions)
        self.frames.use_queues(QueueSet(self._options.order, self._handling.definitions.values(), self._pooled))
        self._frame_loops = [self._pool_frames, self.frames]

    @property
    def held(self) -> int:
        """The number of jobs whose outcome the server has not confirmed."""
        return len(self._held)

    def proceed(self) -> None:
        """Starts handlers as long as slots are free, and has more jobs fetched."""
        while self._ready and self.running < self._options.concurrency:
            delivery: _Delivery | None = self._ready[0]
            if self._ready[0].definition.process and not self._pool.free:
                delivery = next((one for one in self._ready if not one.definition.process), None)
            if not delivery:
                break
            self._ready.remove(delivery)
            self._context.copy().run(self._start, delivery)  # the caller may be the end of another job
        if self._finishing and not self.running and not self._held:
            self._stop()
        for frames in self._frame_loops:
            frames.wake()
        self._changed.set()

    def _start(self, delivery: _Delivery) -> None:
        self.running += 1
        if delivery.definition.process:
            delivery.member = self._pool.take()
        if not self._connection.coding:
            self._announce(delivery)
        keep(self._attempts, self._changed, self._attempt(delivery))

    def _announce(self, delivery: _Delivery) -> None:
        self._options.tell(WorkerEvent("started", job=delivery.job, detail=IN_POOL if delivery.member else None))
        if delivery.definition.has_flow and delivery.job.queue not in self._warned and _lacks_flow(delivery):
            self._warned.add(delivery.job.queue)
            self._options.tell(WorkerEvent("flow_missing", job=delivery.job))

    def _free_slots(self) -> int | None:
        """Returns the slots that no job has or waits for, which can be negative, or None if nothing may be fetched."""
        occupied = self.running + len(self._ready)
        if self.quiet or self._finishing or self.error or len(self._held) - occupied >= _UNACKED_MAX:
            return None
        return self._options.concurrency - occupied

    def _demand(self) -> tuple[int, int]:
        free_slots = self._free_slots()
        if free_slots is None or not self._has_other_queues:
            return 0, 0
        if self._pooled:
            free_slots += max(0, self._waiting_for_pool() - self._pool.free) - self._pool_demand()[1]
        return max(0, free_slots + self._prefetch.count()), max(0, free_slots)

    def _pool_demand(self) -> tuple[int, int]:
        if (free_slots := self._free_slots()) is None:
            return 0, 0
        # The jobs that are fetched ahead for threads would otherwise never leave a slot for the pool.
        room = free_slots + (self._prefetch.count() if self._has_other_queues else 0)
        free = min(room, self._pool.free - self._waiting_for_pool())
        return max(0, free + self._pool_prefetch.count()), max(0, free)

    def _waiting_for_pool(self) -> int:
        return sum(one.definition.process for one in self._ready)

    # Jobs come and go.

    def granted(self, jobs: Sequence[pb.FetchBatchJob]) -> None:
        """Starts renewing the leases. It runs in the fetching thread, so it works while the event loop is blocked."""
        deliveries = [self._delivery(job) for job in jobs]
        for one in deliveries:
            self.leases[one.job.id] = (one.job.fence, one.lease_state)
        post(self._loop, self._take, deliveries)

    def _delivery(self, message: pb.FetchBatchJob) -> _Delivery:
        definition = self._handling.definitions.get(message.queue) or self._handling.queues.by_pattern(message.queue)
        if definition._variant:
            definition = definition._variant(message.payload_json)
        lease_state = LeaseState()
        context = StepContext(self._steps, message, lease_state)
        job: Job[Any, Any] = Job(
            context, lease_state, definition.payload.decode, self._connection, self._handling.state
        )
        delivery = _Delivery(job, definition, lease_state, time.monotonic())
        lease_state.on_stop = partial(post, self._loop, self._ask_to_stop, delivery)
        return delivery

    def _take(self, deliveries: Sequence[_Delivery]) -> None:
        for one in deliveries:
            if earlier := self._held.get(one.job.id):  # no heartbeat will ask for it any more
                self._ask_to_stop(earlier, "LEASE_LOST", is_lost=True)
            self._held[one.job.id] = one
            if one.definition.process and one.definition.queue not in self._pooled:
                self._add_to_pool({one.definition.queue: one.definition})
        urgent = [one for one in deliveries if one.job._message.start_now]
        if urgent:
            self._prefetch.pause()
            self._pool_prefetch.pause()
        free_slots = 0 if self._finishing else self._options.concurrency - self.running
        self._ready.extendleft(reversed(urgent[:free_slots]))
        unwanted = urgent[free_slots:]
        (unwanted if self._finishing else self._ready).extend(
            one for one in deliveries if not one.job._message.start_now
        )
        for one in unwanted:
            self._report(one, Unstarted())
        self.proceed()
        for one in urgent:
            if one.definition.process and one in self._ready:  # Its time limit must not run while no process is free.
                self._ready.remove(one)
                self._report(one, Unstarted())
        if self._ready and not self._wait_timer:
            self._wait_timer = self._loop.call_later(WAIT_MAX_S, self._release_waiting)

    def _release_waiting(self) -> None:
        """Gives back the jobs that wait too long for a slot, unless the option `prefetch` asks for them."""
        self._wait_timer = None
        kept = self._options.prefetch or 0
        if len(self._ready) <= kept:
            return
        left = self._ready[0].received_at + WAIT_MAX_S - time.monotonic()
        if left > 0:
            self._wait_timer = self._loop.call_later(left, self._release_waiting)
            return
        self._prefetch.forget()
        self._pool_prefetch.forget()
        while len(self._ready) > kept:
            self._report(self._ready.pop(), Unstarted())

    def _release(self, delivery: _Delivery) -> None:
        """Removes a job that needs no further report to the server."""
        job_id = delivery.job.id
        delivery.lease_state.on_stop = None  # breaks a reference cycle, so that the payload is freed at once
        if self._held.get(job_id) is delivery:
            del self._held[job_id]
        if self.leases.get(job_id) == (delivery.job.fence, delivery.lease_state):
            del self.leases[job_id]

    # One job.

    async def _attempt(self, delivery: _Delivery) -> None:
        definition, context, started_at = delivery.definition, delivery.job._context, time.monotonic()
        timeout = definition.handler_timeout
        if limit_ms := delivery.job._message.time_limit_ms:
            timeout = min(timeout or math.inf, delivery.received_at + limit_ms / 1000 - started_at)
        timer = None if timeout is None else self._loop.call_later(timeout, self._ask_to_stop, delivery, "TIMEOUT")
        # If the task were cancelled before it ran, it would never get here, and its slot would never be freed.
        delivery.task = asyncio.current_task()
        if definition.is_async and not definition.process:
            context.task = delivery.task
        context.give_up = partial(self._start_grace, delivery)
        rules = self._handling
        contain_exits(self._loop)
        outcome: Outcome
        try:
            if delivery.lease_state.cancelled:
                outcome = Unstarted()
            elif self._connection.coding and (problem := await self._decode(delivery, self._connection.coding)):
                outcome = problem
            else:
                execute: Execute = delivery.member.run if delivery.member else self._execute
                if rules.middleware and (delivery.member or not definition.is_async):
                    execute = partial(self._to_its_end, delivery, execute)
                outcome = await attempt(definition, delivery.job, execute, rules.middleware, rules.on_error)
        except KeyboardInterrupt as error:  # it may be a Ctrl-C: the first one stops the worker, the second one ends it
            if self._finishing:
                raise
            outcome, self.error = Failed(error), error
            self._stop()
        finally:
            if timer:
                timer.cancel()
            if delivery.grace:
                delivery.grace.cancel()
            if delivery.member:
                self._pool.put_back(delivery.member)
            delivery.task = delivery.member = None
            if delivery.stuck:
                self.stuck -= 1
            else:
                self.running -= 1
        (self._pool_prefetch if delivery.definition.process else self._prefetch).measured(time.monotonic() - started_at)
        self._end(delivery, outcome)
        self.proceed()

    async def _decode(self, delivery: _Delivery, coding: Coding) -> Outcome | None:
        """Returns how the attempt ends if its handler cannot start."""
        try:
            await coding.decode_fetched(self._connection.wire, delivery.job._message)
        except CorvoError as error:
            return Failed(error)
        except asyncio.CancelledError:
            if not delivery.lease_state.cancelled:
                raise
        if delivery.lease_state.cancelled:
            return Failed(delivery.lease_state.error())
        self._announce(delivery)
        return None

    async def _execute(self, definition: JobDefinition[Any, Any], job: Job[Any, Any]) -> Any:
        if definition.is_async:
            return await call_handler(definition, job, self._handling.around)
        return await self.threads.run(lambda: run(call_handler(definition, job, self._handling.around)))

    async def _to_its_end(self, delivery: _Delivery, execute: Execute, *arguments: Any) -> Any:
        """A timeout in middleware cannot cancel a thread or a process, so it becomes a request to stop."""
        work = asyncio.ensure_future(execute(*arguments))
        while not work.done():
            try:
                await asyncio.wait([work])
            except asyncio.CancelledError:
                self._ask_to_stop(delivery, "TIMEOUT")
        return work.result()

    def _end(self, delivery: _Delivery, outcome: Outcome) -> None:
        """A handler has returned, or raised."""
        lease_state = delivery.lease_state
        if lease_state.acknowledged:
            self._options.tell(WorkerEvent("acked", job=delivery.job))
            self._release(delivery)
        elif delivery.finished:
            return
        elif type(outcome) is Failed and delivery.job._context.is_shutting_down:
            self._report(delivery, delivery.job._shutdown_outcome())
        elif isinstance(outcome, (Done, Continue, Hold)):
            self._acknowledge(delivery, outcome)
        else:
            self._report(delivery, outcome)

    def _acknowledge(self, delivery: _Delivery, outcome: Done | Continue | Hold) -> None:
        try:
            item = ack_item(delivery.job, outcome, delivery.definition.result.encode)
        except Exception as error:  # noqa: BLE001 - another attempt would fail in the same way
            self._report(delivery, Final(error))
            return
        if delivery.job._message.HasField("flow"):
            item.limits.extend(encode_reports(delivery.job._limit_reports()))
        if self._connection.coding:
            delivery.finished = True
            keep(self._reports, self._changed, self._encode_ack(delivery, item))
        else:
            self._send_ack(delivery, item)

    async def _encode_ack(self, delivery: _Delivery, item: pb.AckBatchItem) -> None:
        """Another attempt would repeat the handler's work, so a failure is retried while the lease lasts."""
        for failures in count():
            try:
                await self._connection.encode(item)
                break
            except CorvoError as error:
                if may_encode_later(error):
                    wait = self._connection.backoff.wait(failures)
                    self._options.tell(WorkerEvent("connection_lost", error=error, retry_in=wait, detail="codec"))
                    await asyncio.sleep(wait)
                if not may_encode_later(error) or await self._is_taken_away(delivery.job):
                    await self._tell(delivery, Failed(error))
                    return
        self._send_ack(delivery, item)

    async def _is_taken_away(self, job: Job[Any, Any]) -> bool:
        with suppress(CorvoError):
            leases = await self._client.heartbeat({job.id: Heartbeat(fence=job.fence, lease=job.lease)})
            return not leases[job.id].ok and leases[job.id].stop != "time_limit"
        return False

    def _send_ack(self, delivery: _Delivery, item: pb.AckBatchItem) -> None:
        message = delivery.job._message
        has_limits = message.HasField("flow") and bool(message.flow.limits)
        delivery.finished = True
        self._acknowledging[item.job_id, item.fence] = delivery
        if delivery.definition.process:
            # A job with `start_now` may be close to its time limit.
            may_linger = not message.start_now and self._waiting_for_pool() > self._handling.pool.size_min
            self._pool_frames.acknowledge(item, has_limits, may_linger=may_linger)
        else:
            self.frames.acknowledge(item, has_limits)

    def settled(self, ack: pb.AckBatchItem, outcome: pb.AckOutcome, error: CorvoError | None) -> None:
        """Takes the server's response to an acknowledgement."""
        delivery = self._acknowledging.pop((ack.job_id, ack.fence))
        if outcome in _INVALID:
            is_final = error and (error.code == "invalid_argument" or error.reason == "TOO_LARGE")
            if error and is_final and ack.result_json not in ("", "null"):
                fill(ack, result_json="", result_error=unstored(ack.job_id, error).reason)
                self._send_ack(delivery, ack)
            else:
                kind = Final if is_final else Failed
                self._report(delivery, kind(f"the result was rejected: {error or 'it would exceed a budget'}"))
            return
        if outcome in _ACKED:
            self._options.tell(WorkerEvent("acked", job=delivery.job))
        else:
            word = pb.AckOutcome.Name(outcome).removeprefix("ACK_OUTCOME_")
            self._options.tell(WorkerEvent("ack_refused", job=delivery.job, detail=word))
        self._release(delivery)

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

    # The request to stop.

    def _ask_to_stop(self, delivery: _Delivery, reason: str, is_lost: bool = False) -> None:
        """Asks a handler to stop. Unless the lease is lost, the worker renews it, and reports what the handler does.

        A finished job is left alone, because the response to its report reveals what has happened.
        """
        lease = delivery.lease_state
        if delivery.finished or not lease.is_ours or (is_lost and lease.is_leaving):
            return
        is_first = not lease.cancelled
        lease.cancelled, lease.is_lost = lease.cancelled or reason, is_lost
        if is_lost or (is_first and reason != "SHUTDOWN"):
            self._options.tell(WorkerEvent("lease_lost" if is_lost else "asked_to_stop", delivery.job, lease.error()))
        if is_first:
            if delivery.member:
                delivery.member.cancel(reason)
            delivery.job._context.cancel(reason)
        if reason != "SHUTDOWN" and not delivery.grace:  # A shutdown has its own deadline.
            self._start_grace(delivery, self._options.stuck_grace)
        if delivery in self._ready:
            self._ready.remove(delivery)
            if not is_lost:
                self._report(delivery, Unstarted())
        if is_lost:
            delivery.finished = True
            self._release(delivery)
        self.proceed()

    def _start_grace(self, delivery: _Delivery, seconds: float) -> None:
        """Gives a handler so many seconds to end, unless it already has less."""
        if delivery.grace and delivery.grace.when() > self._loop.time() + seconds:
            delivery.grace.cancel()
            delivery.grace = None
        if delivery.task and not delivery.grace:
            delivery.grace = self._loop.call_later(seconds, self._give_up, delivery)

    def _give_up(self, delivery: _Delivery) -> None:
        """Frees the slot of a handler that is still running after its grace period, and reports without it."""
        if delivery.task is None or delivery.stuck:
            return
        delivery.stuck = True
        self.running -= 1
        self.stuck += 1
        detail = f"its handler is still running {self._options.stuck_grace:g} s after it was cancelled"
        self._options.tell(WorkerEvent("stuck", job=delivery.job, detail=detail))
        context = delivery.job._context
        self._end(delivery, context.verdict or outcome_for(delivery.lease_state.error(), context))
        self.proceed()

    # Shutdown.

    def fail(self, error: BaseException) -> None:
        """Stops the worker, whose `run` then raises the error."""
        self.error = self.error or error
        self._stop()

    def wind_down(self) -> None:
        """Starts no more jobs or steps, and stops the worker when the running ones have finished."""
        self._finishing = True
        for delivery in self._held.values():
            delivery.lease_state.is_stopping = True
        while self._ready:
            self._report(self._ready.pop(), Unstarted())
        self._pool.wind_down()
        for frames in self._frame_loops:
            frames.stop_waiting()
        self.proceed()

    async def finish(self) -> None:
        """Gives back the jobs that have not started, and lets the others finish.

        After `shutdown_timeout`, their handlers are cancelled, and what still runs is given back if it may restart.
        """
        deadline = time.monotonic() + self._options.shutdown_timeout
        self.wind_down()
        # Otherwise it could fetch what is given back.
        await until(self._changed, lambda: not any(one.is_fetching for one in self._frame_loops), _LAST_REPORTS_S)
        await until(self._changed, lambda: not self._held, deadline - time.monotonic())
        left = [one for one in self._held.values() if not one.finished]
        for delivery in left:
            self._options.tell(WorkerEvent("given_up", job=delivery.job))
            self._ask_to_stop(delivery, "SHUTDOWN")
        if left:
            await until(self._changed, lambda: self.running == 0, _LAST_CHECKPOINT_S)
        for delivery in left:
            if not delivery.finished and self._held.get(delivery.job.id) is delivery:
                if delivery.member:  # Another worker can start the job as soon as it is released.
                    delivery.member.retire()
                self._report(delivery, delivery.job._shutdown_outcome())
        await until(self._changed, lambda: not self._reports and not (left and self._held), _LAST_REPORTS_S)
        await until(self._changed, lambda: not self._held, _LAST_ACKS_S)

    def end(self) -> None:
        """Cancels the requests that are still being retried."""
        for task in self._reports:
            task.cancel()
        for frames in self._frame_loops:
            frames.end()
        self._steps.close()

    async def close(self) -> None:
        """Lets threads and processes of handlers end."""
        self.threads.close()
        await self._pool.close()


def _lacks_flow(delivery: _Delivery) -> bool:
    """Reports whether a job lacks a limit or the sequence that its definition gives to such a payload."""
    definition, job = delivery.definition, delivery.job
    given = job._message.flow
    try:
        flow = flow_of(definition, job.payload[0] if definition.collect else job.payload, None)
    except Exception:  # noqa: BLE001 - the function cannot read this payload, so it has not made this job
        return not given.ByteSize()
    lacks_limit = not {use.name for use in given.limits}.issuperset(flow.limits)
    return lacks_limit or bool(flow.sequence and not given.HasField("sequence"))
