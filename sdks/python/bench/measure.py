"""Measures one thing for `npm run bench:sdks`, and prints it as a line of JSON.

python bench/measure.py work 10000      (with as many jobs in the queue bench.worker)
"""

import asyncio
import json
import math
import os
import sys
import time
from collections.abc import Callable
from typing import Any

import corvo

PAYLOAD = json.loads(os.environ.get("BENCH_PAYLOAD", "{}"))


def stopwatch() -> Callable[[int], dict[str, float]]:
    """Starts measuring. The result says how many jobs were done a second, and the processor time of each."""
    start, cpu = time.perf_counter(), time.process_time()
    return lambda jobs: {
        "perSecond": jobs / (time.perf_counter() - start),
        "cpuUs": (time.process_time() - cpu) * 1e6 / jobs,
    }


async def work(client: corvo.Client, jobs: int) -> dict[str, float]:
    """Does jobs with a handler that does nothing. The first fifth warms up."""
    done = 0
    measured = stopwatch()
    result = {}

    @corvo.job("bench.worker")
    async def nothing(_: Any) -> None:
        nonlocal done, measured, result
        done += 1
        if done == jobs // 5:
            measured = stopwatch()
        elif done == jobs:
            result = measured(jobs - jobs // 5)
            worker.stop()

    worker = corvo.Worker(client, [nothing], concurrency=100)
    await worker.run()
    return result


async def enqueue(client: corvo.Client, jobs: int) -> dict[str, float]:
    """Adds jobs in lists of 100, 16 at a time. The first fifth warms up."""
    batch = [corvo.add("bench.enqueue", PAYLOAD) for _ in range(100)]

    async def lane(lists: list[None]) -> None:
        while lists:
            lists.pop()
            await client.enqueue_many(batch)

    async def add(count: int) -> None:
        lists = [None] * count
        await asyncio.gather(*(lane(lists) for _ in range(16)))

    await add(jobs // 500)
    measured = stopwatch()
    await add(jobs // 125)
    return measured(jobs // 125 * 100)


async def latency(client: corvo.Client, jobs: int) -> dict[str, float]:
    """From the call of `enqueue` to the start of the handler, one job at a time. The first fifth warms up."""
    latencies: list[float] = []
    start = 0.0
    acked = asyncio.Event()

    @corvo.job("bench.latency")
    async def nothing(_: Any) -> None:
        latencies.append((time.perf_counter() - start) * 1000)

    def told(event: corvo.WorkerEvent) -> None:
        if event.type == "acked":
            acked.set()

    async with corvo.Worker(client, [nothing], on_event=told):
        for _ in range(jobs):
            start = time.perf_counter()
            await client.enqueue(nothing, PAYLOAD)
            await acked.wait()
            acked.clear()
            await asyncio.sleep(0.005)
    latencies = sorted(latencies[jobs // 5 :])
    return {f"p{share}Ms": latencies[math.ceil(len(latencies) * share / 100) - 1] for share in (50, 99)}


async def idle(client: corvo.Client, _: int) -> None:
    """Does a job, says so, and waits for others until stdin ends."""

    @corvo.job("bench.idle")
    async def nothing(_: Any) -> None: ...

    def told(event: corvo.WorkerEvent) -> None:
        if event.type == "acked":
            print("{}", flush=True)

    async with corvo.Worker(client, [nothing], on_event=told):
        await client.enqueue(nothing, PAYLOAD)
        await asyncio.to_thread(sys.stdin.read)


async def produce(client: corvo.Client, _: int) -> None:
    """Adds a job for each line of stdin, and prints a line when it is acknowledged."""
    while await asyncio.to_thread(sys.stdin.readline):
        await client.enqueue("bench.failover", PAYLOAD)
        print("{}", flush=True)


async def main(what: str, count: str = "0") -> None:
    """Runs one of the functions above."""
    functions = {"work": work, "enqueue": enqueue, "latency": latency, "idle": idle, "produce": produce}
    async with corvo.connect() as client:
        measured = await functions[what](client, int(count))
    if measured:
        print(json.dumps(measured))


asyncio.run(main(*sys.argv[1:]))
