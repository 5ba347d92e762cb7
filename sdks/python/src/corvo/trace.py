"""OpenTelemetry, where the program has set it up (`corvo-sdk[otel]`)."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any


def _api() -> Any:
    """The API, if the program has loaded it. A program without it pays for one look into a dictionary."""
    return sys.modules.get("opentelemetry.trace")


def active_traceparent() -> str:
    """The W3C trace context of the active span. Empty: none."""
    api = _api()
    if api is None:
        return ""
    span = api.get_current_span().get_span_context()
    return f"00-{span.trace_id:032x}-{span.span_id:016x}-{span.trace_flags:02x}" if span.is_valid else ""


@contextmanager
def in_trace(queue: str, job_id: str, attempt: int, traceparent: str) -> Iterator[None]:
    """A span around a handler that continues the trace of the job."""
    api = _api()
    if api is None:
        yield
        return
    context = None
    parts = traceparent.split("-")
    if len(parts) == 4:
        flags = api.TraceFlags(int(parts[3], 16))
        parent = api.SpanContext(int(parts[1], 16), int(parts[2], 16), is_remote=True, trace_flags=flags)
        context = api.set_span_in_context(api.NonRecordingSpan(parent))
    attributes = {
        "messaging.system": "corvo",
        "messaging.destination.name": queue,
        "messaging.message.id": job_id,
        "corvo.attempt": attempt,
    }
    tracer = api.get_tracer("corvo")
    with tracer.start_as_current_span(
        f"{queue} process", context=context, kind=api.SpanKind.CONSUMER, attributes=attributes
    ):
        yield
