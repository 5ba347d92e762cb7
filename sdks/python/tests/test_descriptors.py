"""The SDK offers every option of the API. A new field in one of these requests fails here until the SDK can set it."""

from datetime import UTC, datetime
from typing import Any, get_args

import pytest
from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import Message

import corvo
from corvo._gen.words_gen import Priority
from corvo._jobs.job_options_gen import OPTION_FIELDS
from corvo._transport.connection import Connection
from corvo._worker.acks import ack_item
from corvo.options.v1 import options_pb2
from corvo.v1 import worker_pb2 as pb

NOT_OFFERED = {
    "validate_only": "`client.validate_only()` sets it on every request",
    "expire_after": "the same as expire_after_ms",
    "retry_base_delay_ms": "the same as retry_base_delay",
    "retry_max_delay_ms": "the same as retry_max_delay",
    "chain": "durable steps replace chains",
    "chain_id": "an older form of chain",
    "chain_step": "an older form of chain",
    "chain_config_json": "an older form of chain",
    "ack_status": "the same as agent_status",
    "worker_id": "identifies a lease for clients that have no fence",
    "attempt": "identifies a lease for clients that have no fence",
    "trace_json": "the server does not store it",
    "exit_reason": "the server does not store it",
    "stream_delta": "an older form of `job.write`",
    "error_type": "only the worker reports it",
    "unknown_history": "only the worker replays steps",
}
LATER: Any = {
    "priority": "high",
    "max_attempts": 2,
    "backoff": "fixed",
    "backoff_base": 1,
    "backoff_max": 2,
    "delay": 1,
    "expire_after": 1,
    "tags": {"a": "b"},
    "agent": corvo.Agent(1, 1, 1),
    "time_limit": 1,
    "flow": corvo.Flow(group="g", limits={"l": corvo.Use("k", 2)}, sequence=corvo.Sequence("k", hold_on_failure=True)),
}
USAGE = corvo.Usage(
    input_tokens=1, output_tokens=1, cache_creation_tokens=1, cache_read_tokens=1, model="m", provider="p", cost_usd=1
)


def rules(field: FieldDescriptor) -> Any:
    return field.GetOptions().Extensions[options_pb2.field]


class Collecting:
    """A wire that notes which fields of which messages were set, at any depth."""

    def __init__(self) -> None:
        self.seen: dict[Any, set[str]] = {}

    async def unary(self, path: str, request: Message, response: Any, *_: object) -> Any:
        self.note(request)
        if response is pb.EnqueueResponse:
            return response(job_id="j")
        return response(job_ids=["j"]) if response is pb.EnqueueBatchResponse else response()

    def note(self, message: Any) -> None:
        if not message.DESCRIPTOR.full_name.startswith("corvo."):
            return
        names = self.seen.setdefault(message.DESCRIPTOR, set())
        for field, value in message.ListFields():
            names.add(field.name)
            if field.message_type:
                is_map = field.message_type.GetOptions().map_entry
                for part in value.values() if is_map else value if field.is_repeated else [value]:
                    self.note(part)


async def test_every_field_of_the_requests_for_jobs_can_be_set() -> None:
    wire: Any = Collecting()
    client = corvo.Client(Connection(wire))
    later, files = corvo.define_job("later", **LATER), [corvo.Artifact("a", "b")]
    await client.enqueue(later, 1, unique_key="k", unique_period=1, checkpoint=1)
    await client.enqueue("q", 1, scheduled_at=datetime.now(UTC), parent_id="p", batch_id="b", traceparent="t")
    await client.enqueue("q", 1, tracestate="s")
    await client.enqueue("q", 1, depends_on=["j"], ignore_missing_dependencies=True, idempotency_key="k")
    await client.enqueue("q", 1, callback_url="u")
    for sequence in (corvo.Sequence("k", "replace", max_delay=1), corvo.Sequence("k", "collect", size=2)):
        await client.enqueue("q", [1], flow=corvo.Flow(sequence=sequence))
    await client.enqueue_batch([corvo.add("q", 1)], corvo.Callback(later, 1))
    await client.batches.create(corvo.Callback(later, 1))
    end: Any = {"fence": 1, "result": 1, "checkpoint": 1, "exit_chain": True, "agent_status": "hold", "usage": USAGE}
    limits = end["limits"] = [corvo.LimitReport("l", cost=1, pause=1)]
    await client.ack("j", hold_reason="r", artifacts=files, **end)
    await client.commit("j", hold_reason="r", add=[corvo.add("q", 1)], keep=True, **end)
    await client.ack("j", result_error="e")
    await client.commit("j", result_error="e")
    await client.fail("j", "e", backtrace="b", fence=1, retry_after=1, final=True, limits=limits)
    await client.fail("j", "e", reason="exhausted", failed_steps=["s"])
    await client.fail("j", "e", cancel=True)
    flags: Any = {"cancel": True, "count_attempt": True, "unstarted": True}
    await client.release("j", fence=1, checkpoint=1, delay=1, reason="r", limits=limits, **flags)
    await client.heartbeat({"j": corvo.Heartbeat(fence=1, lease=1, progress={}, checkpoint={}, usage=USAGE)})
    job = corvo.FetchedJob(pb.FetchBatchJob(job_id="j", fence=1), str)
    for outcome in (corvo.Done(1, artifacts=files), corvo.Hold("r", checkpoint=1, usage=USAGE)):
        wire.note(ack_item(job, outcome, str))
    wire.note(ack_item(job, corvo.Done(object()), corvo.define_job("any").result.encode))
    # The table of job options is proof enough, so that a new option needs no change here.
    for message in (pb.EnqueueRequest, pb.JobOptions):
        wire.seen[message.DESCRIPTOR] |= {field for field, _ in OPTION_FIELDS.values()}
    missing = {
        f"{message.name}.{field.name}"
        for message, names in wire.seen.items()
        for field in message.fields
        if field.name not in names and field.name not in NOT_OFFERED and not rules(field).hidden
    }
    # A handler ends its chain with `job.commit`, the worker adds the charges to an acknowledgement, and only a `Worker`
    # or `WorkerFacts` describes a worker.
    assert missing == {"AckBatchItem.step_status", "AckBatchItem.limits", "HeartbeatRequest.worker"}


@pytest.mark.parametrize(("option", "field"), [("priority", "priority"), ("backoff", "retry_backoff")])
def test_every_word_of_the_api_is_accepted(option: str, field: str) -> None:
    words = list(rules(pb.EnqueueRequest.DESCRIPTOR.fields_by_name[field]).words)
    assert words
    assert [getattr(corvo.add("q", 1, **{option: word})._request, field) for word in words] == words
    assert option != "priority" or get_args(Priority) == (*words, *range(3, 10))
