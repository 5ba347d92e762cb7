from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncIterator

import pytest
from real_server import RealServer
from scale import scaled
from watching import Events, until

import corvo

JOBS = scaled(200, 600)
KILLS = scaled(1, 2)


@pytest.fixture
async def mortal() -> AsyncIterator[RealServer]:
    server = RealServer("--read-view=false")
    yield server
    server.stop()


async def test_workers_survive_kill_9_of_their_server(mortal: RealServer) -> None:
    """Each job is completed, and the server accepts one acknowledgement of each."""

    @corvo.job("ride", max_attempts=100, backoff="none")
    async def ride(number: int) -> int:
        return number

    events = Events()
    async with (
        corvo.connect(mortal.url, tries=1_000, request_timeout=120) as client,
        corvo.connect(mortal.url) as other,
    ):
        workers = [
            corvo.Worker(own, [ride], concurrency=16, prefetch=16, lease=3, on_event=events) for own in (client, other)
        ]

        async def produce(start: int) -> list[str]:
            ids: list[str] = []
            for at in range(start, JOBS, 200):
                ids += [job.id for job in await client.enqueue_many(corvo.add(ride, at + i) for i in range(50))]
            return ids

        async with workers[0], workers[1]:
            producing = asyncio.gather(*(produce(start) for start in range(0, 200, 50)))
            for kill in range(1, KILLS + 1):
                await until(lambda least=JOBS * kill // (KILLS + 2): events.types().count("acked") >= least, 60)
                await asyncio.to_thread(mortal.kill)
                await asyncio.to_thread(mortal.start)
            ids = {job_id for part in await producing for job_id in part}
            completed: Counter[str] = Counter()
            async for event in client.subscribe(queues=["ride"], types=["completed"]):
                completed[event.job_id or ""] += 1
                if len(completed) == JOBS:
                    break
        assert set(completed) == ids
        assert set(completed.values()) == {1}
        acked = Counter(event.job.id for event in events if event.type == "acked" and event.job)
        assert acked == completed
        assert "connection_lost" in events.types()
        jobs = await client.jobs(ids)
        assert all(job.state == "completed" and job.result == job.payload for job in jobs)
