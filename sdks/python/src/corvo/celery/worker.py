"""Connects the tasks of a Celery worker to their jobs.

Celery acknowledges a task before it runs, unless the task has `acks_late`. A job's lease must last longer, or limits
would not count running tasks and failed jobs would appear as completed. So the task's end decides the job's outcome. To
keep Celery's promise that such a task never starts twice, the pool saves a checkpoint just before it starts a task.
"""

import math
import socket
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any, Literal

from billiard.einfo import ExceptionInfo
from celery import bootsteps
from celery.concurrency import prefork, solo
from celery.exceptions import Ignore, Reject, Retry, Terminated, WorkerLostError
from celery.utils.imports import symbol_by_name
from celery.worker import state
from celery.worker.request import Request as CeleryRequest

import corvo

from .leases import Delivery, leases_of, log, process_id
from .messages import DELIVERIES_MAX, flow_of, has_started, is_revoked
from .settings import Settings, shared_client

_NOT_STARTED = "not started"
_LEASE_LOST = "lease lost"
_ALREADY_STARTED = (
    "The task was running when its worker stopped or lost the job, so it may or may not have finished. It was not "
    "started again, because it does not have acks_late. Retry the job if that is safe."
)
_DEFAULT_STRATEGY = "celery.worker.strategy:default"


def is_worker_stopping() -> bool:
    """Whether this process's Celery worker has been told to shut down. Celery keeps the exit code, which can be 0."""
    return any(flag is not None and flag is not False for flag in (state.should_stop, state.should_terminate))


def with_mixin(mixin: type, base: Any) -> type:
    """Returns a class that adds one of ours to a class that the application may have customized."""
    own: type = symbol_by_name(base)
    if issubclass(own, mixin):
        return own
    return mixin if issubclass(mixin, own) else type(own.__name__, (mixin, own), {})


def start_task(
    settings: Settings, job_id: str, fence: int, timeout: float, trace: Callable[..., Any], *args: Any
) -> Any:
    """Runs in the pool. It starts a task only when the server has recorded that, which also confirms the lease."""
    _, task_id, *_ = args
    if is_worker_stopping() or task_id in state.revoked:  # The pools without processes queue their prefetched tasks.
        return _NOT_STARTED
    started = corvo.Heartbeat(fence=fence, lease=settings.lease, checkpoint={"started": True})
    try:
        if not shared_client(settings).with_options(request_timeout=timeout).heartbeat({job_id: started})[job_id].ok:
            return _LEASE_LOST
    except Exception as error:  # noqa: BLE001 - it can also be the task's soft time limit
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
    _terminate_on_ack: tuple[Any, Any] | None
    stopped_by: Literal["shutdown", "revocation"] | None = None
    """Why Celery is trying to stop the task. The task may still succeed, and keeps its lease until it has ended."""

    @property
    def delivery(self) -> Delivery:
        """The task's job."""
        delivery: Delivery = self.message.delivery_tag
        return delivery

    def revoked(self) -> bool:
        """Celery asks this just before it passes a task to the pool, so here we end every job that must not run."""
        job = self.delivery.job
        if is_revoked(job):
            state.revoked.add(self.id)
        elif job.attempt > 1 and has_started(job.last_checkpoint) and not self.task.acks_late:
            self.delivery.fail(_ALREADY_STARTED)
        if not self.delivery.has_ended and not super().revoked() and not job.flow:
            self._add_missing_flow()
        if self.delivery.has_ended:
            state.task_ready(self)
        return self.delivery.has_ended

    def _add_missing_flow(self) -> None:
        """Replaces a job whose sender did not know the task's `corvo_flow`, as with `send_task` or during a deploy."""
        job, client = self.delivery.job, self.delivery.leases.client
        try:
            flow = flow_of(self.task, self.args, self.kwargs)
            again = flow and corvo.add(job.queue, job.payload, flow=flow, max_attempts=DELIVERIES_MAX, backoff="none")
        except Exception as error:  # noqa: BLE001 - it comes from the application
            self.delivery.fail(f"The task's corvo_flow has failed: {error!r}", ExceptionInfo().traceback)
            return

        def replace(new: corvo.NewJob, **lease: Any) -> None:
            try:
                client.commit(job.id, add=[new], result="replaced by a job with the task's corvo_flow", **lease)
            except (corvo.NotFoundError, corvo.InvalidRequestError, corvo.PermissionDeniedError) as error:
                client.fail(job.id, f"The task's corvo_flow was rejected: {error}", final=True, **lease)

        if again:
            self.delivery.leases.end(self.delivery, partial(replace, again))

    def finished(self, result: Any) -> None:
        """Takes the pool's result."""
        if result == _NOT_STARTED:
            state.task_ready(self)
            checkpoint = {"revoked": True} if self.id in state.revoked else {}
            self.delivery.release(checkpoint=checkpoint, unstarted=True, delay=0 if is_worker_stopping() else 1)
        elif result == _LEASE_LOST:
            state.task_ready(self)
            log.info("Skipped the task %s, because its job was cancelled or its lease had expired.", self.humaninfo())
            self.delivery.release(unstarted=True)  # A cancelled job keeps its limits until its worker reports.
        elif isinstance(result, ExceptionInfo):
            self.on_failure(result)
        else:
            has_failed = result[0]
            if has_failed is False:  # The gevent pool reports a killed task like this. Celery itself returns 0 or 1.
                self.failure = ("The task's greenlet was killed.", "")
                self._end_failed()
            try:
                self.on_success(result)
            finally:
                if has_failed:
                    self._end_failed()
                self.delivery.complete()

    def on_failure(self, exc_info: Any, *args: Any, **kwargs: Any) -> None:
        """Makes the job dead, unless Celery retries, ignores or requeues the task."""
        self.exception = getattr(exc_info.exception, "exc", None) or exc_info.exception
        cause = (isinstance(self.exception, Retry) and self.exception.exc) or self.exception
        self.failure = (f"{type(cause).__name__}: {cause}", exc_info.traceback or "")
        try:
            super().on_failure(exc_info, *args, **kwargs)
        finally:
            if isinstance(self.exception, Ignore):
                self.delivery.complete("ignored")
            self._end_failed()

    def on_timeout(self, soft: bool, timeout: float) -> None:
        """Makes the job dead after a hard time limit, unless Celery requeues the task."""
        if not soft:
            self.failure = (f"TimeLimitExceeded: The task has exceeded its time limit of {timeout} s.", "")
        try:
            super().on_timeout(soft, timeout)
        finally:
            if not soft:
                self._end_failed()

    def send_event(self, type: str, **fields: Any) -> None:  # noqa: A002
        """Celery calls this for each of its decisions, even if events are off."""
        if type == "task-succeeded":
            self.delivery.complete()
        elif type == "task-retried" and isinstance(self.exception, Retry) and not self.exception.exc:
            # A retry without an exception is no failure. A chord, for example, waits for its tasks like this.
            self.delivery.release(cancel=True, reason="The task has been retried as a new job.")
        elif type == "task-retried":  # The retry is a new job, so a dead job would invite an operator to run it twice.
            self.delivery.fail(*self.failure, final=False, cancel=True)
        elif type == "task-revoked" and fields["terminated"]:
            self.stopped_by = "revocation"
        elif type == "task-revoked":
            reason = "The task has expired." if fields["expired"] else "The task has been revoked."
            self.delivery.release(cancel=True, reason=reason)
        elif type == "task-cancelled":
            self.stopped_by = "shutdown"
        elif type == "task-rejected" and fields["requeue"] and isinstance(self.exception, Reject):
            self.delivery.release()
        elif type == "task-rejected":
            self.delivery.fail(*self.failure, final=not fields["requeue"])
        super().send_event(type, **fields)

    def on_accepted(self, pid: int, time_accepted: float) -> None:
        """Celery would now kill a task that was terminated while it waited, and only processes would report that."""
        pool, _ = self._terminate_on_ack or (None, None)
        if pool and not isinstance(pool, prefork.TaskPool):
            self._terminate_on_ack = None
            state.revoked.add(self.id)  # `start_task` skips it instead.
        super().on_accepted(pid, time_accepted)

    def reject(self, requeue: bool = False) -> None:
        """Keeps the channel from deciding the outcome, because only the request knows the error."""
        self.delivery.is_in_pool = True
        super().reject(requeue)

    def _end_failed(self) -> None:
        was_killed = self.exception is None or isinstance(self.exception, (Terminated, WorkerLostError, SystemExit))
        if self.stopped_by == "revocation" or (self.stopped_by and was_killed):
            self._end_stopped()
        self.delivery.fail(*self.failure)

    def _end_stopped(self) -> None:
        if self.stopped_by == "revocation":
            self.delivery.release(cancel=True, reason="The task has been terminated.")
        self.delivery.leases.end(self.delivery, self.give_back)

    def give_back(self, **lease: Any) -> None:
        """Reports a task that a shutdown has cut off. Only its checkpoint says for certain whether it has started."""
        client, job = self.delivery.leases.client, self.delivery.job
        checkpoint = client.job(job.id).checkpoint
        if has_started(checkpoint) and not self.task.acks_late:
            client.fail(job.id, _ALREADY_STARTED, final=True, **lease)
        else:
            client.release(job.id, unstarted=not has_started(checkpoint), **lease)


class TrackTasks(bootsteps.StartStopStep):
    """The step of a worker's consumer that installs `Request` and `start_task`."""

    requires = ("celery.worker.consumer.tasks:Tasks",)

    def include_if(self, consumer: Any) -> bool:
        """Leaves workers with other brokers alone."""
        return bool(consumer.conninfo.transport.driver_type == "corvo")

    def create(self, consumer: Any) -> None:
        """Runs once, before Celery prepares the tasks."""
        self._consumer = consumer
        # The solo pool cannot hear of a revocation while it runs a task, so its next task must stay on the server.
        self.may_prefetch = not isinstance(consumer.pool, solo.TaskPool)
        self._leases = leases_of(consumer.conninfo.transport.settings)
        self._in_pool: set[Request] = set()
        consumer.update_strategies = partial(self._update_strategies, consumer.update_strategies)
        consumer.pool.apply_async = partial(self._apply_async, consumer.pool.apply_async)

    def _update_strategies(self, update_strategies: Callable[[], None]) -> None:
        tasks, strategies = self._consumer.app.tasks, self._consumer.strategies
        for task in tasks.values():
            task.Request = with_mixin(Request, task.Request)
        update_strategies()
        for name in (name for name, task in tasks.items() if task.Strategy != _DEFAULT_STRATEGY):
            strategies[name] = partial(_unless_revoked, strategies[name])

    def _apply_async(self, apply_async: Callable[..., Any], target: Any, args: Any = (), **options: Any) -> Any:
        request = getattr(options.get("accept_callback"), "__self__", None)
        if not isinstance(request, Request):  # A task with its own strategy acknowledges its messages itself.
            return apply_async(target, args, **options)
        delivery, on_end, settings = request.delivery, request.delivery.on_end, self._leases.settings

        def forget(ended: Delivery) -> None:
            self._in_pool.discard(request)
            ended.on_end, ended.on_lost = on_end, None  # This breaks reference cycles, so the message is freed at once.
            on_end(ended)

        self._in_pool.add(request)
        delivery.on_end, delivery.is_in_pool = forget, True
        if request.task.acks_late:  # Another worker may start it again, and a task with acks_late may be interrupted.
            delivery.on_lost = partial(self._consumer.call_soon, self._stop, request)
        # The time limit starts before the checkpoint, and must not make a task fail that an outage keeps from starting.
        limit = options.get("timeout") or self._consumer.pool.options.get("timeout")
        start = (settings, delivery.job.id, delivery.job.fence, min(settings.timeout, limit / 2 if limit else math.inf))
        return apply_async(start_task, (*start, target, *args), **{**options, "callback": request.finished})

    def _stop(self, request: Request) -> None:
        if not request.delivery.has_ended:
            with suppress(NotImplementedError):  # A thread cannot be stopped.
                request.cancel(self._consumer.pool, emit_retry=False)

    def _concurrency(self) -> int:
        autoscaler = getattr(self._consumer.controller, "autoscaler", None)
        return int(autoscaler.max_concurrency if autoscaler else self._consumer.pool.num_processes)

    def free_slots(self) -> int:
        """Tasks that wait for Celery's own `rate_limit` are not reserved yet, so they take no slot."""
        return self._concurrency() - len(state.reserved_requests)

    def start(self, consumer: Any) -> None:
        """Tells the channel and the dashboard how many tasks the worker can run."""
        name = f"{consumer.hostname.partition('@')[0]}@{process_id()}"
        self._leases.worker = corvo.WorkerFacts(
            worker_id=name, hostname=socket.gethostname(), slots=self._concurrency()
        )
        consumer.task_consumer.channel.fetcher.pool = self

    def shutdown(self, consumer: Any) -> None:
        """Runs after the pool has stopped, and returns the jobs that it has left behind."""
        for request in self._in_pool.copy():
            self._leases.end(request.delivery, request.give_back)
        self._leases.flush()


def _unless_revoked(strategy: Callable[..., Any], message: Any, *args: Any, **options: Any) -> None:
    """Guards a task's own strategy, such as that of celery-batches, which may not check for revocations."""
    if is_revoked(message.delivery_tag.job):
        message.delivery_tag.release(cancel=True, reason="The task has been revoked.")
    else:
        strategy(message, *args, **options)
