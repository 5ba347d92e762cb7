import asyncio
import os

import pytest
from handlers import dies, discard, fails, hangs, late, signalled, square, steps, threads, without_rule
from real_server import RealServer
from watching import Events

import corvo


async def test_a_process_is_kept_for_the_next_job(client: corvo.Client) -> None:
    async with corvo.Worker(client, [square]):
        first, second = [await client.call(square, number, timeout=60) for number in (3, 4)]
    assert (first.number, second.number) == (9, 16)
    assert first.pid == second.pid != os.getpid()


async def test_a_process_calls_as_its_worker(client: corvo.Client, server: RealServer) -> None:
    events = Events()
    await client.access.create_namespace("process")
    async with (
        corvo.connect(server.url, namespace="process") as other,
        corvo.Worker(other, [square, steps], on_event=events),
    ):
        assert (await other.call(square, 3, timeout=60)).number == 9
        await other.call(steps, 5, timeout=60)
    assert events.by_delivery() == [["started", "acked"]] * 2


async def test_rules_and_crashes_of_a_process(client: corvo.Client) -> None:
    with pytest.raises(TypeError, match="on_error must be a function at the top level"):
        corvo.Worker(client, [without_rule], on_error=lambda _: None)
    async with corvo.Worker(client, [fails, without_rule, dies], on_error=discard):
        with pytest.raises(corvo.JobFailedError, match="the worker discards LookupError"):
            await client.call(without_rule, "x", timeout=60)
        with pytest.raises(corvo.JobFailedError, match="no x"):
            await client.call(fails, "x", timeout=60)
        with pytest.raises(corvo.JobFailedError, match="process exited unexpectedly with exit code 7"):
            await client.call(dies, None, timeout=60)


async def test_a_process_and_its_children_are_killed_when_its_job_is_cancelled(client: corvo.Client) -> None:
    lines: asyncio.Queue[tuple[asyncio.StreamReader, asyncio.StreamWriter]] = asyncio.Queue()
    listening = await asyncio.start_server(lambda *line: lines.put_nowait(line), "127.0.0.1", 0)
    async with asyncio.timeout(30), listening, corvo.Worker(client, [hangs], lease=3):
        added = await client.enqueue(hangs, listening.sockets[0].getsockname()[1])
        reader, writer = await lines.get()
        assert await reader.readline() == b"started\n"
        await client.cancel(added.id)
        assert await reader.read() == b""
        writer.close()


async def test_sigterm_to_a_process_costs_no_attempt(client: corvo.Client) -> None:
    """systemd sends it to all processes of a service."""
    async with corvo.Worker(client, [signalled]):
        assert await client.call(signalled, None, max_attempts=2, timeout=60) == 1
        with pytest.raises(corvo.JobFailedError, match="SIGTERM"):  # A single attempt never starts twice.
            await client.call(signalled, None, max_attempts=1, timeout=60)


async def test_threads_of_a_process_can_call_at_the_same_time(client: corvo.Client) -> None:
    async with corvo.Worker(client, [threads], shutdown_timeout=0):
        assert await client.call(threads, 32, timeout=60) == 32


async def test_a_process_refuses_calls_of_an_attempt_that_has_ended(client: corvo.Client) -> None:
    async with corvo.Worker(client, [late]):
        assert [await client.call(late, None, timeout=60) for _ in range(2)] == ["answered", "LEASE_LOST"]
