import os
import sys
import time

from asgiref.sync import sync_to_async
from django.contrib.contenttypes.models import ContentType  # noqa: F401 - a model needs `django.setup`
from django.db import connection, transaction
from django.dispatch import receiver
from django.tasks import signals, task

import corvo
from corvo.django import current_job, job_options


@receiver([signals.task_started, signals.task_finished])
def print_signal(sender, signal, task_result, **_):
    name = "started" if signal is signals.task_started else "finished"
    print("signal", task_result.id, sender.__name__, name, task_result.status, sys.exc_info()[0])


@task
def add(a, b):
    return a + b


@task
async def echo(value):
    return value


@task
def fail():
    raise ValueError("no")


@task(backend="retrying", takes_context=True)
def flaky(context, then):
    if context.attempt == 1:
        raise KeyError("first")
    if then == "discard":
        raise corvo.Discard("enough")
    return [context.attempt, context.task_result.errors[0].exception_class_path]


@task
@job_options(flow=lambda org: corvo.Flow(group=org, limits={"api": corvo.Use(org)}), time_limit=600)
async def call_api(org):
    job = current_job()
    job.charge("api", 2)
    if not job.releases:
        raise corvo.RateLimited("api", 0.001)
    return [job.flow.group, job.time_limit]


@task
def remind():
    job = current_job()
    first_fence = job.step("fence", lambda: job.fence)
    job.sleep("pause", 0.001)
    return job.fence > first_fence


@task
def steps_and_transactions():
    job = current_job()
    job.step("inside", transaction.atomic(session))
    with transaction.atomic():
        job.step("around", session)


def session(statement="SELECT 1"):
    """Returns the ID of the PostgreSQL process that serves this thread."""
    with connection.cursor() as cursor:
        cursor.execute(statement)
        cursor.execute("SELECT pg_backend_pid()")
        return cursor.fetchone()[0]


@task
def query(statement="SELECT 1"):
    return session(statement)


@task
async def query_async():
    return await sync_to_async(session)()


@task
@job_options(process=True)
def query_in_pool():
    return session()


def place():
    return "pool" if os.getsid(0) == os.getpid() else "worker"


@task
def where():
    return place()


@task(queue_name="idle", takes_context=True)
@job_options(process=True)
async def where_in_pool(context):
    return [place(), context.task_result.id == current_job().id]


@task
@job_options(process=True, soft_time_limit=0.5)
def overrun():
    time.sleep(600)


@task(queue_name="stopping")
def run_until_shutdown(ending):
    os.write(1, b"waiting for the shutdown\n")
    while not current_job().cancelled:
        time.sleep(0.01)
    if ending == "own error":
        raise RuntimeError("the export was aborted")
    if ending == "done":
        raise corvo.Done("exported")
    if ending == "cancelled":
        current_job().raise_if_cancelled()


@task(queue_name="stopping")
@job_options(process=True)
def run_until_shutdown_in_pool(ending):
    run_until_shutdown.call(ending)


@corvo.job("thread")
def in_thread() -> int:
    return session()


@corvo.job("loop")
async def on_loop() -> int:
    return await sync_to_async(session)()


@corvo.job("process", process=True)
def in_process() -> int:
    return session()
