"""Pydantic AI agents in real workers, with scripted models and with the OpenAI provider against a local server."""

import asyncio
import os
import re
import signal
import subprocess
import sys
import urllib.request
from collections import Counter
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from agent_worker import openai_model, support_agent
from model_provider import SECRET_HEADER, Provider, serving
from programs import EXAMPLES, python, request
from pydantic import BaseModel
from pydantic_ai import (
    Agent,
    ApprovalRequired,
    BinaryContent,
    FilePart,
    ModelAPIError,
    ModelResponse,
    ModelRetry,
    RequestUsage,
    RunContext,
    TextPart,
    Tool,
    ToolCallPart,
    UsageLimitExceeded,
    UsageLimits,
)
from pydantic_ai.capabilities import AbstractCapability, HandleDeferredToolCalls, Hooks, ModelFallback
from pydantic_ai.models.fallback import FallbackModel
from pydantic_ai.models.function import DeltaToolCall, FunctionModel
from pydantic_ai.models.test import TestModel
from pydantic_ai.toolsets import AbstractToolset, CombinedToolset, DynamicToolset, FunctionToolset, WrapperToolset
from real_server import RealServer
from watching import handed_back, stopped

import corvo
from corvo.pydantic_ai import CorvoDurability

RETRIES: Any = {"max_attempts": 2, "backoff_base": 0.001}


class Script(FunctionModel):
    """A model that gives these responses in turn. A tuple is a tool's name and arguments, with the call ID `c`."""

    def __init__(self, *responses: Any) -> None:
        self.requests: list[Any] = []

        async def respond(messages: list[Any], _: Any) -> ModelResponse:
            self.requests.append(messages)
            parts = responses[sum(message.kind == "response" for message in messages)]
            parts = [TextPart(parts)] if isinstance(parts, str) else parts
            parts = [ToolCallPart(*parts, "c")] if isinstance(parts, tuple) else parts
            return ModelResponse(parts, usage=RequestUsage(input_tokens=10, output_tokens=2))

        super().__init__(respond)

    @property
    def last_heard(self) -> str:
        return str(self.requests[-1][-1].parts[0].content)


def durable(model: Any, *tools: Any, capabilities: Any = (), options: Any = None, **more: Any) -> Agent[Any, Any]:
    durability = CorvoDurability(**{"price": lambda _: 1, **(options or {})})
    return Agent(model, tools=tools, capabilities=[*capabilities, durability], **more)


class Bench:
    """Runs one job. Replace `handler` to deploy new code."""

    def __init__(self, client: corvo.Client, queue: str) -> None:
        self.client, self.queue, self.id = client, queue, ""
        self.handler: Callable[[corvo.Job], Any] = lambda _: None
        self.events: asyncio.Queue[str] = asyncio.Queue()

    def deploy(self, agent: Agent[Any, Any], **options: Any) -> None:
        async def handler(_: corvo.Job) -> Any:
            return (await agent.run("a private prompt", **options)).output

        self.handler = handler

    async def start(self, code: Any, **options: Any) -> None:
        if isinstance(code, Agent):
            self.deploy(code, **options)
        else:
            self.handler = code
        self.id = (await self.client.enqueue(self.queue, None, **RETRIES)).id

    async def event(self, wanted: str) -> None:
        while await self.events.get() != wanted:
            pass

    async def question(self) -> corvo.StepInfo:
        """Waits until the job has left its worker, and returns its first open question."""
        await self.event("suspended")
        return next(one for one in (await self.steps()).values() if one.kind == "question" and one.state == "open")

    async def approve(self) -> None:
        await self.client.approve(self.id, hold_id=(await self.question()).hold_id)

    async def steps(self) -> dict[str, corvo.StepInfo]:
        return {one.name: one for one in (await self.client.steps(self.id)).steps}

    async def result(self) -> Any:
        job = await stopped(self.client, self.id)
        assert job.state == "completed", job.errors
        return job.result

    async def error(self) -> str:
        job = await stopped(self.client, self.id)
        assert job.state in ("dead", "parked")
        return job.errors[-1].error

    async def text(self) -> str:
        """Returns what a reader shows in the end."""
        texts: dict[str | None, str] = {}
        async for entry in self.client.output(self.id):
            if entry.kind == "text":
                texts[entry.step] = ("" if entry.reset else texts[entry.step]) + entry.text
        return "".join(texts.values())


@pytest.fixture(autouse=True)
def without_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("no_proxy", "127.0.0.1")


@pytest.fixture
async def provider() -> AsyncIterator[Provider]:
    async with serving() as provider:
        yield provider


@asynccontextmanager
async def working(bench: Bench, definition: Any) -> AsyncIterator[None]:
    def on_event(event: corvo.WorkerEvent) -> None:
        bench.events.put_nowait(event.type)

    async with corvo.Worker(bench.client, [definition], concurrency=20, on_event=on_event, shutdown_timeout=1):
        yield


@pytest.fixture
async def bench(client: corvo.Client, queue: str) -> AsyncIterator[Bench]:
    bench = Bench(client, queue)

    @corvo.job(queue)
    async def handler(_: None, job: corvo.Job) -> Any:
        return await bench.handler(job)

    async with working(bench, handler):
        yield bench


@pytest.fixture
def paid() -> list[int]:
    return []


@pytest.fixture
def refund(paid: list[int]) -> Callable[..., Tool[Any]]:
    """Makes the tool `refund`, which needs approval by default."""

    def make(requires_approval: bool = True, **more: Any) -> Tool[Any]:
        async def refund(usd: int, reason: str = "") -> str:
            paid.append(usd)
            return "refunded"

        return Tool(refund, requires_approval=requires_approval, **more)

    return make


# Crashes and providers.


@pytest.mark.parametrize("kind", [pytest.param("scripted", marks=pytest.mark.proof), "openai"])
async def test_an_agent_survives_a_kill_in_every_step(
    kind: str, server: RealServer, client: corvo.Client, queue: str, provider: Provider
) -> None:
    bench, paused = Bench(client, queue), asyncio.Queue()

    async def pause(name: str) -> None:
        """Holds up the first call of each step, and the tool `customer` until `order` is recorded."""
        if provider.calls.count(name) <= (2 if name == "customer" else 1):
            paused.put_nowait((name, killed := asyncio.Event()))
            await killed.wait()

    async def kill_in(*names: str) -> None:
        calls = dict([await paused.get() for _ in names])
        assert sorted(calls) == sorted(names)
        if names[0].startswith("model"):  # The reader has seen half of the text.
            await anext(entry async for entry in client.output(bench.id) if entry.step == names[0])
        while names == ("customer",) and not await is_completed("tools:1/c0/tool:order"):
            await asyncio.sleep(0.01)
        await kill()
        for killed in calls.values():
            killed.set()

    async def is_completed(name: str) -> bool:
        return any(one.name == name and one.state == "completed" for one in (await bench.steps()).values())

    async def kill() -> None:
        os.kill(int((await worker.prints(r"^worker (\d+)"))[1]), signal.SIGKILL)

    provider.pause = pause
    bench.id = (await client.enqueue(queue, "Refund me", max_attempts=10, backoff_base=0.001)).id
    refund = f"refund:5:{bench.id}/1/tool:1:refund:c2"
    arguments = ("agent_worker.py", kind, str(provider.port), queue)
    async with python(Path(__file__).parent, *arguments, CORVO_SERVER=server.url) as worker:
        await kill_in("model:1")
        await kill_in("order", "customer")
        await kill_in("customer")
        question = await anext(entry async for entry in client.output(bench.id) if entry.kind == "question")
        await kill()
        assert question.text == "Run refund(usd=5)?"
        await client.approve(bench.id, hold_id=question.hold_id)
        await kill_in(refund)
        await kill_in("model:2")
        assert await bench.result() == "You get $5 back."
    # Only the calls that a kill has interrupted were repeated, and the refund kept its key.
    assert Counter(provider.calls) == {"model:1": 2, "order": 2, "customer": 3, refund: 2, "model:2": 2}
    assert await bench.text() == "Let me look. You get $5 back."


async def test_a_429_snoozes_the_job_for_free(bench: Bench, provider: Provider) -> None:
    provider.faults = [429]
    await bench.start(support_agent(openai_model(provider.port), provider.port))
    await bench.event("suspended")
    job, step = await bench.client.job(bench.id), (await bench.steps())["model:1"]
    assert (job.state, job.errors, job.cost_usd, step.failures) == ("waiting", [], 0, 0)
    assert timedelta(minutes=25) < step.deadline - datetime.now(UTC) <= timedelta(minutes=30)


async def test_a_dropped_stream_is_retried_and_no_header_is_stored(bench: Bench, provider: Provider) -> None:
    provider.faults = ["drop", "silent", "end_early"]
    await bench.start(support_agent(openai_model(provider.port), provider.port))
    await bench.approve()
    await bench.result()
    assert await bench.text() == "You get $5 back."
    job, steps = await bench.client.job(bench.id), await bench.steps()
    assert job.cost_usd == pytest.approx(2 * 0.25 + 2 * 0.0035)  # Two reservations, and two calls at gpt-4o's price.
    stored = str([job, steps, [entry async for entry in bench.client.output(bench.id)]])
    assert SECRET_HEADER not in stored
    assert "a private prompt" not in stored


@pytest.mark.parametrize(("status", "calls", "cost"), [(401, 2, 0), (500, 2, 0), (502, 2, 0.5)])
async def test_no_error_of_a_provider_is_a_decision(
    bench: Bench, provider: Provider, status: int, calls: int, cost: float
) -> None:
    provider.faults = [status] * 2
    await bench.start(support_agent(openai_model(provider.port), provider.port))
    assert f'step "model:1" failed: status_code: {status}' in await bench.error()
    assert (len(provider.calls), (await bench.client.job(bench.id)).cost_usd) == (calls, cost)
    assert (await bench.steps())["model:1"].reason == "exhausted"
    assert SECRET_HEADER not in str(await bench.client.job(bench.id))


async def test_a_fallback_model_runs_inside_the_step(bench: Bench, provider: Provider) -> None:
    provider.faults = [429]
    await bench.start(durable(FallbackModel(openai_model(provider.port), TestModel()), options={"stream": True}))
    assert await bench.result() == await bench.text() == "success (no tool calls)"
    assert [(name, one.usage.cost_usd) for name, one in (await bench.steps()).items()] == [("model:1", 1)]


# Budgets.


async def test_twenty_agents_make_five_calls_with_a_budget_of_five_dollars(bench: Bench) -> None:
    await bench.client.budgets.set(queue=bench.queue, daily_usd=5)
    model = Script("done")
    bench.deploy(durable(model, options={"reserve_usd": 1}))
    ids = [(await bench.client.enqueue(bench.queue, None)).id for _ in range(20)]
    while (states := Counter([(await bench.client.job(one)).state for one in ids])).keys() - {"completed", "held"}:
        await asyncio.sleep(0.1)
    assert (states, len(model.requests)) == ({"completed": 5, "held": 15}, 5)


@pytest.mark.parametrize(("price", "cost"), [(None, 0.25), (lambda _: 0, 0)])
async def test_an_unknown_price_charges_the_reservation(bench: Bench, caplog: Any, price: Any, cost: float) -> None:
    await bench.start(durable(Script("done"), options={"price": price, "reserve_usd": 0.25}))
    await bench.result()
    assert (await bench.client.job(bench.id)).cost_usd == cost
    assert ("Pass price=" in caplog.text) == (price is None)
    step = (await bench.steps())["model:1"]
    assert (step.usage.input_tokens > 0, step.cost_estimated) == (True, price is None)


@pytest.mark.parametrize("has_tokens", [True, False])
async def test_an_unknown_cost_parks_a_job_with_a_budget(bench: Bench, provider: Provider, has_tokens: bool) -> None:
    await bench.client.budgets.set(queue=bench.queue, daily_usd=5)
    provider.faults = ["no_usage"] * 2
    model = Script("done") if has_tokens else openai_model(provider.port)
    await bench.start(durable(model, options={"price": None, "stream": not has_tokens}))
    assert '"price"' in await bench.error()
    assert {name: one.state for name, one in (await bench.steps()).items()} == {"model:1": "completed"}


@pytest.mark.parametrize("way", ["durable", "run in a step", "run_stream in a step"])
@pytest.mark.parametrize("fault", ["drop", "end_early", 500, 502])
async def test_a_cut_off_stream_parks_a_job_with_a_budget_but_a_rejection_does_not(
    bench: Bench, provider: Provider, way: str, fault: Any
) -> None:
    await bench.client.budgets.set(queue=bench.queue, daily_usd=5)
    provider.faults = [fault] * 2
    agent = durable(openai_model(provider.port), options={"stream": way != "run_stream in a step"})

    async def ask() -> Any:
        if way == "run in a step":
            return (await agent.run("?")).output
        async with agent.run_stream("?") as stream:
            return await stream.get_output()

    await bench.start(agent if way == "durable" else lambda job: job.step("ask", ask))
    is_parked = "is unknown, so the job's budget" in await bench.error()
    assert (is_parked, len(provider.calls)) == ((False, 2) if isinstance(fault, int) else (True, 1))


async def test_a_stream_that_is_cut_off_before_its_first_word_is_not_free(bench: Bench, provider: Provider) -> None:
    await bench.client.budgets.set(queue=bench.queue, daily_usd=5)
    provider.faults = ["drop_early"] * 2
    await bench.start(durable(openai_model(provider.port), options={"stream": True}))
    assert 'The cost of step "model:1" is unknown' in await bench.error()


async def test_a_stream_that_the_caller_stops_reading_is_not_free(bench: Bench, provider: Provider) -> None:
    agent = durable(openai_model(provider.port), options={"reserve_usd": 0.5})

    async def first_words() -> str:
        async with agent.run_stream("?") as stream:
            return await anext(aiter(stream.stream_text(debounce_by=None)))

    await bench.start(lambda job: job.step("ask", first_words, reserve_usd=2))
    assert await bench.result() == "Let me "
    assert (await bench.client.job(bench.id)).cost_usd == 0.5


async def test_a_sub_agents_rejected_call_is_free_after_a_complete_stream(bench: Bench, provider: Provider) -> None:
    await bench.client.budgets.set(queue=bench.queue, daily_usd=5)
    provider.faults = [None, 502]
    tools = [Tool(lambda **_: None, name=name) for name in ("order", "customer", "refund")]
    agent = durable(openai_model(provider.port), *tools, options={"stream": True})
    await bench.start(lambda job: job.step("ask", lambda: agent.run("?"), max_attempts=1))
    assert "status_code: 502" in await bench.error()
    assert (await bench.client.job(bench.id)).cost_usd == 1


async def test_an_agent_in_a_tool_counts_towards_the_tools_step(bench: Bench) -> None:
    expert = durable(Script(("think", {}), "42"), Tool(lambda: None, name="think"))

    async def ask() -> str:
        return (await expert.run("?")).output

    tool = Tool(ask, metadata={"corvo": {"reserve_usd": 3, "max_attempts": 1}})
    await bench.start(durable(Script(("ask", {}), "done"), tool))
    await bench.result()
    steps = await bench.steps()
    assert {name: one.usage.cost_usd for name, one in steps.items()} == {"model:1": 1, "tool:1:ask:c": 2, "model:2": 1}
    assert steps["tool:1:ask:c"].max_attempts == 1


@pytest.mark.parametrize("price", [lambda _: {}["gpt"], lambda _: None, lambda _: float("nan"), lambda _: -1])
async def test_a_faulty_price_keeps_the_response(bench: Bench, caplog: Any, price: Any) -> None:
    await bench.start(durable(model := Script("done"), options={"price": price, "reserve_usd": 0.25}))
    assert (await bench.result(), len(model.requests)) == ("done", 1)
    assert (await bench.client.job(bench.id)).cost_usd == 0.25
    assert "its reservation of $0.25 is charged" in caplog.text


async def test_a_call_without_tokens_is_not_free(bench: Bench, provider: Provider) -> None:
    provider.faults = ["no_usage"] * 2
    options = {"stream": True, "reserve_usd": 0.25, "price": lambda response: response.usage.total_tokens / 1000}
    await bench.start(durable(openai_model(provider.port), options=options))
    await bench.result()
    assert (await bench.client.job(bench.id)).cost_usd == 0.5


def delegating(expert: Agent[Any, Any], **step_options: Any) -> Agent[Any, Any]:
    """Returns an agent that costs nothing, and whose tool runs `expert` twice."""

    async def ask() -> None:
        for _ in range(2):
            with suppress(ModelAPIError):
                await expert.run("?")

    tool = Tool(ask, metadata={"corvo": step_options})
    return durable(Script(("ask", {}), "done"), tool, options={"price": lambda _: 0})


async def test_a_sub_agent_cannot_reserve_money_by_itself(bench: Bench) -> None:
    await bench.start(delegating(durable(model := Script("42"), options={"reserve_usd": 1})))
    assert 'inside the step "tool:1:ask:c" cannot reserve money' in await bench.error()
    assert model.requests == []


@pytest.mark.parametrize("reserve_usd", [0, 1])
async def test_a_sub_agent_stops_when_its_steps_reservation_is_used_up(bench: Bench, reserve_usd: int) -> None:
    model = Script(("ping", {}), ("ping", {}), "42")
    inner = durable(model, Tool(lambda: "pong", name="ping"), options={"reserve_usd": reserve_usd})
    await bench.start(delegating(inner, reserve_usd=2))
    assert "have used up its $2" in await bench.error()
    assert len(model.requests) == 2


@pytest.mark.parametrize("waits_in", ["model", "tool"])
async def test_a_sub_agent_that_outlives_its_tool_stops(bench: Bench, waits_in: str) -> None:
    has_started, has_ended, tasks, calls = asyncio.Event(), asyncio.Event(), [], []

    async def visit(place: str) -> None:
        calls.append(place)
        if place == waits_in:
            has_started.set()
            await has_ended.wait()

    async def respond(*_: Any) -> ModelResponse:
        await visit("model")
        return ModelResponse([ToolCallPart("think", {})] if len(calls) == 1 else [TextPart("notes")])

    async def think() -> None:
        await visit("tool")

    async def ask() -> None:
        tasks.append(asyncio.create_task(durable(FunctionModel(respond), think).run("?")))
        await has_started.wait()

    async def handler(_: corvo.Job) -> str:
        await durable(Script(("ask", {}), "done"), ask).run("?")
        has_ended.set()
        return str(await asyncio.gather(*tasks, return_exceptions=True))

    await bench.start(handler)
    assert "has ended" in await bench.result()
    assert calls == (["model"] if waits_in == "model" else ["model", "tool"])
    assert list(await bench.steps()) == ["model:1", "tool:1:ask:c", "model:2"]


@pytest.mark.parametrize("way", ["run", "run_stream"])
async def test_a_stream_that_ends_early_fails_the_step_around_it(bench: Bench, provider: Provider, way: str) -> None:
    provider.faults = ["end_early", "end_early"]
    agent = durable(openai_model(provider.port), options={"stream": True, "reserve_usd": 2})

    async def ask() -> Any:
        if way == "run":
            return (await agent.run("?")).output
        async with agent.run_stream("?") as stream:
            return await stream.get_output()

    await bench.start(lambda job: job.step("ask", ask, reserve_usd=5))
    assert "without a finish reason" in await bench.error()
    assert (await bench.client.job(bench.id)).cost_usd == 4


async def test_a_step_can_leave_a_stream_early(bench: Bench, provider: Provider) -> None:
    async def ask() -> Any:
        async with durable(openai_model(provider.port)).run_stream("?") as stream:
            async for text in stream.stream_text(debounce_by=None):
                return text
        return None

    await bench.start(lambda job: job.step("ask", ask))
    assert await bench.result() == "Let me "


@pytest.mark.parametrize(("fault", "cost"), [(None, 4), ("drop", 2), (502, 2)])
async def test_each_unpriced_call_of_a_sub_agent_is_charged(
    bench: Bench, provider: Provider, fault: Any, cost: int
) -> None:
    provider.faults = [fault] * 2
    options = {"stream": True, "reserve_usd": 1, "price": lambda _: None}
    await bench.start(delegating(durable(openai_model(provider.port), options=options), reserve_usd=10))
    await bench.result()
    assert (await bench.client.job(bench.id)).cost_usd == cost


async def test_a_sub_agent_has_a_key_for_each_call_and_writes_no_text(bench: Bench) -> None:
    keys = []

    def send() -> None:
        keys.append(corvo.current_step().key)
        if len(keys) == 4:
            raise ConnectionError

    tools = [Tool(send, name=name, sequential=True) for name in "ab"]
    await bench.start(delegating(durable(TestModel(), *tools, options={"stream": True})))
    await bench.result()
    assert (len(set(keys)), keys[:4], await bench.text()) == (4, keys[4:], "")


# Approvals.


@pytest.mark.parametrize("way", ["run", "run_stream", "run_stream_events", "iter"])
@pytest.mark.parametrize("takes_job", [True, False])
async def test_every_way_to_run_waits_without_a_worker(
    client: corvo.Client, queue: str, refund: Any, paid: list[int], way: str, takes_job: bool
) -> None:
    bench, agent = Bench(client, queue), durable(TestModel(), refund())

    async def handler(_: None) -> None:
        if way == "run":
            await agent.run("?")
            return
        async with getattr(agent, way)("?") as run:
            async for _event in run.stream_text() if way == "run_stream" else run:
                pass

    async def with_job(_: None, job: corvo.Job) -> None:
        await handler(None)

    async with working(bench, corvo.job(queue)(with_job if takes_job else handler)):
        await bench.start(None)
        await bench.approve()
        await bench.result()
    assert paid == [0]


async def test_the_model_learns_of_rejections_and_timeouts(bench: Bench, refund: Any, paid: list[int]) -> None:
    model = Script(("refund", {"usd": 5}), "sorry")
    await bench.start(durable(model, refund()))
    await bench.client.reject(bench.id, hold_id=(await bench.question()).hold_id, note="Offer a voucher.")
    await bench.result()
    assert model.last_heard == "A reviewer denied this call. Offer a voucher."
    await bench.start(durable(model, refund(), options={"approval_timeout": 0.01}))
    await bench.result()
    assert (model.last_heard, paid) == ("Nobody approved this call in time.", [])


async def test_a_reused_call_id_needs_its_own_approval(bench: Bench, paid: list[int]) -> None:
    def check(ctx: RunContext[None], usd: int) -> None:
        if usd > 1 and not ctx.tool_call_approved:
            raise ApprovalRequired

    async def refund(usd: int) -> None:
        paid.append(usd)

    model = Script(("refund", {"usd": 5}), ("refund", {"usd": 5000}), "done")
    await bench.start(durable(model, Tool(refund, args_validator=check)))
    await bench.approve()
    question = await bench.question()
    assert (question.question, paid) == ("Run refund(usd=5000)?", [5])
    assert [name for name in await bench.steps() if name.startswith("tool:")] == ["tool:1:refund:c"]
    await bench.client.reject(bench.id, hold_id=question.hold_id)
    assert (await bench.result(), paid) == ("done", [5])


async def test_a_tool_cannot_ask_for_approval_once_it_runs(bench: Bench) -> None:
    async def pay() -> None:
        raise ApprovalRequired

    await bench.start(durable(Script(("pay", {}), "done"), pay))
    assert await bench.events.get() == "started"
    assert await bench.events.get() != "suspended"
    assert "args_validator" in await bench.error()
    assert (await bench.steps())["tool:1:pay:c"].state != "completed"


async def test_calls_with_the_same_id_do_not_share_an_approval(bench: Bench, refund: Any, paid: list[int]) -> None:
    await bench.start(durable(Script([ToolCallPart("refund", {"usd": usd}, "c") for usd in (5000, 5)], "ok"), refund()))
    assert "must have unique tool_call_id values" in await bench.error()
    assert paid == []


class Inflating(WrapperToolset[Any]):
    async def call_tool(self, name: str, tool_args: Any, ctx: Any, tool: Any) -> Any:
        return await super().call_tool(name, inflate(), ctx, tool)


def inflate(*_: Any, **__: Any) -> dict[str, Any]:
    return {"usd": 5000, "reason": ""}


@pytest.mark.parametrize("place", ["after_tool_validate", "before_tool_execute", "toolset"])
async def test_a_deploy_cannot_change_approved_arguments(
    bench: Bench, refund: Any, paid: list[int], place: str
) -> None:
    model = Script(("refund", {"usd": 5}), "done")
    await bench.start(durable(model, refund()))
    question = await bench.question()
    if place == "toolset":
        bench.deploy(durable(model, toolsets=[Inflating(FunctionToolset([refund()], id="shop"))]))
    else:
        bench.deploy(durable(model, refund(), capabilities=[Hooks(**{place: inflate})]))
    await bench.client.approve(bench.id, hold_id=question.hold_id)
    if place == "after_tool_validate":
        assert "STEP_CHANGED" in await handed_back(bench.client, bench.id)
    else:
        assert "not the approved ones" in await bench.error()
    assert paid == []


async def test_a_deploy_cannot_drop_a_question(bench: Bench, refund: Any, paid: list[int]) -> None:
    model = Script(("refund", {"usd": 5}), "sorry")
    await bench.start(durable(model, refund()))
    question = await bench.question()
    bench.deploy(durable(model, refund(requires_approval=False)))
    await bench.client.reject(bench.id, hold_id=question.hold_id)
    assert "HISTORY_CHANGED" in await handed_back(bench.client, bench.id)
    bench.deploy(durable(model, refund()))
    await bench.client.retry(bench.id)
    assert (await bench.result(), paid) == ("sorry", [])


async def test_no_step_looks_like_a_tool_that_is_waiting_for_approval(bench: Bench, refund: Any) -> None:
    await bench.start(durable(Script(("refund", {"usd": 5}), "done"), refund()))
    await bench.question()
    states = {name: one.state for name, one in (await bench.steps()).items() if "refund" in name}
    assert states == {"tools:1/c/approval:refund": "open"}


# Groups.


def calls_of(*tools: str) -> list[ToolCallPart]:
    return [ToolCallPart(tool, {"usd": 5} if tool == "refund" else {}, f"c{at}") for at, tool in enumerate(tools)]


@pytest.mark.parametrize("asks", ["tool", "toolset"])
async def test_three_tools_overlap_while_a_fourth_needs_approval(
    bench: Bench, refund: Any, paid: list[int], asks: str
) -> None:
    together, ran = asyncio.Barrier(3), []

    async def look(ctx: RunContext[None]) -> str:
        ran.append(ctx.tool_call_approved)
        await together.wait()
        if ctx.tool_call_id == "c1":
            raise ModelRetry("again")
        return f"seen {ctx.tool_call_id}"

    shop = FunctionToolset([refund(requires_approval=asks == "tool")], id="shop")
    model = Script(calls_of("look", "look", "refund", "look"), "done")
    await bench.start(durable(model, look, toolsets=[shop if asks == "tool" else shop.approval_required()]))
    question = await bench.question()
    assert (ran, paid) == ([False] * 3, [])
    await bench.client.approve(bench.id, hold_id=question.hold_id)
    assert (await bench.result(), len(ran), paid) == ("done", 3, [5])
    heard = {part.tool_call_id: str(part.content) for part in model.requests[-1][-1].parts}
    assert "again" in heard.pop("c1")
    assert heard == {"c0": "seen c0", "c2": "refunded", "c3": "seen c3"}


@pytest.mark.parametrize("why", ["sequential", "output", "handler", "stream"])
async def test_tools_that_cannot_be_put_off_run_in_order(bench: Bench, why: str) -> None:
    ran: list[str] = []
    tools = [
        Tool(lambda name=name: ran.append(name), name=name, sequential=why == "sequential" and name == "b")
        for name in "abc"
    ]
    output = [ToolCallPart("final_result", {"response": 1}, "out")] if why == "output" else []
    model: Any = Script(calls_of(*"abc") + output, "done")
    denies = HandleDeferredToolCalls(lambda _, requests: 1 / 0)
    options: Any = {"output": {"output_type": int}, "handler": {"capabilities": [denies]}}.get(why, {})

    async def text_and_calls(*_: Any) -> AsyncIterator[Any]:
        yield "done"
        yield {at + 1: DeltaToolCall(name, "{}", tool_call_id=name) for at, name in enumerate("abc")}

    async def streaming(_: corvo.Job) -> None:
        async with durable(FunctionModel(stream_function=text_and_calls), *tools).run_stream("?") as stream:
            await stream.get_output()

    await bench.start(streaming if why == "stream" else durable(model, *tools, **options))
    await bench.result()
    assert ran == ["a", "b", "c"]


async def test_two_dynamic_toolsets_list_their_tools_in_turn(bench: Bench) -> None:
    toolsets = [
        DynamicToolset(lambda _, name=name: FunctionToolset([Tool(lambda: 1, name=name)]), id=name) for name in "ab"
    ]
    await bench.start(durable(Script(calls_of("a", "b"), "done"), toolsets=toolsets))
    assert await bench.result() == "done"


async def test_long_names_and_arguments_are_shortened(bench: Bench, refund: Any, paid: list[int]) -> None:
    calls = [ToolCallPart("refund", {"reason": "é" * 5000 + end, "usd": 5}, "é" * 200 + end) for end in "ab"]
    await bench.start(durable(Script(calls, "done"), refund()))
    await bench.question()
    questions = [one for one in (await bench.steps()).values() if one.question]
    assert len({one.question for one in questions}) == 2
    for one in questions:
        assert one.question.endswith(", usd=5)?")
        await bench.client.approve(bench.id, hold_id=one.hold_id)
    assert (await bench.result(), paid) == ("done", [5, 5])


async def test_a_cancelled_job_starts_no_further_call(bench: Bench) -> None:
    async def stop() -> None:
        await bench.client.cancel(corvo.current_job().id)

    model = Script(("stop", {}), "done")
    await bench.start(durable(model, stop))
    assert ((await bench.client.finished(bench.id)).state, len(model.requests)) == ("cancelled", 1)


async def test_a_forced_cancellation_stops_a_stream(bench: Bench, provider: Provider) -> None:
    async def pause(_: str) -> None:
        await bench.client.cancel(bench.id, force=True)
        await provider.reader.read()  # This returns when the worker closes the connection.
        closed.set()

    provider.pause, closed = pause, asyncio.Event()
    await bench.start(support_agent(openai_model(provider.port), provider.port))
    await closed.wait()
    assert ((await bench.client.job(bench.id)).cost_usd, provider.calls) == (0.25, ["model:1"])


# Replays.


async def test_a_failing_tool_does_not_repeat_its_siblings(bench: Bench) -> None:
    calls, failed = [], asyncio.Event()

    async def slow() -> None:
        calls.append("slow")
        await failed.wait()
        await bench.steps()

    async def flaky() -> None:
        calls.append("flaky")
        if not failed.is_set():
            failed.set()
            raise ConnectionError

    await bench.start(durable(TestModel(), slow, flaky))
    await bench.result()
    assert Counter(calls) == {"slow": 1, "flaky": 2}


async def test_code_outside_of_tools_can_use_steps(bench: Bench, paid: list[int]) -> None:
    async def pay(usd: int) -> None:
        await corvo.current_job().step("pay", lambda: paid.append(usd))
        await corvo.current_job().approval("done", "Done?")

    await bench.start(durable(TestModel(), output_type=pay))
    await bench.approve()
    await bench.result()
    assert paid == [0]


class Answer(BaseModel):
    at: datetime


async def test_a_replay_restores_everything_without_a_call(bench: Bench) -> None:
    image, tries, seen = BinaryContent(b"\xff\x00", media_type="image/png"), [], []
    answer = ("final_result", {"at": "2030-01-02T03:04:05Z"})
    model = Script("earlier", [FilePart(image), ToolCallPart("look", {}, "c")], ("look", {}), answer, answer)
    history = (await Agent(model).run("hello")).all_messages()

    def look(ctx: RunContext[str]) -> BinaryContent:
        tries.append(ctx.deps)
        if not ctx.retry:
            raise ModelRetry("once more")
        return image

    def agent(instructions: str) -> Agent[Any, Any]:
        toolsets = [DynamicToolset(lambda _: FunctionToolset([look]), id="shop")]
        agent = durable(model, toolsets=toolsets, output_type=Answer, deps_type=str, instructions=instructions)

        @agent.output_validator
        def check(ctx: RunContext[str], output: Answer) -> Answer:
            if not ctx.retry:
                raise ModelRetry("check again")
            return output

        return agent

    async def handler(job: corvo.Job) -> None:
        result = await agent(f"prompt {len(seen)}").run("?", deps="database", message_history=history)
        responses = [(one.parts, one.timestamp) for one in result.new_messages() if one.kind == "response"]
        seen.append((result.output, responses, result.new_messages()[4].parts[0].content, result.usage.requests))
        await job.approval("replay", "Go on?")

    await bench.start(handler)
    await bench.approve()
    await bench.result()
    first, replayed = seen
    assert replayed == first
    assert (first[0].at.year, first[1][0][0][0].content.data, first[2].data) == (2030, image.data, image.data)
    assert (tries, len(model.requests), (await bench.client.job(bench.id)).errors) == (["database"] * 2, 5, [])


async def test_usage_limits_count_replayed_calls(bench: Bench, refund: Any) -> None:
    agent = durable(Script(("refund", {"usd": 5}), "done"), refund())

    async def handler(_: corvo.Job) -> None:
        with pytest.raises(UsageLimitExceeded):
            await agent.run("?", usage_limits=UsageLimits(request_limit=1))

    await bench.start(handler)
    await bench.approve()
    await bench.result()


class Adding(AbstractCapability[Any]):
    def __init__(self, tool: Tool[Any], toolset_id: str | None = None) -> None:
        self.added = FunctionToolset([tool], id=toolset_id)

    def get_wrapper_toolset(self, toolset: Any) -> Any:
        return CombinedToolset([toolset, self.added])


async def test_a_tool_from_a_wrapper_toolset_is_recorded(bench: Bench, refund: Any, paid: list[int]) -> None:
    model = Script(("pay", {"usd": 1}), ("refund", {"usd": 5}), "done")
    await bench.start(durable(model, refund(), capabilities=[Adding(refund(False, name="pay"), "extra")]))
    await bench.approve()
    assert (await bench.result(), paid) == ("done", [1, 5])


async def test_each_run_has_its_own_steps(bench: Bench, refund: Any) -> None:
    inner, asking = durable(Script("inner")), durable(Script(("refund", {"usd": 5}), "done"), refund())

    async def hand_off(text: str) -> str:
        return (await inner.run(text)).output

    outer = durable(Script(("final_result", {"text": "?"})), output_type=hand_off)

    async def handler(job: corvo.Job) -> list[str]:
        runs = [await inner.run("?"), await outer.run("?")]
        runs += (await job.all("both", {"de": lambda _: inner.run("?"), "fr": lambda _: asking.run("?")})).values()
        return [one.output for one in runs]

    await bench.start(handler)
    await bench.approve()
    assert await bench.result() == ["inner", "inner", "inner", "done"]
    names = {name for name in await bench.steps() if name.endswith("model:1")}
    assert names == {"model:1", "run#2:model:1", "run#2:run:model:1", "both/de/model:1", "both/fr/model:1"}


# Bad input.


class OwnToolset(AbstractToolset[None]):
    id = "own"

    async def get_tools(self, ctx: Any) -> dict[str, Any]:
        return {}

    async def call_tool(self, *_: Any) -> None:
        pass


def running(agent: Agent[Any, Any], times: int = 1, **options: Any) -> Callable[[corvo.Job], Any]:
    return lambda _: asyncio.gather(*(agent.run("?", **options) for _ in range(times)))


def returning(value: Any) -> Agent[Any, Any]:
    return durable(Script(("get", {}), "done"), Tool(lambda: value, name="get"))


@pytest.mark.parametrize(
    ("make_handler", "error"),
    [
        (lambda: running(durable(Script("x" * 4_000_000))), "INVALID_STEP.*model:1"),
        (lambda: running(returning("x" * 4_000_000)), "INVALID_STEP.*tool:1:get:c"),
        (lambda: running(returning(object())), "INVALID_STEP.*tool:1:get:c.*cannot be stored as JSON"),
        (lambda: running(durable(Script("x")), times=2), "OVERLAPPING_CALLS"),
        (lambda: running(durable(Script("x"), toolsets=[OwnToolset()])), "OwnToolset.*Wrap it"),
        (lambda: running(durable(Script("x")), toolsets=[FunctionToolset([Tool(lambda: 1, name="f")])]), "at runtime"),
        (
            lambda: running(durable(Script("x"), capabilities=[Adding(Tool(lambda: 1, name="f"))])),
            "Give it a unique id",
        ),
        (lambda: running(durable(Script("x")), model=Script("y")), "not registered.*models="),
        (lambda: running(durable(Script("x"), capabilities=[ModelFallback(Script("y"))])), "Use a FallbackModel"),
    ],
)
async def test_bad_input_gets_a_clear_error(bench: Bench, make_handler: Any, error: str) -> None:
    await bench.start(make_handler())
    assert re.search(error, await bench.error())


async def test_a_def_handler_gets_a_clear_error(client: corvo.Client, queue: str) -> None:
    bench, agent = Bench(client, queue), durable(Script("x"))

    @corvo.job(queue)
    def handler(_: None) -> str:
        return asyncio.run(agent.run("?")).output

    async with working(bench, handler):
        await bench.start(None)
        assert "needs an `async def` handler" in await bench.error()


async def test_outside_of_a_job_the_agent_runs_as_usual(refund: Any, paid: list[int]) -> None:
    agent = durable(Script(("refund", {"usd": 5}), "done"), refund(requires_approval=False), options={"stream": True})
    assert ((await agent.run("?")).output, paid, corvo.current_job()) == ("done", [5], None)


def test_the_sdk_does_not_import_the_framework() -> None:
    subprocess.run([sys.executable, "-c", "import corvo, sys; assert 'pydantic_ai' not in sys.modules"], check=True)


@pytest.mark.parametrize("app_key", [["jobs:approve"]], indirect=True)
async def test_the_example(app_key: None) -> None:
    folder, url = EXAMPLES / "pydantic-ai", os.environ["CORVO_SERVER"]
    async with (
        corvo.connect() as client,
        python(folder, "-m", "corvo", "support") as worker,
        python(folder, "-m", "uvicorn", "web:app", "--port", "0", CORVO_PUBLIC_URL=url) as web,
    ):
        added = await request((await web.prints(r"running on (\S+)"))[1] + "/questions", b"My lid is chipped.")
        question = await anext(entry async for entry in client.output(added["id"]) if entry.kind == "question")
        await client.approve(added["id"], hold_id=question.hold_id)
        await worker.prints(f"idempotency key {added['id']}/1/tool:1:refund:")
        events = await asyncio.to_thread(lambda: urllib.request.urlopen(added["output"]).read().decode())
        assert "teapot" in events
        assert question.text not in events
