"""What calls raise: a reason for programs, a sentence for people."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from corvo.v1.worker_pb2 import ErrorDetail, FrameError

    from .job import Enqueued
    from .views import JobInfo

_UNKNOWN = frozenset({"OUTCOME_UNKNOWN", "UNAVAILABLE", "TIMEOUT", "CANCELLED"})
_LATER = frozenset({"OVERLOADED", "NOT_LEADER", "SHUTTING_DOWN", "TOO_MANY_STREAMS"})


class CorvoError(Exception):
    """A failed call. Its subclasses have the reasons that programs act on.

    Attributes:
        reason: For programs. The server's (`STALE_FENCE`, `PAYLOAD_TOO_LARGE`, ...), or one of the client:
            `UNAVAILABLE` (no answer), `TIMEOUT`, `CANCELLED` (the client is closed).
        code: Status of the transport in lower snake case, for example `invalid_argument`.
        field: The invalid field as the request names it, for example `jobs[3].queue`. None: not about one field.
        retry_after: Seconds that the server asks to wait before another try. None: not said.
        enqueued: Only of `enqueue_many` and `enqueue_batch` with lists that took several requests: the jobs at the
            beginning of the list that were added.
        after_unknown: The server refused the last try, but an earlier one may have taken effect.
    """

    def __init__(
        self,
        message: str,
        *,
        reason: str = "INTERNAL",
        code: str = "unknown",
        field: str | None = None,
        retry_after: float | None = None,
    ) -> None:
        super().__init__(message)
        self.reason = reason
        self.code = code
        self.field = field
        self.retry_after = retry_after
        self.enqueued: list[Enqueued] = []
        self.after_unknown = False

    def __reduce__(self) -> tuple[Any, ...]:
        """Lets `pickle` and `copy` restore every subclass, whatever its constructor takes."""
        return _restored, (type(self), self.args), self.__dict__

    @property
    def outcome_unknown(self) -> bool:
        """Whether the call may have taken effect. To repeat it with the same `request_id` is safe.

        False: nothing has happened.
        """
        return self.after_unknown or self.reason in _UNKNOWN or self.code == "unknown"

    @property
    def retryable(self) -> bool:
        """Whether nothing has happened, and the same call may succeed later."""
        return not self.outcome_unknown and (self.reason in _LATER or self.retry_after is not None)


def _restored(kind: type[CorvoError], args: tuple[Any, ...]) -> CorvoError:
    error = kind.__new__(kind)
    error.args = args
    return error


class UnavailableError(CorvoError):
    """No answer came, or this node cannot answer now. The client has repeated the call before it gave up."""


class CallTimeoutError(CorvoError, TimeoutError):
    """The call took longer than its `timeout`. It may have taken effect."""


class InvalidRequestError(CorvoError, ValueError):
    """The server refused an argument; `field` names it."""


class PayloadTooLargeError(InvalidRequestError):
    """A payload exceeds the server's limit: 256 KiB, or its `--max-payload-size`."""


class RequestIdReusedError(InvalidRequestError):
    """The `request_id` was used for another request within the last hour."""


class UnauthenticatedError(CorvoError):
    """The API key or the token is missing or unknown."""


class PermissionDeniedError(CorvoError):
    """The key may not do this."""


class NotFoundError(CorvoError, LookupError):
    """No such job, batch, schedule, ... in this namespace."""


class WrongStateError(CorvoError):
    """The job is not in a state for this, for example an ack of a finished job."""


class StaleFenceError(WrongStateError):
    """Another worker has the job now: drop the result."""


class BudgetExceededError(CorvoError):
    """A budget with `reject` does not allow these costs."""


class OverloadedError(CorvoError):
    """Too many requests, or a full queue. Nothing has happened; try later."""


class QuotaExceededError(CorvoError):
    """The namespace has as many queues, schedules, webhooks, ... as it may have."""


class OutOfSpaceError(CorvoError):
    """Disk or memory of the server is full: no new jobs for now. Workers can still acknowledge."""


class JobFailedError(CorvoError):
    """The job that `call` waited for did not complete. `job` has its state and its errors."""

    def __init__(self, job: JobInfo) -> None:
        last = job.errors[-1].error if job.errors else job.state
        super().__init__(f"job {job.id} is {job.state}: {last}", reason="JOB_FAILED", code="aborted")
        self.job = job


class JobCancelledError(CorvoError):
    """The job is not this worker's any more, so what its handler does is in vain.

    `reason`: `LEASE_LOST` (somebody cancelled the job, or another worker has it), `SHUTDOWN` (the worker's time to stop
    is over) or `TIMEOUT` (the handler took longer than its `handler_timeout`).
    """

    def __init__(self, reason: str) -> None:
        super().__init__(CANCELLATIONS[reason], reason=reason, code="aborted")


CANCELLATIONS = {
    "LEASE_LOST": "the lease is lost: the job was cancelled, or another worker has it",
    "SHUTDOWN": "the worker stops",
    "TIMEOUT": "the handler took longer than its handler_timeout",
}

_BY_REASON: dict[str, type[CorvoError]] = {
    "UNAVAILABLE": UnavailableError,
    "NOT_LEADER": UnavailableError,
    "SHUTTING_DOWN": UnavailableError,
    "VIEW_UNAVAILABLE": UnavailableError,
    "OUTCOME_UNKNOWN": UnavailableError,
    "BEHIND": UnavailableError,
    "TIMEOUT": CallTimeoutError,
    "REQUEST_TIMEOUT": CallTimeoutError,
    "PAYLOAD_TOO_LARGE": PayloadTooLargeError,
    "REQUEST_ID_REUSED": RequestIdReusedError,
    "NOT_FOUND": NotFoundError,
    "WRONG_STATE": WrongStateError,
    "STALE_FENCE": StaleFenceError,
    "BUDGET_EXCEEDED": BudgetExceededError,
    "OVERLOADED": OverloadedError,
    "QUEUE_FULL": OverloadedError,
    "RATE_LIMITED": OverloadedError,
    "TOO_MANY_STREAMS": OverloadedError,
    "QUOTA_EXCEEDED": QuotaExceededError,
    "DISK_FULL": OutOfSpaceError,
    "MEMORY_FULL": OutOfSpaceError,
}
_BY_CODE: dict[str, type[CorvoError]] = {
    "invalid_argument": InvalidRequestError,
    "unauthenticated": UnauthenticatedError,
    "permission_denied": PermissionDeniedError,
    "not_found": NotFoundError,
    "failed_precondition": WrongStateError,
    "unavailable": UnavailableError,
}


def error_of(
    message: str, *, reason: str, code: str, field: str | None = None, retry_after: float | None = None
) -> CorvoError:
    """The error with the class that fits its reason, else its code."""
    kind = _BY_REASON.get(reason) or _BY_CODE.get(code, CorvoError)
    return kind(message, reason=reason, code=code, field=field, retry_after=retry_after)


def rejection(code: str, message: str, detail: ErrorDetail | FrameError) -> CorvoError:
    """An error that the server has sent."""
    reason, retry_after = detail.reason or code.upper(), detail.retry_after_ms / 1000 or None
    return error_of(message, reason=reason, code=code, field=detail.field or None, retry_after=retry_after)


def frame_error(error: FrameError) -> CorvoError:
    """An error in the response to a frame."""
    return rejection(error.code, error.message, error)


def unavailable(message: str) -> CorvoError:
    """The error of a call that no server has answered."""
    return error_of(message, reason="UNAVAILABLE", code="unavailable")


def closed_error() -> CorvoError:
    """The error of a call whose client is closed."""
    return error_of("the client is closed", reason="CANCELLED", code="canceled")


def passing(error: CorvoError) -> bool:
    """Whether a call that is safe to repeat may succeed later."""
    return error.reason != "CANCELLED" and (error.retryable or error.outcome_unknown)


def final(error: CorvoError) -> bool:
    """Whether a worker need not try again: the server will not change its mind, or the client is closed."""
    codes = ("invalid_argument", "unauthenticated", "permission_denied", "unimplemented")
    return error.code in codes or error.reason == "CANCELLED"
