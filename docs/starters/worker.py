"""Adds a job and does the jobs of the queue `mail` until Ctrl-C. `CORVO_SERVER` names the server."""

import asyncio
from dataclasses import dataclass

import corvo


@dataclass
class Mail:
    to: str


@corvo.job("mail")
async def send(mail: Mail, job: corvo.Job[Mail]) -> dict[str, bool]:
    print("to", mail.to, flush=True)  # your work; an exception fails the attempt, and the job is tried again
    return {"sent": True}


def report(event: corvo.WorkerEvent) -> None:
    if event.type == "acked" and event.job:
        print("finished", event.job.id, flush=True)
    else:
        corvo.log_event(event)


async def main() -> None:
    async with corvo.connect() as client:
        await client.enqueue(send, Mail("ada@example.com"))
        await corvo.Worker(client, [send], on_event=report).run()


asyncio.run(main())
