"""Turns the exception of a handler or a step into an outcome, and an outcome into the text that the server stores."""

import traceback
from collections.abc import Iterator, Sequence
from subprocess import CalledProcessError
from types import TracebackType

from .._core.errors import StepFailed
from .job import OnError
from .outcome import Cancel, Continue, Discard, Done, Failed, Hold, Outcome, Retry, text_of

TEXT_MAX = 64 * 1024
"""The server truncates longer text."""
_CAUSES_MAX = 8


class ProcessTraceback(str):
    """The note that holds the traceback of an exception from the process pool."""


def _signals(error: BaseException | None) -> Iterator[Outcome | StepFailed]:
    """Yields the outcomes and step failures among an error and its explicit causes."""
    seen = set[int]()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        if isinstance(error, (Outcome, StepFailed)):
            yield error
        elif isinstance(error, ExceptionGroup) and all(inner := [list(_signals(one)) for one in error.exceptions]):
            yield from (signal for signals in sorted(inner, key=lambda one: _rank(one[0])) for signal in signals)
        error = error.__cause__


def _rank(meaning: Outcome | StepFailed | None) -> int:
    """An ordinary error comes before a decision, and that before `exhausted`. A success must hide none of them."""
    if isinstance(meaning, (Done, Continue, Hold)):
        return 3
    if isinstance(meaning, StepFailed):
        return 2 if meaning.reason == "exhausted" else 1
    return 1 if isinstance(meaning, (Discard, Cancel)) else 0


def meaning_of(error: BaseException) -> Outcome | StepFailed | None:
    """Returns what an error counts as, which is the first outcome or `StepFailed` among itself and its causes."""
    # Code that catches every exception must not override an outcome, and no further attempt can change a `StepFailed`.
    if isinstance(error, Retry):
        return next(_signals(error.__cause__), error)
    if isinstance(error, Discard) and isinstance(error.__cause__, Outcome):
        return error.__cause__
    return next(_signals(error), None)


def outcome_in(error: BaseException) -> Outcome | None:
    """Returns the outcome that a handler's error counts as, with the failed steps that it stands for."""
    outcome = meaning_of(error)
    if isinstance(outcome, StepFailed):
        why, outcome = outcome.reason, Discard()
        outcome._why, outcome.__cause__ = why, error
    if outcome:
        outcome._failed_steps = failed_steps_of([error])
    return outcome


def is_ordinary(error: BaseException) -> bool:
    """Whether an error is neither a failed step nor a decision, so that it may not come again in the next attempt."""
    return _rank(meaning_of(error)) == 0


def error_of_group(errors: Sequence[BaseException]) -> BaseException:
    """Chooses what a group raises, which then stands for the failed steps of all its branches."""
    chosen = min(errors, key=lambda error: _rank(meaning_of(error)))
    if meaning := meaning_of(chosen):
        meaning._failed_steps = failed_steps_of(errors)
    return chosen


def failed_steps_of(errors: Sequence[BaseException]) -> list[str]:
    """Returns the names of the failed steps that some errors stand for."""
    return list(dict.fromkeys(name for error in errors for one in _signals(error) for name in one._failed_steps))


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


def apply_on_error(error: Exception, rules: Sequence[OnError | None]) -> Outcome:
    """Asks each `on_error` function for an outcome. If none has one, the attempt fails."""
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
    lines = traceback.format_exception(type(cause), cause, frames_to_show(cause))
    return _sent(_with_causes(reason, cause)), _sent("".join(lines)[-TEXT_MAX:])


def _with_causes(text: str, error: BaseException | None) -> str:
    """Appends the messages of an error and its explicit causes, unless the text repeats them already."""
    for _ in range(_CAUSES_MAX):
        if error is None:
            break
        message = text_of(error)
        if not text or message not in text:
            if not message or isinstance(error, (KeyError, SystemExit)):  # "'name'" and "1" say little
                message = traceback.format_exception_only(error)[0].strip()
            text = f"{text}: {message}" if text else message
        error = error.__cause__ or (error.exceptions[0] if isinstance(error, BaseExceptionGroup) else None)
    return text


def frames_to_show(error: BaseException) -> TracebackType | None:
    """Returns an exception's traceback without the SDK's frames that lead to the application's code."""
    if any(isinstance(note, ProcessTraceback) for note in getattr(error, "__notes__", ())):
        return None  # The worker has only raised the exception again.
    frames = error.__traceback__
    while frames and frames.tb_frame.f_globals.get("__name__", "").partition(".")[0] in ("corvo", "concurrent"):
        frames = frames.tb_next
    return frames or error.__traceback__


def _sent(text: str) -> str:
    """Truncates the text, and replaces lone surrogates, which protobuf cannot encode."""
    return text[:TEXT_MAX].encode("utf-8", "replace").decode()
