"""What `call` and `finished` do with threads and tasks. conformance/sdks/cases/results.yaml has the rest."""

import asyncio
import threading

import pytest
from fake_server import Code, FakeServer
from real_server import RealServer

import corvo


async def test_threads_share_a_client(server: RealServer, client: corvo.Client, queue: str) -> None:
    @corvo.job(queue)
    async def double(task: int) -> int:
        return task * 2

    def in_a_row() -> list[int]:
        return [blocking.call(double, n, timeout=60) for n in range(5)]

    with corvo.connect_sync(server.url) as blocking:
        async with corvo.Worker(client, [double]):
            assert await asyncio.gather(*(asyncio.to_thread(in_a_row) for _ in range(3))) == [[0, 2, 4, 6, 8]] * 3


async def test_callers_share_two_threads_and_end_by_themselves(server: RealServer, queue: str) -> None:
    before = set(threading.enumerate())
    async with asyncio.timeout(60), corvo.connect(server.url) as client:
        one, kept = [(await client.enqueue(queue, n)).id for n in range(2)]
        waits = [asyncio.create_task(client.finished(job_id)) for job_id in [one] * 50 + [kept]]
        await asyncio.sleep(0)
        assert len([new for new in set(threading.enumerate()) - before if new.name == "corvo-await"]) <= 2
        waits[0].cancel()
        await client.cancel(one)
        assert {job.state for job in await asyncio.gather(*waits[1:-1])} == {"cancelled"}
        assert (await client.finished(one, timeout=0)).state == "cancelled"
        client.close()
        with pytest.raises(corvo.CorvoError, match="the client is closed"):
            await waits[-1]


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
