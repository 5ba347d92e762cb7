"""The Python version of orders-worker.mjs."""

import asyncio
import json
import os
from urllib.parse import urlsplit

import corvo

VERSION = int(os.environ["VERSION"])
IS_BROKEN = os.environ["BROKEN"] == "1"
SERVICES = urlsplit(os.environ["SERVICES"])
RETRIES = {"max_attempts": 5, "backoff": "none"}
LIMITS = {"timeout": 1, "max_attempts": 10}


async def post(action: str, **request) -> None:
    body = json.dumps(request)
    reader, writer = await asyncio.open_connection(SERVICES.hostname, SERVICES.port)
    try:
        writer.write(f"POST /{action} HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        status = int((await reader.readline()).split()[1])
    finally:
        writer.close()
    if status == 422:
        raise corvo.Discard(f"{action} was refused")
    if status != 200:
        raise RuntimeError(f"{action} failed with status {status}")


async def perform(job: corvo.Job, action: str, order: int, **options) -> None:
    await job.step(action, lambda step: post(action, order=order, key=step.key), **options)


@corvo.job("refund", **RETRIES)
async def refund(order: int, job: corvo.Job) -> None:
    await post("refund", order=order, key=job.undoing.key, undoJob=job.id)


@corvo.job("recall", **RETRIES)
async def recall(order: int, job: corvo.Job) -> None:
    await post("recall", order=order, key=job.undoing.key, undoJob=job.id)


@corvo.job("shipments", **RETRIES)
async def shipment(order: int, job: corvo.Job) -> None:
    await perform(job, "quote", order)
    await perform(job, "label", order, undo=corvo.Undo(recall, order))
    if IS_BROKEN:
        raise RuntimeError("a bug")
    await perform(job, "ship", order, irreversible=True, **LIMITS)


@corvo.job("orders")
async def fulfil(order: int, job: corvo.Job) -> None:
    if VERSION >= 3 and await job.patched("notify-first"):
        await perform(job, "notify", order)
    if VERSION >= 2 and await job.patched("check-fraud"):
        await perform(job, "check", order)
    await perform(job, "charge", order, undo=corvo.Undo(refund, order), **LIMITS)
    if IS_BROKEN and order % 2 == 0:
        raise RuntimeError("a bug")
    await job.all(
        "prepare",
        {
            "goods": lambda job: perform(job, "pack", order),
            "customer": lambda job: job.sleep("cooling-off", order % 300 / 1000),
        },
    )
    await job.call("shipment", shipment, order)


async def main() -> None:
    async with corvo.connect() as client:
        jobs = [fulfil, shipment, refund, recall]
        await corvo.Worker(client, jobs, concurrency=50, lease=5, on_event=lambda _: None).run()


asyncio.run(main())
