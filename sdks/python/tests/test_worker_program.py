"""Signals, and the processes that handlers start. They all inherit the worker's output: it ends with the last one."""

from __future__ import annotations

import asyncio
import os
import signal
import sys
from asyncio.subprocess import PIPE, Process
from collections.abc import AsyncIterator
from contextlib import suppress
from pathlib import Path

import pytest
from real_server import RealServer

import corvo


@pytest.fixture
async def worker(server: RealServer, queue: str) -> AsyncIterator[Process]:
    program = Path(__file__).with_name("process_worker.py")
    environment = {**os.environ, "CORVO_SERVER": server.url}
    process = await asyncio.create_subprocess_exec(
        sys.executable, program, queue, stdout=PIPE, env=environment, process_group=0
    )
    yield process
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    await asyncio.wait_for(process.communicate(), 20)


async def line_of(worker: Process) -> bytes:
    """Empty: the worker and all that it started have ended."""
    assert worker.stdout
    return await asyncio.wait_for(worker.stdout.readline(), 20)


async def test_handlers_can_use_multiprocessing(client: corvo.Client, worker: Process, queue: str) -> None:
    for place in ("thread", "process"):
        assert await client.call(f"{queue}-{place}", None, max_attempts=1, timeout=20) == [10, -signal.SIGTERM]


async def test_processes_end_with_a_killed_worker(client: corvo.Client, worker: Process, queue: str) -> None:
    await client.enqueue(f"{queue}-holds", None)
    assert await line_of(worker) == b"started\n"
    worker.kill()
    assert await line_of(worker) == b""


async def test_a_crash_is_noticed_although_children_live(client: corvo.Client, worker: Process, queue: str) -> None:
    with pytest.raises(corvo.JobFailedError, match="exit code 7"):
        await client.call(f"{queue}-crashes", None, max_attempts=1, timeout=20)


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT], ids=["SIGTERM", "SIGINT"])
async def test_a_second_signal_ends_the_process(client: corvo.Client, worker: Process, queue: str, number: int) -> None:
    await client.enqueue(f"{queue}-waits", None)
    assert await line_of(worker) == b"started\n"
    worker.send_signal(number)
    assert await line_of(worker) == b"stopping\n"
    worker.send_signal(number)
    assert await line_of(worker) == b""
    assert await worker.wait() == -number
