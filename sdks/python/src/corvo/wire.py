"""How calls travel: awaited on an event loop, or blocking their thread. Both use the same connections.

The client is written once, as coroutines. With `Blocking` they never wait for an event loop, so `run` takes them to
their end in one go.
"""

from __future__ import annotations

import asyncio
import math
import threading
import time
from collections.abc import AsyncGenerator, AsyncIterator, Iterator
from contextlib import aclosing, nullcontext
from typing import Protocol, TypeVar

from google.protobuf.message import DecodeError, Message

from corvo.v1.worker_pb2 import LifecycleStreamRequest, LifecycleStreamResponse, SubscribeRequest

from .endpoint import envelope
from .errors import CorvoError, closed_error, error_of, frame_error, unavailable
from .http1 import Body, Metadata
from .requests import MESSAGE_BYTES_MAX
from .servers import Servers
from .sockets import LoopWaiter, Patience, Socket, Waiter
from .threads import PerLoop

Response = TypeVar("Response", bound=Message)
_WORKER_SERVICE = "/corvo.v1.WorkerService/"
_SILENCE_S = 15.0
"""Calls of producers and workers are quick, so after this time without a response they go again on a new connection.

It is longer than a node waits for a leader, and well within the default lease.
"""
_EVENTS_SILENCE_S = 45.0
"""The server sends a keep-alive on a stream of events every 15 s."""
_IN_FLIGHT_MAX = 32
"""Each running call needs a connection, so a burst of thousands must wait instead of using up file descriptors."""
_OF_LEASES = frozenset(_WORKER_SERVICE + method for method in ("Heartbeat", "Ack", "Fail", "Release", "Step"))
"""Leases depend on these calls, so they have a limit of their own and never wait behind others."""


class Wire(Protocol):
    """Platform interface of the client."""

    async def unary(
        self, path: str, request: Message, response: type[Response], timeout: float, metadata: Metadata
    ) -> Response:
        """One request, one answer. Raises `CorvoError`."""
        ...

    def stream(
        self, path: str, request: Message, response: type[Response], timeout: float | None, metadata: Metadata
    ) -> AsyncGenerator[Response, None]:
        """One request, many answers. Raises `CorvoError`."""
        ...

    async def upload(
        self, path: str, requests: Iterator[Message], response: type[Response], metadata: Metadata
    ) -> Response:
        """Many requests, one answer, no time limit. Raises `CorvoError`."""
        ...

    async def sleep(self, seconds: float) -> None:
        """Waits."""
        ...

    def blocking(self) -> Wire:
        """The same for threads without an event loop."""
        ...


class _HttpWire:
    """Sends each call to the current server, and tells `Servers` how it went."""

    def __init__(self, servers: Servers, waiter: Waiter) -> None:
        self._servers = servers
        self._waiter = waiter

    async def unary(
        self, path: str, request: Message, response: type[Response], timeout: float, metadata: Metadata
    ) -> Response:
        servers, body, wait = self._servers, request.SerializeToString(), _wait_of(request)
        if len(body) > MESSAGE_BYTES_MAX:
            message = f"the request has {len(body)} bytes, and the limit is {MESSAGE_BYTES_MAX}"
            raise error_of(message, reason="TOO_LARGE", code="invalid_argument")
        silence = _SILENCE_S + wait if path.startswith(_WORKER_SERVICE) else math.inf
        patience = Patience(self._waiter, time.monotonic() + timeout, silence)
        endpoint, timed_out = servers.current(), False
        if watch := None if wait else servers.watch(endpoint.url):
            watch.sent(metadata)
        try:
            data, leader = await endpoint.unary(path, body, metadata, patience)
            answer = _decode(response, data)
            if isinstance(answer, LifecycleStreamResponse):
                _raise_if_not_executed(answer)
        except CorvoError as error:
            timed_out = error.reason == "TIMEOUT"
            servers.failed(endpoint, error)
            raise
        finally:
            if watch:
                watch.ended(timed_out=timed_out)
        servers.answered_at = time.monotonic()
        if leader:
            servers.follow(endpoint, leader, metadata)
        return answer

    def stream(
        self, path: str, request: Message, response: type[Response], timeout: float | None, metadata: Metadata
    ) -> AsyncGenerator[Response, None]:
        until = math.inf if timeout is None else time.monotonic() + timeout
        patience = Patience(self._waiter, until, _EVENTS_SILENCE_S if type(request) is SubscribeRequest else math.inf)
        return self._stream(path, envelope(request.SerializeToString()), response, metadata, patience)

    async def upload(
        self, path: str, requests: Iterator[Message], response: type[Response], metadata: Metadata
    ) -> Response:
        async def body() -> AsyncIterator[bytes]:
            while (request := await self._waiter.call(next, requests, None)) is not None:
                yield envelope(request.SerializeToString())

        answers = [one async for one in self._stream(path, body(), response, metadata, Patience(self._waiter))]
        if not answers:
            raise unavailable("the server ended the call without a response")
        return answers[0]

    async def _stream(
        self, path: str, body: Body, response: type[Response], metadata: Metadata, patience: Patience
    ) -> AsyncGenerator[Response, None]:
        endpoint = self._servers.current()
        try:
            async with aclosing(endpoint.stream(path, body, metadata, patience)) as messages:
                async for message in messages:
                    yield _decode(response, message)
        except CorvoError as error:
            self._servers.failed(endpoint, error)
            raise


def _wait_of(request: Message) -> float:
    """Returns how many seconds the server may wait for a job before it responds."""
    return request.wait_ms / 1000 if isinstance(request, LifecycleStreamRequest) else 0.0


def _decode(kind: type[Response], data: bytes) -> Response:
    try:
        return kind.FromString(data)
    except DecodeError:
        raise unavailable("the response is damaged") from None


def _raise_if_not_executed(answer: LifecycleStreamResponse) -> None:
    if answer.HasField("frame_error"):
        raise frame_error(answer.frame_error)
    if answer.error == "NOT_LEADER":
        raise error_of("this node is not the leader", reason="NOT_LEADER", code="unavailable")


class Awaiting(_HttpWire):
    """Calls for programs with an event loop. Cancelling the task cancels the call."""

    def __init__(self, servers: Servers) -> None:
        super().__init__(servers, LoopWaiter())
        self._lease_places = PerLoop(lambda: asyncio.Semaphore(_IN_FLIGHT_MAX))
        self._other_places = PerLoop(lambda: asyncio.Semaphore(_IN_FLIGHT_MAX))

    async def unary(
        self, path: str, request: Message, response: type[Response], timeout: float, metadata: Metadata
    ) -> Response:
        if _wait_of(request):
            return await super().unary(path, request, response, timeout, metadata)
        until = time.monotonic() + timeout
        places = (self._lease_places if path in _OF_LEASES else self._other_places).get()
        try:
            async with asyncio.timeout(timeout) if places.locked() else nullcontext():
                await places.acquire()
        except TimeoutError:
            message = f"the time was over while {_IN_FLIGHT_MAX} other calls waited for their answers"
            raise error_of(message, reason="TIMEOUT", code="deadline_exceeded") from None
        try:
            return await super().unary(path, request, response, max(0.001, until - time.monotonic()), metadata)
        finally:
            places.release()

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def blocking(self) -> Wire:
        return Blocking(self._servers)


class Blocking(_HttpWire):
    """Calls for programs without an event loop, from any thread."""

    def __init__(self, servers: Servers, waiter: Waiter | None = None) -> None:
        super().__init__(servers, waiter or Waiter())

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)  # noqa: ASYNC251 - there is no event loop

    def blocking(self) -> Wire:
        return self


class _InterruptibleWaiter(Waiter):
    def __init__(self) -> None:
        self.ended = threading.Event()
        self._lock = threading.Lock()
        self._socket: Socket | None = None

    async def ready(self, connection: Socket, writing: bool, seconds: float) -> bool:
        self._socket = connection
        try:
            if self.ended.is_set():
                connection.abort(closed_error())
            return connection.poll(writing, seconds)
        finally:
            with self._lock:  # afterwards the connection may belong to another call
                self._socket = None

    def end(self) -> None:
        with self._lock:
            self.ended.set()
            if self._socket:
                self._socket.abort(closed_error())


class Cancellable(Blocking):
    """Calls of one thread that another thread can end."""

    _waiter: _InterruptibleWaiter

    def __init__(self, servers: Servers) -> None:
        super().__init__(servers, _InterruptibleWaiter())

    async def unary(
        self, path: str, request: Message, response: type[Response], timeout: float, metadata: Metadata
    ) -> Response:
        if self.ended:
            raise closed_error()
        return await super().unary(path, request, response, timeout, metadata)

    async def sleep(self, seconds: float) -> None:
        self.back_off(seconds)

    def pause(self, seconds: float) -> None:
        """Waits, but not beyond `end`."""
        self._waiter.ended.wait(seconds)

    def back_off(self, seconds: float, at_least: float | None = None) -> None:
        """Waits, but not beyond `end`, and only `at_least` when another call is answered: the server is back."""
        self.pause(at_least or 0.0)
        now = time.monotonic()
        until = now + seconds - (at_least or 0.0)
        while time.monotonic() < until and self._servers.answered_at < now and not self.ended:
            self.pause(min(0.1, max(0.0, until - time.monotonic())))

    @property
    def ended(self) -> bool:
        """Whether `end` was called."""
        return self._waiter.ended.is_set()

    def end(self) -> None:
        """Ends the call that runs, and all later ones."""
        self._waiter.end()
