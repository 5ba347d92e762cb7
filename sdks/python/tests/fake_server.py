"""A server that answers what a test wants, for faults that a real one has seldom."""

import json
import socket
import threading
import urllib.request
from collections.abc import Callable
from contextlib import suppress
from enum import Enum
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from corvo.v1 import auth_pb2 as auth, call_pb2 as calls, job_pb2 as jobs, worker_pb2 as pb

INFO = pb.GetServerInfoResponse(features=["flow"])
_REQUESTS = {
    "StreamLifecycle": pb.LifecycleStreamRequest,
    "Heartbeat": pb.HeartbeatRequest,
    "Enqueue": pb.EnqueueRequest,
    "Fail": pb.FailRequest,
    "Release": pb.ReleaseRequest,
    "GetServerInfo": pb.GetServerInfoRequest,
    "WhoAmI": auth.WhoAmIRequest,
    "GetJob": jobs.GetJobRequest,
    "CancelJob": jobs.CancelJobRequest,
    "StreamCalls": calls.StreamCallsRequest,
}


class Code(Enum):
    """Errors of the Connect protocol, with their HTTP status."""

    INVALID_ARGUMENT = 400
    UNAUTHENTICATED = 401
    NOT_FOUND = 404
    RESOURCE_EXHAUSTED = 429
    UNAVAILABLE = 503
    DEADLINE_EXCEEDED = 504


def accept(method: str, request: Any) -> Any:
    """Gives each job its payload as its ID."""
    if method == "Enqueue":
        return pb.EnqueueResponse(job_id=request.payload_json)
    job_ids = [item.payload_json for item in request.enqueues]
    return pb.LifecycleStreamResponse(
        enqueued_job_ids=job_ids, enqueue_outcomes=[pb.ENQUEUE_OUTCOME_PENDING] * len(job_ids)
    )


class FakeServer:
    """`answer(method, request)` returns a message, a `Code`, or the `HTTPStatus` of a proxy's own error page.

    As a context manager it gives its URL. With the URL of a `leader`, it acts as a follower of that server: it names it
    in each response, and forwards the calls of a probe. Otherwise it answers `GetServerInfo` itself, unless
    `passes_info` leaves that to `answer`.
    """

    def __init__(
        self, answer: Callable[[str, Any], Any], leader: str | None = None, *, passes_info: bool = False
    ) -> None:
        self.connections: list[socket.socket] = []
        fake = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def handle(self) -> None:
                fake.connections.append(self.connection)
                with suppress(OSError):  # the client may leave at any time
                    super().handle()

            def do_POST(self) -> None:
                method, body = self.path.rpartition("/")[2], self.rfile.read(int(self.headers["content-length"]))
                if leader and method in ("GetServerInfo", "WhoAmI"):
                    forwarded = urllib.request.Request(leader + self.path, body, {"content-type": "application/proto"})
                    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(forwarded) as response:
                        return self.respond(200, "application/proto", response.read())
                request = _REQUESTS[method].FromString(body)
                if method == "StreamLifecycle" and request.HasField("watch_leases"):  # No lease is ever lost.
                    return self.respond(200, "application/proto", b"")
                said = INFO if method == "GetServerInfo" and not passes_info else answer(method, request)
                if isinstance(said, HTTPStatus):
                    return self.respond(said, "text/html", b"<h1>Sorry</h1>")
                if isinstance(said, Code):
                    error = json.dumps({"code": said.name.lower(), "message": "no"})
                    return self.respond(said.value, "application/json", error.encode())
                return self.respond(200, "application/proto", said.SerializeToString())

            def respond(self, status: int, kind: str, body: bytes) -> None:
                self.send_response_only(status)
                self.send_header("Content-Type", kind)
                self.send_header("Content-Length", str(len(body)))
                if leader:
                    self.send_header("Corvo-Leader", leader)
                self.end_headers()
                self.wfile.write(body)

        class Server(ThreadingHTTPServer):
            request_queue_size = 128

        self._server = Server(("127.0.0.1", 0), Handler)

    def __enter__(self) -> str:
        threading.Thread(target=self._server.serve_forever, args=(0.01,), daemon=True).start()
        return f"http://127.0.0.1:{self._server.server_address[1]}"

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()
        self.disconnect()

    def disconnect(self) -> None:
        """Closes the open connections."""
        for connection in self.connections:
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
