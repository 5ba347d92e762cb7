"""The step methods for `def` handlers. They run the coroutines of `Steps`, which block instead of suspending."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from copy import copy
from datetime import datetime
from typing import Any, Self, Unpack, overload

from .._core.conversions import Duration
from .._core.payload import MISSING
from .._core.threads import run
from .._jobs.job import JobDefinition
from .._jobs.job_options import JobOptions
from .calls import Child, Steps
from .context import StepContext
from .results import Approval, Undo, Winner
from .step_run import StepRun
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


class SyncChild[T = Any]:
    """A child job that a `def` handler has enqueued. `id` is its job ID, and `name` is the one given to `start`."""

    def __init__(self, child: Child[T]) -> None:
        self.id, self.name, self._child = child.id, child.name, child

    def result(self) -> T:
        """Waits for the child and returns its result. Raises `StepFailed` if it is dead, cancelled or deleted."""
        return run(self._child.result())


class SyncSteps:
    """Durable steps without `await`. The methods of `Job` with the same names describe the arguments and errors."""

    __slots__ = ()
    _context: StepContext
    _own_branch: Branch | None

    @property
    def _steps(self) -> Steps:
        return BlockingSteps(self)

    def step[T = Any](
        self,
        name: str,
        function: Callable[[], T] | Callable[[StepRun], T],
        *,
        returns: Any = MISSING,
        reserve_usd: float = 0,
        max_attempts: int | None = None,
        timeout: Duration | None = None,
        undo: Undo[Any] | None = None,
        irreversible: bool = False,
    ) -> T:
        """Runs a function on this thread and stores its result, or returns the stored result. See `Job.step`.

        Nothing can interrupt a thread, so a function with a `timeout` should call `step.raise_if_cancelled` regularly.
        """
        return run(
            self._steps.step(
                name,
                function,
                returns=returns,
                reserve_usd=reserve_usd,
                max_attempts=max_attempts,
                timeout=timeout,
                undo=undo,
                irreversible=irreversible,
            )
        )

    def all[T = Any](self, name: str, branches: Mapping[str, Callable[[Self], T]]) -> dict[str, T]:
        """Runs functions as parallel branches, each in a new thread, and returns their results. See `Job.all`."""
        codes: Any = branches
        return run(self._steps.all(name, codes))

    def map[In, T = Any](
        self, name: str, items: Iterable[In], function: Callable[[In, Self], T], *, concurrency: int | None = None
    ) -> list[T]:
        """Runs `function(item, job)` as one branch for each item, each in a new thread. See `Job.map`."""
        code: Any = function
        return run(self._steps.map(name, items, code, concurrency=concurrency))

    def sleep(self, name: str, duration: Duration) -> None:
        """Waits for a duration, which counts from the first time that the job reached this step."""
        run(self._steps.sleep(name, duration))

    def sleep_until(self, name: str, time: datetime) -> None:
        """Waits until a time, which must have a time zone. A time in the past does not wait."""
        run(self._steps.sleep_until(name, time))

    @overload
    def wait_for[T = Any](
        self, name: str, returns: type[T], *, signal: str | None = None, timeout: Duration | None = None
    ) -> T: ...
    @overload
    def wait_for[Default, T = Any](
        self,
        name: str,
        returns: type[T],
        *,
        signal: str | None = None,
        timeout: Duration | None = None,
        default: Default,
    ) -> T | Default: ...
    @overload
    def wait_for(
        self,
        name: str,
        returns: Any = ...,
        *,
        signal: str | None = None,
        timeout: Duration | None = None,
        default: Any = ...,
    ) -> Any: ...
    def wait_for(
        self,
        name: str,
        returns: Any = Any,
        *,
        signal: str | None = None,
        timeout: Duration | None = None,
        default: Any = MISSING,
    ) -> Any:
        """Returns the next signal's value. After the timeout, it returns `default` or raises. See `Job.wait_for`."""
        return run(self._steps.wait_for(name, returns, signal=signal, timeout=timeout, default=default))

    def approval(self, name: str, question: str, *, timeout: Duration | None = None) -> Approval:
        """Asks a person, and returns if they approve. See `Job.approval`."""
        return run(self._steps.approval(name, question, timeout=timeout))

    def start[In, T = Any](
        self,
        name: str,
        job: JobDefinition[In, T] | str,
        payload: In,
        *,
        attached: bool = False,
        detached: bool = False,
        **options: Unpack[JobOptions],
    ) -> SyncChild[T]:
        """Enqueues a child job exactly once, and returns without waiting for it. See `Job.start`."""
        return SyncChild(run(self._steps.start(name, job, payload, attached=attached, detached=detached, **options)))

    def call[In, T = Any](
        self,
        name: str,
        job: JobDefinition[In, T] | str,
        payload: In,
        *,
        detached: bool = False,
        **options: Unpack[JobOptions],
    ) -> T:
        """Enqueues a child job like `start`, and returns its result. Raises `StepFailed` if it does not complete."""
        return run(self._steps.call(name, job, payload, detached=detached, **options))

    def call_all[In, T = Any](
        self,
        name: str,
        job: JobDefinition[In, T] | str,
        payloads: Iterable[In],
        *,
        detached: bool = False,
        **options: Unpack[JobOptions],
    ) -> list[T]:
        """Runs one child job for each payload, and returns their results. See `Job.call_all`."""
        return run(self._steps.call_all(name, job, payloads, detached=detached, **options))

    def first(
        self,
        name: str,
        *,
        children: Sequence[SyncChild[Any]] = (),
        signals: Sequence[str] = (),
        timeout: Duration | None = None,
    ) -> Winner:
        """Waits for whichever happens first: a child finishes, a signal arrives or the time is up. See `Job.first`."""
        return run(self._steps.first(name, children=[one._child for one in children], signals=signals, timeout=timeout))

    def undo(self, name: str, error: BaseException) -> None:
        """Runs the undos of the failed steps that an error stands for, and waits for them. See `Job.undo`."""
        return run(self._steps.undo(name, error))

    def keep(self, name: str, error: BaseException) -> None:
        """Leaves whatever the failed steps have done in place. See `Job.keep`."""
        return run(self._steps.keep(name, error))

    def patched(self, name: str) -> bool:
        """Returns False if the job had passed this point before you added the call, so that it can skip new code."""
        return run(self._steps.patched(name))
