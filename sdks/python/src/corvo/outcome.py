"""How an attempt ends. A handler returns one of these, or raises it from any depth."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from .durations import YEAR, Duration, seconds
from .payload import MISSING


@dataclass(frozen=True, slots=True, kw_only=True)
class Usage:
    """What a call of a model, or anything else that costs, used.

    Attributes:
        input_tokens, output_tokens, cache_creation_tokens, cache_read_tokens: Numbers of tokens, 0 or more.
        model, provider: Names for the ledger.
        cost_usd: Cost in US dollars, at most 1,000,000.
    """

    input_tokens: int = 0
    output_tokens: int = 0
    cache_creation_tokens: int = 0
    cache_read_tokens: int = 0
    model: str = ""
    provider: str = ""
    cost_usd: float = 0.0


@dataclass(frozen=True, slots=True)
class Artifact:
    """A file that belongs to a job's result. `url` says where it is, or is a `data:` URL with its content."""

    name: str
    url: str


class Outcome(Exception):
    """How an attempt ends. Return it from a handler or from `on_error`, or raise it."""

    def __reduce__(self) -> tuple[Any, ...]:
        return _revived, (type(self), self.args, self.__dict__)


def _revived(kind: type[Outcome], args: tuple[Any, ...], state: dict[str, Any]) -> Outcome:
    """An outcome of another process."""
    outcome = kind.__new__(kind, *args)
    outcome.__dict__.update(state)
    return outcome


class Retry(Outcome):
    """The attempt failed; the next one starts after a time that you choose. If no attempt is left, the job is dead.

    Args:
        after: Seconds, or a `timedelta`, up to 366 days. Default: the job's back-off.
        reason: Stored as the error of the attempt. Default: the exception that was handled.
    """

    def __init__(self, after: Duration | None = None, reason: str = "") -> None:
        self.after = None if after is None else seconds("after", after, 0, YEAR)
        self.reason = reason
        super().__init__(reason or "the handler asked for another attempt")


class Snooze(Outcome):
    """Not now: the job runs again after a delay. The attempt does not count.

    Args:
        delay: Seconds, or a `timedelta`, up to 366 days.
        reason: Shown with the event.
        checkpoint: The next delivery finds it in `job.last_checkpoint`. Default: the stored one stays.
    """

    def __init__(self, delay: Duration, *, reason: str = "", checkpoint: Any = MISSING) -> None:
        self.delay = seconds("delay", delay, 0, YEAR)
        self.reason, self.checkpoint = reason, checkpoint
        super().__init__(reason or f"snoozed for {self.delay:g} s")


class Discard(Outcome):
    """The job is dead now, whatever attempts are left.

    Args:
        reason: Stored as the error. Default: the exception that was handled.
    """

    def __init__(self, reason: str = "") -> None:
        self.reason = reason
        super().__init__(reason or "the handler discarded the job")


class Cancel(Outcome):
    """The job is no longer needed: it ends as cancelled.

    Args:
        reason: Shown with the job.
    """

    def __init__(self, reason: str = "") -> None:
        self.reason = reason
        super().__init__(reason or "cancelled")


class Release(Outcome):
    """Another worker shall do it, at once. The attempt does not count.

    Args:
        checkpoint: The next delivery finds it in `job.last_checkpoint`. Default: the stored one stays.
    """

    def __init__(self, *, checkpoint: Any = MISSING) -> None:
        self.checkpoint = checkpoint
        super().__init__("released")


class Done(Outcome):
    """The job is completed. Any value that is no outcome means the same; this one can also report usage and files.

    Args:
        result: The job's result.
        usage: What this attempt used.
        checkpoint: Stored with the job. Default: the stored one stays.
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
    """One iteration of an agent job is over; the next one waits at the end of the queue.

    A limit of the agent or an approval policy may hold the job instead.

    Args:
        checkpoint: The next iteration finds it in `job.last_checkpoint`. Default: the stored one stays.
        usage: What this iteration used.
        result: Kept with the iteration.
    """

    def __init__(self, *, checkpoint: Any = MISSING, usage: Usage | None = None, result: Any = MISSING) -> None:
        self.result, self.usage, self.checkpoint = result, usage, checkpoint
        super().__init__("continue")


class Hold(Outcome):
    """An agent job waits until a person approves, rejects or revises it.

    Args:
        reason: Shown to that person.
        checkpoint, usage, result: As in `Continue`.
    """

    def __init__(
        self, reason: str, *, checkpoint: Any = MISSING, usage: Usage | None = None, result: Any = MISSING
    ) -> None:
        self.reason = reason
        self.result, self.usage, self.checkpoint = result, usage, checkpoint
        super().__init__(reason)


class Failed(Outcome):
    """The attempt failed; the job's back-off decides when it runs again. Any exception means the same.

    Args:
        error: Why.
        backtrace: Default: that of the exception.
    """

    def __init__(self, error: BaseException | str, backtrace: str = "") -> None:
        self.error = error
        self.backtrace = backtrace
        super().__init__(text_of(error))


def text_of(error: object) -> str:
    """Like `str`, but empty if `__str__` raises."""
    try:
        return str(error)
    except Exception:  # noqa: BLE001 - the attempt must still be reported
        return ""
