from __future__ import annotations

import os
from pathlib import Path

import pytest
from handlers import dies, fails, hangs, signalled, square, steps
from real_server import RealServer
from watching import Events, until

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
    async with corvo.Worker(client, [fails, dies]):
        with pytest.raises(corvo.JobFailedError, match="no x"):
            await client.call(fails, "x", timeout=60)
        with pytest.raises(corvo.JobFailedError, match="the process of the handler ended with exit code 7"):
            await client.call(dies, None, timeout=60)


async def test_a_process_is_killed_when_its_job_is_cancelled(client: corvo.Client, tmp_path: Path) -> None:
    events = Events()
    place = tmp_path / "pid"
    async with corvo.Worker(client, [hangs], lease=3, on_event=events):
        added = await client.enqueue(hangs, str(place))
        await until(lambda: place.exists() and place.read_text())
        pid = int(place.read_text())
        await client.cancel(added.id)
        await until(lambda: "lease_lost" in events.types())

        def gone() -> bool:
            try:
                os.kill(pid, 0)
            except ProcessLookupError:
                return True
            return False

        await until(gone)


async def test_sigterm_to_a_process_costs_no_attempt(client: corvo.Client) -> None:
    """systemd sends it to all processes of a service."""
    async with corvo.Worker(client, [signalled]):
        assert await client.call(signalled, None, timeout=60) == 1
