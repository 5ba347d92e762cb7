"""What a handler knows about its job in a test."""

from datetime import UTC, datetime
from typing import Any

import corvo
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


async def test_the_recorder_accepts_an_empty_batch() -> None:
    assert (await recorder().enqueue_batch([])).id == "batch_1"
