"""Converts and checks single values on their way between the SDK's types and the API's messages.

The generated calls use these functions, as tools/protogen/sdk/codecs.mjs specifies, and so does hand-written code. A
function that takes an option's name raises `ValueError` with that name if the value is invalid.
"""

import dataclasses
import math
import re
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from typing import Any

from google.protobuf.timestamp_pb2 import Timestamp

from .payload import (  # The generated code uses these functions.
    object_json as object_json,  # noqa: PLC0414
    optional_json as optional_json,  # noqa: PLC0414
    parsed as parsed,  # noqa: PLC0414
)

Duration = float | timedelta
"""A number of seconds, or a `timedelta`."""

YEAR = 366 * 86_400
"""The longest duration that the server accepts, in seconds."""


def seconds(name: str, value: Duration, least: float = 0, most: float = YEAR) -> float:
    """Converts a duration to seconds, and checks that it is between `least` and `most`."""
    number = value.total_seconds() if isinstance(value, timedelta) else value
    if not least <= number <= most:
        raise ValueError(f"{name} must be {least:.15g} to {most:.15g} seconds, not {number:.15g}")
    return float(number)


def remaining(name: str, delay: Duration, most: float = YEAR) -> float:
    """Converts a delay to seconds. One that is computed from a date is negative once that date has passed."""
    number = delay.total_seconds() if isinstance(delay, timedelta) else delay
    return 0.0 if number < 0 else seconds(name, number, 0, most)


def millis(name: str, value: Duration | None, least: float = 0) -> int:
    """Converts a duration to whole milliseconds, rounded up. None becomes 0."""
    # Rounded first, because 0.07 * 1000 is a little more than 70.
    return 0 if value is None else math.ceil(round(seconds(name, value, least) * 1000, 6))


def time_allowed(name: str, value: Duration) -> float:
    """The server reads 0 as no limit, but a caller who has computed it means that no time is left."""
    number = value.total_seconds() if isinstance(value, timedelta) else value
    if number <= 0:
        raise ValueError(f"{name} must be more than 0; skip a job that has no time left, or omit {name} for no limit")
    return max(number, 1e-6)  # Less would be rounded to 0.


def longest_backoff(name: str, value: Duration) -> str:
    """The server reads 0 as no limit, which is the opposite of what a caller would mean by it."""
    if not value:
        raise ValueError(f'{name} must be more than 0; use backoff="none" to retry at once, or math.inf for no limit')
    return "0s" if value == math.inf else f"{millis(name, value)}ms"


def parse_duration(text: str) -> float:
    """Converts a duration that the server has accepted, such as `1m30s`, to seconds."""
    units = {"ns": 1e-9, "us": 1e-6, "µs": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3600}
    return round(sum(float(number) * units[unit] for number, unit in re.findall(r"([\d.]+)([^\d.]+)", text)), 9)


def whole(name: str, value: int, least: int, most: int) -> int:
    """Checks that a value is a whole number between `least` and `most`."""
    if isinstance(value, int) and least <= value <= most:
        return value
    raise ValueError(f"{name} must be a whole number from {least} to {most}, not {value!r}")


def one_of(name: str, value: str | int, words: Iterable[str | int]) -> str:
    """Checks that a value is one of the allowed words. A digit can also be a number."""
    allowed = [word for word in words if isinstance(word, str)]
    word = str(value) if isinstance(value, int) else value
    if word in allowed:
        return word
    raise ValueError(f"{name} must be one of {', '.join(allowed)}, not {value!r}")


def short(name: str, value: str, most: int = 255, least: int = 0) -> str:
    """Checks the length of a string in bytes."""
    try:
        size = len(value.encode())
    except AttributeError, UnicodeError:
        raise ValueError(f"{name} must be a string of valid Unicode, not {value!r:.40}") from None
    if least <= size <= most:
        return value
    raise ValueError(f"{name} must have {least} to {most} bytes, not {size}")


def key(name: str, value: str, most: int) -> str:
    """The server cannot tell an empty key from no key, so it would accept every duplicate."""
    if value == "":
        raise ValueError(f"{name} is empty; pass a key, or leave {name} out")
    return short(name, value, most)


def queue_name(name: str) -> str:
    """Checks the name of a queue. It rejects wildcards, because the server would take `*` literally."""
    if "*" in name:
        remedy = "use corvo.Pattern for a handler, or a call such as pause_queues"
        raise ValueError(f"invalid queue name {name[:255]!r}: wildcards are not supported in a name; {remedy}")
    return short("queue", name, 255, 1)


def moment(name: str, value: datetime) -> datetime:
    """Converts a time to UTC. A time without a time zone is ambiguous, so it is rejected."""
    if value.tzinfo is None:
        raise ValueError(f"{name} needs a time zone; use datetime.now(timezone.utc), or call astimezone() on it")
    return value.astimezone(UTC)


def timestamp(name: str, value: datetime) -> Timestamp:
    """Converts a time to a message, because older versions of protobuf do not accept a `datetime` in its place."""
    message = Timestamp()
    message.FromDatetime(moment(name, value))
    return message


def time_in_id(job_id: str) -> datetime:
    """Returns when a job was enqueued."""
    if len(job_id) < 20:  # The made-up IDs of tests contain no time, so those jobs were enqueued just now.
        return datetime.now(UTC)
    return datetime.fromtimestamp(0, UTC) + timedelta(microseconds=int(job_id[4:20], 16) // 1000)


def duration_in(name: str, value: Duration, per_second: float, most: float = YEAR) -> int:
    """Converts a duration to a whole number of units, rounded up. One second has `per_second` of these units."""
    return math.ceil(round(seconds(name, value, 0, most) * per_second, 6))


def items[T](name: str, values: Sequence[T]) -> Sequence[T]:
    """Rejects a string or a dict in place of a list. Python would otherwise use its characters or its keys."""
    if isinstance(values, str):
        raise TypeError(f"{name} must be a list, not a string; put the value in brackets")
    if isinstance(values, Mapping):
        raise TypeError(f"{name} must be a list, not a dict")
    return values


def not_empty[T](name: str, value: T) -> T:
    """Rejects False and an empty string, list or dict as a restriction, because the server would ignore it."""
    if not value:
        given = "False" if isinstance(value, bool) else "empty"
        raise ValueError(f"{name} is {given}, which would match everything; pass a value, or leave {name} out")
    return value


OMITTED: Any = ...
"""The default of a filter's conditions. It tells a condition that was left out from one that was set to None."""


def without_none(conditions: Any) -> Any:
    """Rejects a filter with a condition that is None, which usually comes from a variable that was never set."""
    for name in (field.name for field in dataclasses.fields(conditions) if getattr(conditions, field.name) is None):
        raise ValueError(f"{name} is None, which would match everything; pass a value, or leave {name} out")
    return conditions


def omitted_as_none(conditions: Any) -> Any:
    """Returns a copy of a filter in which the omitted conditions are None."""
    omitted = [field.name for field in dataclasses.fields(conditions) if getattr(conditions, field.name) is OMITTED]
    return dataclasses.replace(conditions, **dict.fromkeys(omitted))


def word(text: str) -> Any:
    """Returns a string from the server in a form that type checkers accept for a `Literal`."""
    return text


def policy_tags(policy: Any) -> dict[str, str]:
    """Returns all tag conditions of a policy, including the single tag that REST clients can set separately."""
    return {**parsed(policy.tags_json, {}), **({policy.tag_key: policy.tag_value} if policy.tag_key else {})}


def priority_name(priority: int) -> Any:
    """Converts the server's priority number to its name."""
    return ("critical", "high", "normal")[priority] if priority < 3 else str(priority)


def enum_word(enum: Any, prefix: str, number: int) -> Any:
    """Returns the lower-case name of an enum value. A value that only a newer server knows is `unknown`."""
    value = enum.DESCRIPTOR.values_by_number.get(number)
    return value.name.removeprefix(prefix).lower() if value else "unknown"


def keyword(name: str, value: Any) -> dict[str, Any]:
    """Returns a keyword argument for a field whose name Python reserves, such as `from`."""
    return {name: value}
