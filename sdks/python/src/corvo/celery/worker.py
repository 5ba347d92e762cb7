"""Connects the tasks of a Celery worker to their jobs.

Celery acknowledges a task before it runs, unless the task has `acks_late`. A job's lease must last longer, or limits
would not count running tasks and failed jobs would appear as completed. So the task's end decides the job's outcome. To
keep Celery's promise that such a task never starts twice, the pool saves a checkpoint just before it starts a task.
"""

from __future__ import annotations

import socket
from collections.abc import Callable
from functools import partial
from typing import Any

from billiard.einfo import ExceptionInfo
from celery import bootsteps
from celery.exceptions import Ignore, Reject
from celery.utils.imports import symbol_by_name
from celery.worker import state
from celery.worker.request import Request as CeleryRequest

import corvo

from .leases import Delivery, leases_of, log, process_id
from .messages import DELIVERIES_MAX, flow_of
from .settings import Settings, shared_client

_NOT_STARTED = "not started"
_LEASE_LOST = "lease lost"
_ALREADY_STARTED = (
    "The worker stopped while this task was running, so the task may or may not have finished. It was not started "
    "again, because it does not have acks_late. Retry the job if that is safe."
)


def with_mixin(mixin: type, base: Any) -> type:
    """Returns a class that adds one of ours to a class that the application may have customized."""
    own: type = symbol_by_name(base)
    if issubclass(own, mixin):
        return own
    return mixin if issubclass(mixin, own) else type(own.__name__, (mixin, own), {})


def start_task(settings: Settings, job_id: str, fence: int, trace: Callable[..., Any], *args: Any) -> Any:
    """Runs in the pool. It starts a task only when the server has recorded that, which also confirms the lease."""
    started = corvo.Heartbeat(fence=fence, lease=settings.lease, checkpoint={"started": True})
    try:
        if not shared_client(settings).heartbeat({job_id: started})[job_id].ok:
            return _LEASE_LOST
    except corvo.CorvoError as error:
        log.warning("Could not start job %s, so it returns to its queue: %s", job_id, error)
        return _NOT_STARTED
    try:
        return trace(*args)
    except Exception:  # noqa: BLE001 - the pools without processes would never report the task's end
        return 1, ExceptionInfo(), 0


class Request(CeleryRequest):
    """Reports each way in which Celery can end a task as the job's outcome."""

    failure = ("Celery has rejected the task.", "")
    """The error and the traceback for the job, if the task fails."""
    exception: BaseException | None = None

    @property
    def delivery(self) -> Delivery:
        """The task's job."""
        delivery: Delivery = self.message.delivery_tag
        return delivery

    def revoked(self) -> bool:
        """Celery asks this just before it passes a task to the pool, and skips the task if the result is True."""
        job = self.delivery.job
        if job.payload.get("revoked"):
            state.revoked.add(self.id)
        if job.attempt > 1 and job.last_checkpoint and not self.task.acks_late:
            self.delivery.fail(_ALREADY_STARTED)
        if not self.delivery.has_ended and not super().revoked() and not job.flow:
            self._add_missing_flow()
        if self.delivery.has_ended:
            state.task_ready(self)
        return self.delivery.has_ended

    def _add_missing_flow(self) -> None:
        """Replaces a job whose sender did not know the task's `corvo_flow`, as with `send_task` or during a deploy."""
        job, leases = self.delivery.job, self.delivery.leases
        try:
            if flow := flow_of(self.task, self.args, self.kwargs):
                again = corvo.add(job.queue, job.payload, flow=flow, max_attempts=DELIVERIES_MAX, backoff="none")
                leases.end(self.delivery, partial(leases.client.commit, job.id, add=[again]))
        except Exception as error:  # noqa: BLE001 - it comes from the application
            self.delivery.fail(f"The task's corvo_flow has failed: {error!r}", ExceptionInfo().traceback)

    def finished(self, result: Any) -> None:
        """Takes the pool's result."""
        if result == _NOT_STARTED:
            state.task_ready(self)
            self.delivery.release(checkpoint={}, unstarted=True, delay=1)
        elif result == _LEASE_LOST:
            state.task_ready(self)
            log.info("Skipped the task %s, because its job was cancelled or its lease had expired.", self.humaninfo())
            self.delivery.leases.end(self.delivery, lambda **_: None)
        elif isinstance(result, ExceptionInfo):
            self.on_failure(result)
        else:
            try:
                self.on_success(result)
            finally:
                if result[0]:
                    self.delivery.fail(*self.failure)
                self.delivery.complete()

    def on_failure(self, exc_info: Any, *args: Any, **kwargs: Any) -> None:
        """Makes the job dead, unless Celery retries, ignores or requeues the task."""
        self.exception = getattr(exc_info.exception, "exc", None) or exc_info.exception
        self.failure = (f"{type(self.exception).__name__}: {self.exception}", exc_info.traceback or "")
        try:
            super().on_failure(exc_info, *args, **kwargs)
        finally:
            if isinstance(self.exception, Ignore):
                self.delivery.complete("ignored")
            self.delivery.fail(*self.failure)

    def on_timeout(self, soft: bool, timeout: float) -> None:
        """Makes the job dead after a hard time limit, unless Celery requeues the task."""
        if not soft:
            self.failure = (f"TimeLimitExceeded: The task has exceeded its time limit of {timeout} s.", "")
        try:
            super().on_timeout(soft, timeout)
        finally:
            if not soft:
                self.delivery.fail(*self.failure)

    def send_event(self, type: str, **fields: Any) -> None:  # noqa: A002
        """Celery calls this for each of its decisions, even if events are off."""
        if type == "task-succeeded":
            self.delivery.complete()
        elif type == "task-retried":
            self.delivery.complete("retried as a new job")
        elif type == "task-revoked":
            reason = "expired" if fields["expired"] else "been terminated" if fields["terminated"] else "been revoked"
            self.delivery.release(cancel=True, reason=f"The task has {reason}.")
        elif type == "task-cancelled":
            self.cut_off()
        elif type == "task-rejected" and fields["requeue"] and isinstance(self.exception, Reject):
            self.delivery.release()
        elif type == "task-rejected":
            self.delivery.fail(*self.failure, final=not fields["requeue"])
        super().send_event(type, **fields)

    def reject(self, requeue: bool = False) -> None:
        """Keeps the channel from deciding the outcome, because only the request knows the error."""
        self.delivery.is_in_pool = True
        super().reject(requeue)

    def cut_off(self) -> None:
        """Ends a job whose task was stopped by a shutdown."""
        if self.task.acks_late:
            self.delivery.fail("The worker shut down while this task was running.", final=False)
        else:
            self.delivery.fail(_ALREADY_STARTED)

    def give_back(self, **lease: Any) -> None:
        """Reports a task that was left in a stopped pool. Only its checkpoint says for certain whether it started."""
        client, job = self.delivery.leases.client, self.delivery.job
        if client.job(job.id).checkpoint_json in ("", "{}"):
            client.release(job.id, unstarted=True, **lease)
        elif self.task.acks_late:
            client.release(job.id, **lease)
        else:
            client.fail(job.id, _ALREADY_STARTED, final=True, **lease)


class TrackTasks(bootsteps.StartStopStep):
    """The step of a worker's consumer that installs `Request` and `start_task`."""

    requires = ("celery.worker.consumer.tasks:Tasks",)

    def include_if(self, consumer: Any) -> bool:
        """Leaves workers with other brokers alone."""
        return bool(consumer.conninfo.transport.driver_type == "corvo")

    def create(self, consumer: Any) -> None:
        """Runs once, before Celery prepares the tasks."""
        self._leases = leases_of(consumer.conninfo.transport.settings)
        self._in_pool: set[Request] = set()
        update_strategies, apply_async = consumer.update_strategies, consumer.pool.apply_async

        def track_requests() -> None:
            for task in consumer.app.tasks.values():
                task.Request = with_mixin(Request, task.Request)
            update_strategies()

        consumer.update_strategies = track_requests
        consumer.pool.apply_async = partial(self._apply_async, apply_async)

    def _apply_async(self, apply_async: Callable[..., Any], target: Any, args: Any = (), **options: Any) -> Any:
        request = getattr(options.get("accept_callback"), "__self__", None)
        if not isinstance(request, Request):  # A task with its own strategy acknowledges its messages itself.
            return apply_async(target, args, **options)
        delivery, on_end = request.delivery, request.delivery.on_end

        def forget(ended: Delivery) -> None:
            self._in_pool.discard(request)
            ended.on_end = on_end  # This breaks a reference cycle, so the message is freed at once.
            on_end(ended)

        self._in_pool.add(request)
        delivery.on_end, delivery.is_in_pool = forget, True
        lease = (self._leases.settings, delivery.job.id, delivery.job.fence)
        return apply_async(start_task, (*lease, target, *args), **{**options, "callback": request.finished})

    def start(self, consumer: Any) -> None:
        """Tells the channel and the dashboard how many tasks the worker can run."""

        def concurrency() -> int:
            return int(getattr(consumer.controller, "max_concurrency", None) or consumer.pool.num_processes)

        worker_id = f"{consumer.hostname.partition('@')[0]}@{process_id()}"
        self._leases.worker = corvo.WorkerFacts(worker_id=worker_id, hostname=socket.gethostname(), slots=concurrency())
        consumer.task_consumer.channel.fetcher.concurrency = concurrency

    def shutdown(self, consumer: Any) -> None:
        """Runs after the pool has stopped, and returns the jobs that it has left behind."""
        for request in self._in_pool.copy():
            self._leases.end(request.delivery, request.give_back)
        self._leases.worker = None
        self._leases.flush()
