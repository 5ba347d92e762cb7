"""A process of the pool. It enters the lifespan, and then runs one job after another on its main thread."""

import asyncio
import atexit
import contextvars
import copy
import faulthandler
import io
import os
import pickle
import signal
import sys
import threading
import traceback
from collections.abc import AsyncGenerator, Iterator
from contextlib import AbstractAsyncContextManager, ExitStack, closing, contextmanager, nullcontext, suppress
from functools import cache, partial
from typing import Any

from google.protobuf.message import Message

from corvo.v1.worker_pb2 import FetchBatchJob

from .._core.errors import CorvoError, Interrupted, JobCancelledError
from .._core.payload import MISSING, optional_json, parsed
from .._core.threads import run, running_loop
from .._jobs.failures import described
from .._jobs.job import JobDefinition
from .._jobs.lease import LeaseState
from .._jobs.outcome import Continue, Done, Failed, Final, Hold, Outcome
from .._jobs.results import Unstored, stored_result
from .._transport.connection import Connection, Features
from .._transport.http1 import Metadata
from .._transport.wire import Wire
from .._worker.attempt import attempt, call_handler
from .._worker.delivery import Job
from .._worker.exits import contain_exits
from .._worker.signals import accept_signals, handling
from .._worker.supervisor import resident_bytes
from .._worker.worker_options import log
from ..steps.context import StepContext
from ..steps.host import RecordCache, StepHost
from .groups import kill_own_group, lead_group
from .interrupts import Interrupts
from .logs import copy_loggers
from .messages import STOPPING, Assignment, Cursor, Finished, Pipes, Ready, Request, Sender, Setup, SetupError


def main(pipes: Pipes) -> None:
    """Runs until the worker tells the process to exit."""
    lead_group(pipes)
    send = Sender(pipes.data)
    with exiting(send):
        faulthandler.enable(2)
        if isinstance(sys.stdout, io.TextIOWrapper):  # A process that is killed loses what it has buffered.
            sys.stdout.reconfigure(line_buffering=True)
        _Child(pipes, send, pipes.data.recv()).serve()


@contextmanager
def exiting(send: Sender) -> Iterator[None]:
    """Reports an exception to the worker, and exits without waiting for the threads that handlers have left behind."""
    try:
        yield
    except BaseException:  # noqa: BLE001 - an import can also call `sys.exit`
        send(SetupError(traceback.format_exc().rstrip()))
    finally:
        atexit._run_exitfuncs()
        flush_streams()
        os._exit(0)


def flush_streams() -> None:
    """Writes what has been printed."""
    for stream in (sys.stdout, sys.stderr):
        with suppress(AttributeError, OSError, ValueError):
            stream.flush()


def import_application(setup: Setup) -> Any:
    """Imports the modules of all hooks and handlers, and returns the hooks."""
    hooks = pickle.loads(setup.hooks)
    for loader in setup.loaders:
        _definition(loader)
    return hooks


@cache
def _definition(loader: bytes) -> JobDefinition[Any, Any]:
    definition: JobDefinition[Any, Any] = pickle.loads(loader)()
    return definition


class _Child:
    def __init__(self, pipes: Pipes, send: Sender, setup: Setup) -> None:
        self._pipes, self._send, self._setup = pipes, send, setup
        self._lease = LeaseState()
        self._cache, self._features = RecordCache(), Features()
        self._runner = asyncio.Runner()
        self._interrupts = Interrupts()
        self._context: StepContext | None = None
        self._raised: Exception | None = None

    def serve(self) -> None:
        threading.Thread(target=self._read_notices, name="corvo-notices", daemon=True).start()
        # The worker decides when a job stops, even if a service manager sends a signal to all processes.
        with handling(dict.fromkeys((signal.SIGTERM, signal.SIGINT), self._note_signal), {}), ExitStack() as stack:
            accept_signals()
            self._around, self._on_error, lifespan = import_application(self._setup)
            copy_loggers(self._setup.loggers, self._send)
            manager: Any = lifespan() if lifespan else nullcontext()
            self._state = stack.enter_context(manager if hasattr(manager, "__enter__") else self._on_loop(manager))
            self._send(Ready())
            while assignment := self._pipes.data.recv():
                self._run(assignment)
            try:
                stack.close()
            except Exception:  # noqa: BLE001 - the process exits anyway
                log.exception("The lifespan of process %d raised an exception at its end.", os.getpid())

    @contextmanager
    def _on_loop(self, manager: AbstractAsyncContextManager[Any]) -> Iterator[Any]:
        """Enters and leaves a lifespan in the same task, on the event loop that `async def` handlers use."""
        loop = self._runner.get_loop()
        state, end = loop.create_future(), asyncio.Event()

        async def hold() -> None:
            async with manager as value:
                state.set_result(value)
                await end.wait()

        task = loop.create_task(hold())
        loop.run_until_complete(asyncio.wait([state, task], return_when=asyncio.FIRST_COMPLETED))
        yield (state if state.done() else task).result()
        end.set()
        loop.run_until_complete(task)

    def _note_signal(self, *_: object) -> None:
        self._lease.was_signalled = True

    def _read_notices(self) -> None:
        with suppress(EOFError, OSError):
            while notice := self._pipes.notices.recv():
                if isinstance(notice, Cursor):
                    if on_cursor := self._lease.on_cursor:
                        on_cursor(notice.text)
                elif notice == STOPPING:
                    self._lease.is_stopping = True
                elif notice == "SHUTDOWN":  # The handler chooses the moment for its last checkpoint.
                    self._mark_cancelled(notice)
                else:
                    self._interrupts.cancel(notice, partial(self._mark_cancelled, notice))
        kill_own_group()

    def _mark_cancelled(self, reason: str) -> None:
        self._lease.cancelled = reason
        if context := self._context:
            context.cancel(reason)

    def _run(self, assignment: Assignment) -> None:
        definition = copy.copy(_definition(assignment.loader))
        self._lease.acknowledged, self._lease.charges, self._lease.lease_expires_at = False, [], None
        self._lease.was_signalled = self._lease.can_resume = False
        self._lease.stop_reason, self._lease.pauses = "", {}
        wire = _Forwarding(self._pipes, self._send, self._interrupts)
        work, variables = self._attempt(definition, assignment, wire), contextvars.copy_context()
        if definition.is_async:
            outcome = self._runner.run(work, context=variables)
        else:  # Under a running event loop, a `def` handler could use neither `asyncio.run` nor Django's ORM.
            assert definition.handler
            definition.handler = partial(self._interrupts.call, definition.handler)
            outcome = variables.run(run, work)
        self._finish(definition, wire, outcome)
        self._context = self._raised = None

    async def _attempt(self, definition: JobDefinition[Any, Any], assignment: Assignment, wire: _Forwarding) -> Outcome:
        def give_up() -> None:
            if context.verdict and not context.is_closed:
                context.close()
                self._finish(definition, wire, context.verdict, is_stuck=True)

        if loop := running_loop():
            contain_exits(loop)
        connection = Connection(wire, tries=1, features=self._features)
        host = StepHost(connection, loop, self._cache, stuck_grace=self._setup.stuck_grace)
        self._context = context = StepContext(host, FetchBatchJob.FromString(assignment.job), self._lease)
        context.give_up = lambda grace: host.loop.call_later(grace, give_up)
        context.worker_span = assignment.traceparent
        job: Job[Any, Any] = Job(context, self._lease, definition.payload.decode, host.connection, self._state)
        with closing(host):
            try:
                return await attempt(definition, job, self._execute, (), self._on_error)
            except KeyboardInterrupt as error:
                return Failed(error)

    async def _execute(self, definition: JobDefinition[Any, Any], job: Job[Any, Any]) -> Any:
        try:
            job.raise_if_cancelled()  # A notice can overtake its job.
            return await call_handler(definition, job, self._around)
        except (Interrupted, asyncio.CancelledError) as interrupted:
            if not self._lease.cancelled:
                raise
            self._raised = JobCancelledError(self._lease.cancelled)  # Middleware sees the same as for a thread.
            raise self._raised from interrupted
        except Exception as error:
            self._raised = error
            raise

    def _finish(
        self, definition: JobDefinition[Any, Any], wire: _Forwarding, outcome: Outcome, *, is_stuck: bool = False
    ) -> None:
        wire.end()
        assert self._context
        finished = _sendable(self._context.job.job_id, definition, outcome, self._raised)
        finished.is_verdict = outcome is self._context.verdict
        finished.can_resume, finished.was_signalled = self._lease.can_resume, self._lease.was_signalled
        finished.is_cut_off = isinstance(outcome, Failed) and self._context.is_cut_off
        finished.charges, finished.pauses, finished.is_stuck = self._lease.charges, self._lease.pauses, is_stuck
        finished.resident_bytes = resident_bytes() if self._setup.measures_memory else 0
        self._send(finished)


def _sendable(job_id: str, definition: JobDefinition[Any, Any], outcome: Outcome, raised: Exception | None) -> Finished:
    """Describes an outcome in a form that the worker can unpickle."""
    cause = outcome.error if isinstance(outcome, Failed) else outcome.__cause__
    error = None
    if isinstance(cause, BaseException):
        (text, backtrace), error = described(outcome), _pickled(cause)
        outcome = copy.copy(outcome)
        if isinstance(outcome, Failed):
            outcome.error = text
        vars(outcome).update(reason=text, backtrace=backtrace)
    if not _pickled(outcome):
        try:  # JSON can hold some values that pickle cannot, such as a `defaultdict` with a lambda.
            if isinstance(outcome, (Done, Continue, Hold)) and outcome.result is not MISSING:
                stored = stored_result(job_id, outcome.result, definition.result.encode)
                outcome.result = stored if isinstance(stored, Unstored) else definition.result.decode(stored)
            if checkpoint := optional_json(getattr(outcome, "checkpoint", MISSING), "checkpoint"):
                vars(outcome).update(checkpoint=parsed(checkpoint))
            pickle.loads(pickle.dumps(outcome))
        except Exception as problem:  # noqa: BLE001 - another attempt would repeat the work, and fail in the same way
            return _sendable(job_id, definition, Final(problem), None)
    return Finished(outcome, error, was_raised=raised is not None and cause is raised)


def _pickled(value: object) -> bytes:
    """Returns no bytes unless the value can also be unpickled, which many exceptions with arguments cannot."""
    try:
        pickle.loads(pickled := pickle.dumps(value))
    except Exception:  # noqa: BLE001 - pickling runs the application's code
        return b""
    return pickled


class _Forwarding:
    """The transport of one job. Its threads take turns, because responses do not identify their request."""

    def __init__(self, pipes: Pipes, send: Sender, interrupts: Interrupts) -> None:
        self._pipe, self._send, self._interrupts = pipes.data, send, interrupts
        self._turn = threading.Lock()
        self._ended = False

    def end(self) -> None:
        """Rejects the calls of threads that outlive the handler. Returns when the pipe is free."""
        self._ended = True
        with self._turn:
            pass

    async def unary[Response: Message](
        self, path: str, request: Message, response: type[Response], timeout: float, metadata: Metadata
    ) -> Response:
        self._interrupts.raise_pending()
        with self._turn:
            if self._ended:
                raise JobCancelledError("LEASE_LOST")
            self._send(Request(request, response, timeout))
            answer: Response | CorvoError = self._pipe.recv()
        if isinstance(answer, CorvoError):
            raise answer
        return answer

    def stream[Response: Message](
        self, path: str, request: Message, response: type[Response], timeout: float | None, metadata: Metadata
    ) -> AsyncGenerator[Response]:
        raise NotImplementedError("a handler with process=True cannot make streaming calls")

    async def upload[Response: Message](
        self, path: str, requests: Iterator[Message], response: type[Response], metadata: Metadata
    ) -> Response:
        raise NotImplementedError("a handler with process=True cannot make streaming calls")

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def blocking(self) -> Wire:
        return self
