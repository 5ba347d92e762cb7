"""What a worker and the processes of its pool send to each other, and the pipes between them."""

import threading
from dataclasses import dataclass, field
from multiprocessing.connection import Connection as Pipe
from typing import Any, NamedTuple

from google.protobuf.message import Message

from .._jobs.outcome import Outcome

STOPPING = "STOPPING"
"""Tells a process that its worker has begun to shut down. Every other text is the reason for a cancellation."""


class Cursor(NamedTuple):
    """The cursor of the job's steps from a heartbeat. For another job, it only costs a needless update."""

    text: str


class Pipes(NamedTuple):
    """One side's ends of the pipes to a process.

    Attributes:
        data: Carries the messages below. The worker sends None when the process should exit.
        notices: Carries the few words that must arrive while the handler runs. A process that gets one other than
            `Cursor` gets no further job, so a late notice cannot hit the wrong one.
        lifeline: Carries nothing. The process is killed when the worker's end closes.
    """

    data: Pipe
    notices: Pipe
    lifeline: Pipe

    def close(self) -> None:
        for pipe in self:
            pipe.close()


class Sender:
    """Lets several threads send on one pipe."""

    def __init__(self, pipe: Pipe) -> None:
        self._pipe, self._lock = pipe, threading.Lock()

    def __call__(self, message: object) -> None:
        with self._lock:
            self._pipe.send(message)

    def close(self) -> None:
        with self._lock:
            self._pipe.close()


class LoggerSetup(NamedTuple):
    """How the worker has configured a logger. `output_level` is the level of its `LogHandler`, if it has one."""

    level: int
    propagate: bool
    has_handlers: bool
    output_level: int | None


class Setup(NamedTuple):
    """What a new process needs. The application's objects stay pickled, because unpickling them imports modules.

    Attributes:
        hooks: `around_job`, `on_error` and the lifespan. Django's `around_job` sets up Django, so it comes first.
        loaders: The functions that import and return the job definitions.
    """

    hooks: bytes
    loaders: list[bytes]
    loggers: dict[str, LoggerSetup]
    stuck_grace: float
    measures_memory: bool


class Ready(NamedTuple):
    """The set-up has succeeded. A template process also says what prevents it from forking, if anything."""

    obstacle: str = ""


class SetupError(RuntimeError):
    """A process of the pool could not be set up."""


class Assignment(NamedTuple):
    """A job as the server has sent it, with the loader of its definition and the worker's active span."""

    loader: bytes
    job: bytes
    traceparent: str


class Request(NamedTuple):
    """A handler's request to the server. The worker replies with the response or a `CorvoError`."""

    message: Message
    response: type[Message]
    timeout: float


class Logged(NamedTuple):
    """The fields of a log record, for the worker's handlers of this logger."""

    logger: str
    fields: dict[str, Any]


@dataclass(slots=True)
class Finished:
    """The last message about a job.

    Attributes:
        outcome: The outcome, with a text in place of its exception.
        error: That exception, pickled, or empty if it cannot be pickled. It is None if there was no exception.
        was_raised: Whether middleware should see the exception, as it would for a handler in a thread.
        is_verdict: The steps have decided the outcome.
        is_stuck: The handler is still running after that.
    """

    outcome: Outcome
    error: bytes | None = None
    was_raised: bool = False
    is_stuck: bool = False
    is_verdict: bool = False
    can_resume: bool = False
    was_signalled: bool = False
    is_cut_off: bool = False
    charges: list[tuple[str, int]] = field(default_factory=list)
    pauses: dict[str, float] = field(default_factory=dict)
    resident_bytes: int = 0
