"""Calls a step's function, and gives it the `StepRun` with which it writes output and reports its cost."""

import asyncio
import inspect
from annotationlib import Format
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from corvo.v1 import step_pb2 as pb
from corvo.v1.output_pb2 import OUTPUT_KIND_LOG, OUTPUT_KIND_TEXT, OutputEntry

from .._core.calls import fill
from .._core.conversions import millis
from .._core.errors import Interrupted
from .._core.payload import Codec
from .._core.threads import is_collected, soon
from .._jobs.failures import described, meaning_of
from .._jobs.lease import LeaseState
from .._jobs.outcome import Discard, Failed, Outcome, Parked, RateLimited, Release, Retry, Snooze, Usage
from .._jobs.requests import usage_report
from . import problems
from .output import Output, data_entry, text_entries
from .spans import Spans

_COUNTERS = ("input_tokens", "output_tokens", "cache_creation_tokens", "cache_read_tokens", "cost_usd")
current_step: ContextVar[StepRun | None] = ContextVar("corvo_step", default=None)
_subkey: ContextVar[tuple[StepRun | None, str]] = ContextVar("corvo_subkey", default=(None, ""))


@dataclass(frozen=True, slots=True)
class StepFunction:
    """A step's function with its options. `on_error` turns one of its exceptions into an outcome."""

    call: Callable[..., Any]
    codec: Codec[Any]
    timeout: float | None
    reserve_usd: float
    on_error: Callable[[Exception], Outcome]
    is_blocking: bool


class StepRun:
    """The optional argument of a step's function. You do not await its methods.

    Attributes:
        name: The step's full name, which includes its groups, as in `prepare/money/charge`.
        attempt: The number of this attempt of the function, starting at 1.
    """

    def __init__(self, record: pb.StepRecord, function: StepFunction, lease: LeaseState, output: Output) -> None:
        self.name, self.attempt, self._key = record.name, record.failures + 1, record.key
        self._function, self._lease, self._output = function, lease, output
        self._finish = pb.StepFinish(name=record.name, run=record.runs)
        self._task: asyncio.Task[Any] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._abort_reason: str | None = None
        self._is_running, self._has_streamed = True, False

    @property
    def key(self) -> str:
        """The same text in every attempt. A function can run more than once, so pass it on as an idempotency key."""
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
        return self._abort_reason or self._lease.cancelled

    def raise_if_cancelled(self) -> None:
        """Raises an exception if the function should stop. Call it regularly in a long `def` function."""
        if self._abort_reason == "TIMED_OUT":
            raise TimeoutError(f'step "{self.name}" has run out of time')
        if self._lease.cancelled:
            raise self._lease.error()
        if self._abort_reason:
            raise Interrupted

    def write(self, text: str) -> None:
        """Streams text, such as a model's tokens, to the job's output.

        The first call replaces what the step's earlier attempts have written, even if `text` is empty.
        """
        is_only_reset = text == "" and not self._has_streamed
        self._emit([OutputEntry(kind=OUTPUT_KIND_TEXT)] if is_only_reset else text_entries(text))

    def data(self, value: Any) -> None:
        """Adds a JSON value of up to 64 KiB to the job's output. Any other value is replaced by a warning."""
        self._emit([data_entry(value)])

    def usage(self, usage: Usage) -> None:
        """Reports tokens and cost. Calls add up, and their sum replaces the step's reservation even if it fails."""
        if not self._is_running:
            raise RuntimeError(f'step "{self.name}" has finished; report its usage before its function returns')
        total = self._finish.usage
        sums = {name: getattr(total, name) + (getattr(usage, name) or 0) for name in _COUNTERS}
        report = usage_report(Usage(model=usage.model, provider=usage.provider, **sums))
        is_unknown = usage.cost_usd is None and any(getattr(usage, name) for name in ("model", *_COUNTERS))
        self._finish.MergeFrom(pb.StepFinish(usage=report, cost_unknown=is_unknown))

    def _emit(self, entries: Sequence[OutputEntry]) -> None:
        if entries and entries[0].kind != OUTPUT_KIND_LOG:
            fill(entries[0], reset=not self._has_streamed)
            self._has_streamed = True
        for entry in entries:
            fill(entry, step=self.name)
        self._output.append(entries)

    def _abort(self, reason: str) -> None:
        if not self._abort_reason:
            self._abort_reason = reason
            if self._task:
                soon(self._task.get_loop(), self._task.cancel, reason)

    def _give_up(self) -> pb.StepFinish | Parked:
        """Returns the report of a function that has ignored its timeout."""
        self._is_running = False
        return self._failure(Failed("timed out"))

    async def _call(self, spans: Spans | None) -> pb.StepFinish | Parked:
        """Calls the function, and returns its report or the mistake that it has made."""
        function = self._function
        self._task = None if function.is_blocking else asyncio.current_task()
        token = current_step.set(self)
        try:
            self.raise_if_cancelled()
            result = function.call(self) if _needs_argument(function.call) else function.call()
            if inspect.isawaitable(result):
                if function.is_blocking:
                    return problems.is_async(self.name)
                result = await result
        except Exception as error:  # noqa: BLE001 - whatever the function raises fails its attempt
            outcome = meaning_of(error)  # The failure of an earlier step is an ordinary error here.
            if not isinstance(outcome, Outcome):
                outcome = Failed(error) if self.cancelled else function.on_error(error)
            result = outcome
        except BaseException as error:  # A cancellation, or `SystemExit`.
            if is_collected(error, self._task):
                raise
            result = Failed(error)
        finally:
            self._is_running = False
            with suppress(ValueError):  # The garbage collector closes a stuck function in another context.
                current_step.reset(token)
        finish = self._failure(result) if isinstance(result, Outcome) else self._success(result)
        if spans and isinstance(finish, pb.StepFinish) and finish.error:
            spans.fail(finish.error, result.error if isinstance(result, Failed) else result)
        return finish

    def _report(self, **fields: Any) -> pb.StepFinish:
        finish = pb.StepFinish(**fields)
        finish.MergeFrom(self._finish)
        return finish

    def _success(self, result: Any) -> pb.StepFinish | Parked:
        codec = self._function.codec
        try:
            text = codec.encode(result)
            codec.verify(result, text)
        except Exception as error:  # noqa: BLE001 - a serializer or a validator can raise anything
            return problems.invalid(self.name, f"its function returned a value that cannot be stored: {error}")
        return self._report(result_json=text)

    def _failure(self, outcome: Outcome) -> pb.StepFinish | Parked:
        if isinstance(outcome, (Snooze, Release)):
            pause = outcome.pause if isinstance(outcome, RateLimited) else getattr(outcome, "delay", 0)
            if isinstance(outcome, RateLimited):
                self._lease.pauses[outcome.limit] = outcome.pause
            return self._report(retry_after_ms=millis("delay", pause))
        if not isinstance(outcome, (Failed, Retry, Discard)):
            problem = f"its function raised corvo.{type(outcome).__name__}, which only the handler itself can raise"
            return problems.invalid(self.name, problem)
        error = described(outcome)[0] or "the step failed"
        if isinstance(outcome, Failed) and self._abort_reason == "TIMED_OUT":
            error = f'TIMED_OUT: step "{self.name}" took longer than its timeout of {self._function.timeout:g} s'
        elif isinstance(outcome, Failed) and self._lease.cancelled:
            error = str(self._lease.error())
        after = millis("after", outcome.after) if isinstance(outcome, Retry) and outcome.after is not None else None
        return self._report(error=error, discard=isinstance(outcome, Discard), retry_after_ms=after)


def _needs_argument(function: Callable[..., Any]) -> bool:
    """A parameter with a default does not count, so `lambda item=item: ...` works in a loop."""
    try:
        parameters = inspect.signature(function, annotation_format=Format.FORWARDREF).parameters.values()
    except ValueError:  # Some built-in functions, such as `time.time`, have no signature.
        return False
    return any(one.kind <= one.POSITIONAL_OR_KEYWORD and one.default is one.empty for one in parameters)
