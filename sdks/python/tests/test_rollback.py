"""Declared undos. The conformance cases cover what all SDKs share."""

# ruff: noqa: B023 - these tests make that mistake on purpose
from __future__ import annotations

import asyncio
from typing import Any
from unittest.mock import MagicMock

import pytest
from test_steps import Receipt, broken, receipt, run

import corvo

pytestmark = pytest.mark.usefixtures("idle_clock")


@pytest.mark.parametrize(("cancel_at", "outcome"), [(None, "fail"), ("pause", "cancel")])
async def test_undos_get_their_own_values_latest_first(cancel_at: str | None, outcome: str) -> None:
    undone: list[Any] = []

    async def free(undo: corvo.UndoRun[str]) -> object:
        undone.append((undo.payload, undo.result))
        return object()

    async def handler(coupon: None, job: corvo.Job) -> None:
        fee = None
        fee = await job.step("fee", lambda: 1, undo=lambda: undone.append(fee))
        charge: Receipt = await job.step("charge", receipt, undo=lambda undo: undone.append((charge, undo.result)))
        for part in "ab":
            await job.step(part, receipt, undo=lambda part=part: undone.append(coupon or part))
        await job.call_all("seat", "seats", iter([7]), undo=free)
        await job.sleep("pause", 60)
        broken()

    worked = await run(handler, max_attempts=1, cancel_at=cancel_at, steps={"fee": 2}, children={"seat/0": "12C"})
    assert (worked.outcome, undone) == (outcome, [(7, "12C"), "b", "a", (Receipt(5), Receipt(5)), 2])
    assert (worked.steps["~rollback"].kind, worked.steps["a"].undo_key) == ("rollback", "job_0/1/a")


async def in_loop(_: None, job: corvo.Job) -> None:
    for part in "ab":
        await job.step(part, receipt, undo=lambda: job.state.append(part))


async def in_gather(_: None, job: corvo.Job) -> None:
    await asyncio.gather(*[job.step(part, receipt, undo=lambda: job.state.append(part)) for part in "ab"])


def through_a_function(_: None, job: corvo.SyncJob) -> None:
    def cancel(_key: str) -> None:
        job.state.append(part)

    for part in "ab":
        job.step(part, receipt, undo=lambda undo: cancel(undo.key))


async def as_result(_: None, job: corvo.Job) -> None:
    for name in "ab":
        part: str = await job.step(name, name.upper, undo=lambda: job.state.append(part))


async def after_reset(_: None, job: corvo.Job) -> None:
    for name in "ab":
        part = None
        part = await job.step(name, name.upper, undo=lambda: job.state.append(part))


async def reused_later(_: None, job: corvo.Job) -> None:
    part: int = await job.step("a", lambda: 1, undo=lambda: job.state.append(part))
    part = await job.step("b", lambda: 2)
    broken()


@pytest.mark.parametrize("handler", [in_loop, in_gather, through_a_function, as_result, after_reset, reused_later])
async def test_an_undo_never_reads_a_variable_that_was_assigned_again(handler: Any) -> None:
    undone: list[Any] = []
    error = str((await run(handler, max_attempts=1, state=undone)).error)
    assert error.startswith('UNDO_VARIABLE_CHANGED: step "a" has an undo that reads the variable "part"')
    assert undone == []


async def test_an_undo_cannot_call_a_step() -> None:
    async def handler(_: None, job: corvo.Job) -> None:
        await job.step("a", broken, max_attempts=1, undo=lambda: job.sleep("pause", 1))

    assert "NESTED_STEP" in str((await run(handler)).error)


async def test_a_mock_of_a_job_has_async_steps() -> None:
    await MagicMock(spec=corvo.Job).step("a", receipt)


@pytest.mark.parametrize("kind", ["step", "call_all"])
async def test_a_loser_starts_no_step_with_an_undo_once_the_winner_has_its_result(kind: str) -> None:
    """A replay cancels the loser during its read, so the rollback could never collect that undo."""
    executions = iter(["first", "replay"])
    undone: list[str] = []

    async def handler(_: None, job: corvo.Job) -> None:
        read, is_first = asyncio.Event(), next(executions) == "first"

        async def win() -> None:
            await job.step("winner", receipt, undo=lambda: undone.append("winner"))
            if is_first:
                read.set()

        async def lose() -> None:
            await read.wait()
            if kind == "step":
                await job.step("loser", receipt, undo=lambda: undone.append("loser"))
            else:
                await job.call_all("loser", "seats", [7], undo=lambda: undone.append("loser"))

        tasks = [asyncio.create_task(win()), asyncio.create_task(lose())]
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        tasks[1].cancel()
        await job.step("next", receipt)
        broken()

    worked = await run(handler, max_attempts=1)
    assert (worked.outcome, undone) == ("fail", ["winner"])
