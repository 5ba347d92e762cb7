"""Calls a step's function, and gives it the `StepRun` with which it writes output and reports its cost."""

from __future__ import annotations

import asyncio
import inspect
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import Any, Generic

from typing_extensions import TypeVar

from corvo.v1 import step_pb2 as pb
from corvo.v1.output_pb2 import OUTPUT_KIND_TEXT, OutputEntry

from .._core.calls import fill
from .._core.errors import CorvoError, Interrupted, JobCancelledError
from .._core.threads import post
from .._jobs.failures import described, outcome_in
from .._jobs.outcome import Discard, Failed, Outcome, Retry, Usage
from .._jobs.requests import usage_report
from .branches import current_branches
from .context import StepContext, current_step
from .output import data_entry, text_entries
from .rollback import UNDO_SUFFIX, Undo

T = TypeVar("T", default=Any)
_COUNTERS = ("input_tokens", "output_tokens", "cache_creation_tokens", "cache_read_tokens", "cost_usd")
_subkey: ContextVar[tuple[StepRun | None, str]] = ContextVar("corvo_subkey", default=(None, ""))


class StepRun:
    """The optional argument of a step's function. You do not await its methods.

    Attributes:
        name: The step's name.
    """

    def __init__(self, context: StepContext, name: str, timeout: float | None = None) -> None:
        self.name = name
        self._reserve_usd = 0.0
        self._key = context.key_of(name)
        self._context, self._timeout = context, timeout
        self._task: asyncio.Task[Any] | None = None
        self._stop_reason: str | None = None
        self._has_cancelled_task = False
        self._report = pb.StepOutcome()
        self._is_running = True
        self._has_streamed = self._has_swallowed_cancellation = False

    @property
    def key(self) -> str:
        """`<job id>/<iteration>/<name>`. A step can run more than once, so pass this value to other systems as an
        idempotency key. It is the same in every attempt, and changes only if `from_step` or `from_start` repeats
        the step after it has completed or may have been undone. It then has `<iteration>.<generation>`.
        """
        step, key = _subkey.get()
        return key if step is self else self._key

    @contextmanager
    def _with_subkey(self, name: str) -> Iterator[None]:
        """Appends `/<name>` to `key` for the code in a `with` block, including the tasks that it starts.

        The tools of a sub-agent run inside one step, and each reads its own idempotency key from `current_step()`.
        """
        token = _subkey.set((self, f"{self.key}/{name}"))
        try:
            yield
        finally:
            _subkey.reset(token)

    @property
    def cancelled(self) -> str | None:
        """Why the function should stop, or None if it may continue. An async function also gets a `CancelledError`.

        The reasons are `TIMED_OUT` (the step's `timeout` has passed) and those of `job.cancelled`. A cancellation
        of the job stops a function only with `force`.
        """
        return self._stop_reason or self._context.lease.cancelled or self._context.interruption

    def raise_if_cancelled(self) -> None:
        """Raises an exception if the function should stop. Call it regularly in a long `def` function."""
        if self._stop_reason:
            raise TimeoutError(f'step "{self.name}" has run out of time')
        if reason := self._context.lease.cancelled:
            raise JobCancelledError(reason)
        if self._context.interruption:
            raise Interrupted

    def write(self, text: str) -> None:
        """Streams text, such as a model's tokens, to the job's output.

        The first call replaces what the step's earlier attempts have written, even if `text` is empty.
        """
        is_only_reset = text == "" and not self._has_streamed
        self._context.emit([OutputEntry(kind=OUTPUT_KIND_TEXT)] if is_only_reset else text_entries(text), self)

    def data(self, value: Any) -> None:
        """Adds a JSON value of up to 64 KiB to the job's output. Any other value is replaced by a warning."""
        self._context.emit([data_entry(value)], self)

    def usage(self, usage: Usage) -> None:
        """Reports tokens and cost. Calls add up, and their sum replaces the step's reservation even if it fails."""
        if not self._is_running:
            raise RuntimeError(f'step "{self.name}" has finished; report its usage before its function returns')
        total = self._report.usage
        sums = {name: getattr(total, name) + getattr(usage, name) for name in _COUNTERS}
        report = usage_report(Usage(model=usage.model, provider=usage.provider, **sums))
        self._report.MergeFrom(pb.StepOutcome(usage=report))

    def _stop(self, reason: str) -> None:
        """Tells the function that its time is up."""
        self._stop_reason = reason
        if self._task:
            post(self._task.get_loop(), self._cancel_task, self._task)

    def _cancel_task(self, task: asyncio.Task[Any]) -> None:
        if self._is_running:
            self._has_cancelled_task = task.cancel()

    def _stopped(self) -> Outcome:
        """Returns the outcome of a function that has failed after `_stop`, and adds it to the report."""
        message = f'TIMED_OUT: step "{self.name}" took longer than its timeout of {self._timeout:g} s'
        fill(self._report, error=message, error_reason="TIMED_OUT")
        return Failed(CorvoError(message, reason="TIMED_OUT", code="aborted"))

    async def _call(self, function: Callable[..., Any], *, blocking: bool) -> Any:
        """Returns the function's result, or the `Outcome` of its failure. Only a cancellation is raised."""
        task = self._task = None if blocking else asyncio.current_task()
        cancellations = task.cancelling() if task else 0
        tokens, started_at = (current_step.set(self), current_branches.set(None)), time.monotonic()
        try:
            result = function(self) if _needs_argument(function) else function()
            if inspect.isawaitable(result):
                if blocking:
                    raise TypeError(f'step "{self.name}" has an async function, so its handler must be `async def`')
                result = await result
        except JobCancelledError as error:  # `on_error` must not override a cancellation.
            result = Failed(error)
        except Exception as error:  # noqa: BLE001 - whatever the function raises fails the step
            rules = () if self._stop_reason else self._context.on_error
            result = outcome_in(error) or self._context.outcome_of(error, rules)
        except asyncio.CancelledError as error:
            if not (task and self._has_cancelled_task and task.cancelling() == cancellations + 1):
                raise
            result = Failed(error)
        except (KeyboardInterrupt, GeneratorExit):
            raise
        except BaseException as error:  # noqa: BLE001 - for example `SystemExit`
            result = Failed(error)
        finally:
            self._is_running = False
            fill(self._report, duration_ms=round((time.monotonic() - started_at) * 1000))
            if task and self._has_cancelled_task:
                task.uncancel()
            with suppress(ValueError):  # The garbage collector closes a stuck function in another context.
                current_step.reset(tokens[0])
                current_branches.reset(tokens[1])
        self._has_swallowed_cancellation = task is not None and task.cancelling() > cancellations
        if self._stop_reason and isinstance(result, (Failed, Retry, Discard)):
            return self._stopped()
        if isinstance(result, Outcome):
            fill(self._report, error=described(result)[0] or "the step failed")
        return result


class UndoRun(StepRun, Generic[T]):
    """The optional argument of an undo, typed as `UndoRun[Result]`. Its `key` is the undo's own idempotency key.

    Attributes:
        original_key: The idempotency key of the step to undo.
        completed: False if that step has failed or was interrupted, so that its action may or may not have happened.
        result: The step's result, or None unless it has completed.
        child_id, payload: The child's job ID and payload, or None if the step is a function.
    """

    def __init__(self, context: StepContext, record: pb.StepRecord, undo: Undo, result: T | None) -> None:
        super().__init__(context, record.name + UNDO_SUFFIX, undo.timeout)
        self.original_key = record.undo_key
        self.completed = record.state == pb.STEP_STATE_COMPLETED
        self.result = result
        self.child_id = record.child_job_id or None
        self.payload = undo.payload


def _needs_argument(function: Callable[..., Any]) -> bool:
    """A parameter with a default does not count, so `lambda item=item: ...` works in a loop."""
    try:
        parameters = inspect.signature(function).parameters.values()
    except ValueError:  # Some built-in functions, such as `time.time`, have no signature.
        return False
    return any(one.kind <= one.POSITIONAL_OR_KEYWORD and one.default is one.empty for one in parameters)
