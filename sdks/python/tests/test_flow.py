"""What the conformance cases for flow control do not cover, such as definitions, processes and the outbox."""

import asyncio
import json
import urllib.request
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

import pytest
from fake_server import FakeServer
from handlers import charges
from real_server import RealServer
from watching import until

import corvo
from corvo import Collect, Flow, Sequence, Use
from corvo._jobs.job import later_options
from corvo.testing import recorder, work
from corvo.v1 import worker_pb2 as pb


@dataclass
class Doc:
    org: str
    tokens: float = 1


def flow_of(doc: Doc) -> Flow:
    return Flow(group=doc.org, limits={"tenant": Use(doc.org), "tokens": Use(cost=doc.tokens)})


summarize = corvo.define_job("summarize", Doc, flow=flow_of)
REPLACE = Flow(sequence=Sequence("k", "replace"))


async def test_a_call_merges_its_flow_into_the_flow_that_the_definition_computes() -> None:
    client = recorder()
    await client.enqueue(summarize, Doc("acme", 1.5), flow=Flow(limits={"tenant": Use("x")}, sequence=Sequence("s")))
    await client.enqueue("q", 1, flow=Flow(), time_limit=None)
    limits = {"tenant": Use("x"), "tokens": Use(cost=2)}
    assert [one.options for one in client.added] == [
        {"flow": Flow(group="acme", limits=limits, sequence=Sequence("s"))},
        {},
    ]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"flow": {"group": "a"}}, "flow must be a corvo.Flow, not dict"),
        ({"flow": Flow(group=7)}, r"flow.group must be a string, not int; convert an ID with str\(\)"),
        ({"flow": Flow(group="é" * 128)}, "flow.group must have 0 to 255 bytes, not 256"),
        ({"flow": Flow(limits=["a"])}, "flow.limits must be a dictionary"),
        ({"flow": Flow(limits={"a": "acme"})}, r"flow.limits\['a'\] must be a corvo.Use, not str"),
        ({"flow": Flow(limits={"a": Use(None)})}, r"flow.limits\['a'\].key must be a string, not NoneType"),
        ({"flow": Flow(limits={"a b": Use()})}, "flow.limits has the invalid name 'a b'"),
        ({"flow": Flow(limits={"a": Use(cost=0)})}, "cost must be a number from 1 to 1000000000, not 0"),
        ({"flow": Flow(limits={"a": Use(cost=float("nan"))})}, "cost must be a number from 1"),
        ({"flow": Flow(limits=dict.fromkeys("abcde", Use()))}, "at most 4 limits, not 5"),
        ({"flow": Flow(sequence=Sequence(""))}, "flow.sequence.key must have 1 to 255 bytes"),
        ({"flow": Flow(sequence=Sequence("k", "debounce"))}, "mode must be one of append, replace, collect, cancel"),
        ({"flow": Flow(sequence=Sequence("k", size=2))}, "size applies only to the mode collect"),
        ({"flow": Flow(sequence=Sequence("k", max_delay=1))}, "max_delay applies only to the mode replace"),
        ({"flow": Flow(sequence=Sequence("k", "collect"))}, "size must be a whole number from 2 to 1000, not None"),
        ({"expire_after": -1}, "expire_after must be more than 0"),
        ({"expire_after": 1e8}, "to 31622400 seconds, not 100000000"),
        ({"time_limit": 86_401}, "time_limit must be 0 to 86400 seconds"),
    ],
)
def test_an_invalid_option_fails_in_a_call_and_in_a_definition(options: Any, message: str) -> None:
    with pytest.raises((ValueError, TypeError), match=message):
        corvo.add("q", 1, **options)
    with pytest.raises((ValueError, TypeError), match=message):
        corvo.define_job("q", **options)


def test_options_that_do_not_fit_together() -> None:
    def one(doc: Doc) -> None: ...

    def with_callback(job: Any) -> None:
        recorder().sync.enqueue_batch([], corvo.Callback(job))

    for message, make in {
        "so give it a payload": lambda: with_callback(summarize),
        "remove flow.sequence": lambda: corvo.define_job("q", collect=Collect("k", 2), flow=REPLACE),
        "from 2 to 1000, not 1": lambda: corvo.define_job("q", collect=Collect(str, 1)),
        "must take a list": lambda: corvo.job("q", collect=Collect("k", 2))(one),
        "pass it to define_job": lambda: corvo.job(summarize, collect=Collect("k", 2))(one),
        "weight must be": lambda: corvo.job("q", weight=0)(one),
        'order="strict" would ignore': lambda: corvo.Worker(
            recorder(), [corvo.job("q", weight=2)(one)], order="strict"
        ),
        "pause must be 0 to 86400": lambda: corvo.RateLimited("tokens", 86401),
    }.items():
        with pytest.raises((ValueError, TypeError), match=message):
            make()


@pytest.mark.parametrize("delay", [0, -5, timedelta(seconds=-5)])
def test_outcomes_accept_a_delay_that_has_passed(delay: float | timedelta) -> None:
    assert corvo.RateLimited("tokens", delay).pause == 1
    assert corvo.Snooze(delay).delay == 0
    assert corvo.Retry(delay).after == 0


async def test_a_collecting_definition_takes_items_and_its_handler_gets_a_list(
    client: corvo.Client, queue: str
) -> None:
    shared = corvo.define_job(queue, Doc, collect=Collect(lambda doc: doc.org, 2), delay=3600)

    @corvo.job(shared)
    async def index(docs: list[Doc]) -> list[float]:
        return [doc.tokens for doc in docs]

    with pytest.raises(ValueError, match=r"payload\[0\].tokens"):
        await client.enqueue(shared, Doc("a", "many"))
    first, other, second = [await client.enqueue(index, Doc(org, n)) for n, org in enumerate("aba")]
    assert (second.id, second.merged, second.duplicate, other.merged) == (first.id, True, False, False)
    async with corvo.Worker(client, [index]):
        done = await client.finished(first.id, timeout=60)
    assert (done.result, done.flow) == ([0, 2], Flow(sequence=Sequence("a", "collect", size=2)))
    assert (await work(index, [Doc("a", 3), Doc("a", 4)])).result == [3, 4]


async def test_the_server_accepts_a_row_of_the_outbox(client: corvo.Client, server: RealServer, queue: str) -> None:
    await client.limits.put(queue, queues=[queue], concurrency=1)
    flow = Flow(group="g", limits={queue: Use("k", 2)}, sequence=Sequence("s", "replace", max_delay=12))
    row = corvo.outbox.row(queue, {"mode": "KEPT"}, flow=flow, time_limit=5)
    request = urllib.request.Request(f"{server.url}/api/v1/enqueue", row.job.encode())
    with await asyncio.to_thread(
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open, request
    ) as response:
        job = await client.job(json.load(response)["job_id"])
    assert (job.flow, job.time_limit, job.payload) == (flow, 5, {"mode": "KEPT"})
    assert corvo.jsonable(job)["flow"]["limits"] == {queue: {"key": "k", "cost": 2}}


@pytest.mark.parametrize(
    ("end", "method", "tokens"),
    [("return", "StreamLifecycle", (3, 0)), ("raise", "Fail", (3, 0)), ("429", "Release", (3, 30_000))],
)
async def test_the_charges_of_a_process_are_sent_with_its_outcome(
    end: str, method: str, tokens: tuple[int, int]
) -> None:
    flow = {"limits": [{"name": "tokens"}, {"name": "tenant"}]}
    # The same process runs both jobs, and must not carry the first job's charges over to the second.
    jobs = [pb.FetchBatchJob(job_id=name, queue=charges.queue, payload_json=f'"{end}"', flow=flow) for name in "ab"]
    reports = []

    def answer(called: str, request: Any) -> Any:
        for one in request.acks if called == "StreamLifecycle" else [request] if called in ("Fail", "Release") else []:
            reports.append((called, [(report.name, report.cost, report.pause_ms) for report in one.limits]))
        if called != "StreamLifecycle":
            return pb.ReleaseResponse()  # an empty message is valid for every method
        fetched = [jobs.pop()] if jobs and request.fetch_count else []
        return pb.LifecycleStreamResponse(jobs=fetched, outcomes=[pb.ACK_OUTCOME_ACKED for _ in request.acks])

    with FakeServer(answer) as url:
        async with corvo.connect(url) as client, corvo.Worker(client, [charges], concurrency=1, prefetch=0):
            await until(lambda: len(reports) == 2)
    assert reports == [(method, [("tokens", *tokens)])] * 2


async def test_work_shows_charges_and_pauses() -> None:
    @corvo.job(summarize, time_limit=5)
    def handle(doc: Doc, job: corvo.SyncJob[Doc]) -> None:
        assert (job.flow.group, job.time_limit) == (doc.org, 5)
        job.charge("tenant", 2)
        if doc.org == "typo":
            job.charge("token", 1)
        raise corvo.RateLimited(doc.org, 30)

    paused = await work(handle, Doc("tokens"))
    assert (paused.outcome, paused.delay, paused.charges) == ("rate_limited", 30, {"tenant": 2, "tokens": 0})
    for org, caller in (("typo", "charge"), ("other", "RateLimited")):
        failed = await work(handle, Doc(org))
        assert (failed.outcome, failed.charges) == ("fail", {"tenant": 2})
        assert str(failed.error).startswith(caller)
        assert str(failed.error).endswith("which the job does not use; its limits are: tenant, tokens")
    assert (await work(handle, Doc("other"), flow=Flow(limits={"other": Use()}))).outcome == "rate_limited"


async def test_a_definition_computes_its_tags_and_a_call_adds_to_them(client: corvo.Client, queue: str) -> None:
    shared = corvo.define_job(queue, Doc, tags=lambda doc: {"customer": doc.org, "source": "api"})

    @corvo.job(shared)
    async def scan(doc: Doc, job: corvo.Job[Doc]) -> object:
        return job.tags

    enqueued = await client.enqueue(shared, Doc("acme"), tags={"source": "mail"})
    assert (await client.job(enqueued.id)).tags == {"customer": "acme", "source": "mail"}
    assert (await work(scan, Doc("acme"), tags={"n": 1})).result == {"customer": "acme", "source": "api", "n": 1}
    assert json.loads(later_options(shared, Doc("acme")).tags_json) == {"customer": "acme", "source": "api"}
    with pytest.raises(TypeError, match="tags must be a dictionary"):
        await client.enqueue(corvo.define_job(queue, Doc, tags=lambda doc: doc.org), Doc("acme"))
