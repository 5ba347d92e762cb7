"""The published packages of Corvo v0.3, unchanged, over REST and over gRPC. Prints the way and the ID of each job.

Usage: client.py URL QUEUE_PREFIX
"""

import sys
import threading
import time

from corvo_client import CorvoClient
from corvo_worker import CorvoWorker, WorkerConfig

sys.tracebacklimit = 0  # this project does not read their source, and a traceback would quote it
url, prefix = sys.argv[1:]


def expect(found, wanted, what):
    if found != wanted:
        raise AssertionError(f"{what}: {found!r}, not {wanted!r}")


def fetched(client, queue, **options):
    job_id = client.enqueue(queue, {"from": "v0.3"}, **options)["job_id"]
    job = client.fetch([queue], "old", timeout=5)
    expect((job["job_id"], job["payload"], job["attempt"]), (job_id, {"from": "v0.3"}, 1), "fetch")
    return job_id


def by_hand(client, queue):
    job_id = fetched(client, queue)
    expect(client.heartbeat({job_id: {}})["jobs"][job_id]["status"], "ok", "heartbeat")
    client.ack(job_id, {"result": "done"})
    failing = fetched(client, queue, max_retries=1)
    expect(client.fail(failing, "boom")["status"], "dead", "fail")
    expect(client.get_job(failing)["errors"][0]["error"], "boom", "its error")
    expect(client.search({"queue": queue})["total"], 2, "search")
    return job_id


def by_worker(client, queue, use_rpc):
    """It sends no results, so its jobs are checked here."""

    def handle(job, context):
        if job["payload"]["fails"]:
            raise RuntimeError("boom")
        context.checkpoint({"page": 2})

    good, bad = (client.enqueue(queue, {"fails": fails}, max_retries=1)["job_id"] for fails in (False, True))
    worker = CorvoWorker(client, WorkerConfig(queues=[queue], worker_id="old", concurrency=2, use_rpc=use_rpc))
    worker.register(queue, handle)
    threading.Thread(target=worker.start, daemon=True).start()
    until = time.monotonic() + 20
    while (states := [client.get_job(one)["state"] for one in (good, bad)]) != ["completed", "dead"]:
        expect(time.monotonic() < until, True, f"in time, with the states {states}")
        time.sleep(0.02)
    worker.stop()
    expect(client.get_job(good)["checkpoint"], {"page": 2}, "checkpoint")
    expect(client.get_job(bad)["errors"][0]["error"], "boom", "the error of the handler")


for way, use_rpc in (("rest", False), ("grpc", True)):
    client = CorvoClient(url, use_rpc=use_rpc)
    print(f"v0.3-{way}", by_hand(client, f"{prefix}-{way}"), flush=True)
    by_worker(client, f"{prefix}-{way}-worker", use_rpc)
