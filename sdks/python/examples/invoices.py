"""A worker with a connection pool, and a fence that keeps late attempts out of the database."""

import asyncio
import os
from dataclasses import dataclass
from datetime import date

import asyncpg

import corvo


@dataclass
class Invoice:
    order: str
    due: date


@corvo.job("invoices")
async def invoice(task: Invoice, job: corvo.Job[Invoice, asyncpg.Pool]) -> None:
    update = "UPDATE invoices SET due = $2, fence = $3 WHERE id = $1 AND fence < $3"
    await job.state.execute(update, task.order, task.due, job.fence)


async def main() -> None:
    async with corvo.connect() as client:
        await corvo.Worker(client, [invoice], lifespan=lambda: asyncpg.create_pool(os.environ["DB"])).run()


if __name__ == "__main__":
    asyncio.run(main())  # SIGTERM: running jobs finish, the rest is released
