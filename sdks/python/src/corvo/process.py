"""Runs CPU-bound handlers (`process=True`) in separate processes."""

from __future__ import annotations

import asyncio
import importlib
import multiprocessing
import pickle
import signal
import sys
import threading
from collections.abc import AsyncGenerator, Callable, Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from multiprocessing.connection import Connection as Pipe
from typing import Any, TypeVar

from google.protobuf.message import Message

from corvo.v1.output_pb2 import AppendOutputRequest, AppendOutputResponse, OutputChunkResult
from corvo.v1.worker_pb2 import FetchBatchJob, StepResponse

from .attempt import AroundJob, attempt, call_handler
from .connection import Connection
from .delivery import Job, LeaseState, SyncJob
from .errors import CorvoError, JobCancelledError
from .failures import described
from .features import Features
from .http1 import Metadata
from .job import JobDefinition, OnError
from .outcome import Failed, Outcome, Release
from .process_group import kill_group, lead_group, reap_group
from .signals import accept_signals, handling, held_back
from .steps.context import StepContext
from .steps.host import StepHost
from .steps.records import RecordCache
from .threads import run, running_loop
from .wire import Wire

Response = TypeVar("Response", bound=Message)
_JOBS_MAX = 1_000
"""A process is replaced after this many jobs, in case a library leaks memory."""
_spawn = multiprocessing.get_context("spawn")


def place_of(definition: JobDefinition[Any, Any]) -> tuple[str, str]:
    """Module and name of a definition. Raises `TypeError` if another process could not find it there."""
    module, name = definition.__module__, getattr(definition.handler, "__qualname__", "")
    if getattr(sys.modules.get(module), name, None) is not definition:
        raise TypeError(
            f"job {definition.queue!r} has process=True, so define its handler at the top level of a module"
        )
    return module, name


class Processes:
    """One process per running job. They are kept for the next ones. Each method is called in the thread of a job."""

    def __init__(self, around: AroundJob | None, on_error: OnError | None, stuck_grace: float) -> None:
        self._hooks = (around, on_error, stuck_grace)
        self._idle: list[_Process] = []
        self._busy: set[_Process] = set()

    def run(self, definition: JobDefinition[Any, Any], job: SyncJob[Any, Any], lease_state: LeaseState) -> Outcome:
        """Runs a handler. If the lease is lost, it kills the handler's process and all its child processes."""
        process = self._take()
        self._busy.add(process)
        lease_state.on_cancel = process.cancel
        try:
            outcome = process.work(definition, job, pickle.dumps(self._hooks))
        except (EOFError, OSError):
            process.kill()
            code = process.exit_code
            return Failed(f"the handler's process exited unexpectedly with exit code {code}")
        finally:
            lease_state.on_cancel = lambda _: None  # the process belongs to the next job
            self._busy.discard(process)
        if process.jobs < _JOBS_MAX and not process.killed:
            self._idle.append(process)
        else:
            process.kill()
        return outcome

    def _take(self) -> _Process:
        while self._idle:
            process = self._idle.pop()
            if process.exit_code is None:
                return process
            process.kill()  # it has died while it was idle
        return _Process()

    def close(self) -> None:
        """Kills all processes. Jobs that still run were given back."""
        for process in (*self._busy,):
            process.cancel("")
        while self._idle:
            self._idle.pop().kill()


@dataclass(frozen=True, slots=True)
class _Finished:
    """The last message that a handler's process sends for a job. If the handler `is_stuck`, it is still running."""

    outcome: Outcome
    charges: list[tuple[str, int]]
    is_stuck: bool = False


class _Process:
    def __init__(self) -> None:
        self.jobs = 0
        self.killed = False
        self._pipe, other = _spawn.Pipe()
        self._process = _spawn.Process(target=_serve, args=(other,), name="corvo-handler", daemon=True)
        with held_back():  # it imports the program before it has handlers
            self._process.start()
        other.close()

    def work(self, definition: JobDefinition[Any, Any], job: SyncJob[Any, Any], pickled_hooks: bytes) -> Outcome:
        self.jobs += 1
        if job._message.steps_cursor:  # The process replays the steps, so what middleware has logged so far is old.
            output = job._context.start().output
            output.drop_logs()
            output.release_logs()
        self._pipe.send((*place_of(definition), job._message.SerializeToString(), pickled_hooks))
        while True:
            message = self._pipe.recv()
            if isinstance(message, _Finished):
                self.killed |= message.is_stuck
                reap_group(self._process, killed=False)
                job._lease_state.charges = message.charges
                return message.outcome
            answer = _forward(job, *message)
            if isinstance(answer, StepResponse) and answer.state != "active":
                job._lease_state.acknowledged = True
            self._pipe.send((answer, job._lease_state.is_stopping))

    def cancel(self, reason: str) -> None:
        """Kills the process. During a shutdown it only signals the handler, which can then save a checkpoint."""
        if reason == "SHUTDOWN":
            self._process.terminate()
        else:
            self.killed = True
            kill_group(self._process)

    def kill(self) -> None:
        kill_group(self._process)
        self._process.join()
        reap_group(self._process, killed=True)
        self._pipe.close()

    @property
    def exit_code(self) -> int | None:
        return self._process.exitcode


def _forward(job: SyncJob[Any, Any], path: str, request: Message, kind: type[Message], timeout: float) -> Any:
    """Sends a handler's request from the worker, with the worker's credentials and retries."""
    if isinstance(request, AppendOutputRequest):  # Middleware writes output too, and a lease has only one numbering.
        job._context.start().output.append(request.chunks[0].entries)
        run(job._context.flush(blocking=True))
        return AppendOutputResponse(results=[OutputChunkResult()])
    try:
        return run(job.connection.call(request, kind, timeout=timeout))
    except CorvoError as error:
        return error


class _Forwarding:
    """The transport in a handler's process. Its threads take turns, because responses do not identify their request."""

    def __init__(self, pipe: Pipe, lease_state: LeaseState) -> None:
        self._pipe, self._lease_state = pipe, lease_state
        self._turn = threading.Lock()
        self._ended = False

    def end(self) -> None:
        """Rejects the calls of threads that outlive the handler. Returns when the pipe is free."""
        self._ended = True
        with self._turn:
            pass

    async def unary(
        self, path: str, request: Message, response: type[Response], timeout: float, metadata: Metadata
    ) -> Response:
        with self._turn:
            if self._ended:
                raise JobCancelledError("LEASE_LOST")
            self._pipe.send((path, request, response, timeout))
            answer, self._lease_state.is_stopping = self._pipe.recv()
        if isinstance(answer, CorvoError):
            raise answer
        answered: Response = answer
        return answered

    def stream(
        self, path: str, request: Message, response: type[Response], timeout: float | None, metadata: Metadata
    ) -> AsyncGenerator[Response, None]:
        raise NotImplementedError("a handler with process=True cannot make streaming calls")

    async def upload(
        self, path: str, requests: Iterator[Message], response: type[Response], metadata: Metadata
    ) -> Response:
        raise NotImplementedError("a handler with process=True cannot make streaming calls")

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def blocking(self) -> Wire:
        return self


def _serve(pipe: Pipe) -> None:
    """The main function of a handler's process, which runs one job after another."""
    lead_group(pipe)
    lease_state = LeaseState()

    def stop(*_: object) -> None:
        lease_state.cancelled = "SHUTDOWN"

    # The worker decides, also if all processes of a service get the signal.
    with handling({signal.SIGINT: signal.SIG_IGN, signal.SIGTERM: stop}, {}):
        accept_signals()
        _do_jobs(pipe, lease_state)


def _do_jobs(pipe: Pipe, lease_state: LeaseState) -> None:
    cache, features = RecordCache(), Features()
    while True:
        try:
            module, name, message, pickled_hooks = pipe.recv()
        except EOFError:
            return
        # This comes first, because Django's `around` sets up what `on_error` and the import below need.
        around, on_error, stuck_grace = pickle.loads(pickled_hooks)
        definition: JobDefinition[Any, Any] = getattr(importlib.import_module(module), name)
        wire = _Forwarding(pipe, lease_state)
        connection = Connection(wire, tries=1, features=features)
        lease_state.acknowledged, lease_state.charges = False, []
        host = partial(StepHost, connection, cache=cache, stuck_grace=stuck_grace, is_in_process=True)
        give_up = partial(_give_up, pipe, wire, lease_state)
        work = _attempt(definition, FetchBatchJob.FromString(message), host, lease_state, give_up, around, on_error)
        # Under a running event loop, a `def` handler could use neither `asyncio.run` nor Django's ORM.
        outcome = asyncio.run(work) if definition.is_async else run(work)
        wire.end()
        if lease_state.cancelled and isinstance(outcome, Failed):  # also if the signal did not come from the worker
            outcome = Release()
        lease_state.cancelled = None
        pipe.send(_Finished(_sendable(outcome), lease_state.charges))


def _give_up(pipe: Pipe, wire: _Forwarding, lease_state: LeaseState, context: StepContext) -> None:
    """Reports the outcome that the steps have decided, as the handler does not return. The worker then kills it."""
    if context.verdict and not context.is_closed:
        wire.end()
        pipe.send(_Finished(_sendable(context.verdict), lease_state.charges, is_stuck=True))


async def _attempt(
    definition: JobDefinition[Any, Any],
    message: FetchBatchJob,
    create_host: Callable[[asyncio.AbstractEventLoop | None], StepHost],
    lease_state: LeaseState,
    give_up: Callable[[StepContext], None],
    around: AroundJob | None,
    on_error: OnError | None,
) -> Outcome:
    with closing(create_host(running_loop())) as host:
        context = StepContext(host, message, lease_state)
        host.on_interrupt = lambda _, grace: host.loop.call_later(grace, give_up, context)
        job: Job[Any, Any] = Job(context, definition.payload.decode, host.connection, None)
        return await attempt(definition, job, partial(call_handler, around=around), on_error=on_error)


def _sendable(outcome: Outcome) -> Outcome:
    """Replaces the exceptions in an outcome with their text, because they may not be picklable."""
    if isinstance(outcome, Failed) or outcome.__cause__:
        error, backtrace = described(outcome)
        if isinstance(outcome, Failed):
            return Failed(error, backtrace)
        if hasattr(outcome, "reason"):
            outcome.reason = error
    try:
        pickle.dumps(outcome)
    except Exception as unsendable:  # noqa: BLE001 - of any type
        return Failed(f"the result cannot be pickled to send it from the handler's process: {unsendable}")
    return outcome


def by_queue(
    jobs: Iterable[JobDefinition[Any, Any]], around: AroundJob | None, on_error: OnError | None
) -> dict[str, JobDefinition[Any, Any]]:
    """Returns the job definitions by queue. Raises if a worker cannot run one of them."""
    found: dict[str, JobDefinition[Any, Any]] = {}
    for one in jobs:
        if one.handler is None:
            raise TypeError(f"job {one.queue!r} has no handler: define it with @corvo.job")
        if one.queue in found:
            raise ValueError(f"queue {one.queue!r} has two handlers, but a worker can have only one for each queue")
        if one.process:
            place_of(one)
            for name, hook in (("around_job", around), ("on_error", on_error)):
                try:
                    pickle.dumps(hook)
                except (pickle.PicklingError, AttributeError, TypeError) as error:
                    remedy = f"so the worker's {name} must be a function at the top level of a module"
                    raise TypeError(f"job {one.queue!r} has process=True, {remedy}") from error
        found[one.queue] = one
    if not 1 <= len(found) <= 10_000:
        raise ValueError(f"a worker needs 1 to 10,000 handlers, not {len(found)}")
    return found
