"""The client's calls that send a signal to a job and read its steps and output, with the types that they return."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import aclosing
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Literal

from corvo.v1 import job_pb2, output_pb2, step_pb2

from .._core.calls import Calls
from .._core.conversions import enum_word
from .._core.errors import CorvoError, is_temporary
from .._core.job_ref import JobRef, job_ref_text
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
class StepInfo:
    """The stored record of one step. Fields that do not apply are None, false or empty.

    Attributes:
        kind: Whether the step runs a function, waits, calls a child job or asks a question, or starts a rollback.
        state: A wait that timed out and a question that was rejected are `completed`.
        result: The function's return value, the signal's value or the child's result.
        error, error_reason: Why the step failed. See `StepFailed`.
        attempt: The number of the attempt that recorded the step.
        signals, steps, question, deadline: What the step waits for.
        trigger, trigger_name: What completed the wait, and the name of that signal or step.
        hold_id: The ID that you pass to `approve` or `reject` to answer the question.
        approved, actor, note: The answer to the question.
        child_job_id, detached: The child job, and whether it keeps running when its parent finishes.
        usage, reserved_usd: What has been charged for the step, and what is currently reserved for it.
        cost_estimated: True if a whole reservation was charged, because a worker did not report the real cost.
        failures, max_attempts: How many attempts of the function have failed, and its own limit if it has one.
        handled: True if the handler has received the step's failure and has gone on to another step.
        inserted: True if the step started during a replay, which usually means that newer code has added it.
        skipped_signals: How many signals the wait has skipped because they did not fit its type.
        uncancellable: True if only a forced cancellation of the job stops this function or child.
        child_undo_unfinished: True if the call has failed, and its child has not completed a step that may undo
            earlier work.
        undo_key: The step's idempotency key, if the step has an undo.
        fingerprint: Identifies the queue and payload of a child job.
    """

    name: str
    kind: Literal["run", "wait", "call", "question", "rollback"]
    state: Literal["open", "completed", "failed", "cancelled"]
    result: Any
    error: str | None
    error_reason: str | None
    started_at: datetime | None
    finished_at: datetime | None
    attempt: int
    signals: list[str]
    steps: list[str]
    question: str | None
    deadline: datetime | None
    trigger: Literal["signal", "step", "answer", "timeout"] | None
    trigger_name: str | None
    hold_id: str | None
    approved: bool
    actor: str | None
    note: str | None
    child_job_id: str | None
    detached: bool
    usage: Usage | None
    reserved_usd: float
    cost_estimated: bool
    failures: int
    max_attempts: int | None
    handled: bool
    inserted: bool
    skipped_signals: int
    uncancellable: bool
    child_undo_unfinished: bool
    undo_key: str | None
    fingerprint: str | None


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

    async def signal(self, job: JobRef, name: str, value: Any = True, *, request_id: str | None = None) -> Signalled:
        """Sends a signal to an unfinished job. If the job is not waiting for it yet, Corvo keeps it until it does.

        Args:
            job: The job's ID, `IdempotencyKey(key)` or `UniqueJob(queue, unique_key)`.
            value: What `job.wait_for` returns, at most 256 KiB as JSON.
            request_id: An ID of up to 128 bytes that makes it safe to retry this call within an hour.

        Raises:
            NotFoundError: There is no such job.
            WrongStateError: The job has finished.
            QuotaExceededError: The job has too many unread signals.
        """
        request = step_pb2.SignalJobRequest(job_id=job_ref_text(job), name=name, value_json=json_text(value, "value"))
        response = await self._change(request, step_pb2.SignalJobResponse, request_id)
        return Signalled(response.job_id, response.step or None)

    async def _id_of(self, job: JobRef) -> str:
        """Resolves a key once for a call that takes several requests, because the key could pass to another job."""
        text = job_ref_text(job)
        if isinstance(job, str):
            return text
        return (await self._connection.call(job_pb2.GetJobRequest(job_id=text), job_pb2.GetJobResponse)).job.id

    async def steps(self, job_id: JobRef) -> JobSteps:
        """Returns a job's steps and unread signals, even after it has finished. Raises `NotFoundError`."""
        job_id = await self._id_of(job_id)
        records = Records()
        while (page := await records.read_page(self._connection, job_id)).has_more:
            pass
        ordered = sorted(map(records.get, records.by_name), key=lambda record: record.created_version)
        unread = [UnreadSignal(one.name, parsed(one.value_json), _time(one, "sent_at")) for one in page.unread_signals]
        return JobSteps([decode_step(record) for record in ordered], unread)

    async def output(self, job_id: JobRef, *, after: int = 0, follow: bool = True) -> AsyncIterator[OutputEntry]:
        """Streams a job's output until the job has finished. After a lost connection, it resumes where it left off.

        Args:
            after: The last `seq` that you have seen. By default, the stream starts at the beginning.
            follow: False returns only the entries that are already stored, and gives up during a long outage.

        Raises:
            NotFoundError: The job does not exist.
        """
        job_id = await self._id_of(job_id)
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
        kind=enum_word(step_pb2.StepKind, "STEP_KIND_", record.kind),
        state=enum_word(step_pb2.StepState, "STEP_STATE_", record.state),
        result=parsed(record.result_json),
        error=record.error or None,
        error_reason=record.error_reason or None,
        started_at=_time(record, "started_at"),
        finished_at=_time(record, "finished_at"),
        attempt=record.attempt,
        signals=list(record.signals),
        steps=list(record.steps),
        question=record.question or None,
        deadline=_time(record, "deadline"),
        trigger=enum_word(step_pb2.WaitTrigger, "WAIT_TRIGGER_", record.trigger) if record.trigger else None,
        trigger_name=record.trigger_name or None,
        hold_id=record.hold_id or None,
        approved=record.approved,
        actor=record.actor or None,
        note=record.note or None,
        child_job_id=record.child_job_id or None,
        detached=record.detached,
        usage=decode_usage(record.usage) if record.HasField("usage") else None,
        reserved_usd=record.reserved_usd,
        cost_estimated=record.cost_estimated,
        failures=record.failures,
        max_attempts=record.max_attempts or None,
        handled=bool(record.handled_version),
        inserted=record.inserted,
        skipped_signals=record.skipped_signals,
        uncancellable=record.uncancellable,
        child_undo_unfinished=record.child_undo_unfinished,
        undo_key=record.undo_key or None,
        fingerprint=record.fingerprint or None,
    )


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
