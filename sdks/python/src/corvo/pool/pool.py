"""The worker's side of the pool: it keeps processes ready, gives them jobs, and stops and replaces them.

A process counts as free only after its set-up, and the worker fetches jobs only for free processes. A set-up that is
slow or fails therefore costs no job any of its time or attempts.
"""

import asyncio
import atexit
import pickle
import signal
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from contextvars import Context, copy_context
from dataclasses import dataclass
from functools import partial
from itertools import count
from typing import Any

from corvo.v1.output_pb2 import AppendOutputRequest, AppendOutputResponse, OutputChunkResult
from corvo.v1.step_pb2 import WriteStepsRequest, WriteStepsResponse
from corvo.v1.worker_pb2 import CommitResponse

from .._core.errors import CorvoError, Interrupted
from .._core.payload import MISSING
from .._core.retry import Backoff
from .._core.threads import Threads, post, run
from .._jobs.failures import ProcessTraceback, described
from .._jobs.job import JobDefinition, OnError
from .._jobs.outcome import Done, Failed, Outcome
from .._jobs.trace import active_traceparent
from .._worker.attempt import AroundJob
from .._worker.delivery import Job, SyncJob
from .._worker.process import loader_of
from .._worker.reports import Unstarted
from .._worker.worker_options import log
from ..steps.context import exception_for
from ..steps.journal import ends_lease
from .groups import reap_group
from .launcher import Launcher, Process
from .logs import describe_loggers
from .messages import STOPPING, Assignment, Cursor, Finished, Request, Setup
from .options import PoolOptions

_KILLED_S = 2.0
"""How long a stopping worker waits for killed processes, whose last request may be waiting for the server."""
_DIRECT_BYTES_MAX = 4_000
"""A job of this size fits into an empty pipe, so the event loop can send it without blocking."""


class Pool:
    """All state belongs to the event loop. It starts no process until it has a definition."""

    def __init__(
        self,
        options: PoolOptions,
        hooks: tuple[AroundJob | None, OnError | None],
        stuck_grace: float,
        on_free: Callable[[], None],
        fail: Callable[[BaseException], None],
    ) -> None:
        self._options, self._hooks, self._stuck_grace = options, (*hooks, options.lifespan), stuck_grace
        self._on_free, self._fail = on_free, fail
        self._launcher = Launcher(options.setup_timeout)
        self._threads = Threads("corvo-pool")
        self._context = copy_context()
        self._loaders: set[bytes] = set()
        self._keepers: list[asyncio.Task[None]] = []
        self._members: set[Member] = set()
        self._free: deque[Member] = deque()
        self._closed = asyncio.Event()
        self._has_worked = self._is_stopping = False

    @property
    def free(self) -> int:
        """The number of processes that could start a job now."""
        return len(self._free)

    def add(self, definition: JobDefinition[Any, Any]) -> None:
        """Makes new processes import this definition, and starts the first ones."""
        if not self._loaders:
            atexit.register(self.kill)  # `multiprocessing` would wait for the processes of a worker that never stops.
        self._loaders.add(pickle.dumps(loader_of(definition)))
        while len(self._keepers) < self._options.size_min:
            self._grow()

    def _grow(self) -> None:
        self._keepers.append(asyncio.create_task(self._keep_process(), context=self._context.copy()))

    def take(self) -> Member:
        """Reserves a free process for one attempt."""
        member = self._free.pop()
        if not self._free and len(self._keepers) < self._options.size_max:
            self._grow()
        return member

    def put_back(self, member: Member) -> None:
        """Ends a reservation."""
        if member.is_running:  # Middleware has stopped waiting for the handler.
            member.cancel("TIMEOUT")
            member.is_abandoned = True
        elif member.is_spent:
            member.retire()
        else:
            self._free.append(member)

    async def _keep_process(self) -> None:
        """Fills one place in the pool. A process ends before the next one starts, so that its memory is free."""
        failures = count()
        while not self._is_stopping:
            try:
                hooks, measures_memory = pickle.dumps(self._hooks), bool(self._options.bytes_max)
                setup = Setup(hooks, sorted(self._loaders), describe_loggers(), self._stuck_grace, measures_memory)
                process = await self._threads.run(self._launcher.start, setup)
            except Exception as error:  # noqa: BLE001 - for example, the system has no memory for another process
                if self._is_stopping:
                    return
                if not self._has_worked:
                    self._fail(error)
                    return
                log.error("The worker will try again, because %s", error)
            else:
                if await self._use(Member(process, self._options, self._threads)):
                    failures = count()
                    continue
            with suppress(TimeoutError):
                await asyncio.wait_for(self._closed.wait(), Backoff().wait(next(failures)))

    async def _use(self, member: Member) -> bool:
        """Offers a process until it has ended, and returns whether it has run a job."""

        def withdraw() -> None:
            member.is_spent = True
            if member in self._free:
                self._free.remove(member)

        self._has_worked = True
        self._members.add(member)
        if self._is_stopping:
            member.retire()
        else:
            self._free.appendleft(member)
            self._on_free()
        await member.watch(withdraw)
        self._members.remove(member)
        return member.jobs > 0

    def wind_down(self) -> None:
        """Starts no more processes, and tells the running handlers to start no more steps."""
        if not self._is_stopping:
            self._is_stopping = True
            for member in self._members:
                member.notify(STOPPING)
            while self._free:
                self._free.pop().retire()

    async def close(self) -> None:
        """Waits until the processes have left their lifespans or were killed."""
        if not self._keepers:
            return
        self.wind_down()
        self._closed.set()
        grace = self._options.kill_grace
        try:
            for member in self._members:
                member.retire()
            await asyncio.wait(self._keepers, timeout=grace)
        finally:
            self._kill_members()
        await asyncio.wait(self._keepers, timeout=_KILLED_S)
        await self._threads.run(self._launcher.close, grace)
        self._threads.close()
        atexit.unregister(self.kill)

    def _kill_members(self) -> None:
        self._launcher.cancel()
        for member in list(self._members):
            member.process.kill()

    def kill(self) -> None:
        """Kills all processes."""
        self._is_stopping = True
        self._kill_members()
        self._launcher.kill()


@dataclass(frozen=True, slots=True)
class _Run:
    job: Job[Any, Any]
    finished: asyncio.Future[Finished]


class Member:
    """A process that has been set up. A thread receives its messages, and everything else runs on the event loop.

    Attributes:
        is_spent: It gets no further job, because it has reached a limit, was interrupted or has ended.
        is_abandoned: Its attempt is over although its handler is still running.
        ended: Is set when the process and its subprocesses have ended.
    """

    def __init__(self, process: Process, options: PoolOptions, threads: Threads) -> None:
        self.process, self._options, self._threads = process, options, threads
        self.jobs = 0
        self.ended = asyncio.Event()
        self.is_spent = self.is_abandoned = self._is_retired = self._is_cancelled = False
        self._loop = asyncio.get_running_loop()
        self._run: _Run | None = None
        self._cursor = ""
        self._failure: Finished | None = None
        self._kill_timer: asyncio.TimerHandle | None = None

    @property
    def is_running(self) -> bool:
        return self._run is not None

    async def run(self, definition: JobDefinition[Any, Any], job: Job[Any, Any]) -> Any:
        """Returns or raises what the handler does."""
        job.raise_if_cancelled()
        if self._run:
            raise RuntimeError("middleware called a handler with process=True again while it was still running")
        if self._failure or self._is_retired:  # The process has ended while middleware was running.
            raise self._failure.outcome if self._failure else Unstarted()
        self.jobs, self._cursor = self.jobs + 1, ""
        job._context.has_begun = True
        job._lease_state.on_cursor = partial(post, self._loop, self._pass_cursor)
        self._run = _Run(job, future := self._loop.create_future())
        loader = pickle.dumps(loader_of(definition))
        assignment = Assignment(loader, job._message.SerializeToString(), active_traceparent())
        if len(loader) + len(assignment.job) <= _DIRECT_BYTES_MAX:
            self._send(assignment)
        else:
            self._threads.submit(lambda: self._send(assignment), lambda *_: None)
        limit = definition.soft_time_limit
        timer = self._loop.call_later(limit, self._reach_soft_limit) if limit else None
        try:
            finished = await future
            if self._is_cancelled:  # What the handler has left running could destroy a retry's work.
                self.retire()
                await self.ended.wait()
            return _unpack(finished, job)
        finally:
            job._lease_state.on_cursor = None
            if timer:
                timer.cancel()

    def _send(self, message: object) -> None:
        with suppress(OSError):  # `watch` reports that the process has ended.
            self.process.send(message)

    def _pass_cursor(self, cursor: str) -> None:
        if self._run and cursor != self._cursor:
            self._cursor = cursor
            with suppress(OSError):
                self.process.notify(Cursor(cursor))

    def _reach_soft_limit(self) -> None:
        if not self._is_cancelled:
            self.is_spent = True
            self.process.send_signal(signal.SIGUSR1)

    def notify(self, notice: str) -> None:
        self.is_spent = True
        with suppress(OSError):
            self.process.notify(notice)

    def cancel(self, reason: str) -> None:
        """Tells the handler to stop, and kills it after the grace period. A shutdown has its own deadline."""
        if self._run and not self._is_cancelled:
            self.notify(reason)
            if reason != "SHUTDOWN":
                self._is_cancelled = True
                self._kill_later()

    def retire(self) -> None:
        """Lets the process leave its lifespan and exit. It kills a handler whose job was released during a shutdown."""
        if self._run:
            if not self._is_cancelled:
                self.process.kill()
        elif not self._is_retired:
            self._is_retired = True
            self._send(None)
            self._kill_later()

    def _kill_later(self) -> None:
        def kill() -> None:
            log.warning("Process %d is killed, because it has not stopped within kill_grace.", self.process.pid)
            self.process.kill()

        if self._kill_timer:
            self._kill_timer.cancel()
        self._kill_timer = self._loop.call_later(self._options.kill_grace, kill, context=Context())

    async def watch(self, on_exit: Callable[[], None]) -> None:
        """Serves the process until it has ended, and then fails the job that it was running."""
        problem: object = None
        try:
            await self._threads.run(self._receive)
        except Exception as error:  # noqa: BLE001 - for example, a result that cannot be unpickled here
            problem = error
        on_exit()
        was_expected, self._is_retired = self._is_retired, True
        ending = await self._threads.run(self.process.close)
        ending = f"failed: {problem}" if problem else ending
        if self._kill_timer:
            self._kill_timer.cancel()
        if self._run:
            self._failure = Finished(Failed(f"the handler's process {ending}"))
            self._finish(self._failure)
        elif not was_expected:
            log.warning("Process %d of the pool %s.", self.process.pid, ending)
        self.ended.set()

    def _receive(self) -> None:
        while message := self.process.receive():
            if isinstance(message, Finished):
                reap_group(self.process.pid, killed=False)
                post(self._loop, self._finish, message)
                if message.is_stuck:
                    return
            elif isinstance(message, Request):
                assert self._run
                self._send(_forward(self._run.job.for_thread(), message))
            else:
                raise message

    def _finish(self, finished: Finished) -> None:
        assert self._run
        future, self._run = self._run.finished, None
        jobs_max, bytes_max = self._options.jobs_max, self._options.bytes_max
        self._is_retired |= finished.is_stuck
        self.is_spent |= finished.is_stuck or bool(jobs_max and self.jobs >= jobs_max)
        if bytes_max and finished.resident_bytes > bytes_max:
            log.info("Process %d is replaced, because it uses %d MiB.", self.process.pid, finished.resident_bytes >> 20)
            self.is_spent = True
        if not future.done():
            future.set_result(finished)
        if self.is_abandoned:
            self.retire()


def _forward(job: SyncJob[Any, Any], request: Request) -> Any:
    """Sends a handler's request from the worker, with the worker's credentials and retries."""
    if isinstance(request.message, AppendOutputRequest):  # Middleware writes output too, and a lease has one numbering.
        job._context.output.append(request.message.chunks[0].entries)
        with suppress(Interrupted):
            run(job._context.flush(blocking=True))
        return AppendOutputResponse(results=[OutputChunkResult()])
    lease = job._lease_state
    update = request.message.updates[0] if isinstance(request.message, WriteStepsRequest) else None
    lease.is_leaving = bool(update and ends_lease(update))
    try:
        answer = run(job.connection.call(request.message, request.response, timeout=request.timeout))
    except CorvoError as error:
        lease.is_leaving = False
        return error
    if update and isinstance(answer, WriteStepsResponse):
        lease.is_leaving = ends_lease(update, answer.results[0])
    if update or getattr(request.message, "checkpoint_json", None):
        lease.can_resume = True
    if isinstance(answer, CommitResponse) and answer.state != "active":
        lease.acknowledged = True
    return answer


def _unpack(finished: Finished, job: Job[Any, Any]) -> Any:
    """Shows middleware a result or an exception, as if the handler had run in this process."""
    outcome = finished.outcome
    job._lease_state.charges += finished.charges
    job._lease_state.pauses |= finished.pauses
    job._lease_state.can_resume |= finished.can_resume
    job._lease_state.was_signalled = finished.was_signalled
    job._context.is_cut_off = finished.is_cut_off  # An error loses its causes on the way to this process.
    job._context.process_verdict = outcome if finished.is_verdict else None
    if finished.error is not None:
        outcome.__cause__ = error = _exception(finished.error, outcome)
        if finished.was_raised or isinstance(outcome, Failed):
            job._context.process_failure = outcome
            raise error
    if type(outcome) is Done and not (outcome.usage or outcome.artifacts) and outcome.checkpoint is MISSING:
        return outcome.result
    raise exception_for(outcome) if finished.is_verdict else outcome


def _exception(pickled: bytes, outcome: Outcome) -> BaseException:
    text, backtrace = described(outcome)
    error: BaseException = RuntimeError(text)
    with suppress(Exception):
        error = pickle.loads(pickled)
    if isinstance(error, StopIteration):  # A coroutine cannot raise it.
        error = RuntimeError(text)
    with suppress(Exception):  # A frozen exception takes no note.
        error.add_note(ProcessTraceback(f"In the handler's process:\n{backtrace.rstrip()}"))
    return error
