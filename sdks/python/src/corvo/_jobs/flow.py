"""Flow control: checks and encodes a job's limits, group and sequence, and what an attempt reports to its limits."""

import math
import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import KW_ONLY, dataclass
from typing import Any

from corvo.v1 import flow_pb2 as pb

from .._core.conversions import Duration, millis, one_of, seconds, short, whole
from .._gen.flow_types import MODE_PREFIX, Flow, Sequence, Use

DAY = 86_400
"""The longest time limit and the longest pause, in seconds."""
COST_MAX = 1_000_000_000
_LIMITS_MAX = 4
_LIMIT_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")
_MODES = [name.removeprefix(MODE_PREFIX).lower() for name, number in pb.SequenceMode.items() if number]


@dataclass(frozen=True, slots=True)
class Collect[Item = Any]:
    """Makes a job definition collect its payloads, so that `enqueue` takes one item and the handler gets a list.

    A job runs as soon as it is full, or else when the definition's `delay` has passed since its first item. Jobs with
    the same key run one at a time.

    Attributes:
        key: Decides which items are collected together. It is a string, or a function that returns one for an item.
        size: The most items that one job collects, from 2 to 1,000.
        hold_on_failure: Holds a job that has failed for good, so that later jobs with its key wait for your decision.
    """

    key: str | Callable[[Item], str]
    size: int
    _: KW_ONLY
    hold_on_failure: bool = False

    def sequence_for(self, item: Item) -> Sequence:
        """Returns the sequence that collects an item."""
        key = self.key(item) if callable(self.key) else self.key
        return Sequence(key, "collect", size=self.size, hold_on_failure=self.hold_on_failure)


@dataclass(frozen=True, slots=True)
class LimitReport:
    """Tells one of a job's limits what happened during an attempt. Use it for jobs that you leased with `fetch`.

    A handler calls `job.charge` or raises `RateLimited` instead.

    Attributes:
        name: The name of the limit.
        cost: The attempt's real cost, from 0 to 1,000,000,000. It replaces the cost that the job was enqueued with.
        pause: Pauses the job's key for all workers for this long, up to a day.
    """

    name: str
    _: KW_ONLY
    cost: float | None = None
    pause: Duration = 0


def merged(flows: Iterable[Flow | None]) -> Flow:
    """Combines flows. A later group or sequence replaces an earlier one, and limits are combined by name."""
    group, sequence = None, None
    limits: dict[str, Use] = {}
    for one in flows:
        if one is not None:
            flow = _of_type("flow", one, Flow)
            group = group if flow.group is None else flow.group
            sequence = sequence if flow.sequence is None else flow.sequence
            if not isinstance(flow.limits, Mapping):
                raise TypeError('flow.limits must be a dictionary, such as {"tenant": corvo.Use(key="acme")}')
            limits.update(flow.limits)
    return Flow(group=group, limits=limits, sequence=sequence)


def encode_flow(flow: Flow) -> pb.Flow | None:
    """Converts a flow to its message, or to None if it is empty. An invalid flow raises an error."""
    if len(flow.limits) > _LIMITS_MAX:
        raise ValueError(f"flow.limits can have at most {_LIMITS_MAX} limits, not {len(flow.limits)}")
    message = pb.Flow(
        group="" if flow.group is None else _key("flow.group", flow.group),
        limits=[_encode_use(name, use) for name, use in flow.limits.items()],
        sequence=None if flow.sequence is None else _encode_sequence(flow.sequence),
    )
    return message if message.ByteSize() else None


def _encode_use(name: str, use: Use) -> pb.LimitUse:
    if not (isinstance(name, str) and _LIMIT_NAME.fullmatch(name)):
        rule = "use 1 to 64 letters, digits, dots, dashes or underscores, starting with a letter or a digit"
        raise ValueError(f"flow.limits has the invalid name {name!r:.80}: {rule}")
    where = f"flow.limits[{name!r}]"
    _of_type(where, use, Use)
    return pb.LimitUse(name=name, key=_key(f"{where}.key", use.key), cost=units(f"{where}.cost", use.cost, 1))


def _encode_sequence(sequence: Sequence) -> pb.Sequence:
    mode = one_of("flow.sequence.mode", _of_type("flow.sequence", sequence, Sequence).mode, _MODES)
    for option, its_mode in (("max_delay", "replace"), ("size", "collect")):
        if getattr(sequence, option) is not None and mode != its_mode:
            remedy = "remove it, or change the mode"
            raise ValueError(f"flow.sequence.{option} applies only to the mode {its_mode}, not {mode}; {remedy}")
    size: Any = sequence.size
    return pb.Sequence(
        key=_key("flow.sequence.key", sequence.key, least=1),
        mode=MODE_PREFIX + mode.upper(),
        max_delay_ms=millis("flow.sequence.max_delay", sequence.max_delay),
        size=whole("flow.sequence.size", size, 2, 1_000) if mode == "collect" else 0,
        hold_on_failure=sequence.hold_on_failure,
    )


def encode_reports(reports: Iterable[LimitReport]) -> list[pb.LimitReport]:
    """Converts reports to their messages. Raises `ValueError` for a cost or a pause that is out of range."""
    return [
        pb.LimitReport(
            name=one.name,
            cost=None if one.cost is None else units(f"limits[{at}].cost", one.cost, 0),
            pause_ms=millis("pause", seconds(f"limits[{at}].pause", one.pause, 0, DAY)),
        )
        for at, one in enumerate(reports)
    ]


def units(name: str, cost: float, least: int) -> int:
    """Rounds a cost up to whole units, and checks that the result is in range."""
    if isinstance(cost, (int, float)) and 0 <= cost <= COST_MAX and math.ceil(cost) >= least:
        return math.ceil(cost)
    raise ValueError(f"{name} must be a number from {least} to {COST_MAX}, not {cost!r:.40}")


def _key(name: str, value: str, least: int = 0) -> str:
    if not isinstance(value, str):
        raise TypeError(f"{name} must be a string, not {type(value).__name__}; convert an ID with str()")
    return short(name, value, least=least)


def _of_type[T](name: str, value: T, kind: type[T]) -> T:
    if not isinstance(value, kind):
        raise TypeError(f"{name} must be a corvo.{kind.__name__}, not {type(value).__name__}")
    return value
