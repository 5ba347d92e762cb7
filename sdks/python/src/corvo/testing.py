"""Helpers for testing code that uses Corvo.

`recorder` records the jobs that your code enqueues, and `work` runs one job through a handler. Neither needs a server.
The pytest fixture `corvo_server` starts a real server with a clock that the test controls. Use it to test steps.
"""

import asyncio
from collections.abc import AsyncGenerator, Callable, Coroutine, Generator, Iterator, Sequence
from contextlib import closing
from dataclasses import asdict, dataclass, field, replace
from datetime import datetime
from functools import partial
from typing import Any, Self

from google.protobuf.json_format import MessageToDict
from google.protobuf.message import Message

from corvo.v1 import batch_pb2, output_pb2, step_pb2, worker_pb2 as pb

from ._client.client import Client
from ._client.dev_server import DevServer
from ._client.step_calls import OutputEntry, decode_entry
from ._client.sync_client import SyncClient
from ._core.conversions import moment
from ._core.errors import error_of
from ._core.payload import MISSING, optional_json, parsed
from ._core.threads import run
from ._gen.flow_types import Flow, decode_flow
from ._gen.types_gen import Artifact, JobBatch, Undoing
from ._jobs.job import DEFAULT_BACKOFF, JobDefinition, OnError, enqueue_request, flow_of, tags_of
from ._jobs.job_options_gen import fetched_from
from ._jobs.lease import LeaseState
from ._jobs.outcome import Continue, Done, Failed, Final, Hold, Outcome, RateLimited, Retry, Snooze, Usage
from ._jobs.requests import decode_usage
from ._jobs.results import Unstored, stored_result
from ._transport.connection import Connection
from ._transport.http1 import Metadata
from ._transport.wire import Wire
from ._worker.attempt import AroundJob, Middleware, attempt, call_handler
from ._worker.delivery import Job
from .steps.context import StepContext
from .steps.host import StepHost

__all__ = ["Added", "DevServer", "Recorder", "Worked", "recorder", "work"]


@dataclass(frozen=True, slots=True)
class Added:
    """A job that the code under test has enqueued.

    Attributes:
        queue: The name of the job's queue.
        payload: The payload after a round trip through JSON.
        options: The other fields of the request, under the API's names, such as `{"delay_ms": 60000}`. The
            value of `flow` is a `corvo.Flow`.
    """

    queue: str
    payload: Any
    options: dict[str, Any]


@dataclass(slots=True)
class _Record:
    added: list[Added] = field(default_factory=list)
    checkpoints: list[Any] = field(default_factory=list)
    progress: list[Any] = field(default_factory=list)
    usage: list[Usage] = field(default_factory=list)
    output: list[OutputEntry] = field(default_factory=list)
    result: Any = MISSING
    result_error: str | None = None
    ended: Outcome | None = None
    """How a commit has ended the attempt."""


class _Recording:
    """An in-memory stand-in for the server that records the requests it receives."""

    def __init__(self) -> None:
        self.record = _Record()
        self.methods: dict[type[Message], Callable[[Any], Any]] = {
            pb.EnqueueRequest: self._enqueue,
            pb.EnqueueBatchRequest: self._enqueue_batch,
            batch_pb2.CreateBatchRequest: lambda _: batch_pb2.CreateBatchResponse(batch_id="batch_1"),
            batch_pb2.SealBatchRequest: lambda _: batch_pb2.SealBatchResponse(),
            pb.CommitRequest: self._commit,
            pb.HeartbeatRequest: self._heartbeat,
            output_pb2.AppendOutputRequest: self._append_output,
            step_pb2.WriteStepsRequest: self._write_steps,
            pb.GetServerInfoRequest: lambda _: pb.GetServerInfoResponse(features=["flow"]),
        }

    async def unary[Response: Message](
        self, path: str, request: Message, response: type[Response], timeout: float, metadata: Metadata
    ) -> Response:
        """Serves the calls in `methods`, and rejects the others."""
        answer = self.methods.get(type(request))
        if answer is None:
            message = f"{path.rpartition('/')[2]} needs a server: use the fixture corvo_server"
            raise error_of(message, reason="UNSUPPORTED", code="unimplemented")
        said: Response = answer(request)
        return said

    def stream[Response: Message](
        self, path: str, request: Message, response: type[Response], timeout: float | None, metadata: Metadata
    ) -> AsyncGenerator[Response]:
        """There are no events."""
        raise error_of("events need a server: use the fixture corvo_server", reason="UNSUPPORTED", code="unimplemented")

    async def upload[Response: Message](
        self, path: str, requests: Iterator[Message], response: type[Response], metadata: Metadata
    ) -> Response:
        """There is nothing to restore."""
        raise error_of(
            "this call needs a server: use the fixture corvo_server", reason="UNSUPPORTED", code="unimplemented"
        )

    async def sleep(self, seconds: float) -> None:
        """Does not wait."""

    def blocking(self) -> Wire:
        """Returns this wire, which never has to wait."""
        return self

    def _add(self, request: pb.EnqueueRequest) -> str:
        options = {
            field.name: MessageToDict(value) if isinstance(value, Message) else value
            for field, value in request.ListFields()
            if field.name not in ("queue", "payload_json", "request_id")
            and (field.name, value) != ("retry_backoff", DEFAULT_BACKOFF)
        }
        if request.HasField("flow"):
            options["flow"] = decode_flow(request.flow)
        self.record.added.append(Added(request.queue, parsed(request.payload_json, {}), options))
        return f"job_{len(self.record.added)}"

    def _enqueue(self, request: pb.EnqueueRequest) -> pb.EnqueueResponse:
        return pb.EnqueueResponse(job_id=self._add(request), status="pending")

    def _enqueue_batch(self, request: pb.EnqueueBatchRequest) -> pb.EnqueueBatchResponse:
        batch_id = "batch_1" if request.HasField("batch") else ""
        return pb.EnqueueBatchResponse(job_ids=[self._add(one) for one in request.jobs], batch_id=batch_id)

    def _commit(self, request: pb.CommitRequest) -> pb.CommitResponse:
        if request.checkpoint_json:
            self.record.checkpoints.append(parsed(request.checkpoint_json))
        self._use(request)
        state = "active"
        if not request.keep:
            ends = {"continue": ("pending", Continue()), "hold": ("held", Hold(request.hold_reason))}
            state, self.record.ended = ends.get(request.agent_status, ("completed", Done()))
            self.record.result, self.record.result_error = parsed(request.result_json), request.result_error or None
        return pb.CommitResponse(state=state, job_ids=[self._add(one) for one in request.jobs])

    def _heartbeat(self, request: pb.HeartbeatRequest) -> pb.HeartbeatResponse:
        for update in request.jobs.values():
            if update.progress_json:
                self.record.progress.append(parsed(update.progress_json))
            self._use(update)
        return pb.HeartbeatResponse(jobs={job_id: pb.HeartbeatJobResponse(status="ok") for job_id in request.jobs})

    def _use(self, message: pb.CommitRequest | pb.HeartbeatJobUpdate) -> None:
        if message.HasField("usage"):
            self.record.usage.append(decode_usage(message.usage))

    def _append_output(self, request: output_pb2.AppendOutputRequest) -> output_pb2.AppendOutputResponse:
        for entry in (entry for chunk in request.chunks for entry in chunk.entries):
            self.record.output.append(replace(decode_entry(entry), seq=len(self.record.output) + 1))
        return output_pb2.AppendOutputResponse(results=[output_pb2.OutputChunkResult() for _ in request.chunks])

    def _write_steps(self, _: step_pb2.WriteStepsRequest) -> step_pb2.WriteStepsResponse:
        return step_pb2.WriteStepsResponse(results=[step_pb2.StepUpdateResult(action=step_pb2.STEP_ACTION_STOP)])


class _Completed(Coroutine[Any, Any, Any]):
    """The result of a call that has already happened. Asynchronous code awaits it, and other code uses it directly."""

    def __init__(self, result: Any) -> None:
        self._result = result

    def __await__(self) -> Generator[Any, Any, Any]:
        yield from ()
        return self._result

    def send(self, value: Any) -> Any:
        raise StopIteration(self._result)

    def throw(self, error: Any, *_: Any) -> Any:
        raise error

    def close(self) -> None:
        pass

    def __getattr__(self, name: str) -> Any:
        return getattr(self._result, name)

    def __getitem__(self, index: Any) -> Any:
        return self._result[index]

    def __len__(self) -> int:
        return len(self._result)

    def __bool__(self) -> bool:
        return bool(self._result)


def _at_once(method: Any) -> Any:
    return lambda *arguments, **options: _Completed(run(method(*arguments, **options)))


class Recorder(Client):
    """A client that records the jobs you enqueue instead of sending them. Create it with `recorder`."""

    enqueue = _at_once(Client.enqueue)
    enqueue_many = _at_once(Client.enqueue_many)
    enqueue_batch = _at_once(Client.enqueue_batch)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        pass

    @property
    def added(self) -> list[Added]:
        """The jobs that were enqueued, oldest first."""
        wire = self._connection.wire
        if not isinstance(wire, _Recording):
            raise TypeError("create a Recorder by calling recorder()")
        return wire.record.added

    @property
    def sync(self) -> SyncClient:
        """This recorder as a `SyncClient`, for type-checked tests of synchronous code."""
        return SyncClient(self)


def recorder() -> Recorder:
    """Returns a client for testing code that enqueues jobs. It can replace both the async and the sync client.

    Example:
        client = recorder()
        await sign_up(client, "ada@example.com")
        assert client.added[0].queue == "welcome-mails"
    """
    return Recorder(Connection(_Recording()))


@dataclass(frozen=True, slots=True)
class Worked:
    """The result of `work`: how the attempt finished, and what the handler reported along the way.

    Attributes:
        outcome: `complete` if the handler returned a value, and `fail` if it raised an ordinary exception. Otherwise it
            is `retry`, `snooze`, `discard`, `cancel`, `release`, `rate_limited`, `continue` or `hold`.
        result: The handler's result after a round trip through JSON.
        result_error: Why the result could not be stored, or None.
        error: The exception or the outcome that finished the attempt, or None if the job completed.
        delay: The delay in seconds that a `Snooze`, a `Retry` or a `RateLimited` asked for, or None.
        charges: The costs that the attempt reports to the job's limits, by the name of the limit.
        checkpoints, progress, usage, artifacts: What the handler reported, oldest first.
        added: The jobs that the handler enqueued with `job.commit`.
        output: The logs, text and data that the handler wrote.
    """

    outcome: str
    result: Any
    result_error: str | None
    error: Any
    delay: float | None
    charges: dict[str, float | None]
    artifacts: list[Artifact]
    checkpoints: list[Any]
    progress: list[Any]
    usage: list[Usage]
    added: list[Added]
    output: list[OutputEntry]


async def work[In](
    job: JobDefinition[In, Any],
    payload: In | list[In],
    *,
    state: Any = None,
    checkpoint: Any = MISSING,
    attempt_number: int = 1,
    max_attempts: int | None = None,
    queue: str | None = None,
    tags: dict[str, Any] | None = None,
    flow: Flow | None = None,
    idempotency_key: str | None = None,
    unique_key: str | None = None,
    batch: JobBatch | None = None,
    due_at: datetime | None = None,
    undoing: Undoing[Any] | None = None,
    on_error: OnError | None = None,
    middleware: Sequence[Middleware] = (),
    around_job: AroundJob | None = None,
) -> Worked:
    """Runs one job through its handler without a server. The payload and the result go through JSON.

    The job has the options of its definition. A failed attempt is not retried. To test a handler that has steps, use
    the fixture `corvo_server` instead.

    Args:
        payload: The handler's payload. For a job that collects items, pass the list of items.
        state: The value of `job.state`, which a worker would get from `lifespan`.
        checkpoint: The value of `job.last_checkpoint`.
        attempt_number: The value of `job.attempt`. Raise it to simulate a retry.
        max_attempts: Overrides the definition's option.
        queue: The value of `job.queue`, which a handler with a `Pattern` needs.
        tags: Tags to add to those of the definition.
        idempotency_key, unique_key, batch, due_at, undoing: The values of the job's attributes with these names.
        flow: Limits, a group or a sequence to merge into the definition's flow, as `enqueue` does.
        on_error, middleware, around_job: The hooks that you would give to the worker.

    Raises:
        RuntimeError: The handler has used a step.
    """
    given: Any = payload
    if job.collect and not (isinstance(given, list) and given):
        raise TypeError(f"job {job.queue!r} collects items, so pass a list with at least one item")
    if not (job.pattern.matches(queue or "") and queue if job.pattern else queue in (None, job.queue)):
        raise ValueError(f"pass a queue that the handler for {job.queue!r} serves, not queue={queue!r}")
    wire = _Recording()
    own = {"max_attempts": max_attempts, "idempotency_key": idempotency_key, "unique_key": unique_key}
    options: Any = {**job.options, **{name: value for name, value in own.items() if value is not None}}
    enqueued = given[0] if job.collect else given
    options |= {"flow": flow_of(job, enqueued, flow), "tags": tags_of(job, enqueued, tags)}
    if checkpoint is not MISSING:
        options["checkpoint"] = checkpoint
    request = enqueue_request(queue or job.queue, MISSING, options)
    lease = pb.FetchBatchJob(
        job_id="job_0",
        payload_json=job.payload.checked(given),
        attempt=attempt_number,
        max_retries=max(request.max_retries or 3, attempt_number),
        batch=asdict(batch) if batch else None,
        due_ms=round(moment("due_at", due_at).timestamp() * 1000) if due_at else 0,
        undoing=_undoing_message(undoing) if undoing else None,
        lease_duration=60,
        fence=attempt_number,
        agent=pb.AgentState(iteration=attempt_number) if "agent" in job.options else None,
    )
    message = fetched_from(request)
    message.MergeFrom(lease)
    connection, lease_state = Connection(wire), LeaseState()
    with closing(StepHost(connection, asyncio.get_running_loop() if job.is_async else None)) as host:
        context = StepContext(host, message, lease_state)
        held: Job[In, Any] = Job(context, lease_state, job.payload.decode, connection, state)
        outcome = await attempt(job, held, partial(call_handler, around=around_job), middleware, on_error)
    if context.execution:
        remedy = "Run it with a corvo.Worker against the fixture corvo_server, or against corvo.testing.DevServer."
        raise RuntimeError(f"The handler of {job.queue!r} uses steps, which need a server. {remedy}")
    return _worked(job, held, outcome, wire.record)


def _undoing_message(undoing: Undoing[Any]) -> pb.Undoing:
    result_json = undoing.result_json or optional_json(undoing.result if undoing.completed else MISSING, "result")
    return pb.Undoing(
        job_id=undoing.job_id, name=undoing.name, key=undoing.key, completed=undoing.completed, result_json=result_json
    )


def _worked(job: JobDefinition[Any, Any], held: Job[Any, Any], outcome: Outcome, record: _Record) -> Worked:
    outcome = record.ended or outcome  # after such a commit, the end of the handler counts for nothing
    try:
        reports = held._limit_reports(outcome)
    except ValueError as error:
        outcome, reports = Failed(error), held._limit_reports()
    result, result_error = record.result, record.result_error
    if result is MISSING:
        try:
            stored = stored_result(held.id, getattr(outcome, "result", MISSING), job.result.encode)
        except TypeError as error:
            outcome, stored = Final(error), ""
        result, result_error = (None, stored.reason) if isinstance(stored, Unstored) else (parsed(stored), None)
    used = getattr(outcome, "usage", None)
    kept = getattr(outcome, "checkpoint", MISSING)
    if kept is not MISSING:
        record.checkpoints.append(parsed(optional_json(kept, "checkpoint")))
    return Worked(
        outcome=_WORDS.get(type(outcome), type(outcome).__name__.lower()),
        result=result,
        result_error=result_error,
        error=_error_of(outcome),
        delay=_delay_of(outcome),
        charges={report.name: report.cost for report in reports},
        artifacts=list(outcome.artifacts) if isinstance(outcome, Done) else [],
        checkpoints=record.checkpoints,
        progress=record.progress,
        usage=[*record.usage, used] if used else record.usage,
        added=record.added,
        output=record.output,
    )


_WORDS: dict[type[Outcome], str] = {Done: "complete", Failed: "fail", Final: "discard", RateLimited: "rate_limited"}


def _delay_of(outcome: Outcome) -> float | None:
    if isinstance(outcome, RateLimited):
        return outcome.pause
    return outcome.delay if isinstance(outcome, Snooze) else outcome.after if isinstance(outcome, Retry) else None


def _error_of(outcome: Outcome) -> BaseException | None:
    if isinstance(outcome, Failed):
        return outcome.error if isinstance(outcome.error, BaseException) else outcome
    return None if isinstance(outcome, Done) else outcome
