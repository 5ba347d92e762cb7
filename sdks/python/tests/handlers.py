"""Handlers that run in processes of their own: they must stand at the top of a module."""

import os
import socket
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from decimal import Decimal
from typing import Any

import corvo
from corvo._client.job_calls import JobCalls
from corvo._core.threads import run


@dataclass
class Square:
    number: int
    pid: int


@corvo.job("process-square", process=True)
def square(task: int, job: corvo.SyncJob[int]) -> Square:
    job.progress({"percent": 50})
    return Square(task * task, os.getpid())


@corvo.job("process-step", process=True)
def steps(task: int, job: corvo.SyncJob[int]) -> None:
    job.commit(checkpoint={"task": task})


@corvo.job("process-codec", process=True)
def shouts(task: str, job: corvo.SyncJob[str]) -> str:
    job.checkpoint(task)
    return job.step("shout", task.upper) + job.wait_for("end")


@corvo.job("process-fails", process=True, max_attempts=1, on_error=lambda error: corvo.Discard(f"no {error}"))
async def fails(task: str) -> None:
    raise LookupError(task)


@corvo.job("process-without-rule", process=True, max_attempts=1)
def without_rule(task: str) -> None:
    raise LookupError(task)


def discard(error: Exception) -> corvo.Outcome:
    return corvo.Discard(f"the worker discards {error!r}")


@corvo.job("process-dies", process=True, max_attempts=1)
def dies(task: None) -> None:
    os._exit(7)


@corvo.job("process-hangs", process=True)
def hangs(task: int) -> None:
    """It and its subprocess are connected to this port for as long as they live."""
    line = socket.create_connection(("127.0.0.1", task))
    subprocess.Popen(["sh", "-c", "echo started; exec sleep 60"], stdout=line.fileno())
    while True:
        time.sleep(60)


@corvo.job("process-signalled", process=True, max_attempts=1)
def signalled(task: None, job: corvo.SyncJob[None]) -> int:
    if job.releases == 0:
        subprocess.run(["sh", "-c", "kill -TERM 0"], check=True)
    return job.releases


@corvo.job("process-threads", process=True, max_attempts=1)
def threads(task: int, job: corvo.SyncJob[int]) -> int:
    """Requests are longer than the buffer of the pipe, and the two kinds have different answers."""

    def call(number: int) -> None:
        if number % 2:
            job.progress({"number": number})
        else:
            job.checkpoint("x" * 250_000)

    with ThreadPoolExecutor(8) as pool:
        return len(list(pool.map(call, range(task))))


_earlier: list[corvo.SyncJob[None]] = []


@corvo.job("process-late", process=True, max_attempts=1)
def late(task: None, job: corvo.SyncJob[None]) -> str:
    """Calls through the connection of the attempt before, as a thread would that has outlived it."""
    _earlier.append(job)
    try:
        run(JobCalls(_earlier[0].connection).job(job.id))
    except corvo.JobCancelledError as error:
        return error.reason
    return "answered"


@corvo.job("process-charges", process=True)
def charges(end: str, job: corvo.SyncJob[str]) -> None:
    job.charge("tokens", 1)
    job.charge("tokens", 1.5)
    if end != "return":
        raise corvo.RateLimited("tokens", 30) if end == "429" else LookupError(end)


@corvo.job("steps-in-process", process=True)
def steps_in_process(_: None, job: corvo.SyncJob) -> None:
    job.step("draft", lambda step: step.write("text"))
    job.log(f"paid {job.wait_for('paid', int)}")


steps_in_thread = corvo.job("steps-in-thread")(steps_in_process.handler)


@corvo.job("async-steps-in-process", process=True)
async def async_steps_in_process(_: None, job: corvo.Job) -> None:
    await job.step("draft", lambda step: step.write("text"))
    job.log(f"paid {await job.wait_for('paid', int)}")


@corvo.job("endless-steps-in-process", process=True)
def endless_steps_in_process(_: None, job: corvo.SyncJob) -> None:
    for n in range(10_000):
        job.step(f"s{n}", lambda: job.write("x") or time.sleep(0.02))


unstuck = threading.Event()


def _stuck_step(job: corvo.SyncJob) -> str:
    try:
        job.step("ship", unstuck.wait, timeout=0.01, max_attempts=1)
    except corvo.StepFailed as error:
        return error.error.partition(":")[0]
    return "shipped"


@corvo.job("stuck-step-in-thread")
def stuck_step_in_thread(_: None, job: corvo.SyncJob) -> str:
    return _stuck_step(job)


@corvo.job("stuck-step-in-process", process=True)
def stuck_step_in_process(_: None, job: corvo.SyncJob) -> str:
    return _stuck_step(job)


@corvo.job("text-in-process", process=True)
def text_in_process(_: None, job: corvo.SyncJob) -> None:
    for text in "ABC":
        job.write(text)
        job.sleep(text, 0.02)


@corvo.job("groups-in-thread")
def groups_in_thread(_: None, job: corvo.SyncJob) -> list[Any]:
    """Three functions meet, and one of them waits until a sibling branch has got its signal."""
    together, has_signal, order = threading.Barrier(3, timeout=30), threading.Event(), []

    def meet(item: int, job: corvo.SyncJob) -> int:
        assert corvo.current_job() is job
        branch = threading.get_ident()
        assert job.step("meet", lambda: together.wait() >= 0 and threading.get_ident() == branch)
        order.append(item)
        return item * 2

    def stream(job: corvo.SyncJob) -> bool:
        return job.step("stream", lambda step: step.write("streaming") or has_signal.wait(30))

    def listen(job: corvo.SyncJob) -> None:
        job.wait_for("stop")
        has_signal.set()

    doubled = job.map("items", [1, 2, 3], meet)
    first_order = job.step("order", lambda: order)
    streamed = job.all("both", {"stream": stream, "listen": listen})["stream"]
    job.sleep("replay", 0.05)
    return [doubled, order == first_order, streamed]


@corvo.job("groups-in-process", process=True)
def groups_in_process(_: None, job: corvo.SyncJob) -> list[Any]:
    return groups_in_thread(None, job)


def _discard() -> None:
    raise corvo.Discard("sold out")


@corvo.job("refund")
def refund(order: str, job: corvo.SyncJob) -> list[Any]:
    return [order, job.undoing.name, job.undoing.result]


@corvo.job("undo-in-thread")
def undo_in_thread(_: None, job: corvo.SyncJob) -> None:
    job.step("charge", lambda: 5, undo=corvo.Undo(refund, "order-7"))
    job.all("prepare", {"stock": lambda job: job.step("reserve", _discard)})


@corvo.job("undo-in-process", process=True)
def undo_in_process(_: None, job: corvo.SyncJob) -> None:
    undo_in_thread(None, job)


@corvo.job("async-undo-in-process", process=True)
async def async_undo_in_process(_: None, job: corvo.Job) -> None:
    await job.step("charge", lambda: 5, undo=corvo.Undo(refund, "order-7"))
    await job.all("prepare", {"stock": lambda job: job.step("reserve", _discard)})


@corvo.job("nested-in-thread")
def nested_in_thread(_: None, job: corvo.SyncJob) -> None:
    job.step("outer", lambda: job.step("inner", lambda: 1))


@corvo.job("nested-in-process", process=True)
def nested_in_process(_: None, job: corvo.SyncJob) -> None:
    nested_in_thread(None, job)


@corvo.job("unstorable-in-process", process=True)
def unstorable_in_process(kind: str) -> Any:
    return {"lock": threading.Lock(), "decimal": {"total": Decimal("1.5")}, "generator": (n for n in [1])}[kind]
