"""The job in the hands of a handler."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, Generic, Literal

from typing_extensions import TypeVar

from .connection import Connection
from .errors import JobCancelledError, NotFoundError, StaleFenceError, WrongStateError
from .fetched_job import FetchedJob
from .job import NewJob
from .outcome import Usage
from .payload import MISSING
from .threads import run
from .work_calls import Heartbeat, Stepped, WorkCalls

In = TypeVar("In", default=Any)
State = TypeVar("State", default=Any)


@dataclass(slots=True)
class Standing:
    """Whose the job is, as the worker knows it.

    Attributes:
        cancelled: `LEASE_LOST`, `SHUTDOWN` or `TIMEOUT`. None: the handler may go on.
        acknowledged: A step has ended the job: what the handler returns counts for nothing.
        lease_expires_at: The lease lasts at least until then, by the server's clock. None: no heartbeat yet.
        lose: Called when the server says that the job is not this worker's any more.
        on_cancel: Called with the reason when the handler is cancelled.
    """

    cancelled: str | None = None
    acknowledged: bool = False
    lease_expires_at: datetime | None = None
    lose: Callable[[], None] = lambda: None
    on_cancel: Callable[[str], None] = lambda _: None

    @property
    def is_ours(self) -> bool:
        """Whether the worker still wants the lease."""
        return self.cancelled in (None, "SHUTDOWN") and not self.acknowledged


class _Held(FetchedJob[In], Generic[In, State]):
    """What both kinds of handlers have."""

    __slots__ = ("_standing", "connection", "state")

    def __init__(
        self, message: Any, read: Callable[[str], In], connection: Connection, state: State, standing: Standing
    ) -> None:
        super().__init__(message, read)
        self.state = state
        self.connection = connection
        self._standing = standing

    @property
    def cancelled(self) -> str | None:
        """Why the handler should stop: `LEASE_LOST`, `SHUTDOWN` or `TIMEOUT`. None: it may go on."""
        return self._standing.cancelled

    @property
    def lease_expires_at(self) -> datetime | None:
        """The lease lasts at least until then, by the server's clock. The worker renews it. None: no heartbeat yet."""
        return self._standing.lease_expires_at

    def raise_if_cancelled(self) -> None:
        """Raises `JobCancelledError` if what the handler does is in vain. Call it often in a long `def` handler."""
        if self._standing.cancelled:
            raise JobCancelledError(self._standing.cancelled)

    def _calls(self) -> WorkCalls:
        """Raises `JobCancelledError`, but not while the worker stops: then a handler may still save where it is."""
        if self._standing.cancelled not in (None, "SHUTDOWN"):
            self.raise_if_cancelled()
        return WorkCalls(self.connection)

    def _lost(self) -> JobCancelledError:
        self._standing.lose()
        return JobCancelledError("LEASE_LOST")

    async def _step(self, **words: Any) -> Stepped:
        try:
            stepped = await self._calls().step(self.id, fence=self.fence, **words)
        except (StaleFenceError, WrongStateError, NotFoundError) as error:
            raise self._lost() from error
        if stepped.state != "active":
            self._standing.acknowledged = True
        return stepped

    async def _beat(self, heartbeat: Heartbeat) -> bool:
        lease = (await self._calls().heartbeat({self.id: heartbeat}))[self.id]
        if not lease.ok:
            raise self._lost()
        self._standing.lease_expires_at = lease.expires_at or self._standing.lease_expires_at
        return lease.over_budget


class SyncJob(_Held[In, State]):
    """The job in a `def` handler. `SyncJob[Payload, State]`; `state` is what the worker's `lifespan` yields.

    Methods that call the server raise `JobCancelledError` if the job is not this worker's any more.
    """

    __slots__ = ()

    def checkpoint(self, value: Any) -> None:
        """Stores where the handler is, at most 256 KiB as JSON. The next attempt finds it in `last_checkpoint`."""
        run(self._step(checkpoint=value, keep=True))

    def progress(self, value: Mapping[str, Any]) -> None:
        """Shows progress to those who look at the job."""
        run(self._beat(Heartbeat(fence=self.fence, lease=self.lease, progress=value)))

    def usage(self, usage: Usage) -> bool:
        """Reports what was used since the last report. True: the job costs more than a budget allows."""
        return run(self._beat(Heartbeat(fence=self.fence, lease=self.lease, usage=usage)))

    def step(
        self,
        *,
        add: Iterable[NewJob] = (),
        checkpoint: Any = MISSING,
        usage: Usage | None = None,
        result: Any = MISSING,
        keep: bool = False,
        exit_chain: bool = False,
        agent_status: Literal["continue", "hold", "done"] | None = None,
        hold_reason: str = "",
    ) -> Stepped:
        """See `Job.step`."""
        end = {"exit_chain": exit_chain, "agent_status": agent_status, "hold_reason": hold_reason}
        return run(self._step(add=add, checkpoint=checkpoint, usage=usage, result=result, keep=keep, **end))


class Job(_Held[In, State]):
    """The job in an `async def` handler. `Job[Payload, State]`; `state` is what the worker's `lifespan` yields.

    If the job is not this worker's any more, the handler gets a `CancelledError`, and `cancelled` says why. Methods
    that call the server raise `JobCancelledError` then.
    """

    __slots__ = ()

    async def checkpoint(self, value: Any) -> None:
        """Stores where the handler is, at most 256 KiB as JSON. The next attempt finds it in `last_checkpoint`.

        When the worker stops, a cancelled handler has 2 s for it.
        """
        await self._step(checkpoint=value, keep=True)

    async def progress(self, value: Mapping[str, Any]) -> None:
        """Shows progress to those who look at the job."""
        await self._beat(Heartbeat(fence=self.fence, lease=self.lease, progress=value))

    async def usage(self, usage: Usage) -> bool:
        """Reports what was used since the last report. True: the job costs more than a budget allows.

        Depending on the budget the job was held or cancelled; then the next heartbeat cancels the handler.
        """
        return await self._beat(Heartbeat(fence=self.fence, lease=self.lease, usage=usage))

    async def step(
        self,
        *,
        add: Iterable[NewJob] = (),
        checkpoint: Any = MISSING,
        usage: Usage | None = None,
        result: Any = MISSING,
        keep: bool = False,
        exit_chain: bool = False,
        agent_status: Literal["continue", "hold", "done"] | None = None,
        hold_reason: str = "",
    ) -> Stepped:
        """One step, whole or not at all.

        Args:
            add: Jobs to add, made by `corvo.add`; children of this one. At most 10,000 and 15 MiB.
            checkpoint: For the next attempt, at most 256 KiB as JSON. Default: the stored one stays.
            usage: Since the last report.
            result: The job's result, at most 256 KiB as JSON. Not with `keep`.
            keep: The handler goes on. Otherwise the step completes the job, and what the handler returns counts for
                nothing.
            exit_chain: The chain of the job ends here. Not with `keep`.
            agent_status: Of an agent job: how its iteration ends. Default: the job is done. Not with `keep`.
            hold_reason: With `hold`, at most 4 KiB.
        """
        end = {"exit_chain": exit_chain, "agent_status": agent_status, "hold_reason": hold_reason}
        return await self._step(add=add, checkpoint=checkpoint, usage=usage, result=result, keep=keep, **end)

    def for_thread(self) -> SyncJob[In, State]:
        """The same job for a thread. Internal."""
        blocking = replace(self.connection, wire=self.connection.wire.blocking())
        return SyncJob(self._message, self._read, blocking, self.state, self._standing)
