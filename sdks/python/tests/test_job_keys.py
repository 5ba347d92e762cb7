"""What a handler knows about its job in a test, and a wait by key."""

from datetime import UTC, datetime
from typing import Any

import pytest

import corvo
from corvo._client import finished
from corvo.testing import recorder, work


async def test_work_gives_the_handler_its_keys_batch_and_due_time() -> None:
    seen: list[Any] = []

    @corvo.job("q")
    async def handle(_: int, job: corvo.Job) -> None:
        seen.extend((job.idempotency_key, job.unique_key, job.batch, job.due_at))

    batch = corvo.JobBatch(id="b", counts=corvo.BatchCounts(total=2, succeeded=1, failed=1, cancelled=0, deleted=0))
    due = datetime(2030, 1, 1, tzinfo=UTC)
    await work(handle, 1, idempotency_key="i", unique_key="u", batch=batch, due_at=due)
    assert seen == ["i", "u", batch, due]


async def test_a_wait_by_key_stays_with_its_job(client: corvo.Client, monkeypatch: pytest.MonkeyPatch) -> None:
    key = corvo.UniqueJob("passed", "k")
    first = await client.enqueue("passed", 1, unique_key="k")
    read = finished._read

    async def read_and_pass_the_key(*args: Any) -> Any:
        monkeypatch.setattr(finished, "_read", read)
        job = await read(*args)
        await client.cancel(key)
        await client.enqueue("passed", 2, unique_key="k")
        await client.cancel(key)
        return job

    monkeypatch.setattr(finished, "_read", read_and_pass_the_key)
    assert (await client.finished(key)).id == first.id


async def test_the_recorder_accepts_an_empty_batch() -> None:
    assert (await recorder().enqueue_batch([])).id == "batch_1"


async def test_a_string_is_never_taken_for_a_key(client: corvo.Client) -> None:
    await client.enqueue("guessed", 1, unique_key="k", idempotency_key="guessed")
    for job_id in ("unique:guessed=k", "idempotency:guessed"):
        for call in (client.job, client.steps, client.cancel, client.finished):
            with pytest.raises(corvo.NotFoundError):
                await call(job_id)
