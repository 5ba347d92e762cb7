"""The client for programs without an event loop. It has the methods of `Client`, without `await`.

The generated base classes provide the administrative calls, and this module wraps the hand-written calls.
"""

from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Sequence
from functools import cached_property, update_wrapper
from typing import Any, Concatenate, Self, Unpack, overload

from .._core.calls import SyncCalls
from .._core.conversions import Duration
from .._core.enqueued import Enqueued
from .._core.threads import iterate, run
from .._gen.calls_gen import (
    SyncAccessBase,
    SyncBatchesBase,
    SyncBudgetsBase,
    SyncClientBase,
    SyncSchedulesBase,
    SyncSearchBase,
)
from .._gen.types_gen import JobInfo
from .._gen.words_gen import CatchUp, Overlap
from .._jobs.job import JobDefinition
from .._jobs.job_options import EnqueueOptions, JobOptions
from .._transport.servers import Tls
from .admin_calls import Access, Batches, Budgets
from .client import Client, Transport, connection
from .schedules import Schedules
from .search import Search


class blocking[**P, R]:  # noqa: N801 - used like a function
    """A method that runs a coroutine of the client to its end."""

    def __init__(self, method: Callable[Concatenate[Any, P], Coroutine[Any, Any, R]]) -> None:
        def call(instance: SyncCalls, /, *args: P.args, **kwargs: P.kwargs) -> R:
            return run(method(instance._calls, *args, **kwargs))

        self._function: Any = update_wrapper(call, method)
        self.__doc__ = method.__doc__

    def __get__(self, instance: SyncCalls, owner: type | None = None) -> Callable[P, R]:
        bound: Callable[P, R] = self._function.__get__(instance, owner)
        return bound


class iterating[**P, R]:  # noqa: N801 - used like a function
    """A method that yields what an asynchronous generator of the client yields."""

    def __init__(self, method: Callable[Concatenate[Any, P], AsyncIterator[R]]) -> None:
        self._method = method
        self.__doc__ = method.__doc__

    def __get__(self, instance: SyncCalls, owner: type | None = None) -> Callable[P, Iterator[R]]:
        def call(*args: P.args, **kwargs: P.kwargs) -> Iterator[R]:
            return iterate(self._method(instance._calls, *args, **kwargs))

        return update_wrapper(call, self._method)


class SyncSearch(SyncSearchBase):
    """The synchronous version of `Search`. Use it as `client.search`."""

    page = blocking(Search.page)
    jobs = iterating(Search.jobs)
    bulk = blocking(Search.bulk)


class SyncSchedules(SyncSchedulesBase):
    """The synchronous version of `Schedules`. Use it as `client.schedules`."""

    _calls: Schedules

    def put[In](
        self,
        name: str,
        cron: str,
        job: JobDefinition[In, Any] | str,
        payload: In,
        *,
        timezone: str = "",
        overlap: Overlap = "allow",
        catch_up: CatchUp = "last",
        jitter: Duration | str = "",
        paused: bool | None = None,
        description: str = "",
        request_id: str | None = None,
        **options: Unpack[JobOptions],
    ) -> bool:
        """Creates a schedule or replaces the schedule with the same name. Returns whether it replaced one.

        Args:
            cron: A cron expression with five or six fields, a shortcut such as `@daily`, or `@every 5m`.
            timezone: The IANA time zone in which `cron` is evaluated, such as `Europe/Madrid`. Default: UTC.
            overlap: What to do if a run is due while the previous job is unfinished: `skip` the run, `allow` both jobs,
                delay the run until that job finishes (`buffer_one`), or cancel that job (`cancel_previous`).
            catch_up: What to do about runs that were missed while the server was down: enqueue one job for the `last`
                run, `none`, or one job for each of the latest 100 runs (`all`).
            jitter: Delays each run by up to this duration to spread the load. Pass seconds, a `timedelta`, or text such
                as `30s`. At most one hour.
            paused: Pauses or resumes the schedule. By default, an existing schedule keeps its state.
            **options: The options for each job that the schedule enqueues. See `JobOptions`.

        Raises:
            InvalidRequestError: The server rejected the argument that `field` names, such as `cron` or `timezone`.
            ValueError, TypeError: An argument is invalid, and nothing was sent.
        """
        made: Coroutine[Any, Any, bool] = self._calls.put(
            name,
            cron,
            job,
            payload,
            timezone=timezone,
            overlap=overlap,
            catch_up=catch_up,
            jitter=jitter,
            paused=paused,
            description=description,
            request_id=request_id,
            **options,
        )
        return run(made)


class SyncBatches(SyncBatchesBase):
    """The synchronous version of `Batches`. Use it as `client.batches`."""

    create = blocking(Batches.create)


class SyncBudgets(SyncBudgetsBase):
    """The synchronous version of `Budgets`. Use it as `client.budgets`."""

    set = blocking(Budgets.set)
    delete = blocking(Budgets.delete)


class SyncAccess(SyncAccessBase):
    """The synchronous version of `Access`. Use it as `client.access`."""

    who_am_i = blocking(Access.who_am_i)
    set_role = blocking(Access.set_role)


class SyncClient(SyncClientBase):
    """The synchronous client for the Corvo API. Create one with `connect_sync`, and share it between threads."""

    _calls: Client

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connections. Running and later calls raise `CorvoError` with the reason `CANCELLED`."""
        self._calls.close()

    def enqueue[In](
        self, job: JobDefinition[In, Any] | str, payload: In, **options: Unpack[EnqueueOptions]
    ) -> Enqueued:
        """Enqueues a job, and returns when the server has stored it on disk.

        Args:
            job: A job definition, or the name of a queue.
            payload: A value of the definition's payload type. It can be up to 4 MB as JSON, unless the server has
                another limit.
            **options: Options such as `priority`, `delay` or `unique_key`, which override the definition's. Durations
                are seconds or a `timedelta`. See `EnqueueOptions`.

        Raises:
            CorvoError: The request failed. If the error's `outcome_unknown` is true, the job may have been enqueued.
            ValueError, TypeError: An argument is invalid, and nothing was sent.
        """
        return run(self._calls.enqueue(job, payload, **options))

    @overload
    def call(
        self, job: str, payload: Any, *, timeout: Duration | None = None, **options: Unpack[EnqueueOptions]
    ) -> Any: ...
    @overload
    def call[In, Out](
        self,
        job: JobDefinition[In, Out],
        payload: In,
        *,
        timeout: Duration | None = None,
        **options: Unpack[EnqueueOptions],
    ) -> Out: ...
    def call(
        self,
        job: JobDefinition[Any, Any] | str,
        payload: Any,
        *,
        timeout: Duration | None = None,
        **options: Unpack[EnqueueOptions],
    ) -> Any:
        """Enqueues a job, waits for it to finish, and returns its result.

        Args:
            timeout: How long to wait, in seconds or as a `timedelta`. A timeout does not cancel the job. By default,
                the call waits as long as the job takes.
            **options: The options of `enqueue`. See `EnqueueOptions`.

        Raises:
            JobFailedError: The job is dead or cancelled, or has completed with a result that could not be stored.
            CallTimeoutError: The job did not finish within `timeout`.
        """
        return run(self._calls.call(job, payload, timeout=timeout, **options))

    def finished[Result = Any](
        self, job_id: str, job: JobDefinition[Any, Result] | None = None, *, timeout: Duration | None = None
    ) -> JobInfo[Result]:
        """Waits until a job is completed, dead or cancelled, and returns it with its `state`, `result` and `errors`.

        It keeps waiting through server outages. Many callers can wait at once, because they share their requests.

        Args:
            job: The job's definition. With it, `result` has the handler's return type, such as a dataclass.
            timeout: How long to wait, in seconds or as a `timedelta`. Default: no limit.

        Raises:
            NotFoundError: The job does not exist or was deleted.
            CallTimeoutError: The job did not finish within `timeout`.
        """
        return run(self._calls.finished(job_id, job, timeout=timeout))

    enqueue_many = blocking(Client.enqueue_many)
    enqueue_batch = blocking(Client.enqueue_batch)
    subscribe = iterating(Client.subscribe)
    fetch = blocking(Client.fetch)
    _fetch = blocking(Client._fetch)
    ack = blocking(Client.ack)
    _ack_many = blocking(Client._ack_many)
    fail = blocking(Client.fail)
    release = blocking(Client.release)
    commit = blocking(Client.commit)
    signal = blocking(Client.signal)
    steps = blocking(Client.steps)
    output = iterating(Client.output)
    heartbeat = blocking(Client.heartbeat)
    job = blocking(Client.job)
    jobs = blocking(Client.jobs)
    revise = blocking(Client.revise)
    server_version = blocking(Client.server_version)
    backup = iterating(Client.backup)
    restore = blocking(Client.restore)

    def with_options(self, *, request_timeout: Duration | None = None, tries: int | None = None) -> Self:
        """Returns a client with a different `request_timeout` or `tries` that shares this client's connections."""
        return type(self)(self._calls.with_options(request_timeout=request_timeout, tries=tries))

    def validate_only(self) -> Self:
        """Returns a client for dry runs.

        Its calls raise the same errors as real ones, but they change nothing and return empty values. Only
        `search.bulk`, `clear_queue` and calls with a pattern count what they would change.
        """
        return type(self)(self._calls.validate_only())

    def at_least(self, index: int) -> Self:
        """Returns a client whose reads include every write up to this log index.

        Use it to read what another process has just written, with the index from the REST header `Corvo-Log-Index` or
        from `FoundJobs.log_index`. If the node has not caught up after 5 seconds, the client retries the read.
        """
        return type(self)(self._calls.at_least(index))

    @cached_property
    def search(self) -> SyncSearch:
        """Searches for jobs, changes many jobs at once, and groups their errors."""
        return SyncSearch(self._calls.search)

    @cached_property
    def schedules(self) -> SyncSchedules:
        """Creates and manages schedules, which enqueue jobs at recurring times."""
        return SyncSchedules(self._calls.schedules)

    @cached_property
    def batches(self) -> SyncBatches:
        """Creates batches, and reads batches, chains, dependencies and child jobs."""
        return SyncBatches(self._calls.batches)

    @cached_property
    def budgets(self) -> SyncBudgets:
        """Manages spending limits, and reports token usage and cost."""
        return SyncBudgets(self._calls.budgets)

    @cached_property
    def access(self) -> SyncAccess:
        """Manages API keys, roles and namespaces, and reads the audit log."""
        return SyncAccess(self._calls.access)


def connect_sync(
    url: str | Sequence[str] | None = None,
    *,
    api_key: str | None = None,
    namespace: str | None = None,
    bearer_token: str | Callable[[], str] | None = None,
    request_timeout: Duration = 30,
    tries: int = 30,
    tls: Tls | None = None,
    transport: Transport | None = None,
    follow_leader: bool | None = None,
) -> SyncClient:
    """Returns a synchronous client, for Django, Flask and scripts. It takes the same arguments as `connect`."""
    return SyncClient(
        Client(
            connection(
                url,
                blocking=True,
                api_key=api_key,
                namespace=namespace,
                bearer_token=bearer_token,
                request_timeout=request_timeout,
                tries=tries,
                tls=tls,
                transport=transport,
                follow_leader=follow_leader,
            )
        )
    )
