"""Applications for real web servers. `QUEUE` names their queue."""

import asyncio
import os
from collections.abc import Callable
from typing import Any

import corvo

QUEUE = os.environ["QUEUE"]


@corvo.job(QUEUE)
async def slow(task: None) -> str:
    print("started", flush=True)
    await asyncio.to_thread(os.read, 0, 1)
    return "finished"


async def with_worker(scope: Any, receive: Any, send: Any) -> None:
    """An ASGI application that starts a worker in its lifespan, and never stops it."""
    await receive()
    scope["state"]["worker"] = asyncio.create_task(corvo.Worker(corvo.connect(), [slow]).run())
    await send({"type": "lifespan.startup.complete"})
    await receive()
    print("shut down", flush=True)
    await send({"type": "lifespan.shutdown.complete"})


def producer() -> Callable[..., list[bytes]]:
    """A WSGI application whose client has an open connection before gunicorn forks."""
    client = corvo.connect_sync(tries=1)
    client.enqueue(QUEUE, "before the fork")

    def application(request: Any, respond: Any) -> list[bytes]:
        if request["PATH_INFO"] == "/wait":
            answer = client.call(f"{QUEUE}-wait", None, timeout=60)
        else:
            answer = client.job(client.enqueue(QUEUE, request["PATH_INFO"]).id).payload
        respond("200 OK", [])
        return [answer.encode()]

    return application
