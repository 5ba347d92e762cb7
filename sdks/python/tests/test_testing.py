import pytest

import corvo
from corvo.testing import recorder, work


async def test_work_reports_what_a_handler_did() -> None:
    @corvo.job("pages")
    async def page(number: int, job: corvo.Job[int]) -> dict[str, int]:
        await job.progress({"percent": 50})
        await job.checkpoint({"at": number})
        await job.usage(corvo.Usage(cost_usd=0.5, model="m"))
        await job.commit(add=[corvo.add("next", number + 1)], keep=True)
        return {"number": number, "state": job.state, "before": job.last_checkpoint}

    done = await work(page, 7, state=1, checkpoint=2)
    assert (done.outcome, done.result, done.error) == ("complete", {"number": 7, "state": 1, "before": 2}, None)
    assert (done.progress, done.checkpoints) == ([{"percent": 50}], [{"at": 7}])
    assert done.usage == [corvo.Usage(cost_usd=0.5, model="m")]
    assert [(one.queue, one.payload) for one in done.added] == [("next", 8)]


async def test_work_gives_a_handler_the_options_of_its_definition() -> None:
    @corvo.job("pages", priority="high", tags={"team": "a"}, unique_key="own", time_limit=5)
    async def page(_: int, job: corvo.Job[int]) -> list[object]:
        return [job.priority, job.tags, job.unique_key, job.time_limit]

    assert (await work(page, 1, unique_key="given")).result == ["high", {"team": "a"}, "given", 5]


async def test_work_with_a_blocking_handler_and_rules() -> None:
    @corvo.job("pages", on_error=lambda error: corvo.Snooze(5) if isinstance(error, OSError) else None)
    def page(number: int, job: corvo.SyncJob[int]) -> None:
        job.checkpoint(number)
        raise OSError("away") if number else LookupError("zero")

    snoozed = await work(page, 1)
    assert (snoozed.outcome, snoozed.checkpoints) == ("snooze", [1])
    assert isinstance(snoozed.error, corvo.Snooze)
    assert snoozed.error.delay == snoozed.delay == 5
    failed = await work(page, 0)
    assert failed.outcome == "fail"
    assert isinstance(failed.error, LookupError)
    assert (await work(page, 0, on_error=lambda _: corvo.Release())).outcome == "release"


@pytest.mark.parametrize(
    ("status", "outcome", "state"),
    [("hold", "hold", "held"), ("continue", "continue", "pending"), ("done", "complete", "completed")],
)
async def test_work_reports_how_an_agent_ends_its_iteration(status, outcome: str, state: str) -> None:
    states = []

    @corvo.job("research", agent=corvo.Agent(max_iterations=3))
    async def research(by_step: bool, job: corvo.Job[bool]) -> None:
        if not by_step:
            raise {"hold": corvo.Hold("risky"), "continue": corvo.Continue(), "done": corvo.Done()}[status]
        states.append((await job.commit(agent_status=status, hold_reason="risky")).state)
        raise OSError("too late to count")

    for by_step in (False, True):
        worked = await work(research, by_step)
        assert worked.outcome == outcome
        assert status != "hold" or worked.error.reason == "risky"
    assert states == [state]


async def test_a_recorder_remembers_jobs() -> None:
    client = recorder()
    added = await client.enqueue("mails", {"to": "ada"}, delay=60)
    await client.enqueue_many([corvo.add("mails", 1), corvo.add("mails", 2)])
    assert added.id == "job_1"
    assert [job.payload for job in client.added] == [{"to": "ada"}, 1, 2]
    assert client.added[0].options == {"delay_ms": 60_000}
    with pytest.raises(corvo.CorvoError, match="GetJob needs a server"):
        await client.job(added.id)


def test_a_recorder_stands_in_for_a_synchronous_client() -> None:
    with recorder() as client:
        assert client.enqueue("mails", 1).id == "job_1"
        assert [one.id for one in client.enqueue_many([corvo.add("mails", 2)])] == ["job_2"]
        assert client.sync.enqueue("mails", 3) == corvo.Enqueued("job_3", "pending")
    assert [job.payload for job in client.added] == [1, 2, 3]
