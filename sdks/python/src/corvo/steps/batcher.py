"""Merges the step updates or output chunks of many jobs into few requests, like a group commit in a database."""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from contextvars import Context
from dataclasses import dataclass
from itertools import count
from typing import Any, Protocol

from corvo.v1.output_pb2 import OutputChunk, OutputChunkResult
from corvo.v1.step_pb2 import StepUpdate, StepUpdateResult

from .._core.errors import CorvoError, OutOfSpaceError, closed_error, is_temporary
from .._core.retry import Backoff

_IN_FLIGHT_MAX = 2
_ITEMS_MAX = 1_000
_PARTS_MAX = 10_000
_BYTES_MAX = 768 * 1024
"""This leaves room for framing below 1 MiB, which is the default limit of common proxies."""


class _Sized(Protocol):
    @property
    def size(self) -> int: ...
    @property
    def parts(self) -> int: ...


def take_batch[Queued: _Sized](queue: deque[Queued], items_max: int = _ITEMS_MAX) -> list[Queued]:
    """Removes the first item, and as many more as fit into one request by their bytes and their steps or entries."""
    batch = [queue.popleft()]
    size, parts = batch[0].size, batch[0].parts
    while queue and len(batch) < items_max:
        size, parts = size + queue[0].size, parts + queue[0].parts
        if size > _BYTES_MAX or parts > _PARTS_MAX:
            break
        batch.append(queue.popleft())
    return batch


@dataclass(slots=True)
class _Pending:
    item: Any
    size: int
    parts: int
    result: asyncio.Future[Any]

    def resolve(self, result: object) -> None:
        if not self.result.done():
            self.result.set_result(result)


class Batcher[Item: StepUpdate | OutputChunk, Result: StepUpdateResult | OutputChunkResult]:
    """Sends items in the next turn of the event loop, or else as soon as fewer than two requests are in flight."""

    def __init__(self, request: Callable[[list[Item]], Awaitable[Sequence[Result]]]) -> None:
        self._request = request
        self._queue: deque[_Pending] = deque()
        self._senders: set[asyncio.Task[Any] | None] = set()
        self._is_closed = False

    async def send(self, item: Item, parts: int) -> Result:
        """Returns the item's result, or raises the request's `CorvoError`. It keeps retrying during an outage."""
        if self._is_closed:
            raise closed_error()
        pending = _Pending(item, item.ByteSize(), parts, asyncio.get_running_loop().create_future())
        self._queue.append(pending)
        if len(self._senders) < _IN_FLIGHT_MAX:
            self._senders.add(asyncio.create_task(self._drain(), context=Context()))
        result: Result | CorvoError = await pending.result
        if isinstance(result, CorvoError):
            raise result
        return result

    def close(self) -> None:
        """Fails all unconfirmed items and all later ones."""
        self._is_closed = True
        for sender in filter(None, self._senders):
            sender.cancel()
        while self._queue:
            self._queue.pop().resolve(closed_error())

    async def _drain(self) -> None:
        sender = asyncio.current_task()
        batch: list[_Pending] = []
        try:
            while self._queue:
                batch = take_batch(self._queue)
                await self._deliver(batch)
        except BaseException:
            for pending in batch:
                pending.resolve(closed_error())
            raise
        finally:
            self._senders.discard(sender)

    async def _deliver(self, batch: list[_Pending]) -> None:
        for tries in count():
            if all(pending.result.done() for pending in batch):
                return
            try:
                results = await self._request([pending.item for pending in batch])
            except CorvoError as error:
                if is_temporary(error) and not isinstance(error, OutOfSpaceError):
                    await asyncio.sleep(Backoff().wait(tries, error.retry_after))
                elif len(batch) == 1:
                    batch[0].resolve(error)
                else:  # One job's item must not fail the others.
                    for pending in batch:
                        await self._deliver([pending])
            else:
                for pending, result in zip(batch, results, strict=True):
                    pending.resolve(result)
