import os
import warnings

import redis
from celery import Celery
from loads import compute, serve

warnings.filterwarnings("ignore", ".*superuser privileges")
URL = f"redis://{os.environ['BENCH_SERVER']}"
client = redis.Redis.from_url(URL)
app = Celery(broker=URL)
task = app.task(name="compute", ignore_result=True)(compute)


class Queue:
    def __init__(self, name, payloads):
        self.name, self.payloads = name, payloads

    def add(self):
        task.apply_async([next(self.payloads)], queue=self.name)

    def add_many(self, jobs):
        for _ in range(jobs):
            self.add()

    def pool_command(self, processes):
        alone = "--without-gossip --without-mingle --without-heartbeat"
        return f"celery -q -A celery_client worker -P prefork -c {processes} -Q {self.name} -l error {alone}"

    def unfinished(self):
        return client.llen(self.name) + client.hlen("unacked")


if __name__ == "__main__":
    serve(Queue)
