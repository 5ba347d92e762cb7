"""The loads of the benchmark's Python clients. src/program.ts defines the commands, which arrive as lines of JSON."""

import itertools
import json
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor


def serve(open_queue):
    """Executes commands until stdin ends. `open_queue(name, payload)` returns the calls that differ between products."""
    for line in sys.stdin:
        command = json.loads(line)
        answer = {}
        if command["do"] == "open":
            queue = open_queue(command["queue"], json.loads(command["payload"]))
        elif command["do"] == "count":
            answer = {"jobs": queue.unfinished()}
        elif command["do"] != "close":
            answer = {"enqueue": enqueue, "work": work}[command["do"]](queue, command)
        print(json.dumps(answer), flush=True)
    os._exit(0)


def enqueue(queue, command):
    batch, start = command["batch"], time.perf_counter()
    offsets = itertools.count(0, batch)

    def caller(_):
        jobs = 0
        while (size := min(batch, command["jobs"] - next(offsets))) > 0:
            queue.add() if batch == 1 else queue.add_many(size)
            jobs += size
            if ms_since(start) >= command["ms"]:
                break
        return jobs

    with ThreadPoolExecutor(command["concurrency"]) as callers:
        return {"jobs": sum(callers.map(caller, range(command["concurrency"]))), "ms": ms_since(start)}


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
