"""Makes a Pydantic AI agent durable: in a job, each of its model calls and tool calls is a step.

```python
agent = Agent(model, tools=[lookup, refund], capabilities=[CorvoDurability(reserve_usd=0.25)])
```

Pydantic AI decides which operations have to be recorded, and converts their results to JSON. This module names their
steps, reports their cost, and turns requests for approval into questions.

A job makes one call at a time, so Pydantic AI is told that every tool is sequential. To let the tools of a turn overlap
anyway, `wrap_tool_execute` puts each call off by asking for approval. `handle_deferred_tool_calls` then gets the whole
list and runs it as one group, and Pydantic AI's second pass collects the results.
"""

import asyncio
import hashlib
import json
import logging
import math
from collections import Counter
from collections.abc import AsyncIterable, Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import partial
from typing import Any
from weakref import WeakKeyDictionary

from pydantic_ai import CallToolsNode, capabilities, durable_exec as durable, exceptions as errors, messages
from pydantic_ai.messages import ModelResponse, ToolCallPart
from pydantic_ai.models import Model
from pydantic_ai.run import AgentRunResult
from pydantic_ai.tools import DeferredToolRequests, DeferredToolResults, RunContext, ToolDefinition, ToolDenied
from pydantic_ai.toolsets import AbstractToolset, DynamicToolset, ExternalToolset, FunctionToolset, WrapperToolset
from pydantic_core import to_jsonable_python

import corvo

__all__ = ["CorvoDurability"]

_log = logging.getLogger("corvo")
_NAME_BYTES_MAX = 80
"""A full name has up to three parts, and many services accept keys of only 255 bytes."""
_QUESTION_BYTES_MAX = 4096
_SNOOZE_S_MAX = 3600
_ROUNDING_USD = 1e-9
_UNKNOWN_COST = corvo.Usage(model="unknown")


@dataclass
class _Run:
    """Names the steps of one run of an agent, or of one tool call in a group. A job or a step has one for its runs.

    Attributes:
        model_calls: The number of the latest model call.
        uses: How often each name was used, for a step or for a run that this one has started.
        sequential: The tools that the application has declared sequential.
        grouped: The IDs of this turn's calls that have yet to be put off for its group.
        kept: What runs each of those calls, or returns its result once the group has run it.
        approved: The arguments that were approved for each call ID, or None after a rejection.
        turn: Makes operations wait for each other that Pydantic AI starts together, such as listing tools.
        used_usd: For a step, what the agents inside it have spent, or have reserved for running calls.
        streams: For a step, whether each stream in it has had output, by run ID, until that stream's usage is reported.
    """

    job: corvo.Job[Any, Any] | None = None
    prefix: str = ""
    model_calls: int = 0
    is_in_group: bool = False
    uses: Counter[str] = field(default_factory=Counter)
    sequential: set[str] = field(default_factory=set)
    grouped: set[str] = field(default_factory=set)
    kept: dict[str, Callable[[], Awaitable[Any]]] = field(default_factory=dict)
    approved: dict[str, Any] = field(default_factory=dict)
    turn: asyncio.Lock = field(default_factory=asyncio.Lock)
    used_usd: float = 0
    streams: dict[str | None, bool] = field(default_factory=dict)

    def name(self, base: str) -> str:
        """Returns the next step name for a base name. Repeated names get `#2`, `#3` and so on."""
        self.uses[base] += 1
        return _shortened(self.prefix + base + (f"#{self.uses[base]}" if self.uses[base] > 1 else ""), _NAME_BYTES_MAX)

    def label(self, tool: str, call_id: str) -> str:
        """Identifies a tool call. In a group, the branch already names its turn and its ID."""
        return tool if self.is_in_group else f"{self.model_calls}:{tool}:{call_id}"


_roots: WeakKeyDictionary[corvo.Job[Any, Any] | corvo.StepRun, _Run] = WeakKeyDictionary()
_is_in_tool = ContextVar("corvo_agent_is_in_tool", default=False)
_current_run: ContextVar[_Run] = ContextVar("corvo_agent_run")
_outer_step: ContextVar[corvo.StepRun | None] = ContextVar("corvo_agent_outer_step", default=None)
"""The step in which this code has started. Unlike `current_step()`, it stays set after that step has ended."""


class CorvoDurability(durable.BaseDurabilityCapability[Any]):
    """The capability that records an agent's model calls and tool calls as steps of the job that runs the agent.

    A tool that requires approval asks a person, and the job occupies no worker meanwhile. Inside a step, the agent is
    not recorded, but its usage is added to that step. Outside of a job, the capability does nothing.

    Runs that overlap in one job need their own branches of `job.all` or `job.map`. A tool's
    `metadata={"corvo": {...}}` has options for its `job.step`, such as `timeout` and `undo`.

    Args:
        reserve_usd: The most that one model call can cost, in US dollars. It is reserved in the job's budgets before
            each call, and charged if the real cost is unknown. Default: nothing is reserved. Inside a step, that
            step needs its own `reserve_usd`.
        price: Returns the cost of a response in US dollars. Default: the provider's figure, or that of `genai-prices`.
            A call with neither a known cost nor a reservation parks a job that has a budget or a cost limit.
        stream: True streams every model call, also in `agent.run`. Streamed text always goes to the job's output,
            unless a tool has called the agent.
        approval_timeout: How long to wait for an approval, in seconds or as a `timedelta`. Default: 366 days.
        models: The `Model` instances that you pass to `agent.run(model=...)`, under names of your choice.
    """

    engine_spec = durable.DurabilityEngineSpec(
        engine_name="Corvo",
        durable_unit_noun="step",
        durable_container_noun="job",
        codec=durable.JSON_CODEC,
        serialization_failure=lambda error: TypeError(f"it cannot be stored as JSON: {error}"),
        toolset_lifecycles={"function": "enter-always", "mcp": "enter-in-durable-unit", "dynamic": "enter-never"},
        unsupported_runtime_toolset_kinds=frozenset({"function", "mcp", "dynamic"}),
        tool_config_key="corvo",
        control_flow_error_types=(corvo.Interrupted,),
    )
    _records_wrapper_toolset_leaves = True  # Pydantic AI has no public setting for this.

    def __init__(
        self,
        *,
        reserve_usd: float = 0,
        price: Callable[[ModelResponse], float] | None = None,
        stream: bool = False,
        approval_timeout: float | timedelta | None = None,
        models: Mapping[str, Model] | None = None,
    ) -> None:
        super().__init__(name="corvo", models=models, event_stream_handler=_write_text)
        self._reserve_usd, self._price, self._stream = reserve_usd, price, stream
        self._approval_timeout = approval_timeout

    @property
    def in_durable_context(self) -> bool:
        return corvo.current_job() is not None and not (corvo.current_step() or _outer_step.get())

    @property
    def has_wrap_run_event_stream(self) -> bool:
        return self._stream and corvo.current_job() is not None

    def get_durable_operation_backend(self) -> durable.DurableOperationBackend[Any]:
        return _Backend(self)

    async def wrap_run(self, ctx: RunContext[Any], *, handler: capabilities.WrapRunHandler) -> AgentRunResult[Any]:
        if not self.in_durable_context:
            with _inside(_running_step()):
                return await handler()
        job = corvo.current_job()
        if not isinstance(job, corvo.Job):
            raise errors.UserError("A durable agent needs an `async def` handler that awaits `agent.run`.")
        if any(isinstance(one, capabilities.ModelFallback) for one in ctx.capabilities.values()):
            raise errors.UserError("ModelFallback does not see the errors of a step. Use a FallbackModel instead.")
        parent = _current_run.get(None)
        if not parent or parent.job is not job:
            parent = _roots.setdefault(job, _Run())
        label = parent.name("run")
        token = _current_run.set(_Run(job, "" if label == "run" and not parent.job else f"{label}:"))
        try:
            return await super().wrap_run(ctx, handler=handler)
        finally:
            _current_run.reset(token)

    async def durable_sleep(self, seconds: float) -> None:
        await _job().sleep(_current_run.get().name("sleep"), seconds)

    async def wrap_model_request(
        self, ctx: RunContext[Any], *, request_context: Any, handler: capabilities.WrapModelRequestHandler
    ) -> ModelResponse:
        if self.in_durable_context and ctx.tool_manager:
            ctx.tool_manager.toolset.visit_and_replace(_require_recording)
        step = _running_step()
        if self._reserve_usd and step and not step._function.reserve_usd:
            remedy = 'Give that step its own reserve_usd. For a tool, that is metadata={"corvo": {"reserve_usd": 1}}.'
            raise errors.UserError(f'An agent inside the step "{step.name}" cannot reserve money by itself. {remedy}')
        outer = _roots.setdefault(step, _Run()) if step else _Run()
        needed_usd = max(self._reserve_usd, 2 * _ROUNDING_USD)  # A call without a reservation needs something too.
        if (
            step
            and step._function.reserve_usd
            and outer.used_usd + needed_usd > step._function.reserve_usd + _ROUNDING_USD
        ):
            problem = f'The agents inside the step "{step.name}" have used up its ${step._function.reserve_usd:g}.'
            raise corvo.Discard(f"{problem} Raise that step's reserve_usd.")
        outer.used_usd += self._reserve_usd
        try:
            return await super().wrap_model_request(ctx, request_context=request_context, handler=handler)
        except (Exception, asyncio.CancelledError) as error:
            is_cut_off = not (_is_free(error) or isinstance(error, errors.ModelRetry))
            if is_cut_off and step and step is corvo.current_step():
                if self._reserve_usd:
                    step.usage(corvo.Usage(cost_usd=self._reserve_usd))
                    outer.used_usd += self._reserve_usd
                elif outer.streams.get(ctx.run_id):  # Here, even a rejected request starts a stream.
                    step.usage(_UNKNOWN_COST)
            raise
        finally:
            outer.used_usd -= self._reserve_usd

    async def after_model_request(
        self, ctx: RunContext[Any], *, request_context: Any, response: ModelResponse
    ) -> ModelResponse:
        if step := _running_step():  # The whole agent runs inside a step.
            # With OpenAI's chat API, `incomplete` means that the caller has stopped reading. Others also mean a cut.
            is_chat = response.provider_name == "openai" and not (response.provider_response_id or "").startswith(
                "resp"
            )
            if request_context.streaming and not (is_chat and response.state == "incomplete"):
                _require_complete(response)
            outer = _roots.setdefault(step, _Run())
            outer.used_usd += self._report_usage(step, response, self._reserve_usd or None)
            outer.streams.pop(ctx.run_id, None)
        return response

    async def prepare_tools(self, ctx: RunContext[Any], tool_defs: list[ToolDefinition]) -> list[ToolDefinition]:
        if self.in_durable_context:
            _current_run.get().sequential = {one.name for one in tool_defs if one.sequential}
        return await self.prepare_output_tools(ctx, tool_defs)

    async def prepare_output_tools(self, ctx: RunContext[Any], tool_defs: list[ToolDefinition]) -> list[ToolDefinition]:
        return [replace(one, sequential=True) for one in tool_defs] if self.in_durable_context else tool_defs

    async def before_node_run(self, ctx: RunContext[Any], *, node: Any) -> Any:
        tools = ctx.tool_manager
        if self.in_durable_context and isinstance(node, CallToolsNode) and tools and tools.tools is not None:
            run, calls = _current_run.get(), node.model_response.tool_calls
            ids = {call.tool_call_id for call in calls}
            kinds = {tool.kind for call in calls if (tool := tools.get_tool_def(call.tool_name))}
            is_ordered = tools.get_parallel_execution_mode() == "sequential" or any(
                call.tool_name in run.sequential for call in calls
            )
            # After an output, Pydantic AI drops the calls that were put off. Another handler would get them first.
            has_handler = any(
                isinstance(one, capabilities.HandleDeferredToolCalls) for one in ctx.capabilities.values()
            )
            is_group = len(ids) == len(calls) > 1 and not (is_ordered or has_handler or "output" in kinds)
            run.grouped = ids if is_group else set()
        return await super().before_node_run(ctx, node=node)

    async def handle_deferred_tool_calls(
        self, ctx: RunContext[Any], *, requests: DeferredToolRequests
    ) -> DeferredToolResults | None:
        if not (requests.approvals and self.in_durable_context):
            return None
        run = _current_run.get()
        run.grouped = set()

        async def branch(call: ToolCallPart, job: corvo.Job[Any, Any]) -> bool | ToolDenied:
            _current_run.set(_Run(job, is_in_group=True, approved=run.approved))
            if execute := run.kept.pop(call.tool_call_id, None):
                try:
                    run.kept[call.tool_call_id] = partial(_replay, await execute(), None)
                    return True
                except errors.ApprovalRequired:
                    pass  # The tool or its toolset wants a real approval.
                except corvo.StepFailed, corvo.Outcome:
                    raise
                except Exception as error:  # noqa: BLE001 - Pydantic AI handles it in its second pass
                    run.kept[call.tool_call_id] = partial(_replay, None, error)
                    return True
            return await self._ask(job, call, requests.validated_args[call.tool_call_id])

        branches = {
            _shortened(call.tool_call_id, _NAME_BYTES_MAX): partial(branch, call) for call in requests.approvals
        }
        answers = await _job().all(run.name(f"tools:{run.model_calls}"), branches)
        ids = [call.tool_call_id for call in requests.approvals]
        return requests.build_results(approvals=dict(zip(ids, answers.values(), strict=True)))

    async def _ask(self, job: corvo.Job[Any, Any], call: ToolCallPart, arguments: Any) -> bool | ToolDenied:
        run, question = _current_run.get(), _question(call.tool_name, arguments)
        run.approved[call.tool_call_id] = None
        try:
            await job.approval(run.name(f"approval:{call.tool_name}"), question, timeout=self._approval_timeout)
        except corvo.StepFailed as refusal:
            if refusal.reason == "timed_out":
                return ToolDenied("Nobody approved this call in time.")
            return ToolDenied(f"A reviewer denied this call. {refusal.note or ''}".strip())
        run.approved[call.tool_call_id] = arguments
        return True

    async def wrap_tool_execute(
        self,
        ctx: RunContext[Any],
        *,
        call: ToolCallPart,
        tool_def: ToolDefinition,
        args: dict[str, Any],
        handler: capabilities.WrapToolExecuteHandler,
    ) -> Any:
        async def execute() -> Any:
            with ExitStack() as stack:
                stack.callback(_is_in_tool.reset, _is_in_tool.set(True))
                if step := _running_step():  # The whole agent runs inside a step, but each call needs its own key.
                    name = _roots.setdefault(step, _Run()).name(f"{ctx.run_step}:{call.tool_name}:{call.tool_call_id}")
                    stack.enter_context(step._with_subkey(hashlib.sha256(name.encode()).hexdigest()[:16]))
                return await handler(args)

        if not self.in_durable_context:
            return await execute()
        run = _current_run.get()
        if call.tool_call_id in run.grouped and not ctx.tool_call_approved:
            run.grouped.remove(call.tool_call_id)
            run.kept[call.tool_call_id] = execute
            raise errors.ApprovalRequired
        return await run.kept.pop(call.tool_call_id, execute)()

    async def before_tool_execute(
        self, ctx: RunContext[Any], *, call: ToolCallPart, tool_def: ToolDefinition, args: dict[str, Any]
    ) -> dict[str, Any]:
        if self.in_durable_context:  # A tool with `durable=False` gets no other check.
            _require_approved_arguments(call.tool_name, call.tool_call_id, args)
        return args

    def _report_usage(self, step: corvo.StepRun, response: ModelResponse, estimate_usd: float | None = None) -> float:
        """Adds a response's usage to a step, and returns its cost in US dollars, or else the estimate."""
        used, model, cost = response.usage, response.model_name or "", estimate_usd
        try:
            cost = self._cost_of(response)
        except Exception as error:  # noqa: BLE001 - a faulty `price` must not lose a response that has been paid for
            text = 'The cost of the model "%s" in step "%s" is unknown, so its reservation of $%g is charged: %r'
            _log.warning(text, model, step.name, self._reserve_usd, error)
        usage = corvo.Usage(
            model=model or "unknown",
            provider=response.provider_name or "",
            input_tokens=max(used.input_tokens - used.cache_read_tokens - used.cache_write_tokens, 0),
            output_tokens=used.output_tokens,
            cache_creation_tokens=used.cache_write_tokens,
            cache_read_tokens=used.cache_read_tokens,
            cost_usd=cost,
        )
        step.usage(usage)
        return cost or 0

    def _cost_of(self, response: ModelResponse) -> float:
        """Returns a response's cost in US dollars, or raises an exception that says why it is unknown."""
        used = response.usage
        if not (used.total_tokens or used.cost):  # Pydantic AI gives a response without tokens the cost 0.
            raise LookupError("The provider has reported no tokens.")
        if used.cost is not None and not (self._price and used.total_tokens):
            return float(used.cost)
        if not self._price:
            try:
                return float(response.cost().total_price)
            except LookupError, ValueError:
                raise LookupError("The model has no known price. Pass price= to CorvoDurability.") from None
        cost = self._price(response)
        if cost is None or not 0 <= float(cost) < math.inf:
            raise ValueError(f"The price function has returned {cost!r} instead of US dollars.")
        return float(cost)


class _Backend(durable.DurableOperationBackend[Any]):
    """Runs Pydantic AI's operations as steps. Its ready-made backends would not reveal a tool call's ID."""

    def __init__(self, owner: CorvoDurability) -> None:
        self._owner = owner

    def bind(self, operation: durable.DurableOperation[Any, Any, Any]) -> _Operation:
        return _Operation(self._owner, operation)

    def config_for_tool(self, operation: Any, *, tool: Any, tool_name: str) -> Any:
        return ((tool and tool.tool_def.metadata) or {}).get("corvo", {})

    def registrations(self) -> list[Callable[..., object]]:
        return []


class _Operation(durable.BoundDurableOperation[Any, Any, Any]):
    """One kind of operation, such as the calls to a model or to the tools of a toolset."""

    def __init__(self, owner: CorvoDurability, operation: durable.DurableOperation[Any, Any, Any]) -> None:
        self._owner, self._operation = owner, operation

    @property
    def operation(self) -> durable.DurableOperation[Any, Any, Any]:
        return self._operation

    async def __call__(self, params: Any, *, config: Any = None) -> Any:
        kind = self._operation.operation_id
        if isinstance(kind, durable.EventStreamHandlerId):  # `_write_text` needs only the model's events.
            return None
        if _running_step():
            return await self._operation.handler(params)
        run = _current_run.get()
        options: dict[str, Any] = {}
        is_paid = isinstance(kind, (durable.ModelRequestId, durable.ModelCompactMessagesId))
        if is_paid:
            run.model_calls, run.approved, run.kept = run.model_calls + 1, {}, {}
            base, options = f"model:{run.model_calls}", {"reserve_usd": self._owner._reserve_usd}
        elif isinstance(kind, durable.ToolsetCallToolId):
            base, options = f"tool:{run.label(params.name, params.ctx.tool_call_id)}", config or {}
            _require_approved_arguments(params.name, params.ctx.tool_call_id, params.tool_args)
        elif isinstance(kind, durable.ToolsetValidateToolArgumentsId):
            base = f"validate:{run.label(params.name, params.ctx.tool_call_id)}"
        else:
            what = durable.JournalOperationNamer("").operation_name(kind).strip("_").replace("__", ":")
            base = f"{what}:{run.model_calls}"

        async def function(step: corvo.StepRun) -> Any:
            try:
                with durable.durable_unit_scope(), _inside(step):
                    result = await _with_outcomes(step, self._operation.handler(params), is_paid)
                if isinstance(kind, durable.ModelRequestId) and kind.streaming:
                    _require_complete(getattr(result, "response", result))
                    step.write("")  # A response without text must still replace the text of a failed attempt.
            except Exception, asyncio.CancelledError:
                if is_paid and step is corvo.current_step() and _roots.get(step, _Run()).streams:
                    step.usage(_UNKNOWN_COST)
                raise
            if is_paid:
                self._owner._report_usage(step, getattr(result, "response", result))
            if isinstance(kind, durable.ToolsetCallToolId) and getattr(result, "kind", "") == "approval_required":
                # The step would look as if the tool had done its work. Returning an error parks the job.
                return TypeError("a running tool cannot raise ApprovalRequired: raise it in the tool's args_validator")
            try:
                return self._operation.result_codec.dump(result)
            except (TypeError, ValueError) as error:
                return error  # This cannot be stored either, so it parks the job, where raising would repeat the call.

        async with run.turn:
            return self._operation.result_codec.load(await _job().step(run.name(base), function, **options))


async def _replay(result: Any, error: Exception | None) -> Any:
    if error is not None:
        raise error
    return result


def _job() -> corvo.Job[Any, Any]:
    job = _current_run.get().job
    assert job
    return job


@contextmanager
def _inside(step: corvo.StepRun | None) -> Iterator[None]:
    token = _outer_step.set(step)
    try:
        yield
    finally:
        _outer_step.reset(token)


def _running_step() -> corvo.StepRun | None:
    """Returns the current step, and stops an agent that has outlived the step in which it started."""
    step, outer = corvo.current_step(), _outer_step.get()
    if outer and not step:
        raise errors.UserError(
            f'This agent started inside the step "{outer.name}", which has ended. '
            "Await or cancel the agent before that step returns, for example with an asyncio.TaskGroup."
        )
    return step


def _require_approved_arguments(tool: str, call_id: str, arguments: Mapping[str, Any]) -> None:
    approved = _current_run.get().approved
    if call_id in approved and approved[call_id] != to_jsonable_python(
        arguments, bytes_mode="base64", serialize_unknown=True
    ):
        cause = "A hook, a validator or a toolset has changed them, so move that change into the tool."
        raise errors.UserError(f'The arguments of the tool "{tool}" are not the approved ones. {cause}')


async def _with_outcomes[T](step: corvo.StepRun, work: Awaitable[T], is_model: bool) -> T:
    """Awaits an operation, and snoozes its step after a 429. No error discards, since a wrong key must undo nothing."""
    try:
        return await work
    except Exception as error:
        rejections = [one for one in _causes(error) if isinstance(one, errors.ModelHTTPError) and not one.in_stream]
        if is_model and _is_free(error):
            step.usage(corvo.Usage())
        if waits := [one.retry_after for one in rejections if one.status_code == 429 and one.retry_after is not None]:
            raise corvo.Snooze(min(max(min(waits), 1), _SNOOZE_S_MAX)) from error
        raise


def _require_complete(response: ModelResponse) -> None:
    """A proxy can end a stream cleanly in the middle. Pydantic AI accepts that, and may make up the reason `stop`."""
    provider, reason = response.provider_name, response.finish_reason
    if (response.provider_details or {}).get("finish_reason") or response.state in ("interrupted", "suspended"):
        return
    if provider in (None, "test"):  # `FunctionModel` has no provider.
        return
    if provider == "snowflake":  # It sends no finish reason for Claude models.
        is_complete = response.usage.total_tokens > 0
    elif provider == "groq" and reason is None:  # It ends like this after invalid arguments, which the model corrects.
        is_complete = bool(response.tool_calls)
    elif reason is None:  # OpenAI's chat model drops a reason that arrives without a delta.
        is_complete = provider in ("openai", "azure") and (response.provider_response_id or "").startswith("chatcmpl")
    else:  # For xAI and Google's Interactions API, Pydantic AI keeps only the translated reason.
        is_complete = reason != "stop" or str(provider).startswith(("xai", "google"))
    if not is_complete:
        raise ConnectionError(
            "The model's stream ended without a finish reason, so it may be incomplete. "
            "If your provider never sends one, do not stream."
        )


def _causes(error: BaseException) -> Sequence[Any]:
    return error.exceptions if isinstance(error, errors.FallbackExceptionGroup) else [error]


def _is_free(error: BaseException) -> bool:
    """Whether the provider has rejected a request. After a gateway's 502 or 504, the model may have done its work."""
    return all(
        isinstance(one, errors.ModelHTTPError) and not one.in_stream and one.status_code not in (502, 504)
        for one in _causes(error)
    )


async def _write_text(ctx: RunContext[Any], events: AsyncIterable[messages.AgentStreamEvent]) -> None:
    """Also notes how far the stream has got, because one that is cut off has an unknown cost."""
    step = corvo.current_step()
    streams = _roots.setdefault(step, _Run()).streams if step else {}
    streams[ctx.run_id] = False
    step = None if _is_in_tool.get() else step  # A sub-agent's text is for the agent that called it.
    async for event in events:
        if isinstance(event, messages.PartStartEvent):
            streams[ctx.run_id] = True
        if step and isinstance(event, messages.PartStartEvent) and isinstance(event.part, messages.TextPart):
            step.write(event.part.content)
        elif step and isinstance(event, messages.PartDeltaEvent) and isinstance(event.delta, messages.TextPartDelta):
            step.write(event.delta.content_delta)


def _require_recording(toolset: AbstractToolset[Any]) -> AbstractToolset[Any]:
    """Rejects a toolset that Pydantic AI has not wrapped for recording, because each replay would repeat its calls."""
    is_exempt = isinstance(toolset, FunctionToolset) and all(one.durable is False for one in toolset.tools.values())
    if not (is_exempt or toolset.id == "<output>" or isinstance(toolset, (WrapperToolset, ExternalToolset))):
        remedy = 'Wrap it: DynamicToolset(lambda ctx: toolset, id="NAME").'
        if isinstance(toolset, (FunctionToolset, DynamicToolset)):
            remedy = "Give it a unique id, or return it from the capability's get_toolset."
        raise errors.UserError(f"The calls of {toolset.label} cannot be recorded as steps. {remedy}")
    return toolset


def _question(tool: str, arguments: Mapping[str, Any]) -> str:
    """Returns a question that changes with any argument. Long values are cut, so that they cannot hide the others."""
    texts = {key: json.dumps(value, ensure_ascii=False, sort_keys=True) for key, value in sorted(arguments.items())}
    for share in (_QUESTION_BYTES_MAX, 3500 // max(len(texts), 1)):
        listed = ", ".join(f"{key}={_shortened(text, max(share, 80))}" for key, text in texts.items())
        if len((question := f"Run {tool}({listed})?").encode()) <= _QUESTION_BYTES_MAX:
            break
    return _shortened(question, _QUESTION_BYTES_MAX)


def _shortened(text: str, bytes_max: int) -> str:
    """Replaces the end of a text that is too long with a hash of the whole text."""
    data = text.encode(errors="backslashreplace")
    if len(data) <= bytes_max:
        return data.decode()
    return f"{data[: bytes_max - 35].decode(errors='ignore')}...{hashlib.sha256(data).hexdigest()[:32]}"
