"""What a worker, a handler and its steps share about the lease of one job."""

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime

from corvo.v1.worker_pb2 import FetchBatchJob

from .._core.errors import JobCancelledError
from .flow import COST_MAX, LimitReport


@dataclass(slots=True)
class LeaseState:
    """A lease lasts until the worker reports an outcome, even if the handler has been asked to stop.

    Attributes:
        cancelled: Why the handler has been asked to stop: `LEASE_LOST`, `SHUTDOWN` or `TIMEOUT`.
        is_lost: The server has ended the lease, so there is nothing to renew or to report.
        is_leaving: The steps are suspending or parking the job, so the end of the lease is no loss.
        acknowledged: A commit has finished the job, so the handler's return value is ignored.
        is_stopping: The worker has begun to shut down, so no step starts any more.
        can_resume: The handler has saved a checkpoint or used a step.
        has_handler_timeout: The handler's definition limits how long an attempt may run.
        was_signalled: The handler's process of the pool has received SIGTERM or SIGINT.
        lease_expires_at: When the lease expires, by the server's clock. It is None until the first heartbeat.
        charges: The limit and the cost of each call of `charge`.
        pauses: The pause that a step's function has asked for with `RateLimited`, in seconds, for each limit.
        stop_reason: Names the budget that has stopped the job, if any.
        on_stop: Called from any thread with the reason for a request to stop, and whether the lease is lost.
        on_cursor: Called from any thread with the cursor of the job's steps, if a heartbeat has one.
    """

    cancelled: str | None = None
    is_lost: bool = False
    is_leaving: bool = False
    acknowledged: bool = False
    is_stopping: bool = False
    can_resume: bool = False
    has_handler_timeout: bool = False
    was_signalled: bool = False
    lease_expires_at: datetime | None = None
    charges: list[tuple[str, int]] = field(default_factory=list)
    pauses: dict[str, float] = field(default_factory=dict)
    stop_reason: str = ""
    on_stop: Callable[[str, bool], None] | None = None
    on_cursor: Callable[[str], None] | None = None

    @property
    def is_ours(self) -> bool:
        """Whether the worker still has the lease, as far as it knows."""
        return not (self.is_lost or self.acknowledged)

    def stop(self, cause: str | None, *, is_lost: bool = False) -> None:
        """Passes on the server's request to stop. `cause` is the `stop` of a heartbeat's response."""
        if on_stop := self.on_stop:
            on_stop("TIMEOUT" if cause == "time_limit" else "LEASE_LOST", is_lost)

    def error(self) -> JobCancelledError:
        """Returns the error that says why the handler has to stop."""
        error = JobCancelledError(self.cancelled or "LEASE_LOST")
        if self.stop_reason:
            error.args = (f"a budget has stopped the job: {self.stop_reason}",)
        return error

    def raise_if_shut_down(self) -> None:
        """Call it when a handler has returned. If a shutdown has told it to stop, its work may be unfinished."""
        if self.cancelled == "SHUTDOWN" and not self.acknowledged:
            raise self.error()

    def limit_reports(self, job: FetchBatchJob, last_pause: dict[str, float] | None = None) -> list[LimitReport]:
        """Returns the sum of the charges, and the pause, for each of the job's limits that has either."""
        pauses = self.pauses | (last_pause or {})
        costs = {use.name: 0 for use in job.flow.limits if use.name in pauses}
        for limit, cost in self.charges:
            costs[limit] = min(COST_MAX, costs.get(limit, 0) + cost)
        return [LimitReport(limit, cost=cost, pause=pauses.get(limit, 0)) for limit, cost in costs.items()]
