"""The Python version of orders-worker.mjs."""

import asyncio
import json
import os
from urllib.parse import urlsplit

import corvo

VERSION = int(os.environ["VERSION"])
SERVICES = urlsplit(os.environ["SERVICES"])


async def post(action: str, order: int, key: str) -> str:
    body = json.dumps({"order": order, "key": key})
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
    return key


async def perform(job: corvo.Job, action: str, order: int, **options) -> str:
    return await job.step(action, lambda step: post(action, order, step.key), **options)


async def undo(job: corvo.Job, name: str, order: int, key: str) -> None:
    await job.step(name, lambda _: post(name.split("-")[0], order, key))


async def ship_with_undo(order: int, job: corvo.Job) -> str:
    async def recall(undo: corvo.UndoRun) -> None:
        await post("recall", order, undo.original_key)

    try:
        return await perform(job, "ship", order, timeout=1, max_attempts=3, undo=recall)
    except corvo.StepFailed as error:
        raise corvo.Cancel() from error


async def fulfil_with_undos(order: int, job: corvo.Job) -> str:
    async def refund(undo: corvo.UndoRun) -> None:
        await post("refund", order, undo.original_key)

    async def recall(undo: corvo.UndoRun) -> None:
        if undo.completed:
            await post("recall", order, undo.result)
        else:
            await post("withdraw", order, str(undo.child_id))

    try:
        if VERSION >= 3 and await job.patched("notify-first"):
            await perform(job, "notify", order)
        if VERSION >= 2 and await job.patched("check-fraud"):
            await perform(job, "check", order)
        await perform(job, "charge", order, timeout=1, max_attempts=3, undo=refund)
        await asyncio.gather(perform(job, "pack", order), job.sleep("cooling-off", order % 300 / 1000))
        await job.call("shipment", shipment, order, undo=recall)
    except corvo.StepFailed as error:
        if error.step == "charge" or error.reason == "CHILD_CANCELLED":
            raise corvo.Cancel() from error
        raise
    return "shipped"


@corvo.job("shipments")
async def shipment(order: int, job: corvo.Job) -> bool | str:
    await perform(job, "label", order)
    if order % 2 == 1:
        return await ship_with_undo(order, job)
    try:
        await perform(job, "ship", order, timeout=1, max_attempts=3)
    except (corvo.StepFailed, corvo.JobCancelled) as error:
        await undo(job, "recall", order, error.key)
        return False
    return True


@corvo.job("orders")
async def fulfil(order: int, job: corvo.Job) -> str:
    if order % 2 == 1:
        return await fulfil_with_undos(order, job)
    payment = None
    try:
        if VERSION >= 3:
            await perform(job, "notify", order)
        if VERSION >= 2 and await job.patched("check-fraud"):
            await perform(job, "check", order)
        payment = await perform(job, "charge", order, timeout=1, max_attempts=3)
        await asyncio.gather(perform(job, "pack", order), job.sleep("cooling-off", order % 300 / 1000))
        if await job.call("shipment", shipment, order):
            return "shipped"
        await undo(job, "refund-unshipped", order, payment)
        return "refunded"
    except (corvo.StepFailed, corvo.JobCancelled) as error:
        if isinstance(error, corvo.StepFailed) and error.step != "charge":
            raise
        payment = payment or error.key
    await undo(job, "refund", order, payment)
    return "refunded"


async def main() -> None:
    async with corvo.connect() as client:
        await corvo.Worker(client, [fulfil, shipment], concurrency=50, lease=5, on_event=lambda _: None).run()


asyncio.run(main())
