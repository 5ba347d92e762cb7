"""The values that calls take and return, and the codecs that convert stored JSON to a declared type."""

import inspect
from annotationlib import Format, get_annotations
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass
from functools import lru_cache, partial
from types import SimpleNamespace
from typing import Any, Literal, Unpack, get_args, get_origin, get_type_hints

from .._core.payload import MISSING, Codec
from .._jobs.job import JobDefinition, without_outcomes
from .._jobs.job_options_gen import JobOptions


class Undo[In]:
    """The job that reverses a step if its workflow rolls back. Its handler finds the step in `job.undoing`.

    Args:
        job: A job definition, or the name of a queue.
        payload: The undo job's payload. It is stored when the step starts, so it cannot include the step's result.
        **options: See `JobOptions`. An undo cannot have `unique_key`, `depends_on` or `batch_id`.
    """

    def __init__(self, job: JobDefinition[In, Any] | str, payload: In = MISSING, **options: Unpack[JobOptions]) -> None:
        self._arguments = (job, payload, options)


@dataclass(frozen=True, slots=True)
class Approval:
    """The result of `job.approval`, which returns only if a person has approved.

    Attributes:
        actor: The name of the user or API key that answered, or None.
        note: The note that came with the answer, or None.
    """

    actor: str | None = None
    note: str | None = None


@dataclass(frozen=True, slots=True)
class Winner:
    """The result of `job.first`.

    Attributes:
        kind: What happened first.
        name: The name of the child's step or of the signal, or None after a timeout.
        value: The child's result or the signal's value, or None after a timeout.
    """

    kind: Literal["child", "signal", "timeout"]
    name: str | None = None
    value: Any = None


@lru_cache(maxsize=1024)
def _cached_codec(declared: Any, stays_in_python: bool) -> Codec[Any]:
    return Codec(declared, "result", stays_in_python=stays_in_python)


def codec_for(declared: Any, *, stays_in_python: bool = False) -> Codec[Any]:
    """Returns the codec for a type. Raises `TypeError` if the type has no JSON form."""
    try:
        return _cached_codec(declared, stays_in_python)
    except TypeError:  # An annotated type may not be hashable.
        return Codec(declared, "result", stays_in_python=stays_in_python)


def return_type(function: Callable[..., Any]) -> Any:
    """Returns the type that a function declares for its result, or `Any`."""
    while isinstance(function, partial):
        function = function.func
    hint: Any = get_annotations(function, format=Format.FORWARDREF).get("return", Any)
    if hint is Any:
        return Any
    names = getattr(inspect.unwrap(function), "__globals__", {})
    try:  # The parameters' hints are left out, because they need not be available at run time.
        hint = get_type_hints(SimpleNamespace(__annotations__={"return": hint}), names, include_extras=True)["return"]
    except NameError as error:
        raise TypeError(f"{error}; define the result's type at the top of its module, or pass it as returns=") from None
    return without_outcomes(get_args(hint)[-1] if get_origin(hint) in (Awaitable, Coroutine) else hint)
