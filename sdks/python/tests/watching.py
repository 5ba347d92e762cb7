"""What tests need to follow a worker, whose threads can be late at any line."""

import asyncio

import corvo
from corvo._worker.worker_options import WorkerEvent


class Events(list[WorkerEvent]):
    """What a worker reported."""

    def __call__(self, event: WorkerEvent) -> None:
        self.append(event)

    def types(self) -> list[str]:
        return [event.type for event in self]

    def by_delivery(self) -> list[list[str]]:
        """The types of events about jobs. Deliveries can overlap, and a busy machine adds events without a job."""
        types: dict[tuple[str, int], list[str]] = {}
        for event in self:
            if event.job:
                types.setdefault((event.job.id, event.job.fence), []).append(event.type)
        return list(types.values())


async def stopped(client: corvo.Client, job_id: str) -> corvo.JobInfo:
    """Waits until a job has finished or is parked."""
    async with asyncio.timeout(60):
        while (job := await client.job(job_id)).state not in ("completed", "dead", "cancelled", "parked"):
            await asyncio.sleep(0.02)
    return job


async def handed_back(client: corvo.Client, job_id: str) -> str:
    """Waits until a worker has handed a job back, and returns its reason."""
    async with asyncio.timeout(60):
        while True:
            for reason in (await client.explain(job_id)).reasons:
                if reason.code == "handed_back":
                    return reason.detail or ""
            await asyncio.sleep(0.02)


async def until(condition, seconds: float = 60) -> None:
    async with asyncio.timeout(seconds):
        while not condition():
            await asyncio.sleep(0.005)
