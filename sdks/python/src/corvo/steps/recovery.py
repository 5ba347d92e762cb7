"""Lets parallel tasks undo their own work.

The first task that passes a step's error on makes `gather` return, or makes a `TaskGroup` cancel the other tasks. Such
a task therefore keeps its error back while another task is dealing with an error of its own. This file follows those
tasks, and `scheduler` decides when an error is passed on.
"""

from __future__ import annotations

import sys

from ..errors import JobCancelled, StepFailed

UNDO_INTERRUPTED = (
    "was still waiting in an except or finally block when another task raised its error. If that block undoes work, "
    "wait for all tasks with gather(..., return_exceptions=True), and retry the job."
)


def failed_step(error: BaseException | None, depth: int = 0) -> str | None:
    """Returns the name of the step whose failure or cancellation has led to an exception."""
    if isinstance(error, (StepFailed, JobCancelled)):
        return error.step
    if not isinstance(error, Exception) or depth > 5:
        return None
    causes = error.exceptions if isinstance(error, ExceptionGroup) else [error.__cause__ or error.__context__]
    return next(filter(None, (failed_step(cause, depth + 1) for cause in causes)), None)


class Recovery:
    """What one task knows about failures. The task that starts it creates this object.

    Attributes:
        step: The failed step that the task is dealing with, if any.
        inherited: The failed step that its parent was dealing with when it started the task.
        is_cancelled: True once the job's cancellation has reached the task. All its later steps undo something.
        has_ended: True once the task's own code has returned or raised.
    """

    def __init__(self, parent: Recovery | None) -> None:
        self.parent = parent
        self.is_cancelled: bool = bool(parent and parent.is_cancelled)
        self.inherited: str | None = parent._current_step() if parent else None
        self.step = self.inherited
        self.has_ended = False

    def _current_step(self) -> str | None:
        return self.step if self.is_cancelled else failed_step(sys.exception()) or self.inherited

    def on_call(self) -> None:
        """Ends the recovery from a failure if the task calls a step outside of its `except` or `finally` block."""
        self.step = self._current_step()

    def on_failure(self, step: str, *, is_cancellation: bool) -> None:
        """Notes that the task has received an error. A cancellation also concerns the tasks that have started it."""
        self.step = step
        self.is_cancelled |= is_cancellation
        if self.parent and is_cancellation:
            self.parent.on_failure(step, is_cancellation=is_cancellation)

    def delays(self, other: Recovery) -> bool:
        """Whether another task's error has to wait for this task. A failure that they both follow does not count."""
        return not self.has_ended and (self.is_cancelled or self.step not in (None, other.inherited))

    @property
    def may_wait(self) -> bool:
        """Whether a wait is part of an undo. Otherwise it may belong to a fallback, or may have lost a race."""
        return self.is_cancelled and not (self.inherited and self.parent and self.parent.has_ended)
