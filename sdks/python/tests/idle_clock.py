"""A clock for tests whose sleeps and timeouts must not race the SDK's work or its timers."""

from __future__ import annotations

import asyncio
import threading
import time
from typing import Any

import pytest


class IdleClock:
    """Replaces `time.monotonic` with a clock that moves only while the running event loop has nothing to do.

    It never moves past the loop's next timer. Timers therefore fire in the same order on a machine of any speed, and
    each one fires only after all tasks have come to rest. Other threads keep the real clock, because the steps of a
    `def` handler run on an event loop of their own.
    """

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        real, thread = time.monotonic, threading.get_ident()
        self.now = real()
        selector = asyncio.get_running_loop()._selector
        self._select = selector.select
        monkeypatch.setattr(selector, "select", self._wait)
        monkeypatch.setattr(time, "monotonic", lambda: self.now if threading.get_ident() == thread else real())

    def _wait(self, timeout: float | None) -> Any:
        events = self._select(timeout)
        if timeout and not events:
            self.now += timeout + 1e-6  # Without the microsecond, rounding could leave a deadline just ahead for ever.
        return events
