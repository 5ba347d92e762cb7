"""POST requests over HTTP/2 without TLS, for peers that accept nothing else, such as nginx with `listen 80 http2`.

A connection carries one request at a time, exactly like `Http1`, so the rest of the client treats both alike.
"""

from collections import deque
from typing import Any

from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.exceptions import H2Error

from .http1 import Body, Metadata
from .sockets import Socket, WaitPolicy

_WINDOW_BYTES = 16 * 1024 * 1024
_REQUESTS_MAX = 500
"""nginx ends a connection during its 1,000th request, and h2 cannot read a response after that."""


class Http2:
    """A connection with the methods of `Http1`."""

    def __init__(self, socket: Socket, authority: str) -> None:
        self.socket = socket
        self.reusable = False
        self._authority = authority
        self._h2 = H2Connection(H2Configuration(header_encoding="latin-1"))
        self._h2.initiate_connection()
        self._h2.increment_flow_control_window(_WINDOW_BYTES)
        self._stream = 0
        self._headers: dict[str, str] = {}
        self._parts: deque[bytes] = deque()
        self._ended = False

    async def request(self, path: str, headers: Metadata, body: Body, policy: WaitPolicy) -> tuple[int, dict[str, str]]:
        self.reusable, self._ended, self._headers = False, False, {}
        self._stream = self._h2.get_next_available_stream_id()
        head = [(":method", "POST"), (":scheme", "http"), (":authority", self._authority), (":path", path), *headers]
        if isinstance(body, bytes):
            head.append(("content-length", str(len(body))))
        try:
            self._h2.send_headers(self._stream, head)
            self._h2.increment_flow_control_window(_WINDOW_BYTES, self._stream)
            if isinstance(body, bytes):
                await self._send(body, policy)
            else:
                async for part in body:
                    await self._send(part, policy)
                    if self._ended:
                        break
            if not self._ended:
                self._h2.end_stream(self._stream)
        except H2Error as error:
            raise ConnectionError(f"HTTP/2: {error}") from None
        while not self._headers:
            await self._exchange(policy)
        return int(self._headers[":status"]), self._headers

    async def read(self, policy: WaitPolicy) -> bytes:
        while not self._parts and not self._ended:
            await self._exchange(policy)
        if self._parts:
            return self._parts.popleft()
        self.reusable = self._h2.open_outbound_streams == 0 and self._stream < 2 * _REQUESTS_MAX
        return b""

    async def _send(self, data: bytes, policy: WaitPolicy) -> None:
        """Stops early if the peer has already responded."""
        at = 0
        while at < len(data) and not self._ended:
            room = min(self._h2.local_flow_control_window(self._stream), self._h2.max_outbound_frame_size)
            if room > 0:
                self._h2.send_data(self._stream, data[at : at + room])
                at += room
            else:
                await self._exchange(policy)

    async def _exchange(self, policy: WaitPolicy) -> None:
        """Sends the frames that are ready, and handles the next ones that arrive."""
        await self.socket.send(self._h2.data_to_send(), policy)
        data = await self.socket.receive(policy)
        if not data:
            raise ConnectionError("the connection was closed before the response was complete")
        try:
            for event in self._h2.receive_data(data):
                self._handle(event)
        except H2Error as error:
            raise ConnectionError(f"HTTP/2: {error}") from None

    def _handle(self, event: Any) -> None:
        if isinstance(event, events.ConnectionTerminated):
            raise ConnectionError("the server or its proxy closed the HTTP/2 connection")
        if self._ended or getattr(event, "stream_id", 0) != self._stream:
            return
        if isinstance(event, events.ResponseReceived):
            self._headers = {str(name): str(value) for name, value in event.headers}
        elif isinstance(event, events.DataReceived) and event.data:
            self._parts.append(event.data)
            self._h2.increment_flow_control_window(event.flow_controlled_length)
            if not event.stream_ended and self._h2.open_outbound_streams:
                self._h2.increment_flow_control_window(event.flow_controlled_length, self._stream)
        elif isinstance(event, events.StreamEnded):
            self._ended = True
        elif isinstance(event, events.StreamReset):
            raise ConnectionError("the server or its proxy reset the HTTP/2 stream")
