"""How calls travel: awaited on an event loop, or blocking their thread. Both use the same channels.

The client is written once, as coroutines. With `Blocking` they never wait for an event loop, so `run` takes them to
their end in one go.
"""

from __future__ import annotations

import asyncio
import threading
import time
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Coroutine, Iterator
from typing import Any, Protocol, TypeVar

import grpc
from google.protobuf.message import Message
from google.rpc import status_pb2

from corvo.v1.worker_pb2 import ErrorDetail, FetchBatchRequest, LifecycleStreamResponse

from .advice import advised
from .errors import CorvoError, error_of
from .servers import Servers
from .threads import post

Response = TypeVar("Response", bound=Message)
T = TypeVar("T")
Metadata = tuple[tuple[str, str], ...]
_IN_FLIGHT_MAX = 64
"""Calls of one event loop. Behind a burst of thousands, a keepalive is answered too late, and they all fail."""
_UNLIMITED = frozenset(
    f"/corvo.v1.WorkerService/{method}"
    for method in ("StreamLifecycle", "FetchBatch", "Heartbeat", "Ack", "AckBatch", "Fail", "Release", "Step")
)
"""Fetches wait on the server for long, and leases depend on the others."""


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


class Awaiting:
    """Calls for programs with an event loop. Cancelling the task cancels the call."""

    def __init__(self, servers: Servers) -> None:
        self._servers = servers
        self._of_thread = threading.local()

    async def unary(
        self, path: str, request: Message, response: type[Response], timeout: float, metadata: Metadata
    ) -> Response:
        if path in _UNLIMITED:
            return await self._answer("unary_unary", path, request, response, timeout, metadata)
        until, places = time.monotonic() + timeout, self._places()
        try:
            async with asyncio.timeout(timeout if places.locked() else None):
                await places.acquire()
        except TimeoutError:
            message = f"the time was over while {_IN_FLIGHT_MAX} other calls waited for their answers"
            raise error_of(message, reason="TIMEOUT", code="deadline_exceeded") from None
        try:
            left = max(0.001, until - time.monotonic())
            return await self._answer("unary_unary", path, request, response, left, metadata)
        finally:
            places.release()

    def _places(self) -> asyncio.Semaphore:
        """A semaphore belongs to one event loop, and a client can serve several."""
        own, loop = self._of_thread, asyncio.get_running_loop()
        if getattr(own, "loop", None) is not loop:
            own.loop, own.places = loop, asyncio.Semaphore(_IN_FLIGHT_MAX)
        places: asyncio.Semaphore = own.places
        return places

    async def upload(
        self, path: str, requests: Iterator[Message], response: type[Response], metadata: Metadata
    ) -> Response:
        return await self._answer("stream_unary", path, requests, response, None, metadata)

    async def _answer(
        self, kind: str, path: str, request: object, response: type[Response], timeout: float | None, metadata: Metadata
    ) -> Response:
        url = self._servers.current
        method = self._servers.method(url, kind, path, response.FromString)
        loop = asyncio.get_running_loop()
        ended: asyncio.Future[None] = loop.create_future()

        def wake(_: object) -> None:
            post(loop, lambda: None if ended.done() else ended.set_result(None))

        with translated(self._servers, url, request, metadata):
            call = method.future(request, timeout=timeout, metadata=metadata)
            call.add_done_callback(wake)
            try:
                await ended
            except asyncio.CancelledError:
                call.cancel()
                raise
            answer: Response = answered(self._servers, url, call.result(), call, metadata)
            return answer

    async def stream(
        self, path: str, request: Message, response: type[Response], timeout: float | None, metadata: Metadata
    ) -> AsyncGenerator[Response, None]:
        """A thread reads, at most 1,000 messages or about 16 MiB ahead."""
        url = self._servers.current
        loop = asyncio.get_running_loop()
        arrived = asyncio.Event()
        messages: deque[tuple[Response, int]] = deque()
        room = threading.Semaphore(1_000)
        ended: list[Exception | None] = []

        def read() -> None:
            error: Exception | None = None
            try:
                for message in call:
                    size = min(1_000, 1 + message.ByteSize() // 16_384)
                    for _ in range(size):
                        room.acquire()
                    messages.append((message, size))
                    post(loop, arrived.set)
            except Exception as thrown:  # noqa: BLE001 - raised where the messages are read
                error = thrown
            ended.append(error)
            post(loop, arrived.set)

        with translated(self._servers, url):
            method = self._servers.method(url, "unary_stream", path, response.FromString)
            call = method(request, timeout=timeout, metadata=metadata)
            threading.Thread(target=read, name="corvo-stream", daemon=True).start()
            try:
                while True:
                    while messages:
                        message, size = messages.popleft()
                        room.release(size)
                        yield message
                    if ended:
                        if ended[0] is not None:
                            raise ended[0]
                        return
                    await arrived.wait()
                    arrived.clear()
            finally:
                call.cancel()
                room.release(2_000)  # for the message that waits, and one that may have come

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def blocking(self) -> Wire:
        return Blocking(self._servers)


class Blocking:
    """Calls for programs without an event loop, from any thread."""

    def __init__(self, servers: Servers) -> None:
        self._servers = servers

    async def unary(
        self, path: str, request: Message, response: type[Response], timeout: float, metadata: Metadata
    ) -> Response:
        url = self._servers.current
        with translated(self._servers, url, request, metadata):
            method = self._servers.method(url, "unary_unary", path, response.FromString)
            result, call = method.with_call(request, timeout=timeout, metadata=metadata)
            answer: Response = answered(self._servers, url, result, call, metadata)
            return answer

    async def stream(
        self, path: str, request: Message, response: type[Response], timeout: float | None, metadata: Metadata
    ) -> AsyncGenerator[Response, None]:
        url = self._servers.current
        with translated(self._servers, url):
            method = self._servers.method(url, "unary_stream", path, response.FromString)
            call = method(request, timeout=timeout, metadata=metadata)
            self._begun(call)
            try:
                for message in call:
                    yield message
            finally:
                call.cancel()

    async def upload(
        self, path: str, requests: Iterator[Message], response: type[Response], metadata: Metadata
    ) -> Response:
        url = self._servers.current
        with translated(self._servers, url):
            method = self._servers.method(url, "stream_unary", path, response.FromString)
            answer: Response = method(requests, metadata=metadata)
            return answer

    def _begun(self, call: Any) -> None:
        """A call with many answers is under way."""

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)  # noqa: ASYNC251 - there is no event loop

    def blocking(self) -> Wire:
        return self


class Cancellable(Blocking):
    """Calls of one thread that another thread can end."""

    def __init__(self, servers: Servers) -> None:
        super().__init__(servers)
        self._ended = threading.Event()
        self._call: Any = None

    async def unary(
        self, path: str, request: Message, response: type[Response], timeout: float, metadata: Metadata
    ) -> Response:
        url = self._servers.current
        with translated(self._servers, url, request, metadata):
            # Read as a stream: a unary call whose answer comes twice would hang until its deadline.
            method = self._servers.method(url, "unary_stream", path, response.FromString)
            self._begun(method(request, timeout=timeout, metadata=metadata))
            answers = list(self._call)
            if not answers:
                raise error_of("the server ended the call without an answer", reason="UNAVAILABLE", code="unavailable")
            answer: Response = answered(self._servers, url, answers[0], self._call, metadata)
            return answer

    def _begun(self, call: Any) -> None:
        self._call = call
        if self._ended.is_set():
            call.cancel()

    async def sleep(self, seconds: float) -> None:
        self.back_off(seconds)

    def pause(self, seconds: float) -> None:
        """Waits, but not beyond `end`."""
        self._ended.wait(seconds)

    def back_off(self, seconds: float, at_least: float | None = None) -> None:
        """Waits, but not beyond `end`, and only `at_least` when another call is answered: the server is back."""
        self._ended.wait(at_least or 0.0)
        now = time.monotonic()
        seconds -= at_least or 0.0
        until = now + seconds
        while time.monotonic() < until and self._servers.answered_at < now:
            if self._ended.wait(min(0.1, max(0.0, until - time.monotonic()))):
                return

    @property
    def ended(self) -> bool:
        """Whether `end` was called."""
        return self._ended.is_set()

    def end(self) -> None:
        """Ends the call that runs, and all later ones."""
        self._ended.set()
        if self._call is not None:
            self._call.cancel()


def run(coroutine: Coroutine[Any, Any, T]) -> T:
    """The result of a coroutine that uses a `Blocking` wire."""
    try:
        coroutine.send(None)
    except StopIteration as stop:
        result: T = stop.value
        return result
    coroutine.close()
    raise RuntimeError("a blocking call waits for an event loop")


def iterate(items: AsyncIterator[T]) -> Iterator[T]:
    """What an asynchronous generator that uses a `Blocking` wire yields."""

    async def following() -> T:
        return await anext(items)

    try:
        while True:
            try:
                item = run(following())
            except StopAsyncIteration:
                return
            yield item
    finally:
        close = getattr(items, "aclose", None)
        if close is not None:
            run(close())


def answered(servers: Servers, url: str, answer: Any, call: Any, sent: Metadata) -> Any:
    """Returns the response of a call, and follows the leader that it names. Raises if it rejects a frame."""
    servers.answered_at = time.monotonic()
    if isinstance(answer, LifecycleStreamResponse) and answer.error == "NOT_LEADER":
        error = error_of("the server does not lead", reason="NOT_LEADER", code="unavailable")
        if answer.leader_addr:
            servers.redirect_frames(url, answer.leader_addr, sent)
        else:
            servers.failed(url, error)
        raise error
    for name, value in call.initial_metadata() or ():
        if name == "corvo-leader":
            servers.follow_in_background(url, value, sent)
    return answer


class translated:  # noqa: N801 - used like a function
    """Turns errors of grpc into `CorvoError`, and tells the servers.

    If the call has a single `request` that does not wait for a job, the server is watched for silence meanwhile.
    """

    __slots__ = ("_metadata", "_servers", "_url", "_watch")

    def __init__(self, servers: Servers, url: str, request: object = None, metadata: Metadata = ()) -> None:
        self._servers, self._url, self._metadata = servers, url, metadata
        waits = isinstance(request, FetchBatchRequest) or getattr(request, "wait_ms", 0) > 0
        self._watch = servers.watch(url) if isinstance(request, Message) and not waits else None

    def __enter__(self) -> None:
        if self._watch:
            self._watch.sent(self._metadata)

    def __exit__(self, kind: object, thrown: BaseException | None, trace: object) -> None:
        error = None
        if isinstance(thrown, (grpc.RpcError, grpc.FutureCancelledError, ValueError)):
            error = corvo_error(thrown, self._url)
        if self._watch:
            self._watch.ended(timed_out=error is not None and error.reason == "TIMEOUT")
        if error is None:
            return
        if not self._servers.closed and _is_of_closed_channel(thrown):
            message = f"{self._url} does not serve calls, but another node does"
            raise error_of(message, reason="UNAVAILABLE", code="unavailable") from None
        self._servers.failed(self._url, error)
        raise error from None


def _is_of_closed_channel(thrown: object) -> bool:
    message = (thrown.details() or "") if isinstance(thrown, grpc.Call) else str(thrown)
    return "Channel closed" in message or "closed channel" in message


def corvo_error(thrown: Exception, url: str) -> CorvoError:
    """What grpc raised. Each answer of a server has an `ErrorDetail`; without it, no server answered."""
    if isinstance(thrown, ValueError):  # "Cannot invoke RPC on closed channel!"
        return error_of("the client is closed", reason="CANCELLED", code="canceled")
    if not isinstance(thrown, grpc.Call):
        return error_of("the call was cancelled", reason="CANCELLED", code="canceled")
    code = thrown.code()
    word = "canceled" if code is grpc.StatusCode.CANCELLED else code.name.lower()
    message = thrown.details() or "the call failed"
    detail = _detail_of(thrown)
    if detail is not None:
        return error_of(
            message,
            reason=detail.reason,
            code=word,
            field=detail.field or None,
            retry_after=detail.retry_after_ms / 1000 if detail.retry_after_ms else None,
        )
    if code is grpc.StatusCode.DEADLINE_EXCEEDED:
        return error_of(message, reason="TIMEOUT", code=word)
    if code is grpc.StatusCode.RESOURCE_EXHAUSTED and "larger than max" in message:
        return error_of(message, reason="TOO_LARGE", code="invalid_argument")
    if code is grpc.StatusCode.CANCELLED and ("Channel closed" in message or "Locally cancelled" in message):
        return error_of("the client is closed", reason="CANCELLED", code=word)
    if code.name in _UNANSWERED or "http2 header with status: 404" in message:  # of a proxy
        return error_of(advised(url, message), reason="UNAVAILABLE", code="unavailable")
    return error_of(message, reason=code.name, code=word)


_UNANSWERED = frozenset({"UNAVAILABLE", "UNKNOWN", "INTERNAL", "CANCELLED", "RESOURCE_EXHAUSTED"})
"""What grpc says about broken connections. The last one: the peer has ended it with `ENHANCE_YOUR_CALM`."""


def _detail_of(call: grpc.Call) -> ErrorDetail | None:
    for name, value in call.trailing_metadata() or ():
        if name == "grpc-status-details-bin":
            for one in status_pb2.Status.FromString(value).details:
                detail = ErrorDetail()
                if one.Unpack(detail):
                    return detail
    return None
