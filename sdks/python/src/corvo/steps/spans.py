"""The OpenTelemetry spans of one attempt.

Its handler has one, and so has each function that it runs, each child that it enqueues, and each wait of whose end it
is the first to learn. A replay therefore adds none for its steps.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from corvo.v1 import step_pb2 as pb
from corvo.v1.worker_pb2 import FailureReason, FetchBatchJob

from .._core.calls import fill
from .._core.conversions import enum_word
from .._jobs.trace import active_traceparent, traceparent_of

_WAIT_KINDS = (pb.STEP_KIND_SLEEP, pb.STEP_KIND_WAIT, pb.STEP_KIND_QUESTION)


class Spans:
    """Creates the spans with `api`, which is the module `opentelemetry.trace`.

    Attributes:
        new_traceparent: The trace context for a job that has none to keep, so that its later executions continue it.
    """

    def __init__(self, api: Any, job: FetchBatchJob) -> None:
        self._api, self._job, self._tracer = api, job, api.get_tracer("corvo")
        self.new_traceparent = ""
        self._root = self._remote(job.traceparent)
        """The parent of the job's executions and waits."""
        self._children: dict[str, Any] = {}
        """The spans of the children that the server has yet to confirm. If it does not, they are never exported."""

    @contextmanager
    def in_handler(self, worker_span: str) -> Iterator[None]:
        """Runs the handler in a span that continues the job's trace. The pool's processes use the worker's span."""
        api, job = self._api, self._job
        if not (span := self._remote(worker_span)):
            attributes = {
                "messaging.system": "corvo",
                "messaging.destination.name": job.queue,
                "messaging.message.id": job.job_id,
                "corvo.attempt": job.attempt,
            }
            parent = self._root and api.set_span_in_context(self._root)
            span = self._tracer.start_span(f"{job.queue} process", parent, api.SpanKind.CONSUMER, attributes)
        if not job.traceparent:
            self._root, self.new_traceparent = span, traceparent_of(span)
        with api.use_span(span, end_on_exit=True):
            yield

    @contextmanager
    def in_function(self, record: pb.StepRecord) -> Iterator[None]:
        """Runs one attempt of a step's function in a span."""
        span = self._start(record)
        span.set_attribute("corvo.attempt", record.failures + 1)
        with self._api.use_span(span, end_on_exit=True):
            yield

    def fail(self, message: str, cause: object) -> None:
        """Marks the span of the running function as failed."""
        span = self._api.get_current_span()
        span.set_status(self._api.StatusCode.ERROR, message)
        if isinstance(cause, BaseException):
            span.record_exception(cause)

    def start_child(self, start: pb.StepStart) -> None:
        """Begins the span of a child's step, below which the child's own spans appear."""
        span = self._children[start.name] = self._start(start, kind=self._api.SpanKind.PRODUCER)
        span.set_attribute("messaging.destination.name", start.child.queue)
        if start.child.traceparent == active_traceparent():  # Otherwise the handler has chosen another trace.
            fill(start.child, traceparent=traceparent_of(span))

    def take_record(self, record: pb.StepRecord, reply: pb.StepUpdateResult) -> None:
        """Takes a record that has come with the reply to an update, or was read after it."""
        if span := self._children.pop(record.name, None):
            span.set_attribute("corvo.child_job_id", record.child_job_id)
            span.end()
        is_new = reply.HasField("traced_version") and record.finished_version > reply.traced_version
        if is_new and record.kind in _WAIT_KINDS and self._root:
            parent = self._api.set_span_in_context(self._root)
            span = self._start(record, context=parent, start_time=record.started_at.ToNanoseconds())
            reason = record.reason and enum_word(FailureReason, "FAILURE_REASON_", record.reason)
            span.set_attribute("corvo.outcome", reason or "completed")
            span.end(record.finished_at.ToNanoseconds())

    def _start(self, step: pb.StepRecord | pb.StepStart, **options: Any) -> Any:
        kind = enum_word(pb.StepKind, "STEP_KIND_", step.kind)
        attributes = {"corvo.job_id": self._job.job_id, "corvo.step.kind": kind}
        return self._tracer.start_span(step.name, attributes=attributes, **options)

    def _remote(self, traceparent: str) -> Any:
        """Returns the span that a trace context stands for, or None. A producer can store any text."""
        api = self._api
        try:
            _, trace_id, span_id, flags = (int(part, 16) for part in traceparent.split("-"))
        except ValueError:
            return None
        state = api.TraceState.from_header([self._job.tracestate])
        fields = {"is_remote": True, "trace_flags": api.TraceFlags(flags), "trace_state": state}
        return api.NonRecordingSpan(api.SpanContext(trace_id, span_id, **fields))
