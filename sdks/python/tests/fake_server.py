"""A gRPC server that answers what a test wants, for faults that a real one has seldom."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from concurrent import futures
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from functools import partial
from typing import Any

import grpc

from corvo.v1 import auth_pb2 as auth
from corvo.v1 import worker_pb2 as pb

_REQUESTS = {
    "StreamLifecycle": pb.LifecycleStreamRequest,
    "FetchBatch": pb.FetchBatchRequest,
    "AckBatch": pb.AckBatchRequest,
    "Heartbeat": pb.HeartbeatRequest,
    "Enqueue": pb.EnqueueRequest,
    "Fail": pb.FailRequest,
    "Release": pb.ReleaseRequest,
    "GetServerInfo": pb.GetServerInfoRequest,
    "WhoAmI": auth.WhoAmIRequest,
}
_PROBES: dict[str, tuple[str, Any]] = {
    "GetServerInfo": ("/corvo.v1.WorkerService/GetServerInfo", pb.GetServerInfoResponse),
    "WhoAmI": ("/corvo.v1.AuthService/WhoAmI", auth.WhoAmIResponse),
}


class FakeServer:
    """`answer(method, request)` returns a message or a status. As a context manager it gives its URL.

    With the URL of a `leader`, it acts as a follower of that server: it names it in each response, and forwards the
    calls of a probe.
    """

    def __init__(self, answer: Callable[[str, Any], Any], leader: str | None = None) -> None:
        self._leader = leader
        self._answer = answer
        self._server = grpc.server(futures.ThreadPoolExecutor(8))
        self._server.add_generic_rpc_handlers((_Handler(self._call),))
        self._port = self._server.add_insecure_port("127.0.0.1:0")

    def _call(self, method: str, request: Any, context: grpc.ServicerContext) -> Any:
        if self._leader:
            context.send_initial_metadata((("corvo-leader", self._leader),))
        if self._leader and method in _PROBES:
            path, response = _PROBES[method]
            with grpc.insecure_channel(self._leader.removeprefix("http://")) as channel:
                return response.FromString(channel.unary_unary(path)(b""))
        answer = self._answer(method, request)
        if isinstance(answer, grpc.StatusCode):
            context.abort(answer, "no")
        return answer

    def __enter__(self) -> str:
        self._server.start()
        return f"http://127.0.0.1:{self._port}"

    def __exit__(self, *_: object) -> None:
        self._server.stop(0).wait()


class _Handler(grpc.GenericRpcHandler):
    def __init__(self, call: Callable[[str, Any, grpc.ServicerContext], Any]) -> None:
        self._call = call

    def service(self, details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler:
        method = details.method.rpartition("/")[2]
        return grpc.unary_unary_rpc_method_handler(
            lambda request, context: self._call(method, request, context),
            request_deserializer=_REQUESTS[method].FromString,
            response_serializer=lambda message: message.SerializeToString(),
        )


def refusing(status: int) -> AbstractAsyncContextManager[str]:
    """The URL of something that speaks HTTP/2 and answers every request with this status. 200: without trailers."""
    return _serving(partial(_refuse, status))


def only_http_1() -> AbstractAsyncContextManager[str]:
    """The URL of something that does not understand HTTP/2."""

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n")
        with suppress(ConnectionError, asyncio.CancelledError):
            await reader.read()
        writer.close()

    return _serving(answer)


@asynccontextmanager
async def _serving(answer: Callable[..., Any]) -> AsyncIterator[str]:
    server = await asyncio.start_server(answer, "127.0.0.1", 0)
    try:
        yield f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
    finally:
        server.close()


async def _refuse(status: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Frames have a head of 9 bytes: length, type, flags, stream (RFC 9113, section 4.1)."""
    headers, settings, ping, acknowledged = 1, 4, 6, 1
    with suppress(asyncio.IncompleteReadError, ConnectionError, asyncio.CancelledError):
        await reader.readexactly(len(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"))
        writer.write(bytes([0, 0, 0, settings, 0, 0, 0, 0, 0]))
        while True:
            head = await reader.readexactly(9)
            kind, flags, stream = head[3], head[4], head[5:]
            body = await reader.readexactly(int.from_bytes(head[:3]))
            if kind == headers and status == 200:
                data, end_of_headers, end_of_stream = 0, 4, 1
                writer.write(bytes([0, 0, 5, headers, end_of_headers, *stream]) + b"\x08\x03200")
                writer.write(bytes([0, 0, 5, data, end_of_stream, *stream]) + bytes(5))  # an empty message
            elif kind == headers:
                end_of_headers_and_stream, field = 5, b"\x08\x03%d" % status  # `:status` with a value of 3 bytes
                writer.write(bytes([0, 0, len(field), headers, end_of_headers_and_stream, *stream]) + field)
            elif kind in (settings, ping) and not flags & acknowledged:
                answer = body if kind == ping else b""
                writer.write(bytes([0, 0, len(answer), kind, acknowledged, 0, 0, 0, 0]) + answer)
