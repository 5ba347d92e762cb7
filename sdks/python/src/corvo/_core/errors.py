"""The exceptions that the client raises."""

from collections.abc import Callable, Sequence
from typing import Any

from corvo.v1.worker_pb2 import ErrorDetail, FrameError

_UNKNOWN = frozenset({"OUTCOME_UNKNOWN", "UNAVAILABLE", "TIMEOUT", "CANCELLED"})
_LATER = frozenset({"OVERLOADED", "NOT_LEADER", "SHUTTING_DOWN", "TOO_MANY_STREAMS"})


class CorvoError(Exception):
    """The base class for failed requests. Catch one of its subclasses, or test `reason`.

    Attributes:
        reason: A stable identifier, such as `NOT_FOUND` or `STALE_FENCE`. Most reasons come from the server. The SDK
            adds `UNAVAILABLE` (no response), `TIMEOUT` and `CANCELLED` (the client was closed).
        code: The Connect status code, such as `invalid_argument`.
        field: The invalid field as the request names it, such as `jobs[3].queue`, or None.
        retry_after: How many seconds the server asks you to wait before you retry, or None.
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

    def __reduce__(self) -> tuple[Any, ...]:
        """Lets `pickle` and `copy` restore every subclass, whatever its constructor takes."""
        return _restored, (type(self), self.args), self.__dict__

    @property
    def outcome_unknown(self) -> bool:
        """Whether the request may have taken effect, for example because its response was lost.

        It is safe to retry with the same `request_id`. If this is False, the request changed nothing.
        """
        return self.reason in _UNKNOWN or self.code == "unknown"

    @property
    def retryable(self) -> bool:
        """Whether the request changed nothing and may succeed when you try it again later."""
        return not self.outcome_unknown and (self.reason in _LATER or self.retry_after is not None)


def _restored(kind: type[CorvoError], args: tuple[Any, ...]) -> CorvoError:
    error = kind.__new__(kind)
    error.args = args
    return error


class UnavailableError(CorvoError):
    """The server could not be reached or could not serve the request, even after retries."""


class CallTimeoutError(CorvoError, TimeoutError):
    """The call took longer than its `request_timeout` or `timeout`. It may have taken effect."""


class InvalidRequestError(CorvoError, ValueError):
    """The server rejected an invalid argument, which `field` names."""


class PayloadTooLargeError(InvalidRequestError):
    """A payload exceeds the server's `--max-payload-size`, which is 4 MB by default."""


class RequestIdReusedError(InvalidRequestError):
    """The `request_id` was used for another request within the last hour."""


class UnauthenticatedError(CorvoError):
    """The API key or the token is missing or unknown."""


class PermissionDeniedError(CorvoError):
    """The API key or the token does not allow this call."""


class NotFoundError(CorvoError, LookupError):
    """The job, batch, schedule or other object does not exist in this namespace."""


class WrongStateError(CorvoError):
    """The job's state does not allow this call. For example, you cannot acknowledge a finished job."""


class StaleFenceError(WrongStateError):
    """Another worker now has the job, so discard your result."""


class StaleHoldError(WrongStateError):
    """The job no longer has the hold or question that you decided on, so review it again."""


class BudgetExceededError(CorvoError):
    """The cost would exceed a budget."""


class OverloadedError(CorvoError):
    """The server is overloaded, a rate limit was reached, or the queue is full. Try again later."""


class QuotaExceededError(CorvoError):
    """The namespace has reached its limit of queues, schedules, webhooks or other objects."""


class OutOfSpaceError(CorvoError):
    """The server's disk or memory is full, so it rejects new jobs. Workers can still finish jobs."""


class JobCancelledError(CorvoError):
    """The handler should stop working on its job.

    `reason` is `TIMEOUT` after the job's `time_limit` or `handler_timeout`, and `SHUTDOWN` after the worker's
    `shutdown_timeout`. It is `LEASE_LOST` if the job was cancelled, held, retried or deleted, or its lease expired.
    """

    def __init__(self, reason: str) -> None:
        super().__init__(CANCELLATIONS[reason], reason=reason, code="aborted")


class SoftTimeLimitError(Exception):
    """A handler has reached its `soft_time_limit`. It still has its job, so it can catch this and return a result."""


class StepFailed(CorvoError):
    """A call has failed for good. Unless you catch it, its `reason` decides what happens to the job.

    Attributes:
        step: The call's full name, such as `prepare/money/charge`.
        error: The stored error message. The original exception is not available, because a replay would not have it.
        reason: `discarded`, `rejected` (by a person), `timed_out` (a wait) and `cancelled` (a child) are decisions,
            after which the job rolls back. `exhausted` means that the attempts are used up, and undoes nothing.
        key: The step's idempotency key, or None if it has no function. Use it to void an action with an unclear end.
        child_job_id: The ID of the call's child job, or None.
        actor, note: Who has rejected an approval and why, or None.
    """

    def __init__(
        self,
        step: str,
        error: str,
        reason: str,
        *,
        key: str | None = None,
        child_job_id: str | None = None,
        actor: str | None = None,
        note: str | None = None,
    ) -> None:
        super().__init__(f'step "{step}" failed: {error}', reason=reason, code="aborted")
        self.step, self.error, self.key, self.child_job_id = step, error, key, child_job_id
        self.actor, self.note = actor, note
        self._failed_steps: Sequence[str] = (step,)


class Interrupted(BaseException):
    """Stops a handler in a step call, for example because its job is suspended. `job.cancelled` gives the reason.

    The process pool also raises it in a `def` handler that is cancelled or reaches its hard time limit.
    `except Exception` does not catch it. If you catch it in a step call, no more steps run and your result is ignored.
    """


CANCELLATIONS = {
    "LEASE_LOST": (
        "the server has taken the job away: it was cancelled, held, retried or deleted, or its lease has expired"
    ),
    "SHUTDOWN": "the worker is shutting down",
    "TIMEOUT": "the handler took longer than its time_limit or handler_timeout",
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
    "STALE_HOLD": StaleHoldError,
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
    """Creates an error, and chooses its class by the reason or else by the code."""
    kind = _BY_REASON.get(reason) or _BY_CODE.get(code, CorvoError)
    return kind(message, reason=reason, code=code, field=field, retry_after=retry_after)


def report_damaged(job_ids: Sequence[str], on_damaged: Callable[[str], object] | None) -> None:
    """Passes damaged jobs to the caller's function, or raises, so that they are never taken for missing ones."""
    if on_damaged is not None:
        for job_id in job_ids:
            on_damaged(job_id)
    elif job_ids:
        message = f"These jobs are damaged on the server's disk: {', '.join(job_ids)}. Pass on_damaged to skip them."
        raise error_of(message, reason="DATA_LOST", code="data_loss")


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


def is_temporary(error: CorvoError) -> bool:
    """Whether the error is temporary, so that a call that is safe to retry may succeed later."""
    return error.reason != "CANCELLED" and (error.retryable or error.outcome_unknown)


def is_lease_lost(error: CorvoError) -> bool:
    """Whether a request about a running job failed because this worker no longer has the job."""
    return error.reason in ("STALE_FENCE", "WRONG_STATE", "NOT_FOUND", "LEASE_LOST")


def final(error: CorvoError) -> bool:
    """Whether a worker should stop retrying, because the server has rejected it permanently or the client is closed."""
    codes = ("invalid_argument", "unauthenticated", "permission_denied", "unimplemented")
    return error.code in codes or error.reason == "CANCELLED"


class TextBytesError(TypeError):
    """A declared type would take base64 text for binary data."""
