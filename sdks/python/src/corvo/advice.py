"""What to do about a call that no server answered. grpc tells the cause only in its words."""

from __future__ import annotations

_NO_HTTP2 = (
    "Trying to connect an http1.x server",
    "NO_APPLICATION_PROTOCOL",  # TLS without HTTP/2
    "missing selected ALPN property",
    "Data frame with END_STREAM flag received",  # the trailers were dropped
    "http2 header with status: 505",  # the server got a frame over HTTP/1.1
)


def advised(url: str, cause: str) -> str:
    """The message of its error."""
    if "connection refused" in cause.lower():
        advice = "Start one with `npx -p @corvo/cli corvo dev`, or set CORVO_SERVER to the address of yours."
        return f"no server listens at {url}. {advice} ({cause})"
    if any(words in cause for words in _NO_HTTP2):
        advice = "A proxy must use HTTP/2 on both sides: with nginx, `http2 on` and `grpc_pass`, not `proxy_pass`."
        return f"{url} does not pass on gRPC, which this client needs. {advice} ({cause})"
    return f"no answer from {url}: {cause}"
