"""Sends one try of a call, either on an event loop or by blocking the calling thread. Both use the same connections.

The client is written once, as coroutines. With `Blocking` they never suspend, so `threads.run` can execute them without
an event loop.
"""

import asyncio
import math
import threading
import time
from collections.abc import AsyncGenerator, AsyncIterator, Iterator
from contextlib import aclosing, nullcontext
from functools import partial
from typing import Protocol

from google.protobuf.message import DecodeError, Message

from corvo.v1.job_pb2 import AwaitJobsRequest
from corvo.v1.output_pb2 import ReadOutputRequest
from corvo.v1.worker_pb2 import LifecycleStreamRequest, LifecycleStreamResponse, SubscribeRequest

from .._core.errors import CorvoError, closed_error, error_of, frame_error, unavailable
from .._core.threads import PerLoop
from .endpoint import envelope
from .http1 import Body, Metadata
from .servers import Servers
from .sockets import LoopWaiter, Socket, Waiter, WaitPolicy

MESSAGE_BYTES_MAX = 16 * 1024 * 1024
"""The largest message that the server reads."""
_WORKER_SERVICE = "/corvo.v1.WorkerService/"
_IDLE_TIMEOUT_S = 12.0
"""Calls of producers and workers are quick, so after this time without a response they go again on a new connection.

It is longer than a node waits for a leader, and well within the default lease.
"""
_LONG_POLL_GRACE_S = 7.0
"""A long poll goes again on a new connection if its response is this late. HTTP/1.1 has no PING to notice silence."""
_EVENTS_IDLE_TIMEOUT_S = 45.0
"""The server sends a keep-alive on a stream of events or output every 15 s."""
_IN_FLIGHT_MAX = 32
"""Each running call needs a connection, so a burst of thousands must wait instead of using up file descriptors."""
_LEASE_METHODS = frozenset(
    [_WORKER_SERVICE + method for method in ("Heartbeat", "Ack", "Fail", "Release", "Commit")]
    + ["/corvo.v1.StepService/WriteSteps", "/corvo.v1.OutputService/AppendOutput"]
)
"""Leases depend on these calls, so they have a limit of their own and never wait behind others."""


class Wire(Protocol):
    """Carries the client's calls. Tests and handler processes have implementations without a network."""

    async def unary[Response: Message](
        self, path: str, request: Message, response: type[Response], timeout: float, metadata: Metadata
    ) -> Response:
        """Sends a request and returns its response. Raises `CorvoError`."""
        ...

    def stream[Response: Message](
        self, path: str, request: Message, response: type[Response], timeout: float | None, metadata: Metadata
    ) -> AsyncGenerator[Response]:
        """Sends a request and yields its responses. Raises `CorvoError`."""
        ...

    async def upload[Response: Message](
        self, path: str, requests: Iterator[Message], response: type[Response], metadata: Metadata
    ) -> Response:
        """Sends a stream of requests and returns the response, without a time limit. Raises `CorvoError`."""
        ...

    async def sleep(self, seconds: float) -> None:
        """Waits for this many seconds."""
        ...

    def blocking(self) -> Wire:
        """Returns a wire to the same servers for threads without an event loop."""
        ...


class _HttpWire:
    """Sends each call to the current server, and tells `Servers` how it went."""

    def __init__(self, servers: Servers, waiter: Waiter) -> None:
        self._servers = servers
        self._waiter = waiter

    async def unary[Response: Message](
        self, path: str, request: Message, response: type[Response], timeout: float, metadata: Metadata
    ) -> Response:
        servers, body, wait = self._servers, request.SerializeToString(), _long_poll_seconds(request)
        if len(body) > MESSAGE_BYTES_MAX:
            message = f"the request has {len(body)} bytes, and the limit is {MESSAGE_BYTES_MAX}"
            raise error_of(message, reason="TOO_LARGE", code="invalid_argument")
        idle_timeout = _IDLE_TIMEOUT_S if path.startswith(_WORKER_SERVICE) or path in _LEASE_METHODS else math.inf
        if wait:
            idle_timeout = max(idle_timeout, wait + _LONG_POLL_GRACE_S)
        policy = WaitPolicy(self._waiter, time.monotonic() + timeout, idle_timeout)
        endpoint, timed_out = servers.current(), False
        if watch := None if wait else servers.watch(endpoint.url):
            watch.sent(metadata)
        try:
            data, leader = await endpoint.unary(path, body, metadata, policy)
            answer = decode(response, data)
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

    def stream[Response: Message](
        self, path: str, request: Message, response: type[Response], timeout: float | None, metadata: Metadata
    ) -> AsyncGenerator[Response]:
        deadline = math.inf if timeout is None else time.monotonic() + timeout
        idle_timeout = _EVENTS_IDLE_TIMEOUT_S if type(request) in (SubscribeRequest, ReadOutputRequest) else math.inf
        policy = WaitPolicy(self._waiter, deadline, idle_timeout)
        return self._stream(path, envelope(request.SerializeToString()), response, metadata, policy)

    async def upload[Response: Message](
        self, path: str, requests: Iterator[Message], response: type[Response], metadata: Metadata
    ) -> Response:
        async def body() -> AsyncIterator[bytes]:
            while (request := await self._waiter.call(partial(next, requests, None))) is not None:
                yield envelope(request.SerializeToString())

        answers = [one async for one in self._stream(path, body(), response, metadata, WaitPolicy(self._waiter))]
        if not answers:
            raise unavailable("the server closed the stream without a response")
        return answers[0]

    async def _stream[Response: Message](
        self, path: str, body: Body, response: type[Response], metadata: Metadata, policy: WaitPolicy
    ) -> AsyncGenerator[Response]:
        endpoint = self._servers.current()
        try:
            async with aclosing(endpoint.stream(path, body, metadata, policy)) as messages:
                async for message in messages:
                    yield decode(response, message)
        except CorvoError as error:
            self._servers.failed(endpoint, error)
            raise


def _long_poll_seconds(request: Message) -> float:
    """Returns how many seconds the server may wait for a job before it responds."""
    if isinstance(request, AwaitJobsRequest):
        return request.timeout_ms / 1000
    return request.wait_ms / 1000 if isinstance(request, LifecycleStreamRequest) else 0.0


def decode[Response: Message](kind: type[Response], data: bytes) -> Response:
    """Decodes a response. An invalid one counts as an outage, because a proxy may have cut it off."""
    try:
        return kind.FromString(data)
    except DecodeError:
        raise unavailable("the server's response cannot be decoded") from None


def _raise_if_not_executed(answer: LifecycleStreamResponse) -> None:
    if answer.HasField("frame_error"):
        raise frame_error(answer.frame_error)
    if answer.error == "NOT_LEADER":
        raise error_of(
            "this node is not the cluster's leader; try again shortly", reason="NOT_LEADER", code="unavailable"
        )


class Awaiting(_HttpWire):
    """Calls for programs with an event loop. Cancelling the task cancels the call."""

    def __init__(self, servers: Servers) -> None:
        super().__init__(servers, LoopWaiter())
        self._lease_calls = PerLoop(lambda: asyncio.Semaphore(_IN_FLIGHT_MAX))
        self._other_calls = PerLoop(lambda: asyncio.Semaphore(_IN_FLIGHT_MAX))

    async def unary[Response: Message](
        self, path: str, request: Message, response: type[Response], timeout: float, metadata: Metadata
    ) -> Response:
        if _long_poll_seconds(request):
            return await super().unary(path, request, response, timeout, metadata)
        until = time.monotonic() + timeout
        semaphore = (self._lease_calls if path in _LEASE_METHODS else self._other_calls).get()
        try:
            async with asyncio.timeout(timeout) if semaphore.locked() else nullcontext():
                await semaphore.acquire()
        except TimeoutError:
            message = f"the call timed out while it waited for {_IN_FLIGHT_MAX} other calls to finish"
            raise error_of(message, reason="TIMEOUT", code="deadline_exceeded") from None
        try:
            return await super().unary(path, request, response, max(0.001, until - time.monotonic()), metadata)
        finally:
            semaphore.release()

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
    """Blocking calls that another thread can cancel."""

    _waiter: _InterruptibleWaiter

    def __init__(self, servers: Servers) -> None:
        super().__init__(servers, _InterruptibleWaiter())

    async def unary[Response: Message](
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
        """Waits before a retry. After `at_least`, it returns as soon as another call shows that the server is back."""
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
        """Cancels the running call and all later ones."""
        self._waiter.end()
