"""Only the handler decides how its job ends: hooks cannot drop its outcome, and a bad result does not fail it."""

import asyncio
import typing
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from decimal import Decimal
from typing import Any
from uuid import uuid4

import handlers
import pytest

import corvo
from corvo._jobs.failures import described, outcome_in
from corvo._jobs.outcome import Failed
from corvo.testing import Worked, work

_tasks: list[asyncio.Task[Any]] = []


async def run(handler: Callable[..., Any], **options: Any) -> Worked:
    return await work(corvo.job("outcomes")(handler), None, **options)


async def drops(_: corvo.Job, call_next: Any) -> str:
    with suppress(Exception):
        await call_next()
    return "another result"


async def forgets_await(_: corvo.Job, call_next: Any) -> None:
    call_next()


async def starts_a_task(_: corvo.Job, call_next: Any) -> None:
    _tasks.append(task := asyncio.create_task(call_next()))
    task.add_done_callback(asyncio.Task.exception)


@pytest.mark.parametrize(
    "hooks",
    [
        *({"middleware": [one]} for one in (drops, forgets_await, starts_a_task)),
        {"around_job": lambda _: suppress(Exception)},
    ],
)
@pytest.mark.parametrize(
    ("end", "outcome"),
    [(7, "complete"), (corvo.Snooze(5), "snooze"), (corvo.Discard(), "discard"), (OSError(), "fail")],
)
async def test_a_hook_cannot_drop_what_the_handler_did(hooks: Any, end: Any, outcome: str) -> None:
    async def handler(_: None) -> Any:
        await asyncio.sleep(0.01)
        if isinstance(end, Exception):
            raise end
        return end

    worked = await run(handler, **hooks)
    assert (worked.outcome, worked.result) == (outcome, 7 if end == 7 else None)


async def test_middleware_that_skips_the_handler_must_raise_an_outcome() -> None:
    async def skips(_: corvo.Job, call_next: Any) -> None:
        pass

    assert "without running the handler" in str((await run(lambda: 1, middleware=[skips])).error)


async def test_a_transaction_around_the_handler_commits_if_it_raises_done() -> None:
    ends = []

    @contextmanager
    def transaction(_: Any) -> Iterator[None]:
        yield
        ends.append("commit")

    def handler() -> None:
        raise corvo.Done(7)

    assert ((await run(handler, around_job=transaction)).result, ends) == (7, ["commit"])


async def test_middleware_that_retries_every_error_keeps_an_outcome() -> None:
    async def retries(_: corvo.Job, call_next: Any) -> Any:
        try:
            return await call_next()
        except Exception as error:
            raise corvo.Retry(1) from error

    async def snoozes(_: corvo.Job, call_next: Any) -> Any:
        raise corvo.Snooze(60)

    async def cancels(_: Any, job: corvo.Job) -> None:
        raise corvo.Cancel("not needed")

    assert (await run(cancels, middleware=[retries])).outcome == "cancel"
    assert (await run(cancels, middleware=[retries, snoozes])).outcome == "snooze"


@pytest.mark.parametrize("result", [{"total": Decimal("1.5")}, datetime.now(UTC), uuid4(), {200: 2}])
async def test_a_result_without_json_completes_the_job(result: Any) -> None:
    worked = await run(lambda: result)
    assert (worked.outcome, worked.result, bool(worked.result_error)) == ("complete", None, True)


@pytest.mark.parametrize("make", [lambda: (n for n in [1]), lambda: print, lambda: [asyncio.Future()]])
async def test_a_result_that_is_unfinished_work_is_an_error(make: Any) -> None:
    assert "whose work has not run" in str((await run(lambda: make())).error)


@pytest.mark.parametrize(("kind", "state"), [("lock", "completed"), ("decimal", "completed"), ("generator", "dead")])
async def test_a_process_has_the_same_rules_for_results(client: corvo.Client, kind: str, state: str) -> None:
    async with corvo.Worker(client, [handlers.unstorable_in_process]):
        with pytest.raises(corvo.JobFailedError) as raised:
            await client.call(handlers.unstorable_in_process, kind, timeout=60)
    assert (raised.value.job.state, raised.value.reason == "RESULT_NOT_STORED") == (state, state == "completed")


async def test_call_says_why_its_job_was_cancelled(client: corvo.Client) -> None:
    @corvo.job(f"cancelled.{uuid4().hex}")
    async def handler(_: None) -> None:
        raise corvo.Cancel("not needed")

    async with corvo.Worker(client, [handler]):
        with pytest.raises(corvo.JobFailedError, match="is cancelled: not needed"):
            await client.call(handler, None, timeout=60)


async def test_progress_without_json_is_dropped(caplog: pytest.LogCaptureFixture) -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        await job.progress({"at": datetime.now(UTC)})

    assert (await run(handler)).outcome == "complete"
    assert "progress of job job_0 was dropped" in caplog.text


class Total(typing.TypedDict):
    cents: int


async def test_a_result_type_that_pydantic_cannot_describe_counts_as_undeclared() -> None:
    def handler() -> Total:
        return {"cents": 5}

    assert (await run(handler)).result == {"cents": 5}


def test_an_error_is_reported_with_its_causes() -> None:
    def caused(error: Any, cause: BaseException) -> Any:
        error.__cause__ = cause
        return error

    def text(error: BaseException) -> str:
        return described(outcome_in(error) or Failed(error))[0]

    refused = ConnectionError("refused")
    assert text(caused(RuntimeError("no quote"), caused(OSError("no route"), refused))) == "no quote: no route: refused"
    assert text(caused(RuntimeError(f"no quote ({refused})"), refused)) == "no quote (refused)"
    assert text(caused(corvo.Discard("no customer"), KeyError("id"))) == "no customer: KeyError: 'id'"
    assert text(ExceptionGroup("tasks failed", [refused])) == "tasks failed (1 sub-exception): refused"
    assert text(caused(refused, refused)) == "refused"
