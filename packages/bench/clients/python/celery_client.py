import os
import warnings

import redis
from celery import Celery
from loads import compute, serve

warnings.filterwarnings("ignore", ".*superuser privileges")
SERVER, ON_CORVO = os.environ["BENCH_SERVER"], os.environ.get("BENCH_BROKER") == "corvo"
if ON_CORVO:
    import corvo.celery

    client = corvo.connect_sync(SERVER)
    app = Celery(broker=SERVER.replace("http", "corvo"))
    corvo.celery.install(app)
else:
    client = redis.Redis.from_url(f"redis://{SERVER}")
    app = Celery(broker=f"redis://{SERVER}")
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
        if ON_CORVO:
            info = client.queue(self.name)
            return info.pending + info.active + info.retrying + info.dead
        return client.llen(self.name) + client.hlen("unacked")


if __name__ == "__main__":
    serve(Queue)
