import asyncio
import os
import threading
from concurrent.futures import Future

import corvo
from loads import serve

URLS = os.environ["BENCH_SERVER"]
client = corvo.connect_sync(URLS)


class Queue:
    def __init__(self, name, payloads):
        self.name, self.payloads = name, payloads

    def add(self):
        client.enqueue(self.name, next(self.payloads))

    def add_many(self, jobs):
        client.enqueue_many([corvo.add(self.name, next(self.payloads)) for _ in range(jobs)])

    def store(self, payload):
        job_id = client.enqueue(self.name, payload).id
        return lambda: client.job(job_id).payload

    def call(self, payload):
        return client.call(self.name, payload)

    def answer(self, slots):
        return self.work(slots, lambda payload: payload)

    def work(self, slots, handler):
        """The handler is a plain function, so it runs in threads, as it does in Dramatiq."""
        stop = Future()

        async def run():
            jobs = [corvo.job(self.name)(handler)]
            async with corvo.connect(URLS) as own, corvo.Worker(own, jobs, concurrency=slots):
                await asyncio.wrap_future(stop)

        thread = threading.Thread(target=asyncio.run, args=[run()])
        thread.start()
        return lambda: (stop.set_result(None), thread.join())

    def pool_command(self, processes):
        return f"corvo corvo_pool --server {URLS} --processes {processes} --log-level error"

    def unfinished(self):
        info = client.queue(self.name)
        return info.pending + info.active + info.retrying + info.dead


serve(Queue)
