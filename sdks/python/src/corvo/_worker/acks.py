"""Turns the outcome of a handler into an acknowledgement."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from corvo.v1 import worker_pb2 as pb

from .._core.payload import MISSING, optional_json
from .._jobs.outcome import Continue, Done, Hold
from .._jobs.requests import artifact_messages, usage_report

_STORED_BYTES_MAX = 256 * 1024
"""The server's limit for a result or a checkpoint."""


def _storable(text: str, what: str) -> str:
    size = len(text) if text.isascii() else len(text.encode())
    if size <= _STORED_BYTES_MAX:
        return text
    remedy = "store it elsewhere and return a reference to it"
    raise ValueError(f"the {what} has {size} bytes, and the limit is {_STORED_BYTES_MAX}; {remedy}")


def ack_item(job: Any, outcome: Done | Continue | Hold, encode: Callable[[Any], str]) -> pb.AckBatchItem:
    """Builds a job's acknowledgement. Raises if the result cannot be serialized or is too large."""
    result_json = "" if outcome.result is MISSING else _storable(encode(outcome.result), "result")
    is_agent = job.agent is not None
    if type(outcome) is Done and not (is_agent or outcome.usage or outcome.artifacts) and outcome.checkpoint is MISSING:
        # Nearly every job ends like this, and protobuf spends time on each field that it is given.
        return pb.AckBatchItem(job_id=job.id, fence=job.fence, result_json=result_json)
    status = {Done: "done", Continue: "continue", Hold: "hold"}[type(outcome)]
    return pb.AckBatchItem(
        job_id=job.id,
        fence=job.fence,
        result_json=result_json,
        checkpoint_json=_storable(optional_json(outcome.checkpoint, "checkpoint"), "checkpoint"),
        agent_status="" if status == "done" and not is_agent else status,
        hold_reason=outcome.reason if isinstance(outcome, Hold) else "",
        usage=usage_report(outcome.usage),
        artifacts=artifact_messages(outcome.artifacts) if isinstance(outcome, Done) else (),
    )
