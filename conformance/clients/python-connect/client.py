"""Processes one job with each of the generated Connect clients, the blocking one and the asynchronous one.

The arguments are the server's URL and a prefix for queues, and CORVO_API_KEY may hold a key. The program prints the name of
each client with its job's ID, and fails at the first wrong response.
"""

import asyncio
import os
import sys

from connectrpc.code import Code
from connectrpc.errors import ConnectError
from corvo.v1 import worker_pb2 as pb
from corvo.v1.worker_connect import WorkerServiceClient, WorkerServiceClientSync

HEADERS = {"x-api-key": key} if (key := os.environ.get("CORVO_API_KEY")) else {}
PAYLOAD = '{"from":"python"}'


def blocking(url, queue):
    with WorkerServiceClientSync(url) as client:
        added = client.enqueue(pb.EnqueueRequest(queue=queue, payload_json=PAYLOAD), headers=HEADERS)
        job = client.fetch(pb.FetchRequest(queues=[queue], worker_id="python"), headers=HEADERS)
        assert (job.job_id, job.payload_json) == (added.job_id, PAYLOAD), job
        try:
            client.ack(pb.AckRequest(job_id=job.job_id, fence=job.fence + 1), headers=HEADERS)
        except ConnectError as error:
            assert error.code == Code.FAILED_PRECONDITION, error
        else:
            raise AssertionError("a wrong fence was accepted")
        client.ack(pb.AckRequest(job_id=job.job_id, result_json='"done"', fence=job.fence), headers=HEADERS)
        return job.job_id


async def asynchronous(url, queue):
    async with WorkerServiceClient(url) as client:
        added = await client.enqueue(pb.EnqueueRequest(queue=queue, payload_json=PAYLOAD), headers=HEADERS)
        job = await client.fetch(pb.FetchRequest(queues=[queue], worker_id="python"), headers=HEADERS)
        assert (job.job_id, job.payload_json) == (added.job_id, PAYLOAD), job
        await client.ack(pb.AckRequest(job_id=job.job_id, result_json='"done"', fence=job.fence), headers=HEADERS)
        return job.job_id


if __name__ == "__main__":
    url, prefix = sys.argv[1:]
    print("blocking", blocking(url, f"{prefix}-blocking"))
    print("asynchronous", asyncio.run(asynchronous(url, f"{prefix}-asynchronous")))
