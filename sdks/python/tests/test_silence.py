"""Outages in which nothing closes or refuses a connection, as when a machine freezes or is cut off."""

import asyncio
import socket
import threading
import time
from collections.abc import Iterator
from typing import Any

import pytest
from fake_server import INFO, FakeServer

import corvo
from corvo.v1 import worker_pb2 as pb


def node(name: str, delay: float = 0.0) -> FakeServer:
    """Its jobs get its name as their ID, after the delay."""

    def answer(method: str, _: Any) -> Any:
        if method == "StreamLifecycle":
            return pb.LifecycleStreamResponse(enqueued_job_ids=[name], enqueue_outcomes=[pb.ENQUEUE_OUTCOME_PENDING])
        if method != "Enqueue":
            return INFO
        time.sleep(delay)
        return pb.EnqueueResponse(job_id=name)

    return FakeServer(answer)


@pytest.fixture
def cut_off() -> Iterator[str]:
    """The URL of a node that accepts connections, but serves nothing."""
    over = threading.Event()
    with FakeServer(lambda *_: over.wait() and INFO, passes_info=True) as url:
        yield url
        over.set()


async def test_a_call_moves_from_a_silent_node_to_one_that_serves(cut_off: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as frozen, node("c") as url:
        async with corvo.connect([cut_off, f"http://127.0.0.1:{frozen.getsockname()[1]}", url]) as client:
            added = await asyncio.gather(client.enqueue("q", 1), client.enqueue("q", 2))
            assert [one.id for one in added] == ["c", "c"]


def test_a_blocking_call_moves_too(cut_off: str) -> None:
    with node("b") as url, corvo.connect_sync([cut_off, url]) as client:
        assert client.enqueue("q", 1).id == "b"


async def test_a_slow_call_stays_with_a_node_that_serves() -> None:
    with node("a", delay=1.5) as slow, node("b") as other:
        async with corvo.connect([slow, other]) as client:
            assert (await client.enqueue("q", 1)).id == "a"
