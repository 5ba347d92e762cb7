"""The values that steps return, and the codecs that convert stored JSON to a step's declared type."""

from __future__ import annotations

import inspect
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass
from functools import lru_cache, partial
from types import SimpleNamespace
from typing import Any, Literal, get_args, get_origin, get_type_hints

from .._core.payload import Codec
from .._jobs.job import without_outcomes


@dataclass(frozen=True, slots=True)
class Approval:
    """The result of `job.approval`. It counts as true only if the question was approved.

    Attributes:
        approved: True if a person approved, and False after a rejection or a timeout.
        timed_out: True if nobody answered in time.
        actor: The name of the user or API key that answered, or None.
        note: The note that came with the answer, or None.
    """

    approved: bool
    timed_out: bool = False
    actor: str | None = None
    note: str | None = None

    def __bool__(self) -> bool:
        return self.approved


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
def _cached_codec(declared: Any, keeps_times: bool) -> Codec[Any]:
    return Codec(declared, "result", keeps_times=keeps_times)


def codec_for(declared: Any, *, keeps_times: bool = False) -> Codec[Any]:
    """Returns the codec for a type. Raises `TypeError` if the type has no JSON form."""
    try:
        return _cached_codec(declared, keeps_times)
    except TypeError:  # An annotated type may not be hashable.
        return Codec(declared, "result", keeps_times=keeps_times)


def return_type(function: Callable[..., Any]) -> Any:
    """Returns the type that a function declares for its result, or `Any`."""
    while isinstance(function, partial):
        function = function.func
    hint = getattr(function, "__annotations__", {}).get("return", Any)
    if hint is Any:
        return Any
    names = getattr(inspect.unwrap(function), "__globals__", {})
    try:  # The parameters' hints are left out, because they need not be available at run time.
        hint = get_type_hints(SimpleNamespace(__annotations__={"return": hint}), names, include_extras=True)["return"]
    except NameError as error:
        raise TypeError(f"{error}; define the result's type at the top of its module, or pass it as returns=") from None
    return without_outcomes(get_args(hint)[-1] if get_origin(hint) in (Awaitable, Coroutine) else hint)
