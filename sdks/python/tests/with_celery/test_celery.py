"""Real Celery workers with Corvo as their broker."""

import asyncio
import json
import math
import os
import pickle
import re
import signal
import subprocess
import sys
import uuid
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from celery import Celery, chord, signals
from celery.exceptions import ImproperlyConfigured
from kombu import Connection
from kombu.exceptions import OperationalError
from programs import EXAMPLES, Program, python
from real_server import RealServer
from scale import scaled
from shop import create_app, limited

import corvo
from corvo.celery import broadcasts

LEASE = 3


@dataclass
class Shop:
    """An application with its own queue. The test sends its tasks, and `worker` runs them."""

    url: str
    queue: str
    folder: Path
    settings: dict[str, Any] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.options = {"broker": self.url.replace("http", "corvo"), "queue": self.queue, "folder": str(self.folder)}
        self.app = create_app(**self.options, **self.settings)
        if "result_backend" not in self.settings:
            self.app.backend.get_state("none")  # This creates the tables before several processes try to.
        self.client = corvo.connect_sync(self.url)

    def __getattr__(self, name: str) -> Any:
        return self.app.tasks[name]

    @asynccontextmanager
    async def worker(self, *flags: str, name: str = "", **variables: str) -> AsyncIterator[Program]:
        words = ("-m", "celery", "-A", "shop", "worker", "-l", "info", "-n", f"{name or uuid.uuid4().hex[:6]}@test")
        settings = json.dumps({**self.options, **self.settings})
        async with python(Path(__file__).parent, *words, "-c", "2", *flags, SHOP=settings, **variables) as worker:
            await worker.prints(r"@test ready\.")
            yield worker

    def jobs(self, result: Any) -> list[corvo.JobInfo]:
        found = self.client.search.jobs(corvo.admin.JobFilter(tags={"task_id": str(result.id)}))
        return [self.client.job(one.id) for one in found][::-1]

    def ended(self, result: Any) -> corvo.JobInfo:
        return self.client.finished(self.jobs(result)[0].id, timeout=60)

    async def received(self, worker: Program, result: Any) -> None:
        while f"{result.id}] received" not in worker.output:
            await worker.prints("received")

    def send_together(self, *tasks: Any) -> list[Any]:
        """Makes one fetch get all of these tasks, because a worker whose pool is full prefetches nothing more."""
        self.client.pause_queue(self.queue)
        results = [task.delay() for task in tasks]
        self.client.resume_queue(self.queue)
        return results

    def finish(self, *names: str) -> None:
        for name in names:
            (self.folder / name).touch()


@pytest.fixture
def open_shop(server: RealServer, queue: str, tmp_path: Path) -> Iterator[Callable[..., Shop]]:
    shops: list[Shop] = []

    def create(url: str = server.url, **settings: Any) -> Shop:
        shops.append(Shop(url, queue, tmp_path, settings))
        return shops[-1]

    yield create
    for shop in shops:
        shop.app.close()
        shop.client.close()


async def printed(worker: Program, *lines: str) -> None:
    """Waits until the tasks have printed these lines, in any order."""
    while not all(f"> {line}\n" in worker.output for line in lines):
        await worker.prints("> ")


def error_of(job: corvo.JobInfo) -> str:
    assert job.state == "dead"
    return job.errors[-1].error


@pytest.mark.parametrize("pool", ["prefork", "threads", "gevent"])
async def test_each_pool_runs_chains_and_chords_and_reports_failures(open_shop: Any, pool: str) -> None:
    shop = open_shop(result_chord_retry_interval=0.1)
    listeners = shop.client.count_queues(f"{broadcasts.PREFIX}celery.pidbox.*").matched
    async with shop.worker("-P", pool, name=shop.queue) as worker:
        (shop.add.s(1, 2) | shop.add.s(10)).delay()
        chord([shop.add.s(20, 1), shop.add.s(20, 2)], shop.total.s()).apply_async(interval=0.1)
        await printed(worker, "add 3 10", "total 43")
        node = f"{shop.queue}@test"
        assert shop.app.control.ping([node], timeout=30) == [{node: {"ok": "pong"}}]

        declined = shop.charge.delay()
        job = shop.ended(declined)
        assert (error_of(job), job.attempt) == ("RuntimeError: the card was declined", 1)
        assert "in charge" in (job.errors[0].backtrace or "")
        shop.finish("repaired")
        shop.client.retry(job.id)
        assert (shop.ended(declined).state, declined.state) == ("completed", "SUCCESS")

        # A warm shutdown finishes the running tasks, and returns the prefetched one without using up a delivery.
        results = shop.send_together(*map(shop.hold.s, "abc"))
        await printed(worker, "started a", "started b")
        await shop.received(worker, results[2])
        worker.process.terminate()
        await worker.prints("Warm shutdown")
        shop.finish(*"abc")
        assert await worker.exit_code() == 0
    ends = [(job.state, job.errors) for result in results for job in shop.jobs(result)]
    assert ends == [("completed", []), ("completed", []), ("pending", [])]
    assert shop.client.count_queues(f"{broadcasts.PREFIX}celery.pidbox.*").matched == listeners
    assert not [one for one in shop.client.workers() if f":{worker.process.pid}" in one.id]


async def test_each_end_of_a_task_gives_its_job_the_right_state(open_shop: Any) -> None:
    shop = open_shop()
    async with shop.worker("--without-mingle") as worker:
        ends = {how: shop.end_with.delay(how) for how in ("ignore", "retry", "poll", "requeue", "reject", "crash")}
        too_slow = shop.hold_briefly.delay("never")
        expired = shop.add.apply_async((1, 1), expires=datetime.now(UTC) - timedelta(seconds=1))
        await printed(worker, "ended retry", "ended requeue")
        assert shop.ended(ends["ignore"]).result == "ignored"
        retried = shop.ended(ends["retry"])
        assert (retried.state, [one.error for one in retried.errors]) == ("cancelled", ["ConnectionError: no route"])
        assert "ConnectionError: no route" in [group.sample for group in shop.client.search.errors()]
        assert len(shop.jobs(ends["retry"])) == 2
        polled = shop.ended(ends["poll"])
        assert (polled.state, polled.errors) == ("cancelled", [])
        assert shop.ended(ends["requeue"]).state == "completed"
        assert error_of(shop.ended(ends["reject"])).startswith("Reject: ")
        assert error_of(shop.ended(ends["crash"])).startswith("WorkerLostError: ")
        assert error_of(shop.ended(too_slow)).startswith("TimeLimitExceeded: ")
        assert shop.ended(expired).state == "cancelled"

        running, _, prefetched = shop.send_together(*map(shop.hold.s, ("running", "busy", "prefetched")))
        await printed(worker, "started running", "started busy")
        await shop.received(worker, prefetched)
        shop.client.cancel(shop.jobs(prefetched)[0].id)
        running.revoke(terminate=True)
        assert shop.ended(running).release_reason == "The task has been terminated."

        # Bad input becomes a dead job, and the worker continues.
        def error_of_job(payload: Any) -> str:
            return error_of(shop.client.finished(shop.client.enqueue(shop.queue, payload).id, timeout=60))

        message = shop.jobs(expired)[0].payload
        message["headers"]["expires"] = None
        message["headers"]["id"] = "another"
        for payload in ({"order": 7}, "text", None, {**message, "headers": 5}):
            assert "is not a Celery message" in error_of_job(payload)
        assert "could not be decoded" in error_of_job({**message, "body": "{"})
        assert "could not accept" in error_of_job({**message, "body": "[1]"})
        assert "'nobody' is not registered" in error_of(shop.ended(shop.app.send_task("nobody")))
        assert "Refusing to deserialize" in error_of(shop.ended(shop.add.apply_async((1, 1), serializer="pickle")))
        assert shop.ended(shop.add.apply_async(("Peña", "\0"), compression="gzip")).state == "completed"

        routed = shop.add.apply_async((5, 5), exchange=f"{shop.queue}.topic", routing_key="orders.new")
        assert shop.ended(routed).queue == f"{shop.queue}.orders"
        await printed(worker, "add 5 5")
        assert "> add 1 1" not in worker.output
        assert "> started prefetched" not in worker.output


@pytest.mark.parametrize("pool", ["prefork", "gevent"])
async def test_delayed_and_long_tasks_run_once(open_shop: Any, pool: str) -> None:
    """The long task keeps the CPU busy, which under gevent stops all other greenlets."""
    shop, seconds = open_shop(broker_transport_options={"lease": LEASE}), LEASE * scaled(2, 20)
    async with shop.worker("-P", pool, "--without-mingle") as worker:
        results = [shop.spin.delay(seconds), shop.add.apply_async((1, 2), countdown=seconds)]
        assert shop.jobs(results[1])[0].state == "scheduled"
        early = shop.add.apply_async((3, 4), countdown=3600)
        shop.client.retry(shop.jobs(early)[0].id)
        for result in (*results, early):
            job = shop.client.finished(shop.jobs(result)[0].id, timeout=seconds + 60)
            assert job.state == "completed"
    assert shop.jobs(results[0])[0].attempt == 1
    assert [worker.output.count(text) for text in ("> spin", "> add 1 2", "> add 3 4")] == [1, 1, 1]


async def test_a_killed_workers_tasks_run_again_only_with_acks_late_or_if_they_had_not_started(open_shop: Any) -> None:
    shop = open_shop(broker_transport_options={"lease": LEASE})
    early, late = shop.hold.delay("early"), shop.hold_late.delay("late")
    prefetched = shop.hold.delay("prefetched")
    async with shop.worker("--without-mingle") as worker:
        await printed(worker, "started early", "started late")
        assert shop.jobs(prefetched)[0].state == "active"
    shop.finish("early", "late", "prefetched")
    async with shop.worker("--without-mingle") as worker:
        assert [shop.ended(result).state for result in (late, prefetched)] == ["completed", "completed"]
        assert "does not have acks_late" in error_of(shop.ended(early))
        shop.add.delay(1, 2)
        await printed(worker, "add 1 2")
        assert "> started early" not in worker.output
        shop.client.retry(shop.jobs(early)[0].id)
        assert shop.ended(early).state == "completed"


@pytest.mark.parametrize("pool", ["prefork", "gevent"])
async def test_a_cold_shutdown_does_not_repeat_a_task_without_acks_late(open_shop: Any, pool: str) -> None:
    shop = open_shop()
    results = [shop.hold.delay("early"), shop.hold_late.delay("late"), shop.hold.delay("prefetched")]
    async with shop.worker("--without-mingle", "-P", pool) as worker:
        await printed(worker, "started early", "started late")
        worker.process.send_signal(signal.SIGQUIT)
        await worker.exit_code()
    assert [shop.jobs(result)[0].state for result in results] == ["dead", "pending", "pending"]


async def test_tasks_that_finish_during_a_soft_shutdown_are_completed(open_shop: Any) -> None:
    shop = open_shop(worker_soft_shutdown_timeout=3)
    results = [shop.hold.delay("early"), shop.hold_late.delay("late")]
    async with shop.worker("--without-mingle") as worker:
        await printed(worker, "started early", "started late")
        worker.process.send_signal(signal.SIGQUIT)
        await worker.prints("Soft Shutdown")
        shop.finish("early", "late")
        await worker.exit_code()
    assert [shop.jobs(result)[0].state for result in results] == ["completed", "completed"]


async def test_a_task_with_a_flow_is_not_starved_by_prefetched_or_rate_limited_tasks(open_shop: Any) -> None:
    shop = open_shop()
    # If the worker fetched the task too early and gave it back, this rate would be used up.
    shop.client.limits.put(shop.queue, queues=[shop.queue], rate=1, period=3600)
    shop.client.limits.set_key(shop.queue, key="", rate=0)  # The tasks without a flow have no rate limit.
    shop.finish("rare", "limited")
    for _ in range(3):
        shop.hold_rarely.delay("rare")
    async with shop.worker("--without-mingle") as worker:
        await printed(worker, "started rare")
        backlog = [shop.hold.apply_async([str(n)], queue=f"{shop.queue}.orders") for n in range(40)]
        await printed(worker, "started 0", "started 1")
        shop.hold_limited.delay("limited")
        for n in range(len(backlog)):
            shop.finish(str(n))
            await worker.prints("> started")
            if "> started limited" in worker.output:
                break
        assert n < 20


@pytest.mark.parametrize("pool", ["threads", "gevent"])
async def test_a_task_that_has_succeeded_or_was_terminated_while_it_waited_is_skipped(
    open_shop: Any, pool: str
) -> None:
    shop = open_shop(worker_deduplicate_successful_tasks=True)
    succeeded = shop.hold_late.delay("again")
    [job] = shop.client.fetch([shop.queue])
    shop.app.backend.mark_as_done(succeeded.id, None)
    shop.client.fail(job.id, "Its worker has died.")
    async with shop.worker("--without-mingle", "-P", pool, name=shop.queue) as worker:
        assert shop.ended(succeeded).state == "completed"
        *_, revoked = shop.send_together(*map(shop.hold.s, "abc"))
        await shop.received(worker, revoked)
        shop.app.control.revoke(revoked.id, [f"{shop.queue}@test"], terminate=True, reply=True, timeout=30)
        shop.finish(*"abc")
        assert shop.ended(revoked).state == "cancelled"


async def test_the_solo_pool_skips_a_revoked_task(open_shop: Any) -> None:
    shop = open_shop()
    running, revoked = shop.hold.delay("a"), shop.hold.delay("b")
    async with shop.worker("--without-mingle", "-P", "solo") as worker:
        await printed(worker, "started a")
        revoked.revoke()
        shop.finish("a", "b")
        assert [shop.ended(result).state for result in (running, revoked)] == ["completed", "cancelled"]


async def test_a_raised_autoscaling_maximum_applies(open_shop: Any) -> None:
    shop = open_shop()
    async with shop.worker("--without-mingle", "--autoscale=1,1", name=shop.queue) as worker:
        shop.hold.delay("a")
        await printed(worker, "started a")
        shop.app.control.autoscale(2, 1, [f"{shop.queue}@test"])
        shop.hold.delay("b")
        await printed(worker, "started b")


async def test_a_cancelled_task_keeps_its_limit_until_it_has_ended(open_shop: Any) -> None:
    shop = open_shop(broker_transport_options={"lease": LEASE})
    shop.client.limits.put(shop.queue, queues=[shop.queue], concurrency=1)
    async with shop.worker() as worker:
        first = shop.hold_limited.delay("a")
        await printed(worker, "started a")
        second = shop.hold_limited.delay("b")
        shop.client.cancel(shop.jobs(first)[0].id)
        await asyncio.sleep(LEASE + 1)  # Only heartbeats can keep the lease for this long.
        assert shop.jobs(second)[0].state == "pending"
        shop.finish("a", "b")
        assert shop.ended(second).state == "completed"


async def test_a_cancelled_job_stops_its_task_if_that_has_acks_late(open_shop: Any) -> None:
    shop = open_shop(broker_transport_options={"lease": LEASE})
    async with shop.worker("--without-mingle", "-c", "1") as worker:
        running = shop.hold_late.delay("never")
        await printed(worker, "started never")
        shop.client.cancel(shop.jobs(running)[0].id)
        assert shop.ended(shop.add.delay(1, 2)).state == "completed"


async def test_a_limit_holds_across_workers_with_celerys_default_settings(open_shop: Any) -> None:
    shop = open_shop(has_broadcast_queue=True)
    shop.client.limits.put(shop.queue, queues=[shop.queue], concurrency=2)
    async with shop.worker("-c", "3") as one, shop.worker("-c", "3", "-P", "threads") as other:
        results = [shop.hold_limited.delay(str(n)) for n in range(5)]
        # This sender does not know the task, so the worker has to apply the limit.
        with Celery(broker=shop.options["broker"], set_as_current=False) as stranger:
            results.append(stranger.send_task("hold_limited", ["5"], queue=shop.queue))
        assert shop.ended(results[5]).state == "completed"
        shop.add.apply_async((1, 2), queue=f"{shop.queue}.all")
        await asyncio.gather(printed(one, "add 1 2"), printed(other, "add 1 2"))
        queue = shop.client.queue(shop.queue)
        assert (queue.active, queue.pending) == (2, 4)
        shop.finish(*"012345")
        for result in results:
            assert shop.client.finished(shop.jobs(result)[-1].id, timeout=60).state == "completed"


async def test_a_revocation_outlives_the_workers_and_fails_the_tasks_chord(open_shop: Any) -> None:
    shop = open_shop(broker_transport_options={"lease": LEASE})
    delayed, pending = shop.add.apply_async((1, 1), countdown=3600), shop.add.s(2, 2)
    chord([pending], shop.total.s().on_error(shop.report.s())).apply_async(interval=0.1)
    [header] = shop.client.search.jobs(corvo.admin.JobFilter(queue=shop.queue, state=["pending"], tags={"task": "add"}))
    shop.app.control.revoke([delayed.id, shop.client.job(header.id).tags["task_id"]])
    assert shop.jobs(delayed)[0].state == "cancelled"
    async with shop.worker("--without-mingle") as worker:
        await printed(worker, "reported ChordError")
        assert delayed.state == "REVOKED"
        assert "> add" not in worker.output
        *_, prefetched = shop.send_together(*map(shop.hold.s, "abc"))
        await shop.received(worker, prefetched)
        prefetched.revoke()
    shop.finish(*"abc")
    async with shop.worker("--without-mingle") as worker:
        assert shop.ended(prefetched).state == "cancelled"


async def test_beat_and_events_and_the_rpc_backend(open_shop: Any) -> None:
    schedule = {"often": {"task": "add", "schedule": 0.5, "args": [7, 7]}}
    shop = open_shop(beat_schedule=schedule, result_backend="rpc://")
    async with shop.worker("--without-mingle", "-E", "-B", "-s", str(shop.folder / "beat")) as worker:
        await printed(worker, "add 7 7")
        with shop.app.connection() as connection:
            receiver = shop.app.events.Receiver(connection, routing_key="task.#")
            types: set[str] = set()
            receiver.handlers["*"] = lambda event: types.add(event["type"])
            events = receiver.itercapture(wakeup=False)
            while "task-succeeded" not in types:
                next(events)
            events.close()
        assert all(name.startswith("task-") for name in types)
        assert shop.add.apply_async((1, 2), task_id=uuid.uuid4().hex).get(timeout=60) == 3
    assert shop.client.count_queues(f"{broadcasts.PREFIX}results.*").matched
    # Only the backend's queues are temporary, although an application can name its queues in the same way.
    queue = str(uuid.uuid4())
    assert shop.jobs(shop.add.apply_async((1, 2), queue=queue, task_id=uuid.uuid4()))[0].queue == queue


async def test_a_worker_waits_for_the_server_and_a_sender_gets_celerys_own_error(open_shop: Any) -> None:
    server = RealServer()
    try:
        shop = open_shop(server.url)
        impatient = open_shop(server.url, broker_transport_options={"timeout": 0.2}, task_publish_retry=False)
        async with shop.worker("--without-mingle", "-c", "1") as worker:
            running, prefetched = shop.send_together(shop.hold.s("a"), shop.hold_in_time.s("b"))
            await printed(worker, "started a")
            await shop.received(worker, prefetched)
            server.kill()
            shop.finish("a", "b")
            await worker.prints("Could not start job")
            with pytest.raises(OperationalError):
                impatient.add.delay(1, 1)
            server.start()
            assert (shop.ended(running).state, shop.ended(prefetched).state) == ("completed", "completed")
    finally:
        server.stop()


async def test_tasks_run_with_a_worker_key_and_remote_control_needs_the_documented_role(open_shop: Any) -> None:
    server = RealServer("--admin-password", password := uuid.uuid4().hex)
    try:
        admin = corvo.connect_sync(server.url, api_key=password)
        plain, full, app = (admin.access.create_key(name, role=name.rstrip("2")) for name in ("worker", "app2", "app"))
        admin.access.set_role("celery", [corvo.admin.Permission(resource="queues", actions=["delete"])])
        admin.access.assign_role(full.key_hash, "celery")
        shop = open_shop(server.url)
        sender = create_app(**{**shop.options, "broker": shop.options["broker"].replace("//", f"//:{app.key}@")})
        async with shop.worker(CORVO_API_KEY=plain.key) as worker, shop.worker(name="full", CORVO_API_KEY=full.key):
            assert sender.control.ping(timeout=30, limit=1) == [{"full@test": {"ok": "pong"}}]
            sender.control.cancel_consumer(shop.queue, reply=True, timeout=30, limit=1)
            sender.tasks["add"].apply_async((1, 2), countdown=2)
            await printed(worker, "add 1 2")
        assert worker.output.count("remote control and events are off") == 1
        assert plain.key not in worker.output
        weak = create_app(**{**shop.options, "broker": shop.options["broker"].replace("//", f"//:{plain.key}@")})
        for command in (weak.control.shutdown, lambda: weak.control.revoke("a")):
            with pytest.raises(corvo.PermissionDeniedError):
                command()
    finally:
        server.stop()


async def test_the_example_works_as_its_readme_says(server: RealServer) -> None:
    folder, broker = EXAMPLES / "celery", server.url.replace("http", "corvo")
    [code] = re.findall(r'shell -c "(.*)"', (folder / "README.md").read_text())
    async with python(folder, "manage.py", "shell", "-c", code, CELERY_BROKER_URL=broker) as shell:
        assert await shell.exit_code() == 0
    async with python(folder, "-m", "celery", "-A", "shop", "worker", "-c", "1", CELERY_BROKER_URL=broker) as worker:
        await worker.prints("Sent INV-1 to ada@example.com")
        with corvo.connect_sync(server.url) as client:
            await worker.prints("raised unexpected")
            [found] = client.search.jobs(corvo.admin.JobFilter(queue="celery", payload_contains="'number': 'INV-2'"))
            assert error_of(client.finished(found.id, timeout=60)) == "ValueError: 'grace' is not an email address"


def test_a_sender_gets_an_error_at_once_for_a_task_that_cannot_be_stored(open_shop: Any) -> None:
    shop = open_shop()
    with pytest.raises(corvo.PayloadTooLargeError):
        shop.add.delay("x" * 4_000_000, "")
    with pytest.raises(ValueError, match="has a sequence"):
        shop.in_order.delay()
    with pytest.raises(ValueError, match="No queue is bound"):
        shop.add.apply_async((1, 2), exchange=f"{shop.queue}.topic", routing_key="refunds.new")
    assert shop.client.count_queues(f"{shop.queue}*").pending == 0


def test_a_task_can_be_due_in_more_than_a_year(open_shop: Any) -> None:
    shop = open_shop()
    [distant] = shop.jobs(shop.add.apply_async((1, 2), countdown=400 * 86_400))
    assert distant.scheduled_at and distant.scheduled_at > datetime.now(UTC) + timedelta(days=399)


def test_a_lost_response_does_not_duplicate_a_task(open_shop: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    shop, enqueue, lost = open_shop(), corvo.SyncClient.enqueue, [corvo.UnavailableError("lost", reason="UNAVAILABLE")]

    def lose_response(*args: Any, **options: Any) -> Any:
        enqueued = enqueue(*args, **options)
        if lost:
            raise lost.pop()
        return enqueued

    monkeypatch.setattr(corvo.SyncClient, "enqueue", lose_response)
    assert len(shop.jobs(shop.add.apply_async((1, 2), countdown=5))) == 1
    assert not lost


def test_a_connection_that_has_stopped_consuming_does_not_keep_a_message(open_shop: Any) -> None:
    shop = open_shop()
    with Connection(shop.options["broker"]) as idle, Connection(shop.options["broker"]) as reading:
        with idle.SimpleQueue(shop.queue) as queue:
            for _ in range(2):  # The next fetch is waiting on the server when the consumer is cancelled.
                queue.put("first")
                queue.get(timeout=30).ack()
        with reading.SimpleQueue(shop.queue) as queue:
            queue.put("second")
            assert queue.get(timeout=30).payload == "second"


def test_a_signal_can_send_another_task(open_shop: Any) -> None:
    shop = open_shop()
    shop.client.limits.put(shop.queue, queues=[shop.queue], concurrency=1)
    handler = signals.before_task_publish.connect(lambda **_: shop.add.delay(1, 2), sender="hold_limited", weak=False)
    try:
        [job] = shop.jobs(shop.hold_limited.apply_async(["a"], countdown=3600))
    finally:
        signals.before_task_publish.disconnect(handler, sender="hold_limited")
    assert (job.state, job.flow) == ("scheduled", limited(shop.queue))


@pytest.mark.parametrize(
    ("options", "order"),
    [({"priority_order": "rabbitmq"}, [9, 5, 0]), ({"priority_order": "redis"}, [0, 5, 9])],
)
def test_priorities_and_bodies_arrive_as_they_were_sent(open_shop: Any, options: Any, order: list[int]) -> None:
    shop, body = open_shop(), pickle.dumps(os.getcwd)
    with Connection(shop.options["broker"], transport_options=options) as connection:
        for priority in (5, 0, 9):
            connection.Producer().publish(body, shop.queue, priority=priority, content_type="application/data")
        messages = [connection.default_channel.basic_get(shop.queue) for _ in order]
    assert [(message.properties["priority"], message.body) for message in messages] == [(n, body) for n in order]
    assert shop.client.queue(shop.queue).pending == 3


@pytest.mark.parametrize("options", [{}, {"priority_steps": [0, 9]}])
def test_a_priority_needs_its_order(open_shop: Any, options: Any) -> None:
    shop = open_shop(broker_transport_options=options)
    shop.add.delay(1, 2)
    with pytest.raises(ImproperlyConfigured, match="priority_order"):
        shop.add.apply_async((1, 2), priority=9)
    assert shop.client.queue(shop.queue).pending == 1


async def test_a_task_gets_a_file_name_that_is_not_utf_8(open_shop: Any) -> None:
    shop, name = open_shop(), os.fsdecode(b"caf\xe9.txt")
    async with shop.worker("-P", "threads"):
        assert shop.echo.delay(name).get(timeout=60, interval=0.05) == name


@pytest.mark.parametrize("value", ["caf\udce9", {"\udce9": 1}, math.inf, 2**70, "\0", b"\xe9"], ids=ascii)
def test_headers_and_bodies_can_have_whatever_kombu_serializes(open_shop: Any, value: Any) -> None:
    shop, body = open_shop(), b'"caf\xe9"'
    with Connection(shop.options["broker"]) as connection:
        options = {"content_type": "application/json", "content_encoding": "binary", "reply_to": value}
        connection.Producer().publish(body, shop.queue, headers={"note": value}, **options)
        message = connection.default_channel.basic_get(shop.queue)
    assert (message.headers["note"], message.properties["reply_to"], message.body) == (value, value, body)


def test_each_application_has_its_own_limits(open_shop: Any) -> None:
    shop = open_shop()
    tasks = {}

    def nothing() -> None: ...

    for group in "ab":
        app = Celery(broker=shop.options["broker"], set_as_current=False)
        app.conf.task_default_queue = shop.queue
        if group == "b":
            app.send_task("sent before install")
        corvo.celery.install(app)
        tasks[group] = app.task(name="same", shared=False, corvo_flow=corvo.Flow(group=group))(nothing)
    assert [shop.jobs(task.delay())[0].flow.group for task in tasks.values()] == list(tasks)


@pytest.mark.parametrize(
    ("url", "options"),
    [
        ("/0", {}),
        ("", {"lease": 1}),
        ("", {"timeout": "x"}),
        ("", {"global_keyprefix": "staging"}),
        ("", {"priority_order": "up"}),
        ("", {"namspace": "staging"}),
        ("", {"LEASE": 10}),
        ("", {"timeuot": 10}),
    ],
)
def test_invalid_settings_are_rejected(open_shop: Any, url: str, options: dict[str, Any]) -> None:
    with pytest.raises(ImproperlyConfigured):
        Connection(open_shop().options["broker"] + url, transport_options=options).connect()


def test_other_brokers_options_cause_one_warning_each(caplog: pytest.LogCaptureFixture) -> None:
    foreign = ["visibility_timeout", "socket_timeout", "read_timeout", "master_name", "region", "confirm_publish"]
    options = dict.fromkeys([*foreign, "max_retries", "interval_step"], 1) | {"lease": 5}
    for _ in range(2):
        assert Connection("corvo://localhost:1", transport_options=options).transport.settings.lease == 5
    assert [message.split("'")[1] for message in caplog.messages] == foreign


def test_abandoned_temporary_queues_are_deleted(monkeypatch: pytest.MonkeyPatch) -> None:
    server = RealServer()
    try:
        client = corvo.connect_sync(server.url)
        used, abandoned = broadcasts.listener_queue("events"), broadcasts.listener_queue("events")
        unread = broadcasts.results_queue(str(uuid.uuid4()))
        for queue in (used, abandoned, unread, "tasks"):
            client.enqueue(queue, {})
        client.fetch([used], worker_id="listener")
        assert broadcasts.listeners(client, "events") == [used]
        monkeypatch.setattr(broadcasts, "_ABANDONED_AFTER", timedelta(0))
        broadcasts.sweep(client)
        assert {queue.name for queue in client.queues()} == {used, unread, "tasks"}
    finally:
        server.stop()


def test_the_core_sdk_does_not_load_celery() -> None:
    subprocess.run([sys.executable, "-c", "import corvo, sys; assert 'kombu' not in sys.modules"], check=True)


def test_a_listener_changes_its_queue_only_if_it_was_deleted(open_shop: Any) -> None:
    shop = open_shop()
    queue = broadcasts.listener_queue(shop.queue)
    with shop.app.connection() as connection:
        fetcher = connection.default_channel.fetcher
        fetcher.listen(queue)
        fetcher._register(fetcher.listening)
        assert shop.client.access.audit_log(subject=queue).total == 1
        shop.client.destroy_queue(queue)
        fetcher._register(fetcher.listening)
        assert shop.client.queue(queue).retention.completed == 0
