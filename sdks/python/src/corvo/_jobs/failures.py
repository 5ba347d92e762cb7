"""Turns the exception of a handler or a step into an outcome, and an outcome into the text that the server stores."""

from __future__ import annotations

import traceback
from collections.abc import Sequence
from subprocess import CalledProcessError
from types import TracebackType

from .._core.errors import JobCancelled, StepFailed
from .job import OnError
from .outcome import Discard, Failed, Outcome, Retry, text_of

TEXT_MAX = 64 * 1024
"""The server truncates longer text."""
PROCESS_NOTE = "In the handler's process:"
"""Starts the note that holds the traceback of an exception from the process pool."""


def outcome_in(error: BaseException) -> Outcome | None:
    """Returns a raised outcome, or the first outcome in an exception group that contains only outcomes."""
    if isinstance(error, (Retry, Discard)) and isinstance(error.__cause__, Outcome):
        return error.__cause__  # Code that catches every exception must not override an outcome.
    if not isinstance(error, ExceptionGroup):
        return error if isinstance(error, Outcome) else None
    outcomes = [outcome_in(one) for one in error.exceptions]
    return outcomes[0] if all(outcomes) else None


def has_signalled_subprocess(error: object) -> bool:
    """Whether an error or one of its causes shows that SIGTERM or SIGINT has ended a subprocess."""
    causes, seen = [error], set[int]()
    while causes:
        if not isinstance(cause := causes.pop(), BaseException) or id(cause) in seen:
            continue
        if isinstance(cause, CalledProcessError) and cause.returncode in (-15, -2, 143, 130):  # A shell adds 128.
            return True
        seen.add(id(cause))
        causes += [cause.__cause__, cause.__context__]
        if isinstance(cause, BaseExceptionGroup):
            causes += cause.exceptions
    return False


def _step_failure_in(error: Exception) -> StepFailed | JobCancelled | None:
    if isinstance(error, ExceptionGroup):
        return next(filter(None, map(_step_failure_in, error.exceptions)), None)
    return error if isinstance(error, (StepFailed, JobCancelled)) else None


def apply_on_error(error: Exception, rules: Sequence[OnError | None]) -> Outcome:
    """Asks each `on_error` function for an outcome. If none has one, the attempt fails."""
    if failure := _step_failure_in(error):  # Every retry would replay the same failure.
        rules = [lambda _: Discard(str(failure))]
    for rule in rules:
        if rule is None:
            continue
        try:
            outcome: object = rule(error)
        except Outcome as raised:
            outcome = raised
        except Exception as mistake:  # noqa: BLE001 - the rule itself is wrong
            return Failed(mistake)
        if isinstance(outcome, Outcome):
            outcome.__cause__ = outcome.__cause__ or error
            return outcome
        if outcome is not None:
            wrong = TypeError(f"on_error must return an outcome or None, not {type(outcome).__name__}")
            wrong.__cause__ = error
            return Failed(wrong)
    return Failed(error)


def described(outcome: Outcome) -> tuple[str, str]:
    """Returns the error message and the traceback to report."""
    cause: BaseException | str | None = outcome.error if isinstance(outcome, Failed) else outcome.__cause__
    reason = text_of(getattr(outcome, "reason", "") or "")
    if reason and hasattr(outcome, "backtrace"):  # A process of the pool has described the original exception.
        return reason, outcome.backtrace
    if not isinstance(cause, BaseException):
        return _sent(cause or reason or str(outcome)), getattr(outcome, "backtrace", "")
    text = text_of(cause)
    if not text or isinstance(cause, (KeyError, SystemExit)):  # "'name'" and "1" say little
        text = "".join(traceback.format_exception_only(cause)).strip()
    lines = traceback.format_exception(type(cause), cause, frames_to_show(cause))
    return _sent(reason or text), _sent("".join(lines)[-TEXT_MAX:])


def frames_to_show(error: BaseException) -> TracebackType | None:
    """Returns an exception's traceback without the SDK's frames that lead to the application's code."""
    if any(str(note).startswith(PROCESS_NOTE) for note in getattr(error, "__notes__", ())):
        return None  # The worker has only raised the exception again.
    frames = error.__traceback__
    while frames and frames.tb_frame.f_globals.get("__name__", "").partition(".")[0] in ("corvo", "concurrent"):
        frames = frames.tb_next
    return frames or error.__traceback__


def _sent(text: str) -> str:
    """Truncates the text, and replaces lone surrogates, which protobuf cannot encode."""
    return text[:TEXT_MAX].encode("utf-8", "replace").decode()
