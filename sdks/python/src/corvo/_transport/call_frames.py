"""Sends concurrent short calls in one frame, like a database's group commit.

The first caller of a frame sends it for all. This sits below the retries, so each call keeps its own tries, time limit
and error. Whatever a frame cannot carry goes alone, as an ordinary request.
"""

import asyncio
import math
import os
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from typing import Any

from google.protobuf.message import Message

from corvo.options.v1.short_pb2 import short
from corvo.v1.call_pb2 import CallResult, StreamCallsRequest, StreamCallsResponse

from .._core.errors import CorvoError, error_of, frame_error
from .._core.threads import PerLoop
from .endpoint import ForeignResponseError, method_of, method_path
from .http1 import Metadata
from .wire import Awaiting, Wire, decode

_OPEN_MAX = 2
"""While this many frames are open, the next one collects calls. It does so for `_COLLECT_S` at most."""
_COLLECT_S = 0.01
_CALLS_PER_FRAME = 128
"""The server's limit."""
_REQUEST_BYTES_MAX = 4096
"""A larger request goes alone, so that a full frame stays below the limits of the server and of common proxies."""
_PAUSE_S = 10.0
"""After a frame has failed, calls go alone for this long. An older server has no such method."""
_TIMEOUT_MS_MAX = 2**32 - 1
_STREAM_CALLS = method_path(StreamCallsRequest.DESCRIPTOR)
type _Event = threading.Event | asyncio.Event


@dataclass(frozen=True, slots=True)
class Outcome[Response]:
    """Without a response, the call must go alone. `may_have_run` says that a frame with this change got no response."""

    response: Response | None = None
    may_have_run: bool = False


class _Frame:
    def __init__(self, metadata: Metadata, event: type[_Event]) -> None:
        self.metadata = metadata
        self.calls: list[tuple[str, bytes, float] | None] = []
        """The path, the request and the deadline of each call, or None if its caller has given up."""
        self.results: dict[int, CallResult] = {}
        self.may_have_run = False
        self.may_send, self.done = event(), event()


class _Lane:
    """The calls that can share a frame: the reads or the changes of one event loop, or of one process's threads."""

    def __init__(self, event: type[_Event], *, is_read: bool) -> None:
        self._event = event
        self._is_read = is_read
        self._lock = threading.Lock()
        self._open = 0
        self._paused_until = 0.0
        self._next: _Frame | None = None
        """Calls can join this frame. It has not been sent, so its reads see all earlier writes."""

    async def call[Response: Message](
        self, wire: Wire, request: Message, response: type[Response], until: float, metadata: Metadata
    ) -> Outcome[Response]:
        path, body = method_path(request.DESCRIPTOR), request.SerializeToString()
        if len(body) > _REQUEST_BYTES_MAX or time.monotonic() < self._paused_until:
            return Outcome()
        with self._lock:
            frame = self._next
            if frame is None or frame.metadata != metadata or len(frame.calls) == _CALLS_PER_FRAME:
                if frame:
                    frame.may_send.set()
                frame = self._next = _Frame(metadata, self._event)
            place = len(frame.calls)
            frame.calls.append((path, body, until))
        if place > 0:
            try:
                await _wait(frame.done, until - time.monotonic())
            finally:
                frame.calls[place] = None
        else:
            try:
                await self._collect(frame, until)
                if len(frame.calls) == 1:
                    return Outcome(await wire.unary(path, request, response, _left(until), metadata))
                await self._send(wire, frame, _left(until))
            finally:
                self._end(frame)

        result = frame.results.get(place)
        if result is None:
            _left(until)
            return Outcome(may_have_run=frame.may_have_run and not self._is_read)
        if result.HasField("error"):
            raise frame_error(result.error)
        return Outcome(None if result.call_alone else decode(response, result.response))

    async def _collect(self, frame: _Frame, until: float) -> None:
        """Lets calls join a frame until it is time to send it. The frame then counts as open."""
        try:
            if self._open >= _OPEN_MAX:
                await _wait(frame.may_send, min(_COLLECT_S, until - time.monotonic()))
        finally:
            with self._lock:
                self._open += 1
                self._next = None if self._next is frame else self._next

    async def _send(self, wire: Wire, frame: _Frame, timeout: float) -> None:
        request, places, now = StreamCallsRequest(), list[int](), time.monotonic()
        for place, call in enumerate(frame.calls):
            if call:
                path, body, until = call
                timeout_ms = math.ceil(min(max(1, (until - now) * 1000), _TIMEOUT_MS_MAX))
                request.calls.add(method=path, request=body, timeout_ms=timeout_ms)
                places.append(place)
        frame.may_have_run = True
        try:
            answer = await wire.unary(_STREAM_CALLS, request, StreamCallsResponse, timeout, frame.metadata)
        except CorvoError as error:
            is_turned_away = isinstance(error.__cause__, ForeignResponseError) and 400 <= error.__cause__.status < 500
            frame.may_have_run = error.outcome_unknown and not is_turned_away
            if error.reason not in ("TIMEOUT", "CANCELLED"):  # these only mean that the sender has given up
                self._paused_until = time.monotonic() + _PAUSE_S
            return
        if len(answer.results) == len(places):
            frame.results = dict(zip(places, answer.results, strict=True))

    def _end(self, frame: _Frame) -> None:
        with self._lock:
            self._open -= 1
            if self._next:
                self._next.may_send.set()
        frame.done.set()


def _new_lanes(event: type[_Event]) -> Sequence[_Lane]:
    """Returns a lane for changes and one for reads, because a read must not wait for the disk."""
    return _Lane(event, is_read=False), _Lane(event, is_read=True)


class CallFrames:
    """Sends the short calls of one client. Threads and event loops can share it."""

    def __init__(self) -> None:
        self._by_loop = PerLoop(lambda: _new_lanes(asyncio.Event))
        self._by_process: dict[int, Sequence[_Lane]] = {}
        """A forked process has none of its parent's threads, so it must not join their frames."""

    def lane(self, wire: Wire, request: Message) -> _Lane | None:
        """Returns the calls with which this one can share a frame, or None if its method is not short."""
        is_read = _is_short_read(request.DESCRIPTOR)
        if is_read is None:
            return None
        if isinstance(wire, Awaiting):
            return self._by_loop.get()[is_read]
        pid = os.getpid()
        return (self._by_process.get(pid) or self._by_process.setdefault(pid, _new_lanes(threading.Event)))[is_read]


@cache
def _is_short_read(request: Any) -> bool | None:
    """Whether the method with this request only reads, or None if its proto does not mark it as short."""
    options = method_of(request).GetOptions()
    return bool(options.idempotency_level == options.NO_SIDE_EFFECTS) if options.Extensions[short] else None


async def _wait(event: _Event, seconds: float) -> None:
    if not isinstance(event, asyncio.Event):
        event.wait(seconds)
        return
    with suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await event.wait()


def _left(until: float) -> float:
    """Returns the seconds until a deadline, and raises if it has passed."""
    if (left := until - time.monotonic()) > 0:
        return left
    raise error_of("the request timed out", reason="TIMEOUT", code="deadline_exceeded")
