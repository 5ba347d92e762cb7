"""Lets `def` handlers run the coroutines of `Steps`. The methods that they call are generated, into `sync_gen`."""

from copy import copy
from typing import Any

from .calls import Steps
from .context import StepContext
from .sync_gen import SyncStepCalls
from .turns import Branch


class BlockingSteps(Steps):
    """The coroutines of `Steps` in a form that never suspends."""

    _blocking = True

    def __init__(self, job: SyncSteps) -> None:
        self._job, self._context, self._own_branch = job, job._context, job._own_branch

    def _for_branch(self, branch: Branch) -> Any:
        job: Any = copy(self._job)
        job._own_branch = branch
        return job


class SyncSteps(SyncStepCalls):
    """Durable steps without `await`."""

    __slots__ = ()
    _context: StepContext
    _own_branch: Branch | None

    @property
    def _steps(self) -> Steps:
        return BlockingSteps(self)
