"""The SDK inside uvicorn and gunicorn."""

import asyncio
import os
import signal
import socket
import sys
from asyncio.subprocess import PIPE, Process
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

from real_server import RealServer

import corvo


@asynccontextmanager
async def serving(server: RealServer, queue: str, command: str) -> AsyncIterator[tuple[Process, int]]:
    """Gives the process and its port. `{fd}` in the command is its listening socket."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", *command.format(fd=listener.fileno()).split()),
            stdin=PIPE,
            stdout=PIPE,
            env={**os.environ, "CORVO_SERVER": server.url, "QUEUE": queue},
            pass_fds=[listener.fileno()],
            process_group=0,
        )
        try:
            async with asyncio.timeout(80):
                yield process, listener.getsockname()[1]
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            await process.communicate()


async def get(port: int, path: str) -> str:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(f"GET {path} HTTP/1.0\r\n\r\n".encode())
    response = await reader.read()
    writer.close()
    return response.partition(b"\r\n\r\n")[2].decode()


async def test_uvicorn_shuts_down_after_its_worker_has_drained(
    server: RealServer, client: corvo.Client, queue: str
) -> None:
    added = await client.enqueue(queue, None, max_attempts=1)
    async with serving(server, queue, "uvicorn --fd {fd} --lifespan on web_apps:with_worker") as (process, _):
        assert process.stdout
        assert await process.stdout.readline() == b"started\n"
        process.send_signal(signal.SIGTERM)
        assert (await process.communicate(b"x"))[0] == b"shut down\n"
    assert (await client.job(added.id)).result == "finished"


async def test_gunicorn_workers_use_a_client_from_before_the_fork(
    server: RealServer, client: corvo.Client, queue: str
) -> None:
    command = "gunicorn --bind fd://{fd} --preload --workers 3 --threads 2 web_apps:producer()"
    async with serving(server, queue, command) as (_, port):
        paths = [f"/{n}" for n in range(60)]
        assert await asyncio.gather(*(get(port, path) for path in paths)) == paths
    assert (await client.queue(queue)).pending == 61


async def test_a_waiting_call_does_not_block_other_greenlets(
    server: RealServer, client: corvo.Client, queue: str
) -> None:
    async with serving(server, queue, "gunicorn --bind fd://{fd} -k gevent web_apps:producer()") as (_, port):
        waiting = asyncio.create_task(get(port, "/wait"))
        (job,) = await client.fetch([f"{queue}-wait"], wait=60)
        assert await get(port, "/other") == "/other"
        await client.ack(job.id, fence=job.fence, result="done")
        assert await waiting == "done"
