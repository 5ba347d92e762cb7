import os
import threading

import dramatiq
import redis
from dramatiq.brokers.redis import RedisBroker
from loads import serve

client = redis.Redis.from_url(f"redis://{os.environ['BENCH_SERVER']}")


class Queue:
    def __init__(self, name, payloads):
        self.name, self.payloads, self.broker = name, payloads, RedisBroker(client=client)
        self.actor = dramatiq.actor(lambda _: None, actor_name="job", queue_name=name, broker=self.broker)

    def add(self):
        self.actor.send(next(self.payloads))

    def add_many(self, jobs):
        for _ in range(jobs):
            self.add()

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
