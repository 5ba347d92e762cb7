"""The asynchronous client, which combines the calls of producers, workers and operators, and `connect`."""

import os
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any, Literal, Self, Unpack, get_args, overload

from .._core.codecs import Codec
from .._core.coder import Coder
from .._core.conversions import Duration, one_of, seconds, whole
from .._core.errors import error_of
from .._core.foreign_errors import DEFAULT_URL
from .._core.payload import ENCODED_MARK
from .._gen.types_gen import JobInfo
from .._jobs.job import JobDefinition
from .._jobs.job_options_gen import EnqueueOptions
from .._transport.coding import Coding, open_codings
from .._transport.connection import Connection
from .._transport.servers import Servers, Tls, addresses
from .._transport.wire import Awaiting, Blocking
from .admin_calls import Access, Batches, Budgets
from .finished import JobFailedError, JobWaiters
from .job_calls import JobCalls
from .schedules import Schedules
from .search import Search
from .step_calls import StepCalls
from .work_calls import WorkCalls

Transport = Literal["auto", "http1"]
_TRANSPORTS = get_args(Transport)


class Client(WorkCalls, JobCalls, StepCalls):
    """The asynchronous client for the Corvo API. Create one with `connect` and share it across your application.

    The client retries failed requests, and a request ID ensures that each change takes effect only once. When a request
    finally fails, the call raises `CorvoError`. You can use one client on several event loops.
    """

    def __init__(self, connection: Connection, waiters: JobWaiters | None = None) -> None:
        super().__init__(connection)
        self._job_waiters = waiters or JobWaiters(connection)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connections. Running and later calls raise `CorvoError` with the reason `CANCELLED`."""
        if self._connection.servers:
            self._connection.servers.close()
        if self._connection.coding:
            open_codings.discard(self._connection.coding)
        self._job_waiters.close()

    @cached_property
    def search(self) -> Search:
        """Searches for jobs, changes many jobs at once, and groups their errors."""
        return Search(self._connection)

    @cached_property
    def schedules(self) -> Schedules:
        """Creates and manages schedules, which enqueue jobs at recurring times."""
        return Schedules(self._connection)

    @cached_property
    def batches(self) -> Batches:
        """Creates batches, and reads batches, chains, dependencies and child jobs."""
        return Batches(self._connection)

    @cached_property
    def budgets(self) -> Budgets:
        """Manages spending limits, and reports token usage and cost."""
        return Budgets(self._connection)

    @cached_property
    def access(self) -> Access:
        """Manages API keys, roles and namespaces, and reads the audit log."""
        return Access(self._connection)

    def with_options(self, *, request_timeout: Duration | None = None, tries: int | None = None) -> Self:
        """Returns a client with a different `request_timeout` or `tries` that shares this client's connections."""
        changed = self._connection
        if request_timeout is not None:
            changed = replace(changed, timeout=seconds("request_timeout", request_timeout, 0.001))
        if tries is not None:
            changed = replace(changed, tries=whole("tries", tries, 1, 1_000_000))
        return type(self)(changed, self._job_waiters)

    def validate_only(self) -> Self:
        """Returns a client for dry runs.

        Its calls raise the same errors as real ones, but they change nothing and return empty values. Only
        `search.bulk`, `clear_queue` and calls with a pattern count what they would change.
        """
        return type(self)(replace(self._connection, validate_only=True), self._job_waiters)

    def at_least(self, index: int) -> Self:
        """Returns a client whose reads include every write up to this log index.

        Use it to read what another process has just written, with the index from the REST header `Corvo-Log-Index` or
        from `FoundJobs.log_index`. If the node has not caught up after 5 seconds, the client retries the read.
        """
        return type(self)(replace(self._connection, min_index=index), self._job_waiters)

    @overload
    async def call(
        self, job: str, payload: Any, *, timeout: Duration | None = None, **options: Unpack[EnqueueOptions]
    ) -> Any: ...
    @overload
    async def call[In, Out](
        self,
        job: JobDefinition[In, Out],
        payload: In,
        *,
        timeout: Duration | None = None,
        **options: Unpack[EnqueueOptions],
    ) -> Out: ...
    async def call(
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
        added = await self.enqueue(job, payload, **options)
        info: JobInfo = await self.finished(added.id, None if isinstance(job, str) else job, timeout=timeout)
        if info.state != "completed" or info.result_error:
            raise JobFailedError(info)
        _require_plain_result(info)
        return info.result

    async def finished[Result = Any](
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
        longest = None if timeout is None else seconds("timeout", timeout)
        info = await self._job_waiters.finished(self._connection, job_id, longest)
        if job and info.state == "completed" and not info.result_error:
            _require_plain_result(info)
            return replace(info, result=job.result.decode(info.result_json or "null"))
        return info


def _require_plain_result(job: JobInfo) -> None:
    if "result" in job.hidden_fields:
        message = f"job {job.id} has completed, but you need the permission data:read for its result"
        raise error_of(message, reason="FORBIDDEN", code="permission_denied")
    if job.result_json.startswith(ENCODED_MARK):
        message = f"the result of job {job.id} is encoded; pass its codec to connect()"
        raise error_of(message, reason="CODEC_FAILED", code="failed_precondition")


def _variable(name: str, default: str, *others: str) -> str:
    return one_of(name, os.environ.get(name, "").lower() or default, (default, *others))


def connection(
    url: str | Sequence[str] | None,
    *,
    blocking: bool,
    api_key: str | None,
    namespace: str | None,
    bearer_token: str | Callable[[], str] | None,
    request_timeout: Duration,
    tries: int,
    tls: Tls | None,
    transport: Transport | None,
    follow_leader: bool | None,
    codec: Codec | Sequence[Codec] | None,
) -> Connection:
    """Validates the options, and fills in defaults from the environment. Raises `ValueError` for an invalid option."""
    if follow_leader is None:
        follow_leader = _variable("CORVO_FOLLOW_LEADER", "true", "false", "1", "0") in ("true", "1")
    if namespace is None:
        namespace = os.environ.get("CORVO_NAMESPACE")
    # For the server's admin, a request without a namespace applies to all namespaces.
    if namespace is not None and not namespace.strip():
        raise ValueError("namespace (CORVO_NAMESPACE) is empty; name a namespace, or leave it unset")
    chosen = one_of("transport", transport, _TRANSPORTS) if transport else _variable("CORVO_TRANSPORT", *_TRANSPORTS)
    urls = addresses(url or os.environ.get("CORVO_SERVER") or DEFAULT_URL)
    servers = Servers(urls, tls or Tls(), follow_leader=follow_leader, http1_only=chosen == "http1")
    return Connection(
        wire=Blocking(servers) if blocking else Awaiting(servers),
        servers=servers,
        timeout=seconds("request_timeout", request_timeout, 0.001),
        tries=whole("tries", tries, 1, 1_000_000),
        api_key=api_key or os.environ.get("CORVO_API_KEY"),
        namespace=namespace,
        bearer_token=bearer_token,
        coding=None if codec is None else Coding(Coder(codec)),
    )


def connect(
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
    codec: Codec | Sequence[Codec] | None = None,
) -> Client:
    """Returns an asynchronous client. It does not contact the server until the first call.

    It honours `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`, and raises `ValueError` for an invalid option.

    Args:
        url: The server's URL, which may have a path. For a cluster, pass several URLs as a list or separated by commas.
            Default: `CORVO_SERVER`, or else `http://localhost:8080`.
        api_key: The API key. Default: `CORVO_API_KEY`.
        namespace: The namespace to work in, which must exist. Default: `CORVO_NAMESPACE`, or else the API key's
            namespace.
        bearer_token: A token for the `Authorization` header, or a function that returns one before every request.
        request_timeout: How long a call may take, including its retries, in seconds or as a `timedelta`.
        tries: How many times a request is tried at most. The default is enough for about a minute.
        tls: Certificates for `https` URLs.
        transport: With `auto`, the client uses HTTP/1.1, and switches to HTTP/2 if a proxy accepts nothing else. With
            `http1`, it never switches. Default: `CORVO_TRANSPORT`, else `auto`.
        follow_leader: Whether to move to the cluster's leader when a node names it and it is reachable. Turn it off to
            keep all calls at `url`, for example at a load balancer. Default: `CORVO_FOLLOW_LEADER`, else true.
        codec: Encodes payloads, results, checkpoints, the results of steps and signals, for example with `encryption`.
            The codecs of a list encode in its order. Workers use the codec of their client.
    """
    return Client(
        connection(
            url,
            blocking=False,
            api_key=api_key,
            namespace=namespace,
            bearer_token=bearer_token,
            request_timeout=request_timeout,
            tries=tries,
            tls=tls,
            transport=transport,
            follow_leader=follow_leader,
            codec=codec,
        )
    )
