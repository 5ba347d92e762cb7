"""Waits for jobs to finish. The callers of a client wait in groups, and each group has one `AwaitJobs` call open."""

import asyncio
import os
import re
import threading
import time
import uuid
from concurrent.futures import Future, wait
from contextlib import suppress
from dataclasses import replace

from corvo.v1.job_pb2 import AwaitJobsRequest, AwaitJobsResponse, Job

from .._core.errors import CorvoError, closed_error, error_of, is_temporary
from .._core.threads import post, run
from .._gen.types_gen import JobInfo, decode_job_info
from .._transport.connection import Connection
from .job_calls import JobCalls

_GROUP_SIZE_MAX = 1_000
"""The most job IDs that one call takes."""
_WAIT_MS = 10_000
_CALL_S = 25.0
"""A call may take this long. It is longer than the server waits, to allow for an election."""
_RETRY_S = 0.25
"""The pause after a call has used up its tries."""
_PLAUSIBLE_ID = re.compile(r"\w{1,64}", re.ASCII)
"""Arbitrary text in place of a job ID could make the server reject the call that other callers share."""


class JobFailedError(CorvoError):
    """The job that `call` waited for has no result. `job` has its state and its errors.

    `reason` is `JOB_FAILED` if it is dead or cancelled, and `RESULT_NOT_STORED` if it has done its work and completed.
    """

    def __init__(self, job: JobInfo) -> None:
        if job.state == "completed":
            message = f"job {job.id} is completed, but its result could not be stored: {job.result_error}"
            super().__init__(message, reason="RESULT_NOT_STORED", code="aborted")
        else:
            why = (job.state == "cancelled" and job.release_reason) or (job.errors and job.errors[-1].error)
            message = f"job {job.id} is {job.state}" + (f": {why}" if why else "")
            super().__init__(message, reason="JOB_FAILED", code="aborted")
        self.job = job


class _Group:
    """Callers that share a call, which runs in a thread.

    When one joins, the group sends a new call with the same wait ID, which makes the server respond to the previous
    one. Cancelling that one instead would cost a connection.
    """

    def __init__(self, connection: Connection, lock: threading.Lock) -> None:
        self.waiters: dict[Future[Job], str] = {}
        """The ID of each caller's job."""
        self._connection = replace(connection, wire=connection.wire.blocking())
        self._lock = lock
        self._wait_id = uuid.uuid4().hex
        self._open = 0
        """At most two calls are open: the newest, and the one that it is replacing."""
        self._sent = 0
        self._is_outdated = False

    def add(self, waiter: Future[Job], job_id: str) -> None:
        """The caller holds the lock."""
        self.waiters[waiter] = job_id
        self._is_outdated = True
        if self._open < 2:
            threading.Thread(target=self._call_while_needed, name="corvo-await", daemon=True).start()
            self._open += 1

    def _call_while_needed(self) -> None:
        number = 0
        while True:
            with self._lock:
                if not (self.waiters and (self._is_outdated or number == self._sent)):
                    self._open -= 1
                    return
                self._is_outdated = False
                number = self._sent = self._sent + 1
                # A response is only for those who were there before its request, because their job may be retried.
                waiters = self.waiters.copy()
            outcomes = self._call(list(waiters.values()))
            with self._lock:
                over = [one for one, job_id in waiters.items() if job_id in outcomes and one in self.waiters]
                for waiter in over:
                    del self.waiters[waiter]
            for waiter in over:
                outcome = outcomes[waiters[waiter]]
                if isinstance(outcome, Exception):
                    waiter.set_exception(outcome)
                else:
                    waiter.set_result(outcome)

    def _call(self, job_ids: list[str]) -> dict[str, Job | Exception]:
        """Returns the outcomes of the jobs whose wait is over, by their IDs."""
        request = AwaitJobsRequest(job_ids=job_ids, timeout_ms=_WAIT_MS, wait_id=self._wait_id)
        try:
            response = run(self._connection.call(request, AwaitJobsResponse, timeout=_CALL_S))
        except Exception as error:  # noqa: BLE001 - raised in each caller
            if not (isinstance(error, CorvoError) and is_temporary(error)):
                return dict.fromkeys(job_ids, error)
            time.sleep(max(_RETRY_S, error.retry_after or 0))
            return {}
        outcomes: dict[str, Job | Exception] = {job.id: job for job in response.jobs}
        for one in response.errors:
            outcomes[one.job_id] = error_of(one.message, reason=one.reason, code=one.code)
        return outcomes


class JobWaiters:
    """Waits for jobs to finish, for all callers of one client. Threads and event loops can share it."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._by_process: dict[int, tuple[threading.Lock, list[_Group]]] = {}
        """A forked process has none of its parent's threads, so it needs its own lock and groups."""

    def _of_process(self) -> tuple[threading.Lock, list[_Group]]:
        return self._by_process.setdefault(os.getpid(), (threading.Lock(), []))

    async def finished(self, connection: Connection, job_id: str, timeout: float | None) -> JobInfo:
        """See `Client.finished`. `connection` is the caller's, with its options."""
        if not _PLAUSIBLE_ID.fullmatch(job_id):
            raise error_of(f"job {job_id!r} not found", reason="NOT_FOUND", code="not_found")
        waiter: Future[Job] = Future()
        lock, groups = self._of_process()
        with lock:
            group = next((one for one in groups if len(one.waiters) < _GROUP_SIZE_MAX), None)
            if group is None:
                groups.append(group := _Group(self._connection, lock))
            group.add(waiter, job_id)
        try:
            if connection.wire.blocking() is connection.wire:
                wait([waiter], timeout)
            else:
                loop, done = asyncio.get_running_loop(), asyncio.Event()
                waiter.add_done_callback(lambda _: post(loop, done.set))
                with suppress(TimeoutError):
                    await asyncio.wait_for(done.wait(), timeout)
        finally:
            with lock:
                group.waiters.pop(waiter, None)
        if not waiter.done():
            return await _after_timeout(connection, job_id)
        if coding := connection.coding:
            await coding.run(connection.wire, coding.coder.decode_values, [waiter.result()])
        return decode_job_info(waiter.result())

    def close(self) -> None:
        """Ends all waits at once, even while their calls pause between two tries."""
        lock, groups = self._of_process()
        with lock:
            for group in groups:
                while group.waiters:
                    group.waiters.popitem()[0].set_exception(closed_error())


async def _after_timeout(connection: Connection, job_id: str) -> JobInfo:
    """Reads the job once, so that even a timeout of 0 returns a finished job, and the error can name its state."""
    try:
        job = await JobCalls(replace(connection, timeout=min(connection.timeout, 1.0))).job(job_id)
    except CorvoError as error:
        if not is_temporary(error):
            raise
        why = "because the server did not respond"
    else:
        if job.state in ("completed", "dead", "cancelled"):
            return job
        why = f"which is still {job.state}"
        if problem := (job.errors[-1].error if job.errors else job.release_reason):
            why += f": {problem}"
    raise error_of(f"timed out while waiting for job {job_id}, {why}", reason="TIMEOUT", code="deadline_exceeded")
