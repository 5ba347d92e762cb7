"""Buffers a running job's logs, text and data, and sends them in order. Output never fails a job."""

import asyncio
import json
import logging
import threading
from collections import deque
from collections.abc import Mapping, Sequence
from contextvars import Context
from dataclasses import dataclass
from typing import Any, Literal

from corvo.v1 import output_pb2 as pb
from corvo.v1.worker_pb2 import FetchBatchJob

from .._core.calls import fill
from .._core.errors import CorvoError, frame_error, is_lease_lost
from .._core.payload import json_text
from .._core.threads import post
from .._jobs.outcome import text_of
from .batcher import take_batch
from .host import StepHost

log = logging.getLogger("corvo")
LogLevel = Literal["debug", "info", "warn", "error"]
_ENTRY_BYTES_MAX = 64 * 1024
_TEXT_CHARACTERS_MAX = _ENTRY_BYTES_MAX // 4
_JOINED_BYTES_MAX = 8 * 1024
_BUFFER_BYTES_MAX = 4 * 1024 * 1024
"""Beyond this, the oldest unsent entries are dropped. The server would keep only the newest 1 MiB anyway."""


def text_entries(text: str) -> list[pb.OutputEntry]:
    """Splits text into entries that the server accepts."""
    valid = str.encode(text, errors="replace").decode()
    starts = range(0, len(valid), _TEXT_CHARACTERS_MAX)
    return [pb.OutputEntry(kind=pb.OUTPUT_KIND_TEXT, text=valid[at : at + _TEXT_CHARACTERS_MAX]) for at in starts]


def data_entry(value: object) -> pb.OutputEntry:
    """Returns the entry for a value, or a warning that says why the value cannot be stored."""
    try:
        text = json_text(value, "data")
        if (size := len(text.encode())) > _ENTRY_BYTES_MAX:
            raise ValueError(f"it has {size} bytes as JSON, and the limit is {_ENTRY_BYTES_MAX}")
    except (TypeError, ValueError) as error:
        return log_entry(f"A value was left out of the output: {error}", "warn", {})
    return pb.OutputEntry(kind=pb.OUTPUT_KIND_DATA, data_json=text)


def log_entry(message: str, level: str, fields: Mapping[str, Any]) -> pb.OutputEntry:
    """Returns the entry for a log line. A long message is truncated, and fields without a JSON form become text."""
    try:
        data = json.dumps(fields, default=text_of, allow_nan=False) if fields else ""
    except TypeError, ValueError:
        data = json.dumps({str(name): text_of(value) for name, value in fields.items()})
    if len(data) > _ENTRY_BYTES_MAX // 2:
        data = json.dumps({"truncated": data[:4096]})
    text = text_of(message).encode(errors="replace")[: _ENTRY_BYTES_MAX - len(data)].decode(errors="ignore")
    return pb.OutputEntry(kind=pb.OUTPUT_KIND_LOG, text=text, level=level, data_json=data)


@dataclass(slots=True)
class _Buffered:
    entry: pb.OutputEntry
    size: int
    number: int
    texts: list[str]
    """The entry's text, followed by the adjacent text that is sent as part of it."""
    parts: int = 1

    def can_join(self, entry: pb.OutputEntry) -> bool:
        is_adjacent = self.entry.kind == entry.kind == pb.OUTPUT_KIND_TEXT and self.entry.step == entry.step
        return is_adjacent and not entry.reset and self.size + entry.ByteSize() <= _JOINED_BYTES_MAX


class Output:
    """The output of one lease. `flush` runs on the host's event loop, and any thread may call the rest."""

    def __init__(self, host: StepHost, job: FetchBatchJob) -> None:
        self._host, self._job_id, self._fence = host, job.job_id, job.fence
        self._lock = threading.RLock()
        self._loop = host.loop
        self.is_closed = False
        self._buffer: deque[_Buffered] = deque()
        self._size = 0
        self._last_appended = self._last_due = self._last_sent = 0
        self._offset = 0
        self._is_scheduled = self._has_warned = False
        self._sender: asyncio.Task[None] | None = None

    def append(self, entries: Sequence[pb.OutputEntry]) -> None:
        """Adds entries, which are sent within 100 ms."""
        if self.is_closed or not entries:
            return
        with self._lock:
            for entry in entries:
                if not (self._buffer and self._buffer[-1].can_join(entry)):
                    self._last_appended += 1
                    self._buffer.append(_Buffered(entry, 0, self._last_appended, []))
                self._buffer[-1].texts.append(entry.text)
                self._buffer[-1].size += (size := entry.ByteSize())
                self._size += size
            while self._size > _BUFFER_BYTES_MAX:
                self._size -= self._buffer.popleft().size
            was_scheduled, self._is_scheduled = self._is_scheduled, True
        if not was_scheduled:
            post(self._loop, self._host.flush_soon, self._on_timer)

    async def flush(self) -> None:
        """Waits until the entries so far are stored or rejected. It does not wait for entries that come later."""
        self._last_due = wanted = self._last_appended
        while self._last_sent < wanted:
            await asyncio.shield(self._sender or self._start())

    def _on_timer(self) -> None:
        with self._lock:
            self._is_scheduled, self._last_due = False, self._last_appended
        if not self._sender and self._last_sent < self._last_due:
            self._start()

    def _start(self) -> asyncio.Task[None]:
        self._sender = asyncio.create_task(self._send_chunk(), context=Context())
        return self._sender

    async def _send_chunk(self) -> None:
        with self._lock:
            batch = take_batch(self._buffer)
            self._size -= sum(one.size for one in batch)
        chunk = pb.OutputChunk(job_id=self._job_id, fence=self._fence, offset=self._offset)
        for one in batch:
            fill(one.entry, text="".join(one.texts))
            chunk.entries.append(one.entry)
        try:
            result = await self._host.chunks.send(chunk, len(batch))
            if result.HasField("error"):
                raise frame_error(result.error)
        except CorvoError as error:
            if not (self._has_warned or is_lease_lost(error)):
                self._has_warned = True
                log.warning("Some output of job %s could not be stored: %s", self._job_id, error)
        self._offset += len(batch)
        self._last_sent, self._sender = batch[-1].number, None
        if self._last_sent < self._last_due:
            self._start()
