"""Sends the client's requests. It retries them, and adds request IDs so that each change takes effect only once."""

import time
from collections.abc import AsyncGenerator, Callable, Iterator
from dataclasses import dataclass, field
from functools import partial

from google.protobuf.message import Message

from corvo.v1.worker_pb2 import (
    EnqueueBatchResponse,
    EnqueueResponse,
    GetServerInfoRequest,
    GetServerInfoResponse,
    LifecycleStreamRequest,
    LifecycleStreamResponse,
)

from .._core.calls import fill
from .._core.errors import CorvoError, error_of, is_temporary, unavailable
from .._core.retry import Backoff
from .call_frames import CallFrames
from .coding import Coding
from .endpoint import method_path
from .http1 import Metadata
from .servers import Servers
from .wire import Wire

SDK_NAME = "corvo-python"
SDK_VERSION = "0.6.0"

_NEVER_EMPTY = (EnqueueResponse, EnqueueBatchResponse, GetServerInfoResponse)
"""An empty body is a valid message, so a cut-off response would pass for stored jobs or for a lack of features."""


@dataclass(slots=True)
class Features:
    """What the server listed when a worker last asked. The worker asks again after the monotonic time `until`."""

    names: tuple[str, ...] = ()
    until: float = 0.0


@dataclass(frozen=True, slots=True)
class Connection:
    """A transport with its retry policy and credentials, which all parts of a client share.

    Attributes:
        wire: The transport, which is either asynchronous or blocking.
        servers: The connections to the servers, or None in tests without a server.
        timeout: The time limit for a call, including its retries, in seconds.
        tries: How many times a request is tried at most.
        validate_only: Whether changes are dry runs.
        min_index: The log index that reads must include.
        features: The server's optional features, which the copies of a connection share.
        frames: Lets the concurrent short calls of all copies share requests.
        coding: Applies the option `codec`.
    """

    wire: Wire
    servers: Servers | None = None
    timeout: float = 30.0
    tries: int = 30
    backoff: Backoff = field(default_factory=Backoff)
    api_key: str | None = None
    namespace: str | None = None
    bearer_token: str | Callable[[], str] | None = None
    validate_only: bool = False
    min_index: int = 0
    features: Features = field(default_factory=Features)
    frames: CallFrames = field(default_factory=CallFrames)
    coding: Coding | None = None

    def metadata(self) -> Metadata:
        """Returns the headers with the credentials and the SDK's name and version."""
        pairs = [
            ("x-corvo-client-name", SDK_NAME),
            ("x-corvo-client-version", SDK_VERSION),
            ("x-corvo-namespace-must-exist", "1"),  # a typing error must not make a new namespace
            ("x-corvo-no-stale-reads", "1"),  # a node without a leader must not answer from its old state
            ("x-corvo-proxy-stream", "1"),  # a follower forwards frames to the leader, like other calls
        ]
        if self.api_key:
            pairs.append(("x-api-key", self.api_key.strip()))
        if self.namespace:
            pairs.append(("x-corvo-namespace", self.namespace))
        token = self._token()
        if token:
            pairs.append(("authorization", f"Bearer {token}"))
        return tuple(pairs)

    def _token(self) -> str | None:
        if not callable(self.bearer_token):
            return self.bearer_token
        try:
            return self.bearer_token()
        except Exception as error:
            raise unavailable(f"the bearer_token function raised an error: {error}") from error

    async def call[Response: Message](
        self, request: Message, response: type[Response], *, timeout: float | None = None
    ) -> Response:
        """Sends a request with retries. The request must only read, or have a request ID or a fencing token."""
        if not self.coding:
            return await self._send(request, response, timeout=timeout)
        answer: Response = await self.coding.call(self.wire, partial(self._send, timeout=timeout), request, response)
        return answer

    async def encode(self, request: Message) -> None:
        """Applies the codec ahead of `call`, for a request whose size is checked or that travels in a frame."""
        if self.coding:
            await self.coding.encode(self.wire, self._send, request)

    async def _send[Response: Message](
        self, request: Message, response: type[Response], *, timeout: float | None = None
    ) -> Response:
        path = method_path(request.DESCRIPTOR)
        if self.min_index or self.validate_only:
            self._complete(path, request)
        until = time.monotonic() + (self.timeout if timeout is None else timeout)
        attempt = 0
        was_unknown = False
        while True:
            try:
                metadata = self.metadata()
                if self.servers and (lane := self.frames.lane(self.wire, request)):
                    framed = await lane.call(self.wire, request, response, until, metadata)
                    if framed.response is not None:
                        return framed.response
                    was_unknown = was_unknown or framed.may_have_run
                left = max(0.001, until - time.monotonic())
                answer = await self.wire.unary(path, request, response, left, metadata)
                if response in _NEVER_EMPTY and not self.validate_only and not answer.ByteSize():
                    raise unavailable("the server's response is empty; a proxy may have cut it off")
                return answer
            except CorvoError as error:
                wait = self.backoff.wait(attempt, error.retry_after)
                attempt += 1
                if not is_temporary(error) or attempt >= self.tries or time.monotonic() + wait >= until:
                    if was_unknown and not error.outcome_unknown and _leaves_in_doubt(request, error):
                        raise _unknown_outcome(error) from error
                    raise
                was_unknown = was_unknown or error.outcome_unknown
                if self.servers:
                    self.servers.warn_if_never_reached(error)
            await self.wire.sleep(wait)

    async def exchange(self, frame: LifecycleStreamRequest, timeout: float) -> LifecycleStreamResponse:
        """Sends one frame as a call. Its `retry_id` makes it safe to repeat."""
        return await self.call(frame, LifecycleStreamResponse, timeout=timeout)

    def stream[Response: Message](
        self, request: Message, response: type[Response], timeout: float | None = None
    ) -> AsyncGenerator[Response]:
        """Calls a method that streams its responses. It is not retried."""
        path = method_path(request.DESCRIPTOR)
        if self.validate_only:
            raise _not_checkable(path)
        return self.wire.stream(path, request, response, timeout, self.metadata())

    async def upload[Response: Message](self, requests: Iterator[Message], response: type[Response]) -> Response:
        """Calls a method that streams its requests. It is not retried, and errors from `requests` pass through."""
        raised: list[Exception] = []

        def watched() -> Iterator[Message]:
            try:
                yield from requests
            except Exception as error:  # the wire would take an `OSError` for a broken connection
                raised.append(error)
                raise

        try:
            return await self.wire.upload(method_path(response.DESCRIPTOR), watched(), response, self.metadata())
        except CorvoError:
            if raised:
                raise raised[0] from None
            raise

    def _complete(self, path: str, request: Message) -> None:
        """Adds `validate_only` and `min_index`."""
        fields = request.DESCRIPTOR.fields_by_name
        if self.min_index and "min_index" in fields:
            fill(request, min_index=self.min_index)
        if self.validate_only and "validate_only" in fields:
            fill(request, validate_only=True)
        elif self.validate_only and "min_index" not in fields and type(request) is not GetServerInfoRequest:
            raise _not_checkable(path)


def _leaves_in_doubt(request: Message, error: CorvoError) -> bool:
    """Whether an earlier try may have taken effect, because this error came before the request ID was looked up."""
    if isinstance(request, LifecycleStreamRequest):  # an executed frame has its errors in its response
        return True
    reasons = ("READ_ONLY", "TOO_LARGE", "REQUEST_ID_REUSED")
    return error.retryable or error.reason in reasons or error.code in ("unauthenticated", "permission_denied")


def _unknown_outcome(error: CorvoError) -> CorvoError:
    """Wraps the rejection of a retry, whose own reason would make callers believe that nothing has happened."""
    doubt = "the request may have taken effect, because its first try got no response"
    message = f"{doubt}; the retry was rejected: {error}"
    return error_of(message, reason="OUTCOME_UNKNOWN", code="unavailable", retry_after=error.retry_after)


def _not_checkable(path: str) -> CorvoError:
    return error_of(
        f"{path.removeprefix('/corvo.v1.')} does not support dry runs; call it without validate_only()",
        reason="UNSUPPORTED",
        code="unimplemented",
    )
