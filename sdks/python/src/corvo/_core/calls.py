"""The base classes of the client's groups of methods, both the generated and the hand-written ones."""

import uuid
from typing import Any, Protocol

from google.protobuf.message import Message


class Caller(Protocol):
    """What the generated calls need from a `Connection`. A group that needs more declares `_connection` again."""

    async def call[Response: Message](
        self, request: Message, response: type[Response], *, timeout: float | None = None
    ) -> Response: ...


def fill(message: Message, **fields: object) -> None:
    """Sets fields of a message."""
    for name, value in fields.items():
        setattr(message, name, value)


class Calls:
    """The base class for each group of the client's methods."""

    def __init__(self, connection: Caller) -> None:
        self._connection = connection

    async def _change[Response: Message](
        self, request: Message, response: type[Response], request_id: str | None
    ) -> Response:
        """Sends a request that changes something, with a request ID so that it takes effect only once."""
        fill(request, request_id=request_id or uuid.uuid4().hex)
        return await self._connection.call(request, response)


class SyncCalls:
    """The base class for each synchronous group of methods. It wraps an asynchronous group whose transport blocks."""

    def __init__(self, calls: Any) -> None:
        self._calls = calls
