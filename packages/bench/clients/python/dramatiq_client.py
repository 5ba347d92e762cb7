import os
import threading

import dramatiq
import redis
from dramatiq.brokers.redis import RedisBroker
from dramatiq.results import Results
from dramatiq.results.backends import RedisBackend
from loads import serve

client = redis.Redis.from_url(f"redis://{os.environ['BENCH_SERVER']}")
results = RedisBackend(client=client)


class Queue:
    def __init__(self, name, payloads):
        self.name, self.payloads, self.broker = name, payloads, RedisBroker(client=client)
        self.actor = dramatiq.actor(lambda _: None, actor_name="job", queue_name=name, broker=self.broker)

    def add(self):
        self.actor.send(next(self.payloads))

    def add_many(self, jobs):
        for _ in range(jobs):
            self.add()

    def call(self, payload):
        return self.actor.send(payload).get_result(backend=results, block=True)

    def answer(self, slots):
        self.broker.add_middleware(Results(backend=results, store_results=True))
        return self.work(slots, lambda payload: payload)

    def work(self, slots, handler):
        self.actor.fn = handler
        self.broker.emit_after("process_boot")
        worker = dramatiq.Worker(self.broker, worker_threads=slots)
        worker.start()
        # Stopping waits until the threads wake up, which takes about a second on an empty queue.
        return threading.Thread(target=worker.stop).start

    def unfinished(self):
        return client.hlen(f"dramatiq:{self.name}.msgs")


serve(Queue)
