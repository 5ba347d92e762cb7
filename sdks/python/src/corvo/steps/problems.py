"""The errors with which an execution stops. A mistake parks the job, a misfit hands it back, and others fail."""

from collections.abc import Sequence

from corvo.v1 import step_pb2 as pb

from .._core.conversions import enum_word
from .._core.errors import CorvoError
from .._jobs.failures import described
from .._jobs.outcome import Failed, Parked

_USE_GROUPS = "To make calls in parallel, use job.all or job.map, and the job that each branch is given."


class Misfit(Failed):
    """The job's records do not fit this worker's code, so the job is left to other workers."""


def _error(reason: str, text: str) -> CorvoError:
    return CorvoError(f"{reason}: {text}".encode(errors="replace").decode(), reason=reason, code="aborted")


def overlapping(name: str, open_call: str | None) -> Parked:
    """A branch has made a second call, or a call after its end."""
    when = f'while "{open_call}" was still open' if open_call else "after its branch had returned"
    remedy = f"Await each call before the next, and make none inside a step's function. {_USE_GROUPS}"
    return Parked(_error("OVERLAPPING_CALLS", f'"{name}" was called {when}. {remedy}'))


def not_awaited(name: str) -> Parked:
    """A branch has ended during a call."""
    text = f'A branch ended while "{name}" was still open. Await every call. {_USE_GROUPS}'
    return Parked(_error("CALL_NOT_AWAITED", text))


def cancelled_call(name: str) -> Parked:
    """The task of an open call was cancelled."""
    remedy = "Instead of cancelling it or using asyncio.timeout, pass timeout= to the call, or use job.first."
    return Parked(_error("CALL_NOT_AWAITED", f'The task that was waiting for "{name}" was cancelled. {remedy}'))


def duplicate(name: str) -> Parked:
    """A full name is used twice."""
    remedy = "Give each call its own name, for example by adding an ID, or use job.map."
    return Parked(_error("DUPLICATE_STEP", f'"{name}" is used twice in this job. {remedy}'))


def invalid(name: str, problem: object) -> Parked:
    """An option or a result is invalid."""
    return Parked(_error("INVALID_STEP", f'"{name:.255}": {problem}'))


def is_async(name: str) -> Parked:
    """A step or a branch of a `def` handler has returned something that nobody can await."""
    return invalid(name, "its function is async, so its handler must be `async def`")


def rejected(error: CorvoError) -> Parked:
    """The server has found an update invalid."""
    return Parked(_error("INVALID_STEP", str(error)))


# This fits both an old worker during a deploy, and new code that has broken its jobs.
_MISFIT_ADVICE = (
    "This is expected while workers of two versions run. "
    "If no worker can continue the job, deploy code that fits its steps"
)


def step_changed(record: pb.StepRecord, start: pb.StepStart) -> Misfit:
    """A call differs from its record."""
    old, new = (enum_word(pb.StepKind, "STEP_KIND_", one.kind) for one in (record, start))
    change = f"has the kind {new}, but was recorded with the kind {old}" if old != new else "has another input now"
    remedy = (
        f"{_MISFIT_ADVICE}, and build each input from the payload or from the results of earlier steps. "
        "Generated values, such as a default of uuid4, belong in a step."
    )
    return Misfit(_error("STEP_CHANGED", f'"{start.name}" {change}. {remedy}'))


def result_changed(name: str, type_name: str, error: Exception) -> Misfit:
    """A stored value does not fit the type that the handler now expects."""
    return Misfit(_error("STEP_CHANGED", f'"{name}" has a stored value that does not fit {type_name}: {error}'))


def history_changed(unreached: str, new_calls: Sequence[str], error: BaseException | None, has_raised: bool) -> Failed:
    """The handler has left the path that its records describe. `has_raised` blames an error that may not come again."""
    instead = f'called "{new_calls[-1]}"' if new_calls else "ended or waited"
    if error is not None:
        instead = f"raised an error ({described(Failed(error))[0]})"
    remedy = f"{_MISFIT_ADVICE}, guard changes with job.patched, and read changing data only inside steps."
    changed = _error("HISTORY_CHANGED", f'"{unreached}" is recorded, but the handler {instead} instead. {remedy}')
    changed.__context__ = error
    return Failed(changed) if has_raised else Misfit(changed)


def no_thread(path: str, error: RuntimeError) -> Failed:
    """The system has refused to start the thread of a branch."""
    return Failed(f'The branch "{path}" got no thread: {error}. Pass a lower concurrency to job.map.')


def branch_blocked(path: str, seconds: float) -> Failed:
    """A branch keeps all others from moving."""
    remedy = "Branches take turns, so move slow work into a step, and never wait for another branch."
    return Failed(_error("BRANCH_BLOCKED", f'The branch "{path}" has made no call for {seconds:g} s. {remedy}'))
