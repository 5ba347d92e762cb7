"""An asynchronous client has at most 64 short calls under way."""

from __future__ import annotations

import asyncio
import time
from typing import Any

import pytest

import corvo
from corvo.servers import Servers, Tls
from corvo.v1 import worker_pb2 as pb
from corvo.wire import Awaiting


class Unanswered(Awaiting):
    """Notes method and timeout of what it would send. Enqueues wait for `answers`."""

    def __init__(self) -> None:
        super().__init__(Servers(["http://127.0.0.1:1"], Tls()))
        self.sent: list[tuple[str, float]] = []
        self.answers = asyncio.Event()

    async def _answer(self, kind, path, request, response, timeout, metadata) -> Any:
        self.sent.append((path.rpartition("/")[2], timeout))
        if path.endswith("Enqueue"):
            await self.answers.wait()

    def call(self, method: str, timeout: float = 600) -> asyncio.Task[Any]:
        path = f"/corvo.v1.WorkerService/{method}"
        return asyncio.create_task(self.unary(path, pb.EnqueueRequest(), pb.EnqueueResponse, timeout, ()))


async def burst(wire: Unanswered) -> None:
    wire.sent, wire.answers = [], asyncio.Event()
    calls = [wire.call("Enqueue") for _ in range(100)]
    await asyncio.sleep(0)
    waiting_since = time.monotonic()
    assert len(wire.sent) == 64
    for method in ("StreamLifecycle", "FetchBatch", "Heartbeat", "Ack", "AckBatch", "Fail", "Release", "Step"):
        await wire.call(method, 1)
    with pytest.raises(corvo.CallTimeoutError):
        await wire.call("GetServerInfo", 0.01)
    waited = time.monotonic() - waiting_since
    wire.answers.set()
    await asyncio.gather(*calls)
    assert len(wire.sent) == 108
    assert wire.sent[-1][1] <= 600 - waited


def test_short_calls_wait_within_their_timeout_and_those_of_leases_do_not() -> None:
    wire = Unanswered()
    for _ in range(2):  # a client can outlive its event loop
        with asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner:
            runner.run(burst(wire))
