"""Turns the outcome of a handler into an acknowledgement."""

from collections.abc import Callable
from typing import Any

from corvo.v1 import worker_pb2 as pb

from .._core.payload import MISSING, optional_json
from .._jobs.outcome import Continue, Done, Hold
from .._jobs.requests import artifact_messages, usage_report
from .._jobs.results import stored_result


def ack_item(job: Any, outcome: Done | Continue | Hold, encode: Callable[[Any], str]) -> pb.AckBatchItem:
    """Builds a job's acknowledgement. Raises if its checkpoint cannot be stored, or its result is unfinished work."""
    stored = stored_result(job.id, outcome.result, encode)
    is_agent = job.agent is not None
    has_more = is_agent or outcome.usage or outcome.checkpoint is not MISSING
    if isinstance(stored, str) and type(outcome) is Done and not (has_more or outcome.artifacts):
        # Nearly every job ends like this, and protobuf spends time on each field that it is given.
        return pb.AckBatchItem(job_id=job.id, fence=job.fence, result_json=stored)
    status = {Done: "done", Continue: "continue", Hold: "hold"}[type(outcome)]
    return pb.AckBatchItem(
        job_id=job.id,
        fence=job.fence,
        result_json=stored if isinstance(stored, str) else "",
        result_error="" if isinstance(stored, str) else stored.reason,
        checkpoint_json=optional_json(outcome.checkpoint, "checkpoint"),
        agent_status="" if status == "done" and not is_agent else status,
        hold_reason=outcome.reason if isinstance(outcome, Hold) else "",
        usage=usage_report(outcome.usage),
        artifacts=artifact_messages(outcome.artifacts) if isinstance(outcome, Done) else (),
    )
