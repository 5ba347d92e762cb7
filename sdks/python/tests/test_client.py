import asyncio

import pytest
from watching import until

import corvo
from corvo.admin import JobFilter
from corvo.v1 import worker_pb2 as pb


async def test_errors_are_precise(client: corvo.Client, queue: str) -> None:
    with pytest.raises(corvo.NotFoundError):
        await client.job("job_000000000000000000000001")
    added = await client.enqueue(queue, 1, request_id=queue)
    with pytest.raises(corvo.RequestIdReusedError):
        await client.enqueue(queue, 2, request_id=queue)
    (job,) = await client.fetch([queue])
    with pytest.raises(corvo.StaleFenceError):
        await client.ack(added.id, fence=job.fence + 1)
    with pytest.raises(corvo.PayloadTooLargeError, match=r"payload too large: 4000002 bytes \(max 4000000\)"):
        await client.enqueue(queue, "x" * 4_000_000)
    with pytest.raises(corvo.InvalidRequestError) as invalid:
        await client.fetch([queue] * 101)
    assert invalid.value.field
    with pytest.raises(ValueError, match="lease must be 1 to 86400 seconds, not 0"):
        await client.fetch([queue], lease=0)
    async with corvo.connect("http://127.0.0.1:1", tries=2) as away:
        with pytest.raises(corvo.UnavailableError) as unavailable:
            await away.enqueue(queue, 1)
    assert unavailable.value.outcome_unknown


async def test_a_closed_client_raises_at_once(server, queue: str) -> None:
    client = corvo.connect(server.url)
    waiting = asyncio.create_task(client.fetch([queue], wait=60))
    await asyncio.sleep(0.2)
    client.close()
    for call in (waiting, client.enqueue(queue, 1)):
        with pytest.raises(corvo.CorvoError) as closed:
            await asyncio.wait_for(call, 5)
        assert closed.value.reason == "CANCELLED"


async def test_a_step_of_a_handler_ends_a_chain_or_an_iteration(client: corvo.Client, queue: str) -> None:
    committed: list[str] = []

    @corvo.job(f"{queue}-chain")
    async def exits(task: dict[str, int], job: corvo.Job[dict[str, int]]) -> None:
        committed.append((await job.commit(exit_chain=True)).state)

    @corvo.job(f"{queue}-agent", agent=corvo.Agent())
    def asks(task: int, job: corvo.SyncJob[int]) -> None:
        committed.append(job.commit(agent_status="hold", hold_reason="may I?").state)

    # Only older clients create chains.
    chain = pb.Chain(steps=[pb.ChainStep(queue=exits.queue), pb.ChainStep(queue=f"{queue}-never")])
    (first,) = await client.enqueue_many([corvo.NewJob(pb.EnqueueRequest(queue=exits.queue, chain=chain))])
    agent = await client.enqueue(asks, 1)
    async with corvo.Worker(client, [exits, asks]):
        await until(lambda: len(committed) == 2)
    assert sorted(committed) == ["completed", "held"]
    assert (await client.batches.chain((await client.job(first.id)).chain_id or "")).state == "exited"
    assert (await client.job(agent.id)).hold_reason == "may I?"


async def test_a_priority_can_be_a_number(client: corvo.Client, queue: str) -> None:
    added = await client.enqueue(queue, 1, priority=5)
    assert (await client.search.page(corvo.admin.JobFilter(queue=queue, priority=5))).total == 1
    await client.set_priority(added.id, 7)
    assert (await client.job(added.id)).priority == "7"


async def test_a_caller_can_ask_which_methods_it_may_call(client: corvo.Client) -> None:
    assert (await client.access.who_am_i()).may("JobService/CancelJob")


def test_the_blocking_client_does_the_same(server, queue: str) -> None:
    with corvo.connect_sync(server.url) as client:
        added = client.enqueue(queue, {"a": 1})
        (job,) = client.fetch([queue])
        assert job.id == added.id
        client.ack(job.id, fence=job.fence, result=2)
        assert client.finished(added.id, timeout=60).result == 2
        events = client.subscribe(job_ids=[added.id])
        assert [next(events).type for _ in range(3)] == ["enqueued", "started", "completed"]
        page = client.events(job_ids=[added.id], limit=2)
        rest = client.events(job_ids=[added.id], after=page.next)
        assert [[one.type for one in some.events] for some in (page, rest)] == [["enqueued", "started"], ["completed"]]
        assert page.newest >= rest.events[0].seq
        assert [one.id for one in client.search.jobs(JobFilter(queue=queue))] == [added.id]
        assert client.schedules.next_runs("@hourly", count=1)
        with pytest.raises(corvo.CallTimeoutError):
            client.finished(client.enqueue(queue, 1).id, timeout=0.1)


async def test_events_of_a_job_arrive_in_order(client: corvo.Client, queue: str) -> None:
    added = await client.enqueue(queue, 1)
    seen = []
    async for event in client.subscribe(queues=[queue], types=["enqueued", "dead", "cancelled"]):
        seen.append((event.type, event.job_id))
        if len(seen) == 2:
            break
        await client.cancel(added.id)
    assert seen == [("enqueued", added.id), ("cancelled", added.id)]


@pytest.mark.parametrize("url", ["ftp://ada:hunter2@corvo", "ftp://ada:hunter2/x@corvo", "ada:hunter2@x@corvo"])
def test_the_error_for_an_invalid_url_omits_its_password(url: str) -> None:
    with pytest.raises(ValueError, match="invalid server URL 'corvo'"):
        corvo.connect(url)
