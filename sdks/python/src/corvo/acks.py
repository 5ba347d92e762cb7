"""The thread that acknowledges jobs."""

from __future__ import annotations

import asyncio
import threading
from collections import deque
from collections.abc import Callable, Sequence
from typing import Any

from corvo.v1 import worker_pb2 as pb

from .errors import CorvoError
from .frames import FrameLine
from .outcome import Continue, Done, Hold
from .payload import MISSING, optional_json
from .requests import new_request_id, usage_report
from .threads import post
from .worker_options import WorkerEvent, WorkerOptions

_ITEMS_MAX = 2_000
_BYTES_MAX = 4 * 1024 * 1024
_UNACKED_BYTES_MAX = 64 * 1024 * 1024
"""With more bytes of results without an answer, a worker fetches nothing."""
_STORED_BYTES_MAX = 256 * 1024
"""The server's limit for a result or a checkpoint."""


def _storable(text: str, what: str) -> str:
    size = len(text) if text.isascii() else len(text.encode())
    if size <= _STORED_BYTES_MAX:
        return text
    remedy = "store it elsewhere and return a reference"
    raise ValueError(f"the {what} has {size} bytes, and the limit is {_STORED_BYTES_MAX}; {remedy}")


def ack_item(job: Any, outcome: Done | Continue | Hold, encode: Callable[[Any], str]) -> pb.AckBatchItem:
    """The acknowledgement of a job. Raises if the result has no JSON or is too large."""
    is_agent = job.agent is not None
    status = {Done: "done", Continue: "continue", Hold: "hold"}[type(outcome)]
    result = outcome.result
    return pb.AckBatchItem(
        job_id=job.id,
        fence=job.fence,
        result_json="" if result is MISSING else _storable(encode(result), "result"),
        checkpoint_json=_storable(optional_json(outcome.checkpoint, "checkpoint"), "checkpoint"),
        agent_status="" if status == "done" and not is_agent else status,
        hold_reason=outcome.reason if isinstance(outcome, Hold) else "",
        usage=usage_report(outcome.usage),
    )


class AckSender:
    """Sends what gathers while a frame is under way. A frame without an answer goes again unchanged, and counts once.

    Everything but `_run` is called on the event loop.
    """

    def __init__(
        self,
        line: FrameLine,
        options: WorkerOptions,
        settled: Callable[[Sequence[pb.AckBatchItem], pb.LifecycleStreamResponse], None],
    ) -> None:
        self._line = line
        self._options = options
        self._settled = settled
        self._loop = asyncio.get_running_loop()
        self._changed = threading.Condition()
        self._pending: deque[pb.AckBatchItem] = deque()
        self._bytes = 0
        self._thread = threading.Thread(target=self._run, name="corvo-acks", daemon=True)

    def start(self) -> None:
        """Starts the thread."""
        self._thread.start()

    @property
    def full(self) -> bool:
        """Whether too many bytes of results wait for an answer."""
        return self._bytes >= _UNACKED_BYTES_MAX

    def add(self, item: pb.AckBatchItem) -> None:
        """Sends an acknowledgement soon."""
        self._bytes += item.ByteSize()
        with self._changed:
            self._pending.append(item)
            self._changed.notify()

    def end(self) -> None:
        """Ends the thread. What has no answer is left to its lease."""
        with self._changed:
            self._line.wire.end()
            self._changed.notify()
        self._thread.join(5)

    def _run(self) -> None:
        while items := self._next():
            frame = pb.LifecycleStreamRequest(worker_id=self._options.worker_id, acks=items, retry_id=new_request_id())
            answer = self._answered(frame)
            if answer is None:
                return
            post(self._loop, self._done, items, answer)

    def _done(self, items: Sequence[pb.AckBatchItem], answer: pb.LifecycleStreamResponse) -> None:
        self._bytes -= sum(item.ByteSize() for item in items)
        self._settled(items, answer)

    def _next(self) -> list[pb.AckBatchItem]:
        """What goes into the next frame. Empty: the worker ends."""
        with self._changed:
            while not self._pending and not self._line.wire.ended:
                self._changed.wait()
            if self._line.wire.ended:
                return []
            items = [self._pending.popleft()]
            size = items[0].ByteSize()
            while self._pending and len(items) < _ITEMS_MAX:
                size += self._pending[0].ByteSize()
                if size > _BYTES_MAX:
                    break
                items.append(self._pending.popleft())
            return items

    def _answered(self, frame: pb.LifecycleStreamRequest) -> pb.LifecycleStreamResponse | None:
        failures = 0
        while not self._line.wire.ended:
            try:
                return self._line.exchange(frame)
            except CorvoError as error:
                if self._line.wire.ended:
                    return None
                if error.code == "invalid_argument":  # the server would say it again
                    refused = [pb.ACK_OUTCOME_REFUSED] * len(frame.acks)
                    return pb.LifecycleStreamResponse(outcomes=refused, error=str(error))
                wait = self._line.backoff.wait(failures, error.retry_after)
                failures += 1
                self._options.tell(WorkerEvent("connection_lost", error=error, retry_in=wait, detail="ack"))
                self._line.wire.back_off(wait, error.retry_after)
        return None
