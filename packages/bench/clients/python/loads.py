"""The loads of the benchmark's Python clients. src/program.ts defines the commands, which arrive as lines of JSON."""

import itertools
import json
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor


def serve(open_queue):
    """Executes commands until stdin ends. `open_queue(name, payloads)` returns the calls of one product."""
    for line in sys.stdin:
        command = json.loads(line)
        answer = {}
        if command["do"] == "open":
            queue = open_queue(command["queue"], itertools.cycle([json.loads(text) for text in command["payloads"]]))
        elif command["do"] == "count":
            answer = {"jobs": queue.unfinished()}
        elif command["do"] != "close":
            answer = {"enqueue": enqueue, "work": work}[command["do"]](queue, command)
        print(json.dumps(answer), flush=True)
    os._exit(0)


def enqueue(queue, command):
    batch, start = command["batch"], time.perf_counter()
    offsets = itertools.count(0, batch)
    latencies = []

    def caller(_):
        jobs = 0
        while (size := min(batch, command["jobs"] - next(offsets))) > 0:
            called = time.perf_counter()
            queue.add() if batch == 1 else queue.add_many(size)
            latencies.append(ms_since(called))
            jobs += size
            if ms_since(start) >= command["ms"]:
                break
        return jobs

    with ThreadPoolExecutor(command["concurrency"]) as callers:
        answer = {"jobs": sum(callers.map(caller, range(command["concurrency"]))), "ms": ms_since(start)}
    latencies.sort()
    return answer | {"p50Ms": latencies[len(latencies) // 2], "p99Ms": latencies[len(latencies) * 99 // 100]}


def work(queue, command):
    starts, handled = [], threading.Event()

    def handler(_):
        starts.append(time.perf_counter())
        if len(starts) >= command["jobs"]:
            handled.set()

    stop = queue.work(command["concurrency"], handler)
    handled.wait()
    while queue.unfinished() > 0:
        time.sleep(0.001)
    ms = ms_since(starts[0])
    if not command.get("keepRunning"):
        stop()
    return {"jobs": len(starts), "ms": ms}


def ms_since(start):
    return (time.perf_counter() - start) * 1000
