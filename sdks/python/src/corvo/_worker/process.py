"""Checks that a worker can run its job definitions, and that the processes of its pool can find theirs."""

import importlib
import pickle
import sys
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from .._jobs.job import JobDefinition, OnError
from .attempt import AroundJob


def loader_of(definition: JobDefinition[Any, Any]) -> Callable[[], JobDefinition[Any, Any]]:
    """Returns a picklable function that gives another process this definition. Raises `TypeError` if there is none."""
    if not definition._loader:
        module, name = definition.__module__, getattr(definition.handler, "__qualname__", "")
        if getattr(sys.modules.get(module), name, None) is not definition:
            raise TypeError(
                f"job {definition.queue!r} has process=True, so define its handler at the top level of a module"
            )
        definition._loader = partial(_load, module, name)
    return definition._loader


def _load(module: str, name: str) -> Any:
    return getattr(importlib.import_module(module), name)


def by_queue(
    jobs: Iterable[JobDefinition[Any, Any]], around: AroundJob | None, on_error: OnError | None, lifespan: object
) -> dict[str, JobDefinition[Any, Any]]:
    """Returns the job definitions by queue. Raises if a worker cannot run one of them."""
    found: dict[str, JobDefinition[Any, Any]] = {}
    for one in jobs:
        if one.handler is None:
            raise TypeError(f"job {one.queue!r} has no handler: define it with @corvo.job")
        if one.queue in found:
            raise ValueError(f"queue {one.queue!r} has two handlers, but a worker can have only one for each queue")
        if one.process:
            loader_of(one)
            for name, hook in (
                ("around_job", around),
                ("on_error", on_error),
                ("process_lifespan or lifespan", lifespan),
            ):
                try:
                    pickle.dumps(hook)
                except (pickle.PicklingError, AttributeError, TypeError) as error:
                    remedy = f"so the worker's {name} must be a function at the top level of a module"
                    raise TypeError(f"job {one.queue!r} has process=True, {remedy}") from error
        found[one.queue] = one
    if not 1 <= len(found) <= 10_000:
        raise ValueError(f"a worker needs 1 to 10,000 handlers, not {len(found)}")
    return found
