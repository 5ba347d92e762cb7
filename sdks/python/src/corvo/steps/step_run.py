"""Calls a step's function, and gives it the `StepRun` with which it writes output and reports its cost."""

from __future__ import annotations

import asyncio
import inspect
import time
from collections.abc import Callable
from typing import Any

from corvo.v1 import step_pb2 as pb

from ..connection import fill
from ..errors import JobCancelledError
from ..failures import apply_on_error, described, outcome_in
from ..outcome import Failed, Outcome, Usage
from ..requests import usage_report
from .context import StepContext, current_step
from .output import data_entry, text_entries

_COUNTERS = ("input_tokens", "output_tokens", "cache_creation_tokens", "cache_read_tokens", "cost_usd")


class StepRun:
    """The optional argument of a step's function. You do not await its methods.

    Attributes:
        name: The step's name.
        key: `<job id>/<iteration>/<name>`. A step can run more than once, so pass this value to other systems as an
            idempotency key. It is the same in every attempt, and changes only if `from_step` or `from_start` repeats
            the step after it has completed. It then has `<iteration>.<generation>`.
    """

    def __init__(self, context: StepContext, name: str, generation: int = 0) -> None:
        self.name = name
        suffix = f".{generation}" if generation else ""
        self.key = f"{context.job.job_id}/{context.job.agent.iteration or 1}{suffix}/{name}"
        self._context = context
        self._report = pb.StepOutcome()
        self._is_running = True
        self._has_streamed = False

    def write(self, text: str) -> None:
        """Streams text, such as a model's tokens, to the job's output."""
        self._context.emit(text_entries(text), self)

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

    async def _call(self, function: Callable[..., Any], *, blocking: bool) -> Any:
        """Returns the function's result, or the `Outcome` of its failure. Only a cancellation is raised."""
        token, started_at = current_step.set(self), time.monotonic()
        try:
            result = function(self) if _needs_argument(function) else function()
            if inspect.isawaitable(result):
                if blocking:
                    raise TypeError(f'step "{self.name}" has an async function, so its handler must be `async def`')
                result = await result
        except JobCancelledError as error:  # `on_error` must not override a cancellation.
            result = Failed(error)
        except Exception as error:  # noqa: BLE001 - whatever the function raises fails the step
            result = outcome_in(error) or apply_on_error(error, self._context.on_error)
        except (asyncio.CancelledError, KeyboardInterrupt, GeneratorExit):
            raise
        except BaseException as error:  # noqa: BLE001 - for example `SystemExit`
            result = Failed(error)
        finally:
            self._is_running = False
            fill(self._report, duration_ms=round((time.monotonic() - started_at) * 1000))
        current_step.reset(token)
        if isinstance(result, Outcome):
            fill(self._report, error=described(result)[0] or "the step failed")
        return result


def _needs_argument(function: Callable[..., Any]) -> bool:
    """A parameter with a default does not count, so `lambda item=item: ...` works in a loop."""
    try:
        parameters = inspect.signature(function).parameters.values()
    except ValueError:  # Some built-in functions, such as `time.time`, have no signature.
        return False
    return any(one.kind <= one.POSITIONAL_OR_KEYWORD and one.default is one.empty for one in parameters)
