"""Continues traces across jobs, if the application uses OpenTelemetry (`corvo-sdk[otel]`)."""

import sys
from typing import Any

_TRACESTATE_CHARS_MAX = 1024


def open_telemetry() -> Any:
    """Returns the OpenTelemetry API if the application has imported it. It never imports the API itself."""
    return sys.modules.get("opentelemetry.trace")


def active_traceparent() -> str:
    """Returns the W3C trace context of the active span, or an empty string."""
    api = open_telemetry()
    return "" if api is None else traceparent_of(api.get_current_span())


def traceparent_of(span: Any) -> str:
    """Returns the W3C trace context of a span, or an empty string if it has none."""
    context = span.get_span_context()
    return f"00-{context.trace_id:032x}-{context.span_id:016x}-{context.trace_flags:02x}" if context.is_valid else ""


def active_tracestate() -> str:
    """Returns the active span's `tracestate`, unless it is so long that the server would reject the job."""
    api = open_telemetry()
    state: str = "" if api is None else api.get_current_span().get_span_context().trace_state.to_header()
    return state if len(state) <= _TRACESTATE_CHARS_MAX else ""
