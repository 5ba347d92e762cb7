"""The Celery application of test_celery.py. Its tasks print what they do, which lets the tests wait for that."""

import json
import os
import signal
import time
from pathlib import Path
from typing import Any

from celery import Celery, Task
from celery.exceptions import Ignore, Reject
from kombu import Exchange, Queue
from kombu.common import Broadcast

import corvo
import corvo.celery


def say(*words: object) -> None:
    os.write(1, f"> {' '.join(map(str, words))}\n".encode())


def create_app(broker: str, queue: str, folder: str, **settings: Any) -> Celery:
    app = Celery("shop", broker=broker, set_as_current=False)
    app.conf.result_backend = f"db+sqlite:///{folder}/results.db"
    corvo.celery.install(app)
    topic = Queue(f"{queue}.orders", Exchange(f"{queue}.topic", type="topic"), routing_key="orders.#")
    app.conf.update(task_default_queue=queue, task_queues=[Queue(queue), topic], worker_proc_alive_timeout=60)
    if settings.pop("has_broadcast_queue", False):
        app.conf.task_queues.append(Broadcast(f"{queue}.all"))
    app.conf.update(settings)

    def task(**options: Any) -> Any:
        return lambda function: app.task(name=function.__name__, shared=False, **options)(function)

    @task()
    def add(x: Any, y: Any) -> Any:
        say("add", x, y)
        return x + y

    @task()
    def echo(value: Any) -> Any:
        return value

    @task()
    def total(numbers: list[int]) -> int:
        say("total", sum(numbers))
        return sum(numbers)

    @task()
    def report(request: Any, error: Exception, traceback: Any) -> None:
        say("reported", type(error).__name__)

    @task()
    def charge() -> None:
        if not Path(folder, "repaired").exists():
            raise RuntimeError("the card was declined")

    def hold(name: str) -> None:
        """Runs until the test creates the file of that name."""
        say("started", name)
        while not Path(folder, name).exists():
            time.sleep(0.02)

    app.task(name="hold", shared=False)(hold)
    app.task(name="hold_late", shared=False, acks_late=True)(hold)
    app.task(name="hold_briefly", shared=False, time_limit=0.2)(hold)
    app.task(name="hold_limited", shared=False, corvo_flow=lambda name: limited(queue))(hold)

    app.task(name="hold_rarely", shared=False, rate_limit="1/h")(hold)
    app.task(name="hold_in_time", shared=False, time_limit=4)(hold)

    @task()
    def spin(seconds: float) -> None:
        say("spin")
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            pass

    @task(bind=True, acks_late=True)
    def end_with(self: Task, how: str) -> None:
        if how == "ignore":
            raise Ignore
        if how == "retry" and not self.request.retries:
            raise self.retry(exc=ConnectionError("no route"), countdown=0)
        if how == "poll" and not self.request.retries:
            raise self.retry(countdown=0)
        if how == "reject" or (how == "requeue" and not self.request.delivery_info["redelivered"]):
            raise Reject("not now", requeue=how == "requeue")
        if how == "crash":
            os.kill(os.getpid(), signal.SIGKILL)
        say("ended", how)

    @task(corvo_flow=corvo.Flow(sequence=corvo.Sequence("a")))
    def in_order() -> None: ...

    return app


def limited(queue: str) -> corvo.Flow:
    return corvo.Flow(limits={queue: corvo.Use(key="shop")})


if "SHOP" in os.environ:
    app = create_app(**json.loads(os.environ["SHOP"]))
