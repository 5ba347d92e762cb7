"""`call` and `finished`. Timers are out of reach here unless a test needs them, so only events end a wait."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from typing import Any

import pytest
from fake_server import Code, FakeServer
from real_server import RealServer
from scale import scaled
from watching import until

import corvo
from corvo._client import finished
from corvo._client.job_calls import JobCalls
from corvo._transport.connection import Connection


@pytest.fixture(autouse=True)
def streams(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The streams that were opened."""
    monkeypatch.setattr(finished, "_LOOK_AGAIN_S", 600)
    monkeypatch.setattr(finished, "_POLL_S", 600)
    opened: list[str] = []
    stream = Connection.stream

    def counted(connection: Connection, method: str, *arguments: Any) -> Any:
        opened.append(method)
        return stream(connection, method, *arguments)

    monkeypatch.setattr(Connection, "stream", counted)
    return opened


def before_the_stream(monkeypatch: pytest.MonkeyPatch, act: Callable[[], object]) -> None:
    events = JobCalls.events

    async def later(calls: JobCalls, **options: Any) -> corvo.admin.EventPage:
        act()
        return await events(calls, **options)

    monkeypatch.setattr(JobCalls, "events", later)


def reading() -> bool:
    return any(thread.name == "corvo-events" for thread in threading.enumerate())


async def test_many_calls_share_one_stream(client: corvo.Client, queue: str, streams: list[str]) -> None:
    count = scaled(100, 5_000)  # in a proof, more than a connection has streams

    @corvo.job(queue)
    async def double(task: int) -> int:
        return task * 2

    patient = client.with_options(request_timeout=120)
    calls = asyncio.gather(*(patient.call(double, n, timeout=120) for n in range(count)))
    await until(lambda: len(client._job_waiters._waiters) == count, 120)
    async with corvo.Worker(client, [double], concurrency=200):
        assert await calls == [n * 2 for n in range(count)]
    assert len(streams) == 1
    await until(lambda: not reading())


async def test_threads_and_calls_in_a_row_share_it(
    server: RealServer, client: corvo.Client, queue: str, streams: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(finished, "_LINGER_S", 2)

    @corvo.job(queue)
    async def double(task: int) -> int:
        return task * 2

    def in_a_row() -> list[int]:
        return [blocking.call(double, n, delay=0.01, timeout=60) for n in range(5)]

    with corvo.connect_sync(server.url) as blocking:
        async with corvo.Worker(client, [double]):
            assert await asyncio.gather(*(asyncio.to_thread(in_a_row) for _ in range(3))) == [[0, 2, 4, 6, 8]] * 3
    assert len(streams) == 1


async def test_an_end_before_the_stream_is_seen(
    server: RealServer, client: corvo.Client, queue: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    added = await client.enqueue(queue, 1)
    with corvo.connect_sync(server.url) as other:
        before_the_stream(monkeypatch, lambda: other.cancel(added.id))
        assert (await asyncio.wait_for(client.finished(added.id), 60)).state == "cancelled"


async def test_each_caller_ends_by_itself(server: RealServer, queue: str, streams: list[str]) -> None:
    async with asyncio.timeout(60), corvo.connect(server.url) as client:
        one, held, cleared, kept = [(await client.enqueue(f"{queue}-{n}", 1)).id for n in range(4)]
        await client.hold(held)
        waits = [asyncio.create_task(client.finished(job_id)) for job_id in (one, one, held, cleared, kept)]
        await until(lambda: streams)
        waits[0].cancel()
        await client.cancel(one)
        assert (await waits[1]).state == "cancelled"
        await client.reject(held)
        assert (await waits[2]).state == "dead"
        await client.clear_queue(f"{queue}-2")
        with pytest.raises(corvo.NotFoundError):
            await waits[3]
        client.close()
        with pytest.raises(corvo.CorvoError, match="the client is closed"):
            await waits[4]


@pytest.mark.proof
async def test_a_caller_outlasts_a_restart(queue: str, streams: list[str]) -> None:
    server = RealServer()
    try:
        async with corvo.connect(server.url) as client:
            added = await client.enqueue(queue, 1)
            waiting = asyncio.create_task(client.with_options(tries=1).finished(added.id))
            await until(lambda: streams)
            server.kill()
            client._job_waiters.wake_all()  # its read fails
            await asyncio.to_thread(server.start)
            await client.cancel(added.id)
            assert (await asyncio.wait_for(waiting, 60)).state == "cancelled"
    finally:
        server.stop()


async def test_callers_poll_in_a_busy_namespace(
    client: corvo.Client, queue: str, streams: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(finished, "_FOREIGN_MAX", 5)
    monkeypatch.setattr(finished, "_POLL_S", 0.01)
    mine, *others = await client.enqueue_many([corvo.add(queue, n) for n in range(50)])
    waiting = asyncio.create_task(client.finished(mine.id))
    await until(lambda: streams)
    await client.search.bulk("cancel", [one.id for one in others])
    await until(lambda: not client._job_waiters._live)
    await client.cancel(mine.id)
    assert (await asyncio.wait_for(waiting, 60)).state == "cancelled"
    assert len(streams) == 1


async def test_callers_poll_if_events_are_refused(
    server: RealServer, client: corvo.Client, queue: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse() -> None:
        other.cancel(added.id)
        raise corvo.PermissionDeniedError("no", reason="PERMISSION_DENIED", code="permission_denied")

    monkeypatch.setattr(finished, "_POLL_S", 0.01)
    added = await client.enqueue(queue, 1)
    with corvo.connect_sync(server.url) as other:
        before_the_stream(monkeypatch, refuse)
        assert (await asyncio.wait_for(client.finished(added.id), 60)).state == "cancelled"


async def test_exhaustion_without_a_detail_is_a_broken_connection() -> None:
    with FakeServer(lambda *_: Code.RESOURCE_EXHAUSTED) as url:
        async with corvo.connect(url, tries=1) as client:
            with pytest.raises(corvo.UnavailableError) as raised:
                await client.enqueue("q", 1)
    assert raised.value.outcome_unknown


async def test_a_server_that_is_away_from_the_start_ends_the_wait_by_its_timeout() -> None:
    async with corvo.connect("http://127.0.0.1:1", tries=1) as client:
        with pytest.raises(corvo.CallTimeoutError, match="the server did not respond"):
            await client.finished("job_1", timeout=0.05)
