"""The loads of the benchmark's Python clients. src/program.ts defines the commands, which arrive as lines of JSON."""

import itertools
import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor


def serve(open_queue):
    """Executes commands until stdin ends. `open_queue(name, payloads)` returns the calls of one product."""
    for line in sys.stdin:
        command = {"batch": 1, "jobs": 1e9} | json.loads(line)
        answer = {}
        if command["do"] == "open":
            queue = open_queue(command["queue"], itertools.cycle([json.loads(text) for text in command["payloads"]]))
            stop_worker = None
        elif command["do"] == "store":
            # `store(payload)` adds a job, and returns a function that reads the job's payload from the server.
            payloads = itertools.islice(queue.payloads, command["jobs"])
            queue.stored = itertools.cycle([(queue.store(payload), payload) for payload in payloads])
        elif command["do"] == "answer":
            stop_worker = queue.answer(command["concurrency"])
        elif command["do"] == "count":
            answer = {"jobs": queue.unfinished()}
        elif command["do"] != "close":
            answer = {"enqueue": enqueue, "work": work, "read": read, "call": call}[command["do"]](queue, command)
        elif stop_worker:
            stop_worker()
        print(json.dumps(answer), flush=True)
    os._exit(0)


def enqueue(queue, command):
    return repeat(command, lambda size: queue.add() if command["batch"] == 1 else queue.add_many(size))


def read(queue, command):
    def operation(_):
        read_payload, payload = next(queue.stored)
        assert read_payload() == payload

    return repeat(command, operation)


def call(queue, command):
    def operation(_):
        payload = next(queue.payloads)
        assert queue.call(payload) == payload

    return repeat(command, operation)


def repeat(command, operation):
    """Lets each caller run one operation after another. An operation counts as up to `batch` jobs."""
    batch, start = command["batch"], time.perf_counter()
    offsets = itertools.count(0, batch)
    latencies = []

    def caller(_):
        jobs = 0
        while (size := min(batch, command["jobs"] - next(offsets))) > 0:
            called = time.perf_counter()
            operation(size)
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
    if command.get("handlerMs") or not hasattr(queue, "work"):
        return work_in_pool(queue, command)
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


def work_in_pool(queue, command):
    """Runs the product's own worker command, and times it from the first handler's start to the last one's end."""
    with tempfile.NamedTemporaryFile("r") as file:
        variables = {"BENCH_QUEUE": queue.name, "BENCH_TIMES": file.name, "BENCH_MS": str(command["handlerMs"])}
        arguments = [sys.executable, "-m", *queue.pool_command(command["concurrency"]).split()]
        env = os.environ | variables
        with subprocess.Popen(arguments, cwd=sys.path[0], env=env, stdout=subprocess.DEVNULL) as worker:
            try:
                text, deadline = "", time.monotonic() + command["ms"] / 1000 + 45
                while (text := text + file.read()).count("\n") < command["jobs"] or queue.unfinished() > 0:
                    if worker.poll() is not None or time.monotonic() > deadline:
                        raise RuntimeError("the worker has not finished its jobs")
                    time.sleep(0.1)
            finally:
                worker.terminate()
    times = [float(word) for word in text.split()]
    return {"jobs": len(times) // 2, "ms": (max(times) - min(times)) * 1000}


def compute(payload):
    """The handler of a pool. It uses a fixed amount of CPU time, and records when it has started and ended."""
    start, until = time.monotonic(), time.thread_time() + float(os.environ["BENCH_MS"]) / 1000
    while time.thread_time() < until:
        sum(range(1000))
    with open(os.environ["BENCH_TIMES"], "a") as file:
        file.write(f"{start} {time.monotonic()}\n")


def ms_since(start):
    return (time.perf_counter() - start) * 1000
