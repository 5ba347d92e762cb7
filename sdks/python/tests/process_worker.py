"""A worker as a program of its own, for tests that signal or kill it. Its argument begins the names of its queues."""

import asyncio
import ctypes
import multiprocessing
import os
import signal
import subprocess
import sys
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

import corvo

PREFIX = sys.argv[1]
_fork = multiprocessing.get_context("fork")
if __name__ != "__main__" and "SIGNAL_AT_IMPORT" in os.environ:  # in the process of a handler
    os.kill(os.getpid(), int(os.environ["SIGNAL_AT_IMPORT"]))


def use_children() -> list[int | None]:
    with _fork.Pool(2) as pool:
        total = sum(pool.map(abs, range(5)))
    child = _fork.Process(target=time.sleep, args=(600,))
    child.start()
    child.terminate()  # before it has run
    child.join()
    return [total, child.exitcode]


@corvo.job(f"{PREFIX}-thread")
def in_thread(task: None) -> list[int | None]:
    return use_children()


@corvo.job(f"{PREFIX}-process", process=True)
def in_process(task: None) -> list[int | None]:
    return use_children()


@corvo.job(f"{PREFIX}-holds", process=True)
def holds_the_interpreter(task: None) -> None:
    subprocess.Popen(["sh", "-c", "echo started; exec sleep 600"])
    ctypes.PyDLL(None).sleep(600)  # keeps the lock, so no other thread runs


@corvo.job(f"{PREFIX}-crashes", process=True)
def crashes(task: None) -> None:
    ProcessPoolExecutor(1, _fork).submit(time.sleep, 600)
    os._exit(7)


@corvo.job(f"{PREFIX}-orphans", process=True)
def leaves_an_orphan(crash: bool) -> int:
    """Returns the ID of a grandchild that has ended, or prints the ID of one that lives and crashes."""
    orphan = int(subprocess.check_output(["sh", "-c", "sleep 600 >/dev/null & echo $!"]))
    if crash:
        print(orphan, flush=True)
        os._exit(7)
    os.kill(orphan, signal.SIGKILL)
    while ") Z " not in Path(f"/proc/{orphan}/stat").read_text():
        time.sleep(0.01)
    return orphan


@corvo.job(f"{PREFIX}-waits")
def waits(task: None) -> None:
    print("started", flush=True)
    time.sleep(600)


@corvo.job(f"{PREFIX}-asks", process=True)
def asks(task: None, job: corvo.SyncJob[None]) -> int:
    job.raise_if_cancelled()
    return job.releases


@corvo.job(f"{PREFIX}-outlasts")
async def outlasts(task: None) -> None:
    over = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, over.set)
    print("started", flush=True)
    await over.wait()


@corvo.job(f"{PREFIX}-exits")
async def exits(how: str) -> str:
    async def leave() -> None:
        sys.exit(3)

    if how == "gather":
        await asyncio.gather(leave())
    if how == "wait_for":
        await asyncio.wait_for(leave(), 600)
    if how == "interrupt":
        raise KeyboardInterrupt
    return "alive"


@corvo.job(f"{PREFIX}-interrupts")
def interrupts(task: None) -> None:
    raise KeyboardInterrupt


class Telling(corvo.Worker):
    def stop(self) -> None:
        super().stop()
        os.write(1, b"stopping\n")


async def main() -> None:
    jobs = [in_thread, in_process, holds_the_interpreter, crashes, waits, asks, outlasts, exits, interrupts]
    async with corvo.connect() as client:
        worker = Telling(client, jobs, lease=3, shutdown_timeout=600).add(leaves_an_orphan)
        if "SECOND_WORKER" in os.environ:
            await asyncio.gather(worker.run(), Telling(client, [waits]).run())
        else:
            await worker.run()
    await asyncio.sleep(float(os.environ.get("CLEANUP_SECONDS", "0")))


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell has its background jobs ignore it
    ctypes.CDLL(None).prctl(36, 1, 0, 0, 0)  # PR_SET_CHILD_SUBREAPER: orphans become its children, as for PID 1
    asyncio.run(main())
