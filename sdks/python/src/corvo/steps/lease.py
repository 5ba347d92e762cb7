"""What steps need to know from the worker about the lease of their job."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from .._core.errors import JobCancelledError


class StepLease(Protocol):
    """The worker's `LeaseState` implements this, and describes each member."""

    cancelled: str | None
    acknowledged: bool
    is_stopping: bool
    can_resume: bool
    was_signalled: bool

    @property
    def is_ours(self) -> bool: ...

    def watch_cursor(self, listener: Callable[[str], None]) -> None: ...

    def report_loss(self, stop_reason: str = "") -> JobCancelledError: ...
