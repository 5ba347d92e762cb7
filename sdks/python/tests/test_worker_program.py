"""Signals, and the processes that handlers start. They all inherit the worker's output: it ends with the last one."""

import asyncio
import os
import signal
import sys
import time
from asyncio.subprocess import PIPE, Process
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest
from real_server import RealServer

import corvo

SIGNALS = [
    pytest.param(signal.SIGTERM, id="SIGTERM"),
    pytest.param(signal.SIGINT, id="SIGINT", marks=pytest.mark.proof),
]


@pytest.fixture
async def worker(server: RealServer, queue: str) -> AsyncIterator[Process]:
    async with running(server, queue) as process:
        yield process


@asynccontextmanager
async def running(server: RealServer, queue: str, **variables: str) -> AsyncIterator[Process]:
    program = Path(__file__).with_name("process_worker.py")
    environment = {**os.environ, "CORVO_SERVER": server.url, **variables}
    process = await asyncio.create_subprocess_exec(
        sys.executable, program, queue, stdout=PIPE, env=environment, process_group=0
    )
    try:
        yield process
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        await asyncio.wait_for(process.communicate(), 60)


async def line_of(worker: Process) -> bytes:
    """Empty: the worker and all that it started have ended."""
    assert worker.stdout
    return await asyncio.wait_for(worker.stdout.readline(), 60)


async def test_handlers_can_use_multiprocessing(client: corvo.Client, worker: Process, queue: str) -> None:
    for place in ("thread", "process"):
        assert await client.call(f"{queue}-{place}", None, max_attempts=1, timeout=60) == [10, -signal.SIGTERM]


async def test_processes_end_with_a_killed_worker(client: corvo.Client, worker: Process, queue: str) -> None:
    await client.enqueue(f"{queue}-holds", None)
    assert await line_of(worker) == b"started\n"
    worker.kill()
    assert await line_of(worker) == b""


async def test_a_crash_is_noticed_although_children_live(client: corvo.Client, worker: Process, queue: str) -> None:
    with pytest.raises(corvo.JobFailedError, match="exit code 7"):
        await client.call(f"{queue}-crashes", None, max_attempts=1, timeout=60)


@pytest.mark.parametrize("number", SIGNALS)
async def test_a_repeated_signal_ends_the_process_only_after_a_second(
    client: corvo.Client, worker: Process, queue: str, number: int
) -> None:
    await client.enqueue(f"{queue}-waits", None)
    assert await line_of(worker) == b"started\n"
    first = time.monotonic()
    worker.send_signal(number)
    assert await line_of(worker) == b"stopping\n"
    async with asyncio.timeout(60):
        while worker.returncode is None:
            with suppress(ProcessLookupError):
                os.kill(worker.pid, number)
            await asyncio.sleep(0.05)
    assert time.monotonic() - first >= 1
    assert worker.returncode == -number


@pytest.mark.parametrize("number", SIGNALS)
async def test_a_signal_to_a_process_that_still_imports_costs_no_attempt(
    client: corvo.Client, server: RealServer, queue: str, number: int
) -> None:
    async with running(server, queue, SIGNAL_AT_IMPORT=str(int(number))):
        releases = await client.call(f"{queue}-asks", None, max_attempts=1, timeout=60)
    assert releases == 0


@pytest.mark.parametrize(
    ("kind", "how", "stored"),
    [
        ("exits", "gather", "SystemExit: 3"),
        pytest.param("exits", "wait_for", "SystemExit: 3", marks=pytest.mark.proof),
        ("interrupts", None, "KeyboardInterrupt"),
    ],
)
async def test_an_exit_fails_only_its_attempt(
    client: corvo.Client, worker: Process, queue: str, kind: str, how: str | None, stored: str
) -> None:
    other = await client.enqueue(f"{queue}-outlasts", None, max_attempts=1)
    assert await line_of(worker) == b"started\n"
    with pytest.raises(corvo.JobFailedError, match=stored):
        await client.call(f"{queue}-{kind}", how, max_attempts=1, timeout=60)
    assert await client.call(f"{queue}-exits", "not", timeout=60) == "alive"
    worker.send_signal(signal.SIGUSR1)
    assert (await client.finished(other.id, timeout=60)).state == "completed"


async def test_an_interrupt_on_the_loop_ends_the_worker_after_its_other_jobs(
    client: corvo.Client, worker: Process, queue: str
) -> None:
    other = await client.enqueue(f"{queue}-outlasts", None, max_attempts=1)
    assert await line_of(worker) == b"started\n"
    with pytest.raises(corvo.JobFailedError, match="KeyboardInterrupt"):
        await client.call(f"{queue}-exits", "interrupt", max_attempts=1, timeout=60)
    worker.send_signal(signal.SIGUSR1)
    assert (await client.finished(other.id, timeout=60)).state == "completed"
    assert await asyncio.wait_for(worker.wait(), 60) == -signal.SIGINT


async def test_orphans_of_a_handler_do_not_stay_zombies(client: corvo.Client, worker: Process, queue: str) -> None:
    ended = await client.call(f"{queue}-orphans", False, timeout=60)
    assert not await asyncio.to_thread(Path(f"/proc/{ended}").exists)
    with pytest.raises(corvo.JobFailedError):
        await client.call(f"{queue}-orphans", True, max_attempts=1, timeout=60)
    assert not await asyncio.to_thread(Path(f"/proc/{int(await line_of(worker))}").exists)


@pytest.mark.parametrize(("variables", "workers"), [({"CLEANUP_SECONDS": "1.2"}, 1), ({"SECOND_WORKER": "1"}, 2)])
async def test_a_program_that_awaits_its_workers_ends_by_itself(
    client: corvo.Client, server: RealServer, queue: str, variables: dict[str, str], workers: int
) -> None:
    async with running(server, queue, **variables) as process:
        await client.call(f"{queue}-exits", "not", timeout=60)
        process.send_signal(signal.SIGTERM)
        assert (await asyncio.wait_for(process.communicate(), 60))[0] == b"stopping\n" * workers
        assert process.returncode == 0
