"""Fingerprints, with which a replay notices that the input of a call has changed.

A deploy may add fields to an input, such as a child's payload. The call's record therefore has the names of the fields
beside its fingerprint, and a replay compares only those. conformance/sdks/STEPS.md describes the format.
"""

import hashlib
import json
import math
from typing import Any, Literal

lazy from pydantic_core import to_jsonable_python  # It is slow to import.

from corvo.v1 import step_pb2 as pb

type Fields = Literal[0] | dict[str, Fields]
"""The fields of an object, or of all objects in a list. 0 stands for a value that is compared as a whole."""

_FIELDS_BYTES_MAX = 1024


def fingerprint(value: object) -> str:
    """Returns the hash of a whole input."""
    return _hash(_text(value))


def describe_input(start: pb.StepStart, record: pb.StepRecord, value: object) -> None:
    """Gives a start its fingerprint, and the names of its input's fields if its record is empty."""
    text = _text(value)
    start.fingerprint = _hash(text)
    if not record.name:
        start.fingerprint_fields = _fields_text(json.loads(text))
    elif record.fingerprint_fields and record.fingerprint != start.fingerprint:
        restricted = _restricted(json.loads(text), json.loads(record.fingerprint_fields))
        # Keys that were numbers are strings by now, and would be sorted differently.
        start.fingerprint = _hash(_text(restricted, sort=False))


def _text(value: object, *, sort: bool = True) -> str:
    return json.dumps(value, sort_keys=sort, separators=(",", ":"), ensure_ascii=False, default=_jsonable)


def _jsonable(value: object) -> Any:
    return to_jsonable_python(value, bytes_mode="base64")


def _hash(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def _fields_text(value: object) -> str:
    """If the names do not fit, only the outermost ones are recorded, or none."""
    for depth in (math.inf, 1):
        fields = _with_fields_of(0, value, depth)
        if fields != 0 and len((text := _text(fields)).encode()) <= _FIELDS_BYTES_MAX:
            return text
    return ""


def _with_fields_of(known: Fields, value: object, depth: float) -> Fields:
    """Adds the names in a value to `known`, down to a depth of objects."""
    if depth and isinstance(value, list):
        for item in value:
            known = _with_fields_of(known, item, depth)
    elif depth and isinstance(value, dict):
        known = known or {}
        for name, part in value.items():
            known[name] = _with_fields_of(known.get(name, 0), part, depth - 1)
    return known


def _restricted(value: object, fields: Fields) -> object:
    """Returns a value without the fields that are not among `fields`."""
    if fields == 0:
        return value
    if isinstance(value, list):
        return [_restricted(item, fields) for item in value]
    if isinstance(value, dict):
        return {name: _restricted(part, fields[name]) for name, part in value.items() if name in fields}
    return value
