"""However a handler ends, the server hears of it: otherwise the worker would renew its lease for ever."""

import asyncio

import pytest

import corvo


class Interrupt(BaseException):
    pass


class UnprintableError(Exception):
    def __str__(self) -> str:
        raise AttributeError("message")


def discard(error: Exception) -> None:
    raise corvo.Discard("by the rule")


@pytest.mark.parametrize(
    ("raised", "rule", "stored"),
    [
        (Interrupt("time limit"), None, "time limit"),
        (GeneratorExit(), None, "GeneratorExit"),
        (UnprintableError(), None, "UnprintableError"),
        (ValueError(), lambda _: False, "on_error must return an outcome or None, not bool"),
        (corvo.Snooze(1, checkpoint="x" * 4_000_000), None, "the limit is 4000000"),
    ],
)
async def test_the_attempt_fails(client: corvo.Client, queue: str, raised: BaseException, rule, stored: str) -> None:
    @corvo.job(queue, max_attempts=1, on_error=rule)
    async def odd(task: int) -> None:
        raise raised

    async with corvo.Worker(client, [odd]):
        job = await client.finished((await client.enqueue(odd, 1)).id, timeout=60)
    assert stored in job.errors[0].error


async def test_an_outcome_counts_from_a_task_group_and_from_a_rule(client: corvo.Client, queue: str) -> None:
    async def part(error: Exception) -> None:
        raise error

    @corvo.job(queue, on_error=discard, backoff="none")
    async def grouped(fails: bool) -> None:
        async with asyncio.TaskGroup() as group:
            group.create_task(part(corvo.Cancel()))
            if fails:
                group.create_task(part(ValueError()))

    async with corvo.Worker(client, [grouped]):
        for fails, state in ((False, "cancelled"), (True, "dead")):
            job = await client.finished((await client.enqueue(grouped, fails)).id, timeout=60)
            assert (job.state, job.attempt) == (state, 1)
