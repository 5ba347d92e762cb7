"""Calls of operators and admins."""

from __future__ import annotations

import io
import os
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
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
    info = await client.queue(queue=queue)
    assert (info.max_concurrency, info.max_depth, info.rate_limit, info.pending) == (None, None, None, 0)
    assert ((await client.job(added.id)).fence, (await client.explain(added.id)).place) == (None, None)


async def test_fulltext(client: corvo.Client, queue: str) -> None:
    word = queue.replace("-", "")
    added = [await client.enqueue(queue, {"text": f"{word} {bird}"}) for bird in ("owl", "crow")]
    (found,) = (await client.search.fulltext(f"owl {word}")).results
    assert (found.id, found.state, found.payload) == (added[0].id, "pending", {"text": f"{word} owl"})
    assert [one.id for one in (await client.search.fulltext(word, limit=1)).results] == [added[1].id]


async def test_billing(server: RealServer, client: corvo.Client, queue: str) -> None:
    with pytest.raises(corvo.InvalidRequestError):
        await client.access.create_namespace(queue, shard=1)  # the server has one shard
    await client.access.create_namespace(queue, shard=0)
    assert (queue, None, None) in [(one.name, one.shard, one.leader_id) for one in await client.access.namespaces()]
    async with corvo.connect(server.url, namespace=queue) as other:
        await other.enqueue("q", 1)
        (job,) = await other.fetch(["q"])
        await other.ack(job.id, usage=corvo.Usage(input_tokens=7, cost_usd=0.5))
    (used,) = [row for row in await client.budgets.billing("1h") if row.namespace == queue]
    assert (used.input_tokens, used.cost_usd, used.count) == (7, 0.5, 1)
    with pytest.raises(corvo.InvalidRequestError):
        await client.budgets.billing(period="soon")


async def test_a_heartbeat_lists_its_worker(client: corvo.Client, queue: str) -> None:
    await client.heartbeat({}, worker=corvo.WorkerFacts(worker_id=queue, slots=3, queues=[queue]))
    assert [(one.slots, one.sdk) for one in await client.workers() if one.id == queue] == [(3, "corvo-python")]


async def test_a_run_of_a_schedule_can_be_a_duplicate(client: corvo.Client, queue: str) -> None:
    await client.schedules.put(queue, "@yearly", queue, 1, unique_key="once")
    first, second = [await client.schedules.run(queue) for _ in range(2)]
    assert (first.duplicate, second.duplicate, second.job_id) == (False, True, first.job_id)


def test_roles_of_a_key_and_the_audit_log() -> None:
    server = RealServer()  # with a key, a server wants one from everybody
    try:
        with corvo.connect_sync(server.url) as client:
            key = client.access.create_key("ada", role="admin")
        with corvo.connect_sync(server.url, api_key=key.key) as client:
            client.access.set_role("reader", {"jobs": ["read"]})
            (role,) = client.access.roles()
            assert role.permissions == [corvo.admin.Permission("jobs", ["read"])]
            client.access.set_role("reader", role.permissions)
            client.access.assign_role(key.key_hash, "reader")
            assert client.access.key_roles(key.key_hash) == ["reader"]
            soon = datetime.now(UTC) + timedelta(hours=1)
            page = client.access.audit_log(method="POST", namespace="default", until=soon, limit=1)
            assert len(page.entries) == 1 < page.total
            for others in ({"since": soon}, {"until": soon - timedelta(days=1)}, {"method": "PUT"}, {"namespace": "x"}):
                assert client.access.audit_log(**others).total == 0
    finally:
        server.stop()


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
    added = await client.enqueue(queue, 1)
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
    selections: list[corvo.admin.JobFilter | list[str] | corvo.admin.BulkPreview] = [jobs, [added.id], preview]
    for count in (0, 2):
        for which in selections:
            with pytest.raises(corvo.WrongStateError) as raised:
                await search.bulk("cancel", which, expected_count=count)
            assert (raised.value.reason, raised.value.code) == ("SCOPE_CHANGED", "failed_precondition")
    assert (await search.bulk("cancel", corvo.admin.JobFilter(queue=f"{queue}.unused"), expected_count=0)).affected == 0
    assert (await search.bulk("cancel", jobs, expected_count=1)).affected == 1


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
        await client.schedules.put(queue, "@daily", queue, 1, jitter=jitter)
        stored.add((await client.schedules.get(queue)).jitter)
    await client.schedules.delete(queue)
    assert len(stored) == 1
    assert all(stored)
