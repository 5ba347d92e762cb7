"""The jobs of test_pool.py, which `corvo-worker` runs in a temporary folder."""

import asyncio
import ctypes
import logging
import os
import re
import resource
import socket
import subprocess
import threading
import time
from collections import defaultdict
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path

import corvo

QUEUE, IMPORTED_BY = os.environ["QUEUE"], os.getpid()
kept: list[object] = []
if os.environ.get("AT_IMPORT") == "thread":
    threading.Thread(target=time.sleep, args=[600], daemon=True).start()
if os.environ.get("AT_IMPORT") == "connection":
    kept.append(socket.socketpair())
if os.environ.get("AT_IMPORT") == "subprocess":
    kept.append(subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE))
if os.environ.get("AT_IMPORT") == "tracing":
    from opentelemetry import trace
    from opentelemetry.sdk.trace import TracerProvider

    trace.set_tracer_provider(TracerProvider())


def say(text):
    os.write(1, f"{text}\n".encode())  # A single write cannot mix with the lines of other processes.


def wait_for_go():
    say(f"waiting in {os.getpid()}")
    while not Path("go").exists():
        time.sleep(0.01)


@asynccontextmanager
async def lifespan():
    yield os.getpid(), asyncio.get_running_loop()
    say(f"closed {os.getpid()}")


@contextmanager
def fragile():
    if Path("fail").exists():
        raise ConnectionError("the model is missing")
    if Path("hang").exists():
        time.sleep(600)
    yield


async def watch(job, call_next):
    try:
        seen = await call_next()
    except Exception as error:
        say(f"middleware saw {type(error).__name__}")
        raise
    raise corvo.Done({"seen": seen, "span": trace.get_current_span().get_span_context().span_id})


@contextmanager
def watch_handler(job):
    try:
        yield
    except BaseException as error:
        say(f"around_job saw {type(error).__name__}")
        raise


class Unpicklable(Exception):
    def __init__(self, page, problem):
        super().__init__(f"page {page} is {problem}")


@corvo.job(QUEUE, process=True)
def work(what, job):
    match what:
        case "leak":
            kept.append(b"x" * (100 << 20))
        case "wait":
            wait_for_go()
            job.raise_if_cancelled()
        case "save":
            say("waiting")
            while not job.cancelled:
                time.sleep(0.01)
            job.checkpoint("half")
            job.raise_if_cancelled()
        case "segfault":
            resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
            ctypes.string_at(0)
        case "raise":
            logging.getLogger("ocr").info("reading %s", "a scan", extra={"lock": threading.Lock()})
            raise LookupError("no such page")
        case "unpicklable error":
            raise Unpicklable(3, "blank")
        case "unpicklable result":
            return defaultdict(lambda: 0, words=2)
        case "span":
            return trace.get_current_span().get_span_context().span_id
        case "poll" | "sleep":
            try:
                while True:
                    job.raise_if_cancelled()
                    time.sleep(0 if what == "poll" else 600)
            finally:
                time.sleep(0.05)  # A second exception would arrive here.
                say(f"cleaned up after {job.cancelled}")
        case "catch all":
            while True:
                with suppress(Exception):
                    say("waiting")
                    time.sleep(600)
        case "save and wait":
            job.checkpoint("half")
            wait_for_go()
        case "step and wait":
            job.step("first", lambda: 1)
            job.step("second", wait_for_go)
        case "ignore":
            tool = subprocess.Popen(["sleep", "600"], start_new_session=True)
            while True:
                with suppress(corvo.Interrupted):
                    say(f"tool {tool.pid}")
                    time.sleep(600)
    return {"pid": os.getpid(), "imported_by": IMPORTED_BY, "size": len(what), "releases": job.releases}


def retry_only_timeouts(error):
    return corvo.Retry(after=600) if isinstance(error, TimeoutError) else corvo.Discard()


@corvo.job(f"{QUEUE}-strict", process=True, on_error=retry_only_timeouts)
def strict(what, job):
    def fail(step=None):
        if step and step.attempt > 1:
            return "released"
        wait_for_go()
        terminated = subprocess.CalledProcessError(-15, "convert")
        if "terminated" in what:
            raise OSError("the conversion has failed") from terminated
        if what == "retry":
            raise corvo.Retry(after=600) from terminated
        raise TimeoutError if what == "timeout" else KeyError("customer")

    if job.releases:
        return "released"
    return job.step("work", lambda step: fail(step)) if "step" in what else fail()


@corvo.job(f"{QUEUE}-soft", process=True, soft_time_limit=0.5)
def soft(what, job):
    try:
        while what == "progress":
            job.progress({})
        re.match("(a+)+b", "a" * 99)  # This holds the GIL.
    except corvo.SoftTimeLimitError:
        if what == "uncaught":
            raise
        job.checkpoint("saved")
    return os.getpid()


@corvo.job(f"{QUEUE}-async", process=True)
async def on_loop(what, job):
    if what == "sleep":
        try:
            await asyncio.sleep(600)
        finally:
            say(f"cleaned up after {job.cancelled}")
    assert job.state == (os.getpid(), asyncio.get_running_loop())
    return os.getpid()


@corvo.job(f"{QUEUE}-thread")
def in_thread(what):
    if what == "wait":
        wait_for_go()


@corvo.job(f"{QUEUE}-timeout", process=True, handler_timeout=2)
def overrun(_, job):
    try:
        time.sleep(600)
    finally:
        wait_for_go()


@corvo.job(f"{QUEUE}-steps", process=True)
def two_steps(_, job):
    job.step("reserve", lambda: None)
    job.checkpoint("reserved")
    say("between the steps")
    while not (job.releases or job._lease_state.is_stopping):
        time.sleep(0.01)
    job.step("charge", lambda: Path("charged").touch())


if os.environ.get("PATTERNS"):

    @corvo.job(corvo.Pattern(f"{QUEUE}*"))
    def any_other(_):
        return os.getpid()

    @corvo.job(corvo.Pattern(f"{QUEUE}.heavy.*"), process=True)
    def any_heavy(_, job):
        wait_for_go()
        return [job.queue, os.getpid()]
