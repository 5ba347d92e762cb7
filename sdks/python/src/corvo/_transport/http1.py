"""POST requests over HTTP/1.1 (RFC 9112), one at a time on a connection.

This code runs once for every job, and general HTTP libraries cost more than the rest of an enqueue. It implements only
what a client of the Connect protocol needs.
"""

import re
from collections.abc import AsyncIterator
from functools import lru_cache

from .sockets import Socket, WaitPolicy

type Metadata = tuple[tuple[str, str], ...]
type Body = bytes | AsyncIterator[bytes]
_HEAD_BYTES_MAX = 65_536
_USED_HEADERS = re.compile(
    r"\r\n(content-type|content-length|transfer-encoding|connection|corvo-leader):([^\r]*)", re.I
)
_HTTP2_SETTINGS = b"\x04"
"""The type of the frame that an HTTP/2 server sends first. It is the fourth byte."""


class OnlyHttp2Error(ConnectionError):
    """The peer has responded in HTTP/2, so it has not executed the request."""


@lru_cache(maxsize=64)
def header_lines(headers: Metadata) -> str:
    """Formats headers. Raises `ValueError` for a value that could break out of its line."""
    for name, value in headers:
        if not (value.isascii() and value.isprintable()):
            raise ValueError(f"the header {name} must be printable ASCII: check its value for a line break")
    return "".join(f"{name}: {value}\r\n" for name, value in headers)


class Http1:
    """A connection. Call `request`, and then `read` until it returns nothing. Methods raise `OSError`.

    Attributes:
        reusable: The response was read completely, and the peer accepts another request.
    """

    def __init__(self, socket: Socket, authority: str) -> None:
        self.socket = socket
        self.reusable = False
        self._authority = authority
        self._buffer = b""
        self._keep_alive = False
        self._chunked = False
        self._left: int | None = None
        """The unread bytes of the body, or of its current chunk. None: the body ends with the connection."""

    async def request(self, path: str, headers: Metadata, body: Body, policy: WaitPolicy) -> tuple[int, dict[str, str]]:
        """Sends a request, and returns the response's status and its `_USED_HEADERS`, with names in lower case."""
        self.reusable, self._keep_alive = False, True
        head = f"POST {path} HTTP/1.1\r\nhost: {self._authority}\r\n{header_lines(headers)}"
        if isinstance(body, bytes):
            await self._send(f"{head}content-length: {len(body)}\r\n\r\n".encode() + body, policy)
        else:
            await self._send(f"{head}transfer-encoding: chunked\r\n\r\n".encode(), policy)
            async for part in body:
                await self._send(b"%x\r\n%b\r\n" % (len(part), part), policy)
                if not self._keep_alive:
                    break
            else:
                await self._send(b"0\r\n\r\n", policy)
        return await self._response(policy)

    async def tunnel(self, headers: Metadata, policy: WaitPolicy) -> None:
        """Asks a forward proxy to connect this socket with the server."""
        head = f"CONNECT {self._authority} HTTP/1.1\r\nhost: {self._authority}\r\n{header_lines(headers)}\r\n"
        await self.socket.send(head.encode(), policy)
        status, _ = await self._response(policy)
        if status != 200:
            raise ConnectionError(f"the proxy rejected the tunnel with HTTP status {status}")

    async def _send(self, data: bytes, policy: WaitPolicy) -> None:
        try:
            await self.socket.send(data, policy)
        except OSError:
            # A peer that rejects a large request may respond and close the connection before it has read everything.
            self._keep_alive = False
            if not self.socket.poll(False, 0):
                raise

    async def _response(self, policy: WaitPolicy) -> tuple[int, dict[str, str]]:
        while len(self._buffer) < 5:
            await self._fill(policy)
        if not self._buffer.startswith(b"HTTP/"):
            if self._buffer[3:4] == _HTTP2_SETTINGS:
                raise OnlyHttp2Error("the server or its proxy accepts only HTTP/2")
            raise ConnectionError("the response is not HTTP; check whether the URL needs https")
        head = (await self._until(b"\r\n\r\n", policy)).decode("latin-1")
        headers = {name.lower(): value.strip() for name, value in _USED_HEADERS.findall(head)}
        status = _number(head[9:12], 10)
        if status < 200:
            return await self._response(policy)
        self._chunked = "chunked" in headers.get("transfer-encoding", "").lower()
        length = headers.get("content-length")
        self._left = 0 if self._chunked else None if length is None else _number(length, 10)
        if not head.startswith("HTTP/1.1") or "close" in headers.get("connection", "").lower():
            self._keep_alive = False
        return status, headers

    async def read(self, policy: WaitPolicy) -> bytes:
        """Returns the next part of the response's body, or nothing at its end."""
        if self._left is None:
            part, self._buffer = self._buffer or await self.socket.receive(policy), b""
            return part
        if self._chunked and not self._left:
            # The line break that ends the previous chunk appears as an empty line.
            line = await self._until(b"\r\n", policy) or await self._until(b"\r\n", policy)
            self._left = _number(line.partition(b";")[0], 16)
            while not self._left and await self._until(b"\r\n", policy):
                pass  # trailers
        if not self._left:
            self.reusable = self._keep_alive and not self._buffer
            return b""
        if not self._buffer:
            await self._fill(policy)
        part, self._buffer = self._buffer[: self._left], self._buffer[self._left :]
        self._left -= len(part)
        return part

    async def _until(self, end: bytes, policy: WaitPolicy) -> bytes:
        while end not in self._buffer:
            if len(self._buffer) > _HEAD_BYTES_MAX:
                raise ConnectionError("the headers of the response are too long")
            await self._fill(policy)
        found, _, self._buffer = self._buffer.partition(end)
        return found

    async def _fill(self, policy: WaitPolicy) -> None:
        data = await self.socket.receive(policy)
        if not data:
            raise ConnectionError("the connection was closed before the response was complete")
        self._buffer += data


def _number(text: str | bytes, base: int) -> int:
    try:
        number = int(text, base)
    except ValueError:
        number = -1
    if number < 0:
        raise ConnectionError("the response is not valid HTTP/1.1")
    return number
