"""mypy and pyright must report each line that ends in `# wrong`, and no other line. See python.system.test.ts."""

from dataclasses import dataclass
from typing import TypedDict, assert_type

import corvo
from corvo import outbox, testing


@dataclass
class Resize:
    width: int


class Mail(TypedDict):
    to: str


@corvo.job("resize")
async def resize(task: Resize) -> str:
    return ""


@corvo.job("with-job")
async def with_job(task: Resize, job: corvo.Job) -> str | corvo.Snooze:
    assert_type(await job.call("a", resize, task), str)
    await job.call("a", resize, 5)  # wrong
    await job.start("a", resize, 5)  # wrong
    await job.call_all("a", resize, [5])  # wrong
    return ""


@corvo.job("blocking")
def blocking(task: Resize, job: corvo.SyncJob) -> None:
    assert_type(job.call("a", resize, task), str)
    job.call("a", resize, 5)  # wrong
    job.start("a", resize, 5)  # wrong
    job.call_all("a", resize, [5])  # wrong


@corvo.job("optional")
async def optional(task: Resize | None) -> None: ...


@corvo.job("collecting", collect=corvo.Collect(key="all", size=2))
async def collecting(tasks: list[Resize]) -> None: ...


mail = corvo.define_job("mail", Mail)


async def right(client: corvo.Client) -> None:
    assert_type(await client.call(resize, Resize(1)), str)
    await client.enqueue("plain", 5)
    await client.enqueue(optional, None)
    await client.enqueue(collecting, Resize(1))
    await client.enqueue(mail, Mail(to="ada"))
    await resize(Resize(1))
    await client.enqueue_batch([corvo.add(resize, Resize(1))], corvo.Callback(resize, Resize(1)))
    await testing.work(collecting, [Resize(1)])


async def wrong(client: corvo.Client, sync: corvo.SyncClient, tx: object) -> None:
    await client.enqueue(resize, "wrong")  # wrong
    await client.enqueue(with_job, 5)  # wrong
    await client.enqueue(blocking, 5)  # wrong
    await client.enqueue(optional, 5)  # wrong
    await client.enqueue(collecting, [Resize(1)])  # wrong
    await client.enqueue(mail, {"too": "ada"})  # wrong
    await client.call(resize, 5)  # wrong
    await client.schedules.put("a", "@daily", resize, 5)  # wrong
    await client.enqueue_batch([], corvo.Callback(resize, 5))  # wrong
    sync.enqueue(resize, 5)  # wrong
    sync.call(resize, 5)  # wrong
    sync.schedules.put("a", "@daily", resize, 5)  # wrong
    corvo.add(resize, 5)  # wrong
    outbox.add(tx, resize, 5)  # wrong
    outbox.row(resize, 5)  # wrong
    await outbox.add_async(tx, resize, 5)  # wrong
    await testing.work(resize, 5)  # wrong
    await resize(5)  # wrong
    client.subscribe(types=["complete"])  # wrong
