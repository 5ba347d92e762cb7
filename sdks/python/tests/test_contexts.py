"""What attempts on one event loop must not share, and what they leave as it is."""

import asyncio
import inspect
from contextvars import ContextVar

import corvo


async def test_each_attempt_starts_with_the_context_of_run(client: corvo.Client, queue: str) -> None:
    variable: ContextVar[str] = ContextVar("variable")

    @corvo.job(queue)
    async def sets(task: str) -> str:
        found = variable.get()
        variable.set(task)
        return found

    added = [await client.enqueue(sets, task) for task in "abc"]
    variable.set("of run")
    async with corvo.Worker(client, [sets], concurrency=1, prefetch=2):
        assert [(await client.finished(one.id, timeout=60)).result for one in added] == ["of run"] * 3


async def test_tasks_of_a_handler_come_from_the_factory_of_the_program(client: corvo.Client, queue: str) -> None:
    made: list[asyncio.Task[None]] = []

    def factory(loop, work, **options):
        made.append(asyncio.Task(work, loop=loop, **options))
        return made[-1]

    @corvo.job(queue)
    async def cancels(_: None) -> list[object]:
        work = asyncio.sleep(600)
        task = asyncio.create_task(work)
        task.cancel()
        await asyncio.wait([task])
        return [task in made, inspect.getcoroutinestate(work)]

    asyncio.get_running_loop().set_task_factory(factory)
    async with corvo.Worker(client, [cancels]):
        assert await client.call(cancels, None, timeout=60) == [True, inspect.CORO_CLOSED]
