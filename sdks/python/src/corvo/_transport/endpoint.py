"""Calls to one URL in the Connect protocol (https://connectrpc.com/docs/protocol), over a pool of open connections.

Each call has a connection to itself while it runs, and the calling thread or task does the I/O. A host name is resolved
again for every new connection.
"""

import base64
import json
import socket
import ssl
import time
from collections import deque
from collections.abc import AsyncGenerator, Callable
from contextlib import suppress
from dataclasses import replace
from functools import cache, partial
from typing import Any
from urllib.parse import quote, urlsplit

from corvo.v1.worker_pb2 import ErrorDetail, GetServerInfoRequest

from .._core.errors import CorvoError, closed_error, error_of, rejection, unavailable
from .._core.foreign_errors import CHECK_ADDRESS, unreachable
from .http1 import Body, Http1, Metadata, OnlyHttp2Error
from .proxies import proxy_for
from .sockets import DeadlineError, Socket, WaitPolicy
lazy from .http2 import Http2  # Few programs need it.


class ForeignResponseError(Exception):
    """The cause of an error whose response is not in the Connect protocol, such as a proxy's error page."""

    def __init__(self, status: int) -> None:
        super().__init__(f"HTTP status {status}")
        self.status = status


@cache
def method_path(message: Any) -> str:
    """Returns the URL path of the method whose request or response has this descriptor."""
    method = method_of(message)
    return f"/{method.containing_service.full_name}/{method.name}"


def method_of(message: Any) -> Any:
    """Returns the descriptor of the method whose request or response has this descriptor. No two methods share one."""
    return next(
        method
        for service in message.file.services_by_name.values()
        for method in service.methods
        if message in (method.input_type, method.output_type)
    )


SERVER_INFO = method_path(GetServerInfoRequest.DESCRIPTOR)
_UNARY, _STREAM = "application/proto", "application/connect+proto"
_END_OF_STREAM = 2
_CONNECT_S = 3.0
"""The time limit for connecting to one address, after which the next address of the host is tried."""
_HANDSHAKE_S = 10.0
_AGE_MAX_S = 30.0
"""An older connection is not reused. This follows DNS changes, and stays below the idle timeouts of common proxies."""
_IDLE_MAX = 64


class Endpoint:
    """One server or load balancer. Threads and event loops may share it. Calls raise `CorvoError`."""

    def __init__(self, url: str, tls: Callable[[], ssl.SSLContext], *, http1_only: bool) -> None:
        self.url = url
        parts = urlsplit(url)
        self._tls = tls if parts.scheme == "https" else None
        self._host = (parts.hostname or "").encode("idna").decode()
        self._port = parts.port or (443 if self._tls else 80)
        self._bracketed = f"[{self._host}]" if ":" in self._host else self._host
        self._authority = f"{self._bracketed}:{parts.port}" if parts.port else self._bracketed
        self._proxy = proxy_for(parts.scheme, self._host, self._port)
        self._prefix = quote(parts.path, safe="/%:@")
        self._headers: Metadata = (("connect-protocol-version", "1"), ("accept-encoding", "identity"))
        if self._proxy and not self._tls:
            self._prefix = f"http://{self._authority}{self._prefix}"
            self._headers += self._proxy.headers
        self._may_use_http2 = not (http1_only or self._tls or self._proxy)
        self._uses_http2 = False
        self._idle: deque[Http1 | Http2] = deque()
        self._sockets: set[Socket] = set()
        self._closed: Callable[[], CorvoError] | None = None

    async def unary(self, path: str, request: bytes, metadata: Metadata, policy: WaitPolicy) -> tuple[bytes, str]:
        """Returns the response, and the URL of the leader if the server has forwarded the call to it."""
        connection, headers = await self._request(path, _UNARY, request, metadata, policy)
        try:
            return await _read_all(connection, policy), headers.get("corvo-leader", "")
        except (OSError, DeadlineError) as error:
            raise self._connection_error(error, connection.socket) from None
        finally:
            self._release(connection)

    async def stream(self, path: str, body: Body, metadata: Metadata, policy: WaitPolicy) -> AsyncGenerator[bytes]:
        """Sends messages that are wrapped by `envelope`, and then yields the messages of the response."""
        if not isinstance(body, bytes) and self._may_use_http2:
            await self.unary(SERVER_INFO, b"", metadata, policy)  # finds the HTTP version: the body can go only once
        connection, _ = await self._request(path, _STREAM, body, metadata, policy)
        buffer = bytearray()
        try:
            while part := await connection.read(policy):
                buffer += part
                while len(buffer) >= 5 and len(buffer) >= (end := 5 + int.from_bytes(buffer[1:5])):
                    flags, message = buffer[0], bytes(buffer[5:end])
                    del buffer[:end]
                    if not flags & _END_OF_STREAM:
                        yield message
                    elif (fields := _json(message).get("error")) is not None:
                        raise self._connect_error(fields)
                    else:
                        return
            raise ConnectionError("the connection was closed in the middle of a streaming response")
        except (OSError, DeadlineError) as error:
            raise self._connection_error(error, connection.socket) from None
        finally:
            self._release(connection)

    async def _request(
        self, path: str, content_type: str, body: Body, metadata: Metadata, policy: WaitPolicy
    ) -> tuple[Http1 | Http2, dict[str, str]]:
        """Returns the connection, from which the body of a successful response can be read, and the headers."""
        connection = self._take_idle() or await self._connect(policy)
        sent = (("content-type", content_type), *self._headers, *metadata)
        try:
            status, headers = await connection.request(self._prefix + path, sent, body, policy)
            if status == 200 and headers.get("content-type", "").startswith(content_type):
                return connection, headers
            raise self._http_error(status, await _read_all(connection, policy))
        except BaseException as error:
            self._release(connection)
            if not isinstance(error, (OSError, DeadlineError)):
                raise
            if not (isinstance(error, OnlyHttp2Error) and self._may_use_http2 and isinstance(body, bytes)):
                raise self._connection_error(error, connection.socket) from None
        self._uses_http2 = True
        return await self._request(path, content_type, body, metadata, policy)

    # The pool.

    def _take_idle(self) -> Http1 | Http2 | None:
        while self._idle:
            try:
                connection = self._idle.pop()
            except IndexError:  # another thread was faster
                break
            # If an idle connection is readable, the peer has closed it.
            if time.monotonic() - connection.socket.opened_at < _AGE_MAX_S and not connection.socket.poll(False, 0):
                return connection
            self._discard(connection.socket)
        return None

    def _release(self, connection: Http1 | Http2) -> None:
        if not connection.reusable or connection.socket.aborted or len(self._idle) >= _IDLE_MAX:
            self._discard(connection.socket, reset=not connection.reusable)
            return
        self._idle.append(connection)
        if self._closed:
            self.close_idle()

    def _discard(self, sock: Socket, *, reset: bool = False) -> None:
        self._sockets.discard(sock)
        sock.close(reset=reset)

    def close_idle(self) -> None:
        """Closes the connections that are not in use, so that the next call opens a new one."""
        with suppress(IndexError):
            while True:
                self._discard(self._idle.pop().socket)

    def close(self, error: Callable[[], CorvoError] = closed_error) -> None:
        """Makes running and later calls fail with an error."""
        self._closed = error
        self.close_idle()
        for sock in self._sockets.copy():
            sock.abort(error())

    def close_inherited(self) -> None:
        """In a forked process, closes its copies of the parent's connections."""
        for sock in self._sockets:
            sock.close_inherited()

    async def _connect(self, policy: WaitPolicy) -> Http1 | Http2:
        host, port = (self._proxy.host, self._proxy.port) if self._proxy else (self._host, self._port)
        tls = self._tls() if self._tls else None
        try:
            addresses = await _resolve(host, port, policy)
        except DeadlineError as error:
            raise self._connection_error(error, None) from None
        except OSError as error:
            raise unreachable(self.url, OSError(f"cannot resolve {host}: {error}")) from None
        for remaining, (family, *_, address) in zip(reversed(range(len(addresses))), addresses, strict=True):
            sock = None
            try:
                sock = Socket(family)
                self._sockets.add(sock)
                if self._closed:
                    raise self._closed()
                await sock.connect(address, replace(policy, idle_timeout=_CONNECT_S))
                return await self._start(sock, tls, replace(policy, idle_timeout=_HANDSHAKE_S))
            except BaseException as error:
                if sock:
                    self._discard(sock)
                if not isinstance(error, (OSError, DeadlineError)):
                    raise
                if not remaining or isinstance(error, (DeadlineError, ssl.SSLError)) or (sock and sock.aborted):
                    raise self._connection_error(error, sock) from None
        raise unreachable(self.url, OSError(f"{host} has no address"))

    async def _start(self, sock: Socket, tls: ssl.SSLContext | None, policy: WaitPolicy) -> Http1 | Http2:
        if tls and self._proxy:
            await Http1(sock, f"{self._bracketed}:{self._port}").tunnel(self._proxy.headers, policy)
        if tls:
            await sock.start_tls(tls, self._host, policy)
        if self._uses_http2:
            return Http2(sock, self._authority)
        return Http1(sock, self._authority)

    # Errors.

    def _connection_error(self, error: Exception, sock: Socket | None) -> CorvoError:
        """Returns the error for a call without a response."""
        if isinstance(error, CorvoError):  # the server has reported a timeout, and `TimeoutError` is an `OSError`
            return error
        if sock and sock.aborted:
            return sock.aborted
        self.close_idle()  # the other connections are probably broken too
        if isinstance(error, DeadlineError):
            message = f"no response from {self.url} within the timeout"
            return error_of(message, reason="TIMEOUT", code="deadline_exceeded")
        self._uses_http2 = False  # the peer may have been replaced
        return unreachable(self.url, error, self._proxy.host if self._proxy else None)

    def _http_error(self, status: int, body: bytes) -> CorvoError:
        fields = _json(body)
        if fields.get("details") or (status != 413 and fields.get("code") in _TRUSTED_CODES):
            return self._connect_error(fields)
        if status == 413:
            remedy = "Send less at once, or raise the proxy's limit (`client_max_body_size` in nginx)."
            message = f"the request is too large for a proxy at {self.url} (HTTP status 413). {remedy}"
            return error_of(message, reason="TOO_LARGE", code="invalid_argument")
        found = f"the response (HTTP status {status}) does not come from Corvo's API"
        message = f"cannot reach Corvo at {self.url}: {found}. {CHECK_ADDRESS}"
        if code := {401: "unauthenticated", 403: "permission_denied"}.get(status):
            return error_of(message, reason=code.upper(), code=code)
        error = unavailable(message)  # even a 404, which a proxy may send while its routes change
        error.__cause__ = ForeignResponseError(status)
        return error

    def _connect_error(self, fields: dict[str, Any]) -> CorvoError:
        code, message = str(fields.get("code", "unknown")), str(fields.get("message") or "the call failed")
        with suppress(Exception):  # the details of another program may have any form
            for detail in fields["details"]:
                if detail["type"] == ErrorDetail.DESCRIPTOR.full_name:
                    return rejection(code, message, ErrorDetail.FromString(base64.b64decode(detail["value"] + "==")))
        if code not in _TRUSTED_CODES:
            return unavailable(f"no response from {self.url}: {message}")
        return error_of(message, reason="TIMEOUT" if code == "deadline_exceeded" else code.upper(), code=code)


_TRUSTED_CODES = (
    "invalid_argument",
    "not_found",
    "failed_precondition",
    "unauthenticated",
    "permission_denied",
    "unimplemented",
    "deadline_exceeded",
)
"""In an error without Corvo's `ErrorDetail`, which may come from a proxy, any other code counts as an outage."""


def envelope(message: bytes) -> bytes:
    """Wraps a message of a stream."""
    return b"\0" + len(message).to_bytes(4) + message


async def _resolve(host: str, port: int, policy: WaitPolicy) -> list[Any]:
    try:
        return socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)
    except socket.gaierror:
        return await policy.waiter.call(partial(socket.getaddrinfo, host, port, 0, socket.SOCK_STREAM), policy.deadline)


async def _read_all(connection: Http1 | Http2, policy: WaitPolicy) -> bytes:
    parts = []
    while part := await connection.read(policy):
        parts.append(part)
    return b"".join(parts)


def _json(body: bytes) -> dict[str, Any]:
    with suppress(ValueError):
        if isinstance(value := json.loads(body), dict):
            return value
    return {}
