"""Continues traces across jobs, if the application uses OpenTelemetry (`corvo-sdk[otel]`)."""

import sys
from contextlib import AbstractContextManager, nullcontext
from typing import Any

from .fetched_job_gen import FetchedJob

_TRACESTATE_CHARS_MAX = 1024


def _api() -> Any:
    """Returns the OpenTelemetry API if the application has imported it. It never imports the API itself."""
    return sys.modules.get("opentelemetry.trace")


def active_traceparent() -> str:
    """Returns the W3C trace context of the active span, or an empty string."""
    api = _api()
    if api is None:
        return ""
    span = api.get_current_span().get_span_context()
    return f"00-{span.trace_id:032x}-{span.span_id:016x}-{span.trace_flags:02x}" if span.is_valid else ""


def active_tracestate() -> str:
    """Returns the active span's `tracestate`, unless it is so long that the server would reject the job."""
    api = _api()
    state: str = "" if api is None else api.get_current_span().get_span_context().trace_state.to_header()
    return state if len(state) <= _TRACESTATE_CHARS_MAX else ""


def in_trace(job: FetchedJob[Any], worker_span: str = "") -> AbstractContextManager[Any]:
    """Returns a span for a handler, which continues the trace of the job. The pool's processes use the worker's."""
    api = _api()
    if api is None:
        return nullcontext()
    context = None
    parts = (worker_span or job.traceparent or "").split("-")
    if len(parts) == 4:
        flags = api.TraceFlags(int(parts[3], 16))
        state = api.TraceState.from_header([job.tracestate or ""])
        parent = api.SpanContext(
            int(parts[1], 16), int(parts[2], 16), is_remote=True, trace_flags=flags, trace_state=state
        )
        if worker_span:
            continued: AbstractContextManager[Any] = api.use_span(api.NonRecordingSpan(parent))
            return continued
        context = api.set_span_in_context(api.NonRecordingSpan(parent))
    attributes = {
        "messaging.system": "corvo",
        "messaging.destination.name": job.queue,
        "messaging.message.id": job.id,
        "corvo.attempt": job.attempt,
    }
    tracer = api.get_tracer("corvo")
    span: AbstractContextManager[Any] = tracer.start_as_current_span(
        f"{job.queue} process", context=context, kind=api.SpanKind.CONSUMER, attributes=attributes
    )
    return span
