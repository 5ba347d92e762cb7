"""Decides how many jobs a worker fetches beyond its free slots.

Fetching ahead hides the round trip to the server when handlers are fast. With slow handlers it would only keep jobs
away from idle workers, so by default the number follows the measured handler time.
"""

import math
import time

_HORIZON_S = 0.005
"""The worker fetches as many jobs ahead as it expects to start within this time."""
_JOBS_MAX = 100
_SMOOTHING = 0.125
_PAUSE_S = 60.0
"""Nothing is fetched ahead for this long after a job with `start_now`, because that would defeat its limits."""
WAIT_MAX_S = 0.25
"""A job that was fetched ahead automatically is released when it has waited this long."""


class Prefetch:
    """`fixed` is the worker's option `prefetch`. With None, the number is automatic."""

    def __init__(self, fixed: int | None, slots: int) -> None:
        self._fixed = fixed
        self._slots = slots
        self._handler_time = math.inf
        self._paused_until = 0.0

    def count(self) -> int:
        """Returns the number of jobs that may wait in the worker now."""
        if time.monotonic() < self._paused_until:
            return 0
        if self._fixed is not None:
            return self._fixed
        return min(_JOBS_MAX, int(self._slots * _HORIZON_S / max(self._handler_time, 1e-9)))

    def measured(self, seconds: float) -> None:
        """Takes the run time of a handler into a moving average."""
        average = self._handler_time
        self._handler_time = seconds if average == math.inf else average + (seconds - average) * _SMOOTHING

    def forget(self) -> None:
        """Jobs have waited too long, so the measurements no longer hold."""
        self._handler_time = math.inf

    def pause(self) -> None:
        """A job with `start_now` has arrived."""
        self._paused_until = time.monotonic() + _PAUSE_S
