"""An agent job: it runs in iterations, with limits for their number and their cost."""

import asyncio

from model import think

import corvo


@corvo.job("research", agent=corvo.Agent(max_iterations=8, max_cost_usd=2))
async def research(goal: str, job: corvo.Job[str]) -> list[str] | corvo.Outcome:
    notes = job.last_checkpoint or []
    note, cost, done = await think(goal, notes)
    return notes if done else corvo.Continue(checkpoint=[*notes, note], usage=corvo.Usage(cost_usd=cost))


async def main() -> None:
    async with corvo.connect() as client:
        await corvo.Worker(client, [research]).run()


if __name__ == "__main__":
    asyncio.run(main())
