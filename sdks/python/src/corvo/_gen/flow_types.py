"""The types that describe a job's flow, which the generated types contain.

They are written by hand, because applications construct them for every job. `_jobs.flow` checks and encodes them.
"""

from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, field

from corvo.v1 import flow_pb2 as pb

from .._core.conversions import Duration, enum_word
from .words_gen import SequenceMode

MODE_PREFIX = "SEQUENCE_MODE_"


@dataclass(frozen=True, slots=True)
class Use:
    """Says which key of a limit a job counts against, and how much.

    Attributes:
        key: The key, such as a customer's ID, in at most 255 bytes. Every key has the limit's whole capacity. Omit the
            key for a limit that all jobs share.
        cost: How many units of the limit the job uses, from 1 to 1,000,000,000. A fraction is rounded up.
    """

    key: str = ""
    cost: float = 1


@dataclass(frozen=True, slots=True)
class Sequence:
    """Runs the jobs of a queue that have the same key one at a time, in the order in which they were enqueued.

    Attributes:
        key: Identifies the sequence within its queue, such as an invoice's ID, in 1 to 255 bytes.
        mode: What the new job does to the sequence's latest job, if that job was enqueued with the same mode. With
            `append`, the new job runs after it. With `replace`, a job that has not started gets the new payload, and
            the option `delay` postpones it again, which debounces the requests. With `collect`, the payload must be a
            list, and a job that has not started gets the new items (see `Collect`). With `cancel`, the latest job is
            cancelled even if it is running.
        max_delay: For the mode `replace`, the longest time for which newer requests can postpone a job, counted from
            its creation. Default: no maximum.
        size: For the mode `collect`, which requires it, the most items that one job collects, from 2 to 1,000.
        hold_on_failure: Holds a job that has failed for good, so that later jobs wait until you approve, reject, cancel
            or delete it. By default, the job becomes dead and the sequence continues.
    """

    key: str
    mode: SequenceMode = "append"
    _: KW_ONLY
    max_delay: Duration | None = None
    size: int | None = None
    hold_on_failure: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Flow:
    """Controls when a job may start, based on keys that you choose, such as a customer or an order.

    Example:
        Flow(group=doc.org, limits={"tenant": Use(key=doc.org), "tokens": Use(cost=doc.tokens)})

    Attributes:
        group: The group that the job belongs to, such as a customer's ID, in at most 255 bytes. The groups of a queue
            share its workers fairly, so one group's backlog does not delay the other groups.
        limits: Up to 4 limits that the job must fit into before it starts, by name. Create the limits with
            `client.limits.put` first.
        sequence: Orders the job behind the earlier jobs of its queue that have the same sequence key, or merges it into
            the latest of those jobs.
    """

    group: str | None = None
    limits: Mapping[str, Use] = field(default_factory=dict)
    sequence: Sequence | None = None


def decode_flow(message: pb.Flow) -> Flow:
    """Converts a message to a flow."""
    limits = {use.name: Use(use.key, use.cost or 1) for use in message.limits}
    sequence = _decode_sequence(message.sequence) if message.HasField("sequence") else None
    return Flow(group=message.group or None, limits=limits, sequence=sequence)


def _decode_sequence(message: pb.Sequence) -> Sequence:
    return Sequence(
        message.key,
        enum_word(pb.SequenceMode, MODE_PREFIX, message.mode or pb.SEQUENCE_MODE_APPEND),
        max_delay=message.max_delay_ms / 1000 or None,
        size=message.size or None,
        hold_on_failure=message.hold_on_failure,
    )
