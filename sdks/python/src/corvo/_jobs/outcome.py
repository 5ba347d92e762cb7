"""Outcomes, which a handler raises to choose what happens to its job."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from .._core.conversions import YEAR, Duration, remaining
from .._core.payload import MISSING
from .._gen.types_gen import Artifact
from .flow import DAY


@dataclass(frozen=True, slots=True, kw_only=True)
class Usage:
    """The tokens and cost of a model call or another paid operation. Budgets and usage reports are based on it.

    Attributes:
        input_tokens, output_tokens, cache_creation_tokens, cache_read_tokens: The numbers of tokens that were used.
        model, provider: The names under which usage reports list this usage.
        cost_usd: The cost in US dollars, at most 1,000,000. In a step, tokens or a model without it have an unknown
            cost, and 0 means free.
    """

    input_tokens: int = 0
    output_tokens: int = 0
    cache_creation_tokens: int = 0
    cache_read_tokens: int = 0
    model: str = ""
    provider: str = ""
    cost_usd: float | None = None


class Outcome(Exception):
    """Tells the worker what to do with a job. Raise a subclass in a handler, or return it from `on_error`."""

    _failed_steps: Sequence[str] = ()
    _error_type = ""

    def __reduce__(self) -> tuple[Any, ...]:
        return _revived, (type(self), self.args, self.__dict__)


def _revived(kind: type[Outcome], args: tuple[Any, ...], state: dict[str, Any]) -> Outcome:
    """Unpickles an outcome that comes from a handler's process."""
    outcome = kind.__new__(kind, *args)
    outcome.__dict__.update(state)
    return outcome


class Retry(Outcome):
    """Fails the attempt, and retries the job after a delay that you choose. After the last attempt, the job is dead.

    Args:
        after: The delay in seconds or as a `timedelta`, up to 366 days. Default: the job's backoff.
            A negative delay counts as 0.
        reason: The error message to store. Default: the message of the exception that caused this outcome.
    """

    def __init__(self, after: Duration | None = None, reason: str = "") -> None:
        self.after = None if after is None else remaining("after", after, YEAR)
        self.reason = reason
        super().__init__(reason or "the handler requested a retry")


class Snooze(Outcome):
    """Runs the job again after a delay, without using up an attempt. `job.releases` counts the snoozes.

    Args:
        delay: The delay in seconds or as a `timedelta`, up to 366 days. A negative delay counts as 0.
        reason: Why the job was snoozed, which appears in its events.
        checkpoint: State that the handler reads from `job.last_checkpoint` next time.
    """

    def __init__(self, delay: Duration, *, reason: str = "", checkpoint: Any = MISSING) -> None:
        self.delay = remaining("delay", delay, YEAR)
        self.reason, self.checkpoint = reason, checkpoint
        super().__init__(reason or f"snoozed for {self.delay:g} s")


class Discard(Outcome):
    """Makes the job dead at once, even if it has attempts left. Use it for errors that a retry cannot fix.

    A job with steps first runs their undos. In a step's function, it fails only that step.

    Args:
        reason: The error message to store. Default: the message of the exception that caused this outcome.
    """

    _why = "discarded"
    """The reason that the server is told. It differs if this outcome stands for a `StepFailed`."""

    def __init__(self, reason: str = "") -> None:
        self.reason = reason
        super().__init__(reason or "the handler discarded the job")


class Cancel(Outcome):
    """Cancels the job because it is no longer needed. `reason` is stored with the job."""

    def __init__(self, reason: str = "") -> None:
        self.reason = reason
        super().__init__(reason or "cancelled")


class Release(Outcome):
    """Returns the job to the front of its queue without using up an attempt.

    Args:
        checkpoint: State that the handler reads from `job.last_checkpoint` next time.
    """

    def __init__(self, *, checkpoint: Any = MISSING) -> None:
        self.checkpoint = checkpoint
        super().__init__("released")


class RateLimited(Release):
    """Pauses the job's key of a limit for all workers, for example after an API has responded with status 429.

    The job returns to its queue without using up an attempt, and is the first to start when the pause has passed. The
    attempt costs the limit only what you have reported with `job.charge`.

    Args:
        limit: The name of one of the job's limits. With any other name, the attempt fails.
        pause: How long to pause the key, in seconds or as a `timedelta`, up to a day. A pause of 0 or less, as from
            `Retry-After: 0`, lasts one second.
        checkpoint: State that the handler reads from `job.last_checkpoint` next time.
    """

    def __init__(self, limit: str, pause: Duration, *, checkpoint: Any = MISSING) -> None:
        # Without a pause, the job would call its API in a tight loop.
        self.limit, self.pause = limit, remaining("pause", pause, DAY) or 1.0
        super().__init__(checkpoint=checkpoint)
        self.args = (f"rate limited by {limit!r} for {self.pause:g} s",)


class Done(Outcome):
    """Completes the job, even after a shutdown has told the handler to stop. It can also report usage and artifacts.

    Args:
        result: The job's result.
        usage: The tokens and cost that were used since the last report.
        checkpoint: A final checkpoint. By default, the previous checkpoint is kept.
        artifacts: Up to 100 files that belong to the result. Their names and URLs have at most 256 KiB together.
    """

    def __init__(
        self,
        result: Any = None,
        *,
        usage: Usage | None = None,
        checkpoint: Any = MISSING,
        artifacts: Sequence[Artifact] = (),
    ) -> None:
        self.artifacts = artifacts
        self.result, self.usage, self.checkpoint = result, usage, checkpoint
        super().__init__("done")


class Continue(Outcome):
    """Puts the job at the back of its queue for another iteration, unless a limit or an approval policy holds it.

    The next iteration has no steps and keeps the unread signals, so use this outcome for endless loops.

    Args:
        checkpoint: State that the next iteration reads from `job.last_checkpoint`. By default, the previous checkpoint
            is kept.
        usage: The tokens and cost that were used since the last report.
        result: The iteration's result, which is stored in the job's history.
    """

    def __init__(self, *, checkpoint: Any = MISSING, usage: Usage | None = None, result: Any = MISSING) -> None:
        self.result, self.usage, self.checkpoint = result, usage, checkpoint
        super().__init__("continue")


class Hold(Outcome):
    """Holds the job until a person approves, rejects or revises it.

    Args:
        reason: Tells the approver why the job is held.
        checkpoint, usage, result: The same as in `Continue`.
    """

    def __init__(
        self, reason: str, *, checkpoint: Any = MISSING, usage: Usage | None = None, result: Any = MISSING
    ) -> None:
        self.reason = reason
        self.result, self.usage, self.checkpoint = result, usage, checkpoint
        super().__init__(reason)


class Failed(Outcome):
    """The outcome of a handler that raised an ordinary exception. The job is retried after its backoff."""

    def __init__(self, error: BaseException | str, backtrace: str = "") -> None:
        self.error = error
        self.backtrace = backtrace
        super().__init__(text_of(error))


class Final(Failed):
    """A failure that another attempt would repeat. Nobody has decided to give up, so a job with steps is parked."""


class Parked(Final):
    """The outcome after a mistake in the use of steps. `is_reported` is True once the server has parked the job."""

    is_reported = False


class Suspend(Outcome):
    """The outcome of a handler whose job the server has suspended until one of `steps` has an outcome."""

    def __init__(self, steps: Sequence[str]) -> None:
        super().__init__(f'waiting for step "{steps[0]}"' + (f" and {len(steps) - 1} more" if steps[1:] else ""))


def text_of(error: object) -> str:
    """Like `str`, but empty if `__str__` raises."""
    try:
        return str(error)
    except Exception:  # noqa: BLE001 - the attempt must still be reported
        return ""
