"""Turns what the client returns into plain JSON values."""

from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from datetime import datetime
from typing import Any

from .._core.payload import parsed
from .fetched_job_gen import FetchedJob

_OF_FETCHED_JOB = [name for name, member in vars(FetchedJob).items() if isinstance(member, property)]


def jsonable(value: Any) -> Any:
    """Returns a job, an event or any other result of the client in a form that `json.dumps` accepts.

    Objects become dictionaries, times become ISO 8601 strings, and a field like `payload_json` becomes `payload`.
    """
    if isinstance(value, datetime):
        return value.isoformat()
    if isinstance(value, (list, tuple)):
        return [jsonable(one) for one in value]
    if isinstance(value, Mapping):
        return {key: jsonable(one) for key, one in value.items()}
    if isinstance(value, FetchedJob):
        return {name: jsonable(getattr(value, name)) for name in _OF_FETCHED_JOB}
    if is_dataclass(value):
        found = {field.name: getattr(value, field.name) for field in fields(value)}
        return {
            name.removesuffix("_json"): parsed(one) if name.endswith("_json") else jsonable(one)
            for name, one in found.items()
        }
    return value
