"""Converts a handler's result to JSON. A result that cannot be stored does not fail a job that has done its work."""

import inspect
import logging
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from .._core.payload import MISSING
from .outcome import text_of

log = logging.getLogger("corvo")


class Unstored(NamedTuple):
    """Stands for a result that cannot be stored."""

    reason: str


def stored_result(job_id: str, result: Any, encode: Callable[[Any], str]) -> str | Unstored:
    """Returns a result's JSON, or why it has none. Raises `TypeError` if the result is work that has not run."""
    if result is MISSING:
        return ""
    if isinstance(result, Unstored):  # It comes from a process of the pool.
        return result
    try:
        return encode(result)
    except Exception as error:  # noqa: BLE001 - a serializer can raise anything
        parts = result.values() if isinstance(result, Mapping) else result if isinstance(result, (list, tuple)) else ()
        if work := next(filter(_is_work, (result, *parts)), None):
            remedy = "Call, await or iterate it in the handler, and return its value."
            raise TypeError(f"the result has a {type(work).__name__}, whose work has not run. {remedy}") from None
        return unstored(job_id, error)


def unstored(job_id: str, error: BaseException) -> Unstored:
    """Logs why a result is left out."""
    reason = (text_of(error) or type(error).__name__).encode(errors="replace").decode()
    log.warning("Job %s completes without its result, which cannot be stored: %s", job_id, reason)
    return Unstored(reason)


def _is_work(value: object) -> bool:
    kinds = (inspect.isawaitable, inspect.isgenerator, inspect.isasyncgen, inspect.isroutine)
    return any(is_kind(value) for is_kind in kinds)
