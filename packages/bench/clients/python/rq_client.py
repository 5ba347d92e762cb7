import os

import redis
import rq
from loads import serve

client = redis.Redis.from_url(f"redis://{os.environ['BENCH_SERVER']}")


class Queue:
    def __init__(self, name, payloads):
        self.queue, self.payloads = rq.Queue(name, connection=client), payloads

    def store(self, payload):
        job_id = self.queue.enqueue(len, payload).id
        return lambda: self.queue.fetch_job(job_id).args[0]


serve(Queue)
