"""The Python version of worker.mjs."""

import asyncio

import corvo

client = corvo.connect()


@corvo.job("double")
async def double(value: int) -> int:
    return 2 * value


@corvo.job("double-later")
async def double_later(value: int) -> int:
    return 2 * value


@corvo.job("workflows")
async def workflow(payload: dict, job: corvo.Job) -> str:
    n = payload["n"]

    async def first(_) -> None:
        print(f"step {n}/first")
        print(f"enqueued {(await client.enqueue('double', n)).id}")

    async def last(_) -> str:
        print(f"step {n}/last")
        return f"{message} {doubled}"

    await job.step("first", first)
    await job.sleep("sleep", payload["sleepMs"] / 1000)
    message = await job.wait_for("message")
    doubled = await job.call("child", payload["childQueue"], n)
    return await job.step("last", last)


def on_event(event: corvo.WorkerEvent) -> None:
    print(f"event {event.type} {event.job and event.job.id} {event.error!r}")


async def main() -> None:
    async with client:
        await corvo.Worker(client, [double, double_later, workflow], concurrency=20, on_event=on_event).run()


asyncio.run(main())
