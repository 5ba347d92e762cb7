"""The validated options of a worker's process pool."""

import re
import sys
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from dataclasses import dataclass
from typing import Any

from .._core.conversions import Duration, seconds, whole

ProcessLifespan = Callable[[], AbstractContextManager[Any] | AbstractAsyncContextManager[Any]]
_UNITS = {"mb": 10**6, "gb": 10**9, "mib": 2**20, "gib": 2**30}


@dataclass(frozen=True, slots=True)
class PoolOptions:
    """`Worker` explains these options. Durations are in seconds."""

    size_min: int
    size_max: int
    jobs_max: int | None
    bytes_max: int | None
    lifespan: ProcessLifespan | None
    setup_timeout: float
    kill_grace: float


def pool_options(
    concurrency: int,
    processes: int | None,
    max_jobs: int | None,
    max_memory: str | None,
    lifespan: ProcessLifespan | None,
    setup_timeout: Duration,
    kill_grace: Duration,
) -> PoolOptions:
    """Raises `ValueError` with the name of an option that is out of range."""
    if processes is not None and whole("processes", processes, 1, 10_000) > concurrency:
        raise ValueError(f"processes is {processes}, but the concurrency is only {concurrency}; raise the concurrency")
    return PoolOptions(
        size_min=processes or 1,
        size_max=processes or concurrency,
        jobs_max=None if max_jobs is None else whole("process_max_jobs", max_jobs, 1, 10**9),
        bytes_max=None if max_memory is None else memory_bytes("process_max_memory", max_memory),
        lifespan=lifespan,
        setup_timeout=seconds("setup_timeout", setup_timeout, 0.001, 86_400),
        kill_grace=seconds("kill_grace", kill_grace, 0, 86_400),
    )


def memory_bytes(name: str, text: str) -> int:
    """Parses a memory limit. It needs a unit, because a bare number means kilobytes in Celery and bytes elsewhere."""
    match = re.fullmatch(r"(\d+(?:\.\d+)?) ?([mg]i?b)", str(text).lower())
    size = round(float(match[1]) * _UNITS[match[2]]) if match else 0
    if not size:
        raise ValueError(f"{name} must be a size in MB, MiB, GB or GiB, such as 512MiB, not {text!r}")
    if sys.platform == "win32":
        raise ValueError(f"{name} is not available on Windows")
    return size
