"""The client's calls that send a signal to a job and read its steps and output, with the types that they return."""

from collections.abc import AsyncIterator
from contextlib import aclosing
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Literal

from corvo.v1 import output_pb2, step_pb2, worker_pb2

from .._core.calls import Calls
from .._core.conversions import enum_word
from .._core.errors import CorvoError, is_temporary
from .._core.payload import json_text, parsed
from .._jobs.outcome import Usage
from .._jobs.requests import decode_usage
from .._transport.connection import Connection
from .step_records import Records


@dataclass(frozen=True, slots=True)
class Signalled:
    """The result of `signal`. `step` is the step that received the signal, or None if it was kept for a later step."""

    job_id: str
    step: str | None


@dataclass(frozen=True, slots=True)
class StepUndo:
    """A job that reverses a step if its workflow rolls back.

    Attributes:
        step: The full name of the step that it reverses, in the job that ran that step.
        queue: The undo job's queue.
        state: How far the undo has come. It is `recorded` until its job is enqueued.
        job_id: The undo job's ID, or None if it has not been enqueued.
        undecided: True if the job is parked because its handler has neither undone nor kept the failed step.
        kept: True if the handler or a person has kept the failed step.
    """

    step: str
    queue: str
    state: Literal["recorded", "started", "completed", "failed", "skipped"]
    job_id: str | None
    undecided: bool
    kept: bool


@dataclass(frozen=True, slots=True)
class StepInfo:
    """The stored record of one step. Fields that do not apply are None, false or empty.

    Attributes:
        name, branch: The step's full name, such as `prepare/money/charge`, and its branch, such as `prepare/money/`.
        kind: What the step does. `run` is a function.
        state: A step is `cancelled` if it was still open when its job began to end.
        result: The function's return value, the signal's value or the child's result.
        error, reason: Why the step failed. See `StepFailed`.
        key: The idempotency key of a function.
        signals, children, question, deadline: What the step waits for.
        signal, child: The name of the signal or of the `start` step that ended a wait.
        hold_id: The ID that you pass to `approve` or `reject` to answer the question.
        actor, note: Who answered the question, and their note.
        child_job_id, detached: The child job, and whether it no longer depends on its parent.
        skip_reason: Why the handler has skipped the signal that this wait received.
        usage, reserved_usd: What has been charged for the step, and what is currently reserved for it.
        cost_estimated: True if a whole reservation was charged, because a worker did not report the real cost.
        failures, max_attempts: How many attempts of the function have failed, and its own limit if it has one.
        irreversible: True if the step is a point of no return.
        undos: The step's own undo, or those that its completed child has handed over.
    """

    name: str
    branch: str
    kind: Literal["run", "wait", "call", "question", "sleep", "start", "group", "patch"]
    state: Literal["open", "completed", "failed", "cancelled"]
    result: Any
    error: str | None
    reason: Literal["discarded", "rejected", "timed_out", "cancelled", "exhausted"] | None
    key: str | None
    started_at: datetime | None
    finished_at: datetime | None
    signals: list[str]
    children: list[str]
    question: str | None
    deadline: datetime | None
    signal: str | None
    child: str | None
    hold_id: str | None
    actor: str | None
    note: str | None
    child_job_id: str | None
    detached: bool
    skip_reason: str | None
    usage: Usage | None
    reserved_usd: float
    cost_estimated: bool
    failures: int
    max_attempts: int | None
    irreversible: bool
    undos: list[StepUndo]


@dataclass(frozen=True, slots=True)
class UnreadSignal:
    """A signal that no step has received yet."""

    name: str
    value: Any
    sent_at: datetime | None


@dataclass(frozen=True, slots=True)
class JobSteps:
    """A job's steps in the order of their creation, and its unread signals, oldest first."""

    steps: list[StepInfo]
    unread_signals: list[UnreadSignal]


@dataclass(frozen=True, slots=True)
class OutputEntry:
    """One entry of a job's output.

    Attributes:
        seq: The entry's position, starting at 1. A `gap` means that the entries up to here are no longer stored.
        at, attempt, step: When the entry was stored, and which attempt and step wrote it.
        text: The log message, the streamed text or the question.
        data: The value, the progress, or the fields of a log line.
        level: The level of a log line: `debug`, `info`, `warn` or `error`.
        reset: True if you should discard the text and data that the same step wrote before, because it has restarted.
        state: The job's final state or `deleted`, for the kind `end`.
        hold_id: The ID that you pass to `approve` or `reject` to answer, for the kind `question`.
    """

    seq: int
    kind: Literal["log", "text", "data", "progress", "question", "end", "gap"]
    at: datetime | None
    attempt: int
    step: str | None
    text: str
    data: Any
    level: str | None
    reset: bool
    state: str | None
    hold_id: str | None


class StepCalls(Calls):
    """Sends signals to jobs, and reads their steps and output."""

    _connection: Connection

    async def signal(self, job_id: str, name: str, value: Any = True, *, request_id: str | None = None) -> Signalled:
        """Sends a signal to an unfinished job. If the job is not waiting for it yet, Corvo keeps it until it does.

        Args:
            value: What `job.wait_for` returns, at most 4 MB of JSON by default.
            request_id: An ID of up to 128 bytes that makes it safe to retry this call within an hour.

        Raises:
            NotFoundError: There is no such job.
            WrongStateError: The job has finished or is rolling back.
            QuotaExceededError: The job has too many unread signals.
        """
        request = step_pb2.SignalJobRequest(job_id=job_id, name=name, value_json=json_text(value, "value"))
        response = await self._change(request, step_pb2.SignalJobResponse, request_id)
        return Signalled(response.job_id, response.step or None)

    async def steps(self, job_id: str) -> JobSteps:
        """Returns a job's steps and unread signals, even after it has finished. Raises `NotFoundError`."""
        records = Records()
        while (page := await records.read_page(self._connection, job_id)).has_more:
            pass
        unread = [UnreadSignal(one.name, parsed(one.value_json), _time(one, "sent_at")) for one in page.unread_signals]
        return JobSteps([decode_step(record) for record in records.all()], unread)

    async def output(self, job_id: str, *, after: int = 0, follow: bool = True) -> AsyncIterator[OutputEntry]:
        """Streams a job's output until the job has finished. After a lost connection, it resumes where it left off.

        Args:
            after: The last `seq` that you have seen. By default, the stream starts at the beginning.
            follow: False returns only the entries that are already stored, and gives up during a long outage.

        Raises:
            NotFoundError: The job does not exist.
        """
        connection, failures = self._connection, 0
        while True:
            request = output_pb2.ReadOutputRequest(job_id=job_id, after=after, follow=follow)
            try:
                async with aclosing(connection.stream(request, output_pb2.ReadOutputResponse)) as stream:
                    async for response in stream:
                        failures = 0
                        for entry in response.entries:
                            after = entry.seq
                            yield decode_entry(entry)
                return
            except CorvoError as error:
                failures += 1
                if not is_temporary(error) or (not follow and failures >= connection.tries):
                    raise
                await connection.wire.sleep(connection.backoff.wait(failures - 1, error.retry_after))


def decode_step(record: step_pb2.StepRecord) -> StepInfo:
    """Converts a step's record from its message."""
    return StepInfo(
        name=record.name,
        branch=record.branch,
        kind=enum_word(step_pb2.StepKind, "STEP_KIND_", record.kind),
        state=enum_word(step_pb2.StepState, "STEP_STATE_", record.state),
        result=parsed(record.result_json),
        error=record.error or None,
        reason=enum_word(worker_pb2.FailureReason, "FAILURE_REASON_", record.reason) if record.reason else None,
        key=record.key or None,
        started_at=_time(record, "started_at"),
        finished_at=_time(record, "finished_at"),
        signals=list(record.signals),
        children=list(record.children),
        question=record.question or None,
        deadline=_time(record, "deadline"),
        signal=record.signal or None,
        child=record.child or None,
        hold_id=record.hold_id or None,
        actor=record.actor or None,
        note=record.note or None,
        child_job_id=record.child_job_id or None,
        detached=record.detached,
        skip_reason=record.skip_reason or None,
        usage=decode_usage(record.usage) if record.HasField("usage") else None,
        reserved_usd=record.reserved_usd,
        cost_estimated=record.cost_estimated,
        failures=record.failures,
        max_attempts=record.max_attempts or None,
        irreversible=record.irreversible,
        undos=[_decode_undo(one) for one in record.undos],
    )


def _decode_undo(undo: step_pb2.StepUndo) -> StepUndo:
    state = enum_word(step_pb2.UndoState, "UNDO_STATE_", undo.state)
    return StepUndo(undo.step, undo.queue, state, undo.job_id or None, undo.undecided, undo.kept)


def decode_entry(entry: output_pb2.OutputEntry) -> OutputEntry:
    """Converts an output entry from its message."""
    return OutputEntry(
        seq=entry.seq,
        kind=enum_word(output_pb2.OutputKind, "OUTPUT_KIND_", entry.kind),
        at=_time(entry, "at"),
        attempt=entry.attempt,
        step=entry.step or None,
        text=entry.text,
        data=parsed(entry.data_json),
        level=entry.level or None,
        reset=entry.reset,
        state=entry.state or None,
        hold_id=entry.hold_id or None,
    )


def _time(message: Any, field: str) -> datetime | None:
    return getattr(message, field).ToDatetime(UTC) if message.HasField(field) else None
