"""Calls of operators and admins."""

import io
import os
from collections.abc import Iterator
from datetime import timedelta
from typing import Any

import pytest
from real_server import RealServer

import corvo


@pytest.fixture(scope="module")
def own() -> Iterator[RealServer]:
    """A restore would take the jobs of other tests."""
    server = RealServer()
    yield server
    server.stop()


def test_the_blocking_client_has_every_call() -> None:
    def names(part: object) -> set[str]:
        return {name for name in dir(part) if not name.startswith("_")} - {"beat"}

    client, blocking = corvo.connect(), corvo.connect_sync()
    assert names(client) == names(blocking)
    for part in ("search", "schedules", "batches", "agents", "budgets", "webhooks", "access"):
        assert names(getattr(client, part)) == names(getattr(blocking, part))


async def test_the_sdk_has_the_version_of_the_server(client: corvo.Client) -> None:
    assert (await client.server_info()).server_version == corvo.__version__


async def test_an_explanation_prints_as_a_sentence(client: corvo.Client, queue: str) -> None:
    added = await client.enqueue(queue, 1)
    why = await client.explain(added.id)
    assert str(why) == f"job {added.id} of {queue!r} is pending: {why.summary}"


async def test_a_number_that_is_not_set_is_none(client: corvo.Client, queue: str) -> None:
    added = await client.enqueue(queue, 1, delay=60)
    assert added.status == "scheduled"
    info = await client.queue(queue=queue)
    assert (info.max_concurrency, info.max_depth, info.rate_limit, info.pending) == (None, None, None, 0)
    assert ((await client.job(added.id)).fence, (await client.explain(added.id)).place) == (None, None)


async def test_a_namespace_is_created_in_a_shard(client: corvo.Client, queue: str) -> None:
    with pytest.raises(corvo.InvalidRequestError):
        await client.access.create_namespace(queue, shard=1)  # the server has one shard
    await client.access.create_namespace(queue, shard=0)
    assert (queue, None, None) in [(one.name, one.shard, one.leader_id) for one in await client.access.namespaces()]


async def test_a_heartbeat_lists_its_worker(client: corvo.Client, queue: str) -> None:
    await client.heartbeat({}, worker=corvo.WorkerFacts(worker_id=queue, slots=3, queues=[queue]))
    assert [(one.slots, one.sdk) for one in await client.workers() if one.id == queue] == [(3, "corvo-python")]


async def test_a_run_of_a_schedule_can_be_a_duplicate(client: corvo.Client, queue: str) -> None:
    await client.schedules.put(queue, "@yearly", queue, 1, unique_key="once")
    first, second = [await client.schedules.run(queue) for _ in range(2)]
    assert (first.duplicate, second.duplicate, second.job_id) == (False, True, first.job_id)


async def test_the_permissions_of_a_role_can_be_a_dictionary(client: corvo.Client) -> None:
    await client.access.set_role("reader", {"jobs": ["read"]})
    assert [role.permissions for role in await client.access.roles()] == [[corvo.admin.Permission("jobs", ["read"])]]


async def test_a_backup_is_restored(own: RealServer, queue: str) -> None:
    """It is larger than a message, and than what is read ahead."""
    async with corvo.connect(own.url) as client:
        added = [await client.enqueue(queue, os.urandom(120_000).hex()) for _ in range(150)]
        archive = b"".join([part async for part in client.backup()])
        assert len(archive) > 17 * 2**20
        await client.destroy_queue(queue)
        assert (await client.validate_only().restore(archive)).live_jobs == 150
        assert await client.jobs([added[0].id]) == []
        assert (await client.restore(io.BytesIO(archive))).live_jobs == 150
        assert (await client.job(added[0].id)).state == "pending"
        await client.destroy_queue(queue)


def test_a_bad_archive_changes_nothing(own: RealServer, queue: str) -> None:
    def breaking() -> Iterator[bytes]:
        yield archive
        raise OSError("the disk is gone")

    with corvo.connect_sync(own.url) as client:
        archive = b"".join(client.backup())
        added = client.enqueue(queue, 1)
        for parts, cluster_id in (([archive[:-10]], ""), ([archive], "1" * 32)):
            with pytest.raises(corvo.InvalidRequestError) as refused:
                client.restore(parts, cluster_id=cluster_id)
            assert refused.value.reason == "BACKUP_DAMAGED"
        with pytest.raises(OSError, match="the disk is gone"):
            client.restore(breaking())
        assert client.job(added.id).state == "pending"


async def test_bulk_with_an_empty_condition_or_a_wrong_count_changes_nothing(client: corvo.Client, queue: str) -> None:
    await client.enqueue(queue, 1)
    search = client.search
    for name, empty in {
        "queue": corvo.admin.JobFilter(queue="", state=["pending"]),
        "state": corvo.admin.JobFilter(queue=queue, state=[]),
        "tags": corvo.admin.JobFilter(queue=queue, tags={}),
    }.items():
        with pytest.raises(ValueError, match=f"{name} is empty"):
            await search.bulk("cancel", empty)
    with pytest.raises(ValueError, match=r"namespace .* is empty"):
        corvo.connect(namespace="")
    unset = corvo.admin.JobFilter(queue=queue, group=None)
    for action in (search.bulk, search.preview):
        with pytest.raises(ValueError, match="group is None, which would match everything"):
            await action("cancel", unset)
    assert (await search.page(unset)).total == 1
    jobs = corvo.admin.JobFilter(queue=queue)
    preview = await search.preview("cancel", jobs)
    with pytest.raises(corvo.WrongStateError):
        await search.bulk("cancel", preview, expected_count=2)
    assert (await search.bulk("cancel", preview)).affected == 1


async def test_invalid_arguments_are_rejected_by_name(client: corvo.Client, queue: str) -> None:
    untyped: Any = client
    unknown_state: Any = "failed"
    for call, message in (
        (untyped.set_concurrency(queue, -1), "max must be a whole number from 0"),
        (untyped.set_concurrency(queue, None), "max must be a whole number from 0"),
        (untyped.set_depth_limit(queue, None), "max must be a whole number from 0"),
        (untyped.set_priority("job", "hgh"), "priority must be one of"),
        (untyped.search.bulk("change_priority", ["job"], priority="hgh"), "priority must be one of"),
        (untyped.search.bulk("hold", {"queue": queue}), "corvo.admin.JobFilter"),
        (untyped.search.page(corvo.admin.JobFilter(state=[unknown_state])), "state must be one of"),
        (untyped.webhooks.set("https://h.example", events=["daed"]), "events must be one of"),
    ):
        with pytest.raises((ValueError, TypeError), match=message):
            await call


async def test_the_jitter_of_a_schedule_is_a_duration(client: corvo.Client, queue: str) -> None:
    stored = set()
    for jitter in (30, timedelta(seconds=30), "30000ms"):
        replaced = await client.schedules.put(queue, "@daily", queue, 1, jitter=jitter)
        assert replaced == bool(stored)
        stored.add((await client.schedules.get(queue)).jitter)
    await client.schedules.delete(queue)
    assert len(stored) == 1
    assert all(stored)
