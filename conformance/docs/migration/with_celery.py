"""Runs each comparison of docs/migration/celery.md on Celery with a real Redis, and on Corvo.

compare.ts explains the comments that name rows. The workers of both products import this module too, and their tasks
report what they see through a list in Redis.
"""

import asyncio
import json
import os
import signal
import subprocess
import sys
import threading
import time
import traceback
import uuid
from concurrent.futures import Future
from contextlib import ExitStack, contextmanager
from dataclasses import astuple, dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from functools import cache
from urllib.request import Request, urlopen

from celery import Celery, beat, chain, chord, group, signals
from celery.exceptions import SoftTimeLimitExceeded, TimeLimitExceeded, WorkerLostError
from celery.schedules import crontab
from redis import Redis

import corvo

HOUR, DAY = 3600, 86_400
app = Celery("with_celery", worker_proc_alive_timeout=60)
clean_up = ExitStack()
servers = {}


def give_up(*_):
    raise AssertionError("The case did not finish.")


def main():
    signal.signal(signal.SIGALRM, give_up)
    for number, line in enumerate(sys.stdin):
        servers.update(json.loads(line))
        broker = f"redis://127.0.0.1:{servers['redisPort']}"
        os.environ.update(CELERY_BROKER_URL=broker, CELERY_RESULT_BACKEND=broker)
        os.environ.update(CORVO_SERVER=servers["url"], CORVO_API_KEY=servers["apiKey"])
        if number == 0:
            celery_worker("--concurrency", "2")
            clean_up.pop_all()  # All cases share this worker.
        redis().delete("notes", "gate")
        error = ""
        signal.alarm(180)
        try:
            with corvo.connect_sync() as client, clean_up:
                globals()[f"check_{servers['name']}"](client)
        except Exception:
            error = traceback.format_exc(5)
        signal.alarm(0)
        print(json.dumps(error), flush=True)


@cache
def redis():
    return Redis.from_url(os.environ["CELERY_BROKER_URL"], socket_timeout=None)


def note(value):
    """Returns the number of notes so far."""
    return redis().rpush("notes", json.dumps(value))


def notes(count=0):
    """Waits for `count` notes, and then removes and returns all notes."""
    becomes(lambda: redis().llen("notes") >= count, True)
    return [json.loads(value) for value in redis().lpop("notes", 1000) or []]


def same(*values):
    assert all(value == values[0] for value in values), values


def becomes(read, expected):
    deadline = time.monotonic() + 60
    while (value := read()) != expected:
        assert time.monotonic() < deadline, f"{value!r} did not become {expected!r}"
        time.sleep(0.01)


@contextmanager
def raises(kind, text=""):
    try:
        yield
    except kind as error:
        assert text in f"{error} {getattr(error, 'reason', '')}", error
    else:
        raise AssertionError(f"{kind} was not raised")


def advance(seconds):
    """Moves Corvo's clock, and returns its time."""
    body = json.dumps({"duration_ms": round(seconds * 1000), "settle": False}).encode()
    with urlopen(Request(f"{servers['url']}/api/v1/dev/clock", body, {"X-API-Key": servers["adminPassword"]})) as reply:
        return datetime.fromisoformat(json.load(reply)["now"])


def start(*arguments):
    process = subprocess.Popen([sys.executable, "-m", *arguments], stdin=subprocess.DEVNULL, stdout=sys.stderr)
    clean_up.callback(process.terminate)


def celery_worker(*flags, module="with_celery"):
    quiet = ["--without-mingle", "--without-gossip", "--without-heartbeat", "--hostname", uuid.uuid4().hex]
    start("celery", "--quiet", "-A", module, "worker", "--concurrency", "1", *quiet, *flags)


def corvo_command(*flags):
    start("corvo", "with_celery", "--schedule-set", "", *flags)


def corvo_worker(*jobs, **options):
    """Runs a worker in this process, which is faster than starting the command."""
    stop = Future()

    async def work():
        async with corvo.connect() as client, corvo.Worker(client, jobs, **options):
            await asyncio.wrap_future(stop)

    thread = threading.Thread(target=lambda: asyncio.run(work()))
    thread.start()
    clean_up.callback(thread.join)
    clean_up.callback(stop.set_result, None)


def take(client, queue="q"):
    """Starts all jobs that may start now, as a new worker, and returns their payloads."""
    return [job.payload for job in client.fetch([queue], count=100, wait=0, worker_id=uuid.uuid4().hex)]


def reaches(client, job, state):
    becomes(lambda: client.job(job.id).state, state)


def due_in(client, job):
    return (client.job(job.id).scheduled_at - advance(0)).total_seconds()


def as_task(function, **options):
    function.__name__ = "task"  # Celery cannot use the name of a lambda.
    return app.task(function, **options)


@app.task
def double(number):
    note(number)
    if number < 0:
        raise ValueError("negative")
    return 2 * number


@corvo.job("double", max_attempts=1)
def double_job(number: int) -> int:
    return double.run(number)


# Row: `task.delay`,
# Row: `AsyncResult.get`
# Row: The states
def check_results(client):
    waiting = client.enqueue(double_job, 1)
    same((double.apply_async([1], queue="nobody").state, client.job(waiting.id).state), ("PENDING", "pending"))
    corvo_worker(double_job)
    good, bad = double.delay(2), double.delay(-1)
    same(good.get(), client.call(double_job, 2), 4)
    with raises(ValueError):
        bad.get()
    with raises(corvo.JobFailedError, "negative"):
        client.call(double_job, -1)
    same((good.state, client.finished(waiting.id).state), ("SUCCESS", "completed"))
    same((bad.state, client.finished(client.enqueue(double_job, -1).id).state), ("FAILURE", "dead"))

    same(round(redis().ttl(f"celery-task-meta-{good.id}") / HOUR), 24)
    same(app.AsyncResult("unknown").state, "PENDING")
    advance(6 * DAY)
    same(client.job(waiting.id).result, 2)
    advance(2 * DAY)
    with raises(corvo.CorvoError, "NOT_FOUND"):
        client.job(waiting.id)


# Row: A task raises
# Row: `self.request.id`
# Row: `max_retries=4`
# Row: `autoretry_for
def fail(kind, identifier, number):
    note([identifier, number])
    raise ConnectionError() if kind == "connection" else KeyError()


def failing_task(name, **options):
    @app.task(name=name, bind=True, default_retry_delay=0, **options)
    def task(self, kind):
        fail(kind, self.request.id, self.request.retries)

    return task


failing_task("once")
failing_task("default", autoretry_for=(Exception,))
failing_task("selective", autoretry_for=(ConnectionError,), max_retries=4)


def check_attempts(client):
    def in_celery(name, kind):
        result = app.send_task(name, [kind])
        result.get(propagate=False)
        return [retries + 1 for identifier, retries in notes() if identifier == result.id]

    def in_corvo(kind, **options):
        @corvo.job(uuid.uuid4().hex, backoff="none", **options)
        def task(kind: str, job: corvo.SyncJob) -> None:
            fail(kind, job.id, job.attempt)

        corvo_worker(task)
        job = client.finished(client.enqueue(task, kind).id)
        return [attempt for identifier, attempt in notes() if identifier == job.id]

    def on_error(error):
        return None if isinstance(error, ConnectionError) else corvo.Discard(repr(error))

    same(in_celery("once", "key"), in_corvo("key", max_attempts=1), [1])
    same((in_celery("default", "key"), in_corvo("key")), ([1, 2, 3, 4], [1, 2, 3]))
    for kind, attempts in ("connection", [1, 2, 3, 4, 5]), ("key", [1]):
        same(in_celery("selective", kind), in_corvo(kind, max_attempts=5, on_error=on_error), attempts)


# Row: Delay before
# Row: `retry_backoff=2`
@signals.task_retry.connect
def note_delay(sender, reason, **_):
    if sender.name.startswith("delay."):
        note(reason.when)


def retrying_task(name, **options):
    return as_task(lambda: 1 / 0, name=f"delay.{name}", autoretry_for=(Exception,), **options)


retrying_task("default")
retrying_task("exact", retry_backoff=2 * HOUR, retry_backoff_max=5 * HOUR, retry_jitter=False)
retrying_task("random", retry_backoff=1000 * HOUR, retry_backoff_max=1000 * HOUR, max_retries=1)


def check_backoff(client):
    def in_celery(name, count):
        return [app.send_task(f"delay.{name}", retries=retries) and notes(1)[0] for retries in range(count)]

    def in_corvo(count, **options):
        job, delays = client.enqueue("q", 1, max_attempts=9, **options), [0]
        for _ in range(count):
            advance(delays[-1])
            same(take(client), [1])
            client.fail(job.id, "broken")
            delays.append(due_in(client, job))
        client.cancel(job.id)
        return delays[1:]

    # The retries would otherwise come back in later cases.
    clean_up.callback(lambda: app.control.revoke(waiting_in_worker(), reply=True, limit=1, timeout=60))
    same(in_celery("default", 2), in_corvo(2, backoff="fixed", backoff_base=180), [180, 180])
    first, second = in_corvo(2)
    assert 2.5 <= first <= 5 <= second <= 10
    exact = in_corvo(3, backoff="exponential", backoff_base=2 * HOUR, backoff_max=5 * HOUR)
    same(in_celery("exact", 3), exact, [2 * HOUR, 4 * HOUR, 5 * HOUR])
    # Only full jitter can give less than half of the delay.
    becomes(lambda: in_celery("random", 1)[0] < 500 * HOUR, True)
    becomes(lambda: in_corvo(1, backoff="full_jitter", backoff_base=DAY, backoff_max=DAY)[0] < DAY / 2, True)


def waiting_in_worker():
    [tasks] = app.control.inspect(limit=1, timeout=60).scheduled().values()
    return [task["request"]["id"] for task in tasks]


# Row: `self.retry
# Row: The states
@app.task(name="delay.chosen", bind=True, max_retries=1)
def try_later(self):
    raise self.retry(countdown=HOUR)


@corvo.job("later")
def try_later_job(snooze: bool) -> None:
    raise corvo.Snooze(HOUR) if snooze else corvo.Retry(after=HOUR)


def check_chosen_delay(client):
    corvo_worker(try_later_job)
    result, job = try_later.delay(), client.enqueue(try_later_job, False, max_attempts=2)
    becomes(lambda: result.state, "RETRY")
    reaches(client, job, "retrying")
    same(*notes(1), due_in(client, job), HOUR)
    with raises(try_later.MaxRetriesExceededError):
        try_later.apply_async(retries=1).get()
    advance(HOUR)
    reaches(client, job, "dead")
    reaches(client, client.enqueue(try_later_job, True, max_attempts=1), "scheduled")


# Row: A task's process crashes
def crash_once() -> str:
    if note("run") == 1:
        os.kill(os.getpid(), signal.SIGKILL)
    return "survived"


early = app.task(crash_once, name="early")
late = app.task(crash_once, name="late", acks_late=True, reject_on_worker_lost=True)


@corvo.job("crash", process=True, backoff="none")
def crash_job() -> str:
    return crash_once()


def check_crashes(client):
    corvo_worker(crash_job)
    with raises(WorkerLostError):
        early.delay().get()
    same(notes(), ["run"])
    with raises(corvo.JobFailedError):
        client.call(crash_job, None, max_attempts=1)
    same(notes(), ["run"])
    same((late.delay().get(), notes()), (client.call(crash_job, None), notes()), ("survived", ["run", "run"]))


# Row: Where a task runs
@app.task
def place():
    return [os.getpid(), threading.current_thread() is threading.main_thread()]


@corvo.job("place.thread")
def in_thread():
    return place.run()


@corvo.job("place.process", process=True)
def in_process():
    return place.run()


def check_threads(client):
    [stats] = app.control.inspect(limit=1, timeout=60).stats().values()
    assert place.delay().get()[0] != stats["pid"]
    corvo_worker(in_thread, in_process)
    same(client.call(in_thread, None), [os.getpid(), False])
    assert client.call(in_process, None)[0] != os.getpid()


# Row: Dates, decimals
@dataclass
class Invoice:
    due: datetime
    amount: Decimal
    number: uuid.UUID


echo = as_task(lambda value: value, name="echo")


@corvo.job("invoice")
def echo_invoice(invoice: Invoice) -> Invoice:
    return invoice


def check_values(client):
    invoice = Invoice(datetime(2040, 1, 2, tzinfo=UTC), Decimal("1.10"), uuid.uuid4())
    corvo_worker(echo_invoice)
    same(Invoice(*echo.delay(astuple(invoice)).get()), client.call(echo_invoice, invoice), invoice)
    for value in astuple(invoice):
        with raises((TypeError, ValueError)):
            client.enqueue("q", {"value": value})


# Row: `countdown`
# Row: `expires`
clock = as_task(lambda: time.time(), name="clock")


def check_delays(client):
    soon = time.time() + 0.3
    results = [clock.apply_async(countdown=0.3), clock.apply_async(eta=datetime.fromtimestamp(soon, UTC))]
    expired = clock.apply_async(countdown=0.3, expires=0.2)
    assert all(result.get() > soon - 0.05 for result in results)
    becomes(lambda: expired.state, "REVOKED")

    client.enqueue("q", 1, delay=30, expire_after=20)
    client.enqueue("q", 1, scheduled_at=advance(0) + timedelta(seconds=30))
    unfetched = client.enqueue("nobody", 1, delay=30, expire_after=20)
    advance(29)
    same(take(client), [])
    advance(1)
    same(take(client), [1, 1])
    advance(21)
    same(client.job(unfetched.id).state, "dead")

    client.enqueue("q", 1, delay=-5)
    same([echo.apply_async([1], countdown=-5).get()], take(client), [1])
    with raises(ValueError, "delay"):
        client.enqueue("q", 1, delay=400 * DAY)
    same(due_in(client, client.enqueue("q", 1, scheduled_at=advance(0) + timedelta(days=400))), 400 * DAY)


# Row: `task_id`
def check_own_ids(client):
    corvo_worker(double_job)
    for _ in range(2):
        double.apply_async([1], task_id="mine")
    same(notes(2), [1, 1])
    same([client.enqueue(double_job, 1, idempotency_key="mine").duplicate for _ in range(2)], [False, True])
    same(app.AsyncResult("mine").get(), client.finished(client.find_job(idempotency_key="mine").id).result, 2)
    notes()
    for _ in range(2):
        client.call(double_job, 1, unique_key="reused")
    same(notes(), [1, 1])


# Row: `self.update_state
# Row: `revoke` |
@app.task(bind=True)
def long_task(self):
    self.update_state(state="PROGRESS", meta={"percent": 50})
    redis().blpop("gate")
    note("finished")


@corvo.job("long")
def long_job(_: int, job: corvo.SyncJob) -> None:
    job.progress({"percent": 50})
    becomes(lambda: bool(job.cancelled), True)
    note("stopped")


def check_progress_and_cancellation(client):
    corvo_worker(long_job)
    result, job = long_task.delay(), client.enqueue(long_job, 1)
    becomes(lambda: [result.info, client.job(job.id).progress], [{"percent": 50}] * 2)
    app.control.revoke([result.id, "unwanted"], reply=True, limit=1, timeout=60)
    double.apply_async([1], task_id="unwanted")
    echo.delay(1).get()
    redis().rpush("gate", 1)
    same(notes(1), ["finished"])

    client.cancel(client.enqueue("q", 1).id, force=True)
    client.cancel(job.id, force=True)
    same((take(client), notes(1)), ([], ["stopped"]))
    with raises(corvo.CorvoError, "WRONG_STATE"):
        client.cancel(job.id, force=True)


# Row: `chain`
# Row: `group`
@app.task
def total(numbers):
    note("callback")
    return sum(numbers)


@corvo.job("twice")
def twice(number: int, job: corvo.SyncJob) -> int:
    return job.call("second", double_job, job.call("first", double_job, number))


@corvo.job("nested")
def nested(numbers: list[int], job: corvo.SyncJob) -> list[int]:
    results = job.call_all("each", twice, numbers)
    return [*results, job.step("total", lambda: sum(results))]


def check_canvas(client):
    corvo_worker(double_job, twice, nested, concurrency=1)
    double.apply_async([1], link=double.s())
    same(notes(2), [1, 2])
    same((chain(double.s(1), double.s())().get(), notes()), (client.call(twice, 1), notes()), (4, [1, 2]))

    def chains():
        return [double.s(number) | double.s() for number in (3, 1, 2)]

    in_celery = [*group(chains())().get(), chord(chains())(total.s()).get()]
    same(in_celery, client.call(nested, [3, 1, 2]), [12, 4, 8, 24])
    client.enqueue_many([corvo.add("q", number) for number in (3, 1, 2)])
    same(take(client), [3, 1, 2])


# Row: `group`
# Row: `link_error`
alert = as_task(lambda request, error, trace: note("alert"), name="alert")


@corvo.job("careful")
def careful(numbers: list[int], job: corvo.SyncJob) -> int:
    try:
        results = job.call_all("each", double_job, numbers)
    except corvo.StepFailed:
        job.step("alert", lambda: note("alert"))
        raise
    return job.step("total", lambda: total.run(results))


def check_failing_children(client):
    callback = total.s()
    callback.link_error(alert.s())
    result = chord([double.s(-1), double.s(1)])(callback)
    becomes(lambda: result.state, "FAILURE")
    in_celery = notes(3)
    corvo_worker(double_job, careful)
    reaches(client, client.enqueue(careful, [-1, 1]), "dead")
    for *children, last in in_celery, notes(3):
        same((sorted(children), last), ([-1, 1], "alert"))
    client.enqueue_batch([corvo.add(double_job, -1)], corvo.Callback("q", {"callback": True}))
    becomes(lambda: take(client), [{"callback": True}])


# Row: `soft_time_limit`
def sleep_until(error):
    try:
        time.sleep(HOUR)
    except error:
        return "interrupted"


soft = as_task(lambda: sleep_until(SoftTimeLimitExceeded), name="soft", soft_time_limit=1)
hard = as_task(lambda: time.sleep(HOUR), name="hard", time_limit=1, autoretry_for=(Exception,))


@corvo.job("hard", process=True, handler_timeout=0.2, backoff="none", max_attempts=2)
def hard_job():
    time.sleep(HOUR)


@corvo.job("soft", process=True, soft_time_limit=1)
def soft_job():
    return sleep_until(corvo.SoftTimeLimitError)


@corvo.job("soft.step", process=True, soft_time_limit=1, max_attempts=1)
def soft_step_job(catches_inside: bool, job: corvo.SyncJob) -> str:
    try:
        return job.step("sleep", lambda: sleep_until(corvo.SoftTimeLimitError if catches_inside else KeyError))
    except corvo.StepFailed:
        return "step failed"


def check_time_limits(client):
    corvo_worker(soft_job, hard_job, soft_step_job)
    with_steps = [client.enqueue(soft_step_job, inside) for inside in (True, False)]
    same([client.finished(job.id).result for job in with_steps], ["interrupted", "step failed"])
    interrupted, job = soft.delay(), client.enqueue(hard_job, None)
    same(client.call(soft_job, None), interrupted.get(), "interrupted")
    with raises(TimeLimitExceeded):
        hard.delay().get()
    same((client.finished(job.id).state, client.job(job.id).attempt), ("dead", 2))


# Row: `beat_schedule`
tick = as_task(lambda value: note(value) and bool(redis().blpop("gate")), name="tick")


@corvo.job("tick", schedule=corvo.Cron("@every 30s", "tick"))
def tick_job(value: str) -> None:
    note(value)


def check_periodic_tasks(client):
    app.conf.beat_schedule = {"tick": {"task": "tick", "schedule": 0.05, "args": ["tick"]}}
    scheduler = beat.Scheduler(app)
    becomes(lambda: (scheduler.tick(), scheduler.schedule["tick"].total_run_count)[1], 2)
    same(notes(2), ["tick", "tick"])
    redis().rpush("gate", 1, 1)
    becomes(lambda: redis().llen("gate"), 0)

    corvo_command("--queues", "tick", "--schedule-set", "app")
    becomes(lambda: len(list(client.schedules.list())), 1)
    client.schedules.put("default", "@every 20s", "q", "default")
    advance(20)
    same(take(client), ["default"])
    advance(20)
    same((take(client), notes(1)), (["default"], ["tick"]))


# Row: `crontab(minute
# Row: `day_of_month`
def celery_runs(count, application=app, **fields):
    """Returns the next times at which beat would run a task, counted from the time of Corvo's clock."""
    times = [advance(0).astimezone(application.timezone)]
    schedule = crontab(**fields, app=application, nowfun=lambda: times[-1])
    for _ in range(count):
        times.append(times[-1] + schedule.remaining_estimate(times[-1]))
    return times[1:]


def check_cron_fields(client):
    for weekday in 0, 1, "mon-fri":
        in_corvo = client.schedules.next_runs(f"30 7 * * {weekday}", count=9)
        same(celery_runs(9, minute=30, hour=7, day_of_week=weekday), in_corvo)
    fridays = celery_runs(3, minute=0, hour=0, day_of_month=13, day_of_week=5)
    same(fridays, client.schedules.next_runs("0 0 13 * +5", count=3))
    matches = {(run.day == 13, run.isoweekday() == 5) for run in client.schedules.next_runs("0 0 13 * 5", count=100)}
    same(matches, {(True, True), (True, False), (False, True)})


# Row: A schedule's time zone
# Row: `task.delay_on_commit`
def check_django(client):
    from celery.contrib.django.task import DjangoTask
    from django.conf import settings
    from django.db import transaction

    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
    settings.configure(TIME_ZONE="Asia/Tokyo", DATABASES={"default": database})
    project = Celery(set_as_current=False, task_cls=DjangoTask)
    project.config_from_object("django.conf:settings", namespace="CELERY")
    in_tokyo = client.schedules.next_runs("0 10 * * *", count=2, timezone="Asia/Tokyo")
    same(celery_runs(2, project, minute=0, hour=10), in_tokyo)
    same(client.schedules.next_runs("0 10 * * *")[0].astimezone(UTC).hour, 10)

    for number in 1, 2:
        with transaction.atomic():
            project.tasks[double.name].delay_on_commit(number)
            transaction.on_commit(lambda number=number: client.enqueue("q", number))
            transaction.set_rollback(number == 1)
    same(notes(1), take(client), [2])


# Row: Tasks without a priority
# Row: `rate_limit
limited = as_task(lambda value: note(value), name="limited", rate_limit="1/h")


def check_priorities_and_rates(client):
    for priority in 9, 3, None:
        double.apply_async([priority or 0], queue="second", priority=priority)
    celery_worker("-Q", "second")
    same(notes(3), [0, 3, 9])
    for priority in "9", "3", None, "high", "critical":
        client.enqueue("q", priority or "none", **({"priority": priority} if priority else {}))
    same(take(client), ["critical", "high", "none", "3", "9"])

    client.limits.put("hourly", queues=["q"], rate=1, period=HOUR)
    for queue in "celery", "celery", "second", "second":
        limited.apply_async([queue], queue=queue)
        client.enqueue("q", 1, flow=corvo.Flow(limits={"hourly": corvo.Use()}))
    echo.apply_async([1], queue="second").get()
    same(sorted(notes(2)), ["celery", "second"])
    same([take(client), take(client)], [[1], []])


# Row: `task_routes`
# Row: `--concurrency`
app.conf.task_routes = {"leak": {"queue": "pool"}}
memory = []


@signals.worker_process_init.connect
def set_up(**_):
    memory.append(os.getpid())


@contextmanager
def lifespan():
    yield os.getpid()


@app.task(name="leak")
def leak(mebibytes):
    memory.append(b"x" * (mebibytes << 20))
    return memory[0]


@corvo.job("pool", process=True)
def leak_job(mebibytes: int, job: corvo.SyncJob) -> int:
    leak.run(mebibytes)
    return job.state


def check_process_pool(client):
    limits = ["--max-tasks-per-child", "2", "--max-memory-per-child", str(200 * 1024)]
    celery_worker("-Q", "pool", "--concurrency", "1", *limits)
    limits = ["--process-max-jobs", "2", "--process-max-memory", "200MiB"]
    corvo_command("--queues", "pool", "--processes", "1", *limits, "--process-lifespan", "with_celery:lifespan")
    elsewhere = client.enqueue(double_job, 1)
    sizes = [0, 0, 200, 0]
    results, jobs = [leak.delay(size) for size in sizes], [client.enqueue(leak_job, size) for size in sizes]
    for processes in [result.get() for result in results], [client.finished(job.id).result for job in jobs]:
        same([processes.index(process) for process in processes], [0, 0, 2, 3])
    same(client.job(elsewhere.id).state, "pending")


# Row: `task_routes`
# Row: `task_prerun`
watched = as_task(lambda: 1 / 0, name="watched", autoretry_for=(Exception,), max_retries=1, default_retry_delay=0)
for hook, text in (signals.task_prerun, "before"), (signals.task_failure, "failure"), (signals.task_postrun, "after"):
    hook.connect(lambda sender, text=text, **_: sender.name == "watched" and note(text), weak=False)


@contextmanager
def around(job):
    note("before")
    try:
        yield
    except Exception:
        note("failure")
        raise
    finally:
        note("after")


def check_hooks(client):
    corvo_command("--pattern", "dou*", "--around-job", "with_celery:around")
    watched.delay()
    same(sorted(notes(5)), ["after", "after", "before", "before", "failure"])
    client.finished(client.enqueue(double_job, -1, max_attempts=2, backoff="none").id)
    same(notes(), ["before", -1, "failure", "after"] * 2)


# Row: none
def check_forwarding(client):
    for to in "waiting", "waiting":
        app.send_task("tasks.send_welcome_email", [to], queue="forward", task_id="delivered-twice")
    last = app.send_task("tasks.send_welcome_email", ["delayed", "de"], queue="forward", countdown=0.1)
    celery_worker("-Q", "forward", module="forwarder")
    last.get()
    same(client.find_job(idempotency_key="delivered-twice").payload["to"], "waiting")
    assert client.enqueue("emails.welcome", {"to": "switched"}, idempotency_key="delivered-twice").duplicate
    same(take(client, "emails.welcome"), [{"to": "waiting", "language": "en"}, {"to": "delayed", "language": "de"}])
    # Celery keeps no copy of a task that has run out of retries.
    rejected = app.send_task("tasks.send_welcome_email", ["x" * 4_000_000], queue="forward", retries=1000)
    becomes(lambda: rejected.state, "RETRY")
