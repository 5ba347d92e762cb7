"""Does jobs with Dramatiq for `npm run bench:sdks`, in one process with Dramatiq's default number of threads."""

import json
import os
import sys
import threading
import time

import dramatiq
from dramatiq.brokers.redis import RedisBroker

broker = RedisBroker(host="127.0.0.1", port=int(os.environ["REDIS_PORT"]))
dramatiq.set_broker(broker)
lock = threading.Lock()
over = threading.Event()
done = 0
start = end = 0.0
what, jobs = sys.argv[1], int(sys.argv[2])


@dramatiq.actor(queue_name="bench")
def nothing(_):
    global done, start, end
    with lock:
        done += 1
        if done == jobs // 5:
            start = time.perf_counter()
        elif done == jobs:
            end = time.perf_counter()
            over.set()


if what == "fill":
    payload = json.loads(os.environ["BENCH_PAYLOAD"])
    for _ in range(jobs):
        nothing.send(payload)
else:
    dramatiq.Worker(broker, worker_threads=8).start()
    over.wait()
    print(json.dumps({"perSecond": (jobs - jobs // 5) / (end - start)}), flush=True)
    os._exit(0)
