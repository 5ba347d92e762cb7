"""Adds a job, does it, and prints its result."""

import asyncio
from dataclasses import dataclass

import corvo


@dataclass
class Resize:
    image: str
    width: int


@corvo.job("resize", max_attempts=5)
async def resize(task: Resize) -> str:
    return f"{task.width}-{task.image}"


async def main() -> None:
    async with corvo.connect() as client, corvo.Worker(client, [resize]):
        print(await client.call(resize, Resize("cat.png", 64)))  # 64-cat.png


if __name__ == "__main__":
    asyncio.run(main())
