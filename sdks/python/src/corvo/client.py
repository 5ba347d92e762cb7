"""The client."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any, Literal, Self, Unpack, get_args, overload

from typing_extensions import TypeVar

from .access import Access
from .admin_calls import AdminCalls
from .agents import Agents
from .batches import Batches
from .budgets import Budgets
from .connection import Connection
from .durations import Duration, one_of, seconds, whole
from .endpoint import DEFAULT_URL
from .errors import JobFailedError
from .event_calls import EventCalls
from .finished import Endings
from .job import EnqueueOptions, JobDefinition
from .job_calls import JobCalls
from .schedules import Schedules
from .search import Search
from .servers import Servers, Tls, addresses
from .views import JobInfo
from .webhooks import Webhooks
from .wire import Awaiting, Blocking

In = TypeVar("In")
Out = TypeVar("Out")
Result = TypeVar("Result", default=Any)
Transport = Literal["auto", "http1"]
_TRANSPORTS = get_args(Transport)


class Client(JobCalls, EventCalls, AdminCalls):
    """Corvo's API for programs with an event loop. Made by `connect`.

    Calls that break are repeated. Those that change something carry a request ID, so that they take effect once.
    It connects with the first call, and can be used on any event loop, also on several.
    """

    def __init__(self, connection: Connection, endings: Endings | None = None) -> None:
        super().__init__(connection)
        self._endings = endings or Endings(connection)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connections. Calls that wait, and later ones, raise `CorvoError` with the reason `CANCELLED`."""
        if self._connection.servers:
            self._connection.servers.close()
        self._endings.wake_all()

    @cached_property
    def search(self) -> Search:
        """Many jobs at once: finding them, acting on them, why they fail."""
        return Search(self._connection)

    @cached_property
    def schedules(self) -> Schedules:
        """Jobs at times."""
        return Schedules(self._connection)

    @cached_property
    def batches(self) -> Batches:
        """Batches, chains, dependencies, children."""
        return Batches(self._connection)

    @cached_property
    def agents(self) -> Agents:
        """Iterations, replays and approval policies."""
        return Agents(self._connection)

    @cached_property
    def budgets(self) -> Budgets:
        """Budgets and the usage ledger."""
        return Budgets(self._connection)

    @cached_property
    def webhooks(self) -> Webhooks:
        """Events for other systems."""
        return Webhooks(self._connection)

    @cached_property
    def access(self) -> Access:
        """Keys, roles, namespaces, the audit log."""
        return Access(self._connection)

    def with_options(self, *, timeout: Duration | None = None, tries: int | None = None) -> Self:
        """The same client with another `timeout` or other `tries`, over the same connection."""
        changed = self._connection
        if timeout is not None:
            changed = replace(changed, timeout=seconds("timeout", timeout, 0.001))
        if tries is not None:
            changed = replace(changed, tries=whole("tries", tries, 1, 1_000_000))
        return type(self)(changed, self._endings)

    def validate_only(self) -> Self:
        """The same client, but what changes something is only checked.

        Calls raise what they would raise, and otherwise return empty values. Nothing changes.
        """
        return type(self)(replace(self._connection, validate_only=True), self._endings)

    def at_least(self, index: int) -> Self:
        """The same client, but its reads show nothing older than this log index.

        A read waits for it up to 5 s, and is then repeated. For what another program has written: `Page.log_index`, or
        the header `Corvo-Log-Index` of REST.
        """
        return type(self)(replace(self._connection, min_index=index), self._endings)

    @overload
    async def call(
        self, job: str, payload: Any, *, timeout: Duration | None = None, **options: Unpack[EnqueueOptions]
    ) -> Any: ...
    @overload
    async def call(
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
        """Adds a job, waits for its end, and returns what its handler returned.

        Args:
            timeout: How long to wait, in seconds or as a `timedelta`. The job itself goes on. Default: for ever.
            **options: As for `enqueue`, whose errors it also raises. See `EnqueueOptions`.

        Raises:
            JobFailedError: The job is dead or cancelled.
            CallTimeoutError: It has not ended within `timeout`.
        """
        added = await self.enqueue(job, payload, **options)
        info: JobInfo = await self.finished(added.id, None if isinstance(job, str) else job, timeout=timeout)
        if info.state != "completed":
            raise JobFailedError(info)
        return info.result

    async def finished(
        self, job_id: str, job: JobDefinition[Any, Result] | None = None, *, timeout: Duration | None = None
    ) -> JobInfo[Result]:
        """Waits until a job has ended: look at its `state`, `result` and `errors`.

        It outlasts outages of the server. Any number of callers can wait: they share one stream of events.

        Args:
            job: The job's definition. With it, `result` has the type that the handler returns, such as a dataclass.

        Raises:
            NotFoundError: There is no such job, or not any more.
            CallTimeoutError: It has not ended within `timeout`. Default: for ever.
        """
        longest = None if timeout is None else seconds("timeout", timeout)
        info = await self._endings.finished(self._connection, job_id, longest)
        if job and info.state == "completed":
            return replace(info, result=job.result.decode(info.result_json or "null"))
        return info


def _variable(name: str, default: str, *others: str) -> str:
    return one_of(name, os.environ.get(name, "").lower() or default, (default, *others))


def connection(
    url: str | Sequence[str] | None,
    *,
    blocking: bool,
    api_key: str | None,
    namespace: str | None,
    bearer_token: str | Callable[[], str] | None,
    timeout: Duration,
    tries: int,
    tls: Tls | None,
    transport: Transport | None,
    follow_leader: bool | None,
) -> Connection:
    """With the defaults of the environment. Raises `ValueError` with the name of what is wrong."""
    if follow_leader is None:
        follow_leader = _variable("CORVO_FOLLOW_LEADER", "true", "false", "1", "0") in ("true", "1")
    chosen = one_of("transport", transport, _TRANSPORTS) if transport else _variable("CORVO_TRANSPORT", *_TRANSPORTS)
    urls = addresses(url or os.environ.get("CORVO_SERVER") or DEFAULT_URL)
    servers = Servers(urls, tls or Tls(), follow_leader=follow_leader, http1_only=chosen == "http1")
    return Connection(
        wire=Blocking(servers) if blocking else Awaiting(servers),
        servers=servers,
        timeout=seconds("timeout", timeout, 0.001),
        tries=whole("tries", tries, 1, 1_000_000),
        api_key=api_key or os.environ.get("CORVO_API_KEY"),
        namespace=namespace or os.environ.get("CORVO_NAMESPACE"),
        bearer_token=bearer_token,
    )


def connect(
    url: str | Sequence[str] | None = None,
    *,
    api_key: str | None = None,
    namespace: str | None = None,
    bearer_token: str | Callable[[], str] | None = None,
    timeout: Duration = 30,
    tries: int = 10,
    tls: Tls | None = None,
    transport: Transport | None = None,
    follow_leader: bool | None = None,
) -> Client:
    """A client for programs with an event loop. The first call connects.

    It honours `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`.

    Args:
        url: Of a server, or of several servers of one cluster, also as one text with commas. Default: `CORVO_SERVER`,
            else `http://localhost:8080`. A URL may have a path, such as `https://example.com/corvo`.
        api_key: Default: `CORVO_API_KEY`.
        namespace: Namespace to work in, if the key may choose; it must exist. Default: `CORVO_NAMESPACE`, else the
            key's own.
        bearer_token: A token, or a function that is asked before each call.
        timeout: Longest time of a call with its repeats. Default: 30 s.
        tries: Tries of a call. Default 10: about 8 s of waits, so that a call survives a restart of the server.
        tls: Certificates for servers with `https`.
        transport: With `auto`, the client uses HTTP/1.1, and switches to HTTP/2 if a proxy accepts nothing else. With
            `http1`, it never switches. Default: `CORVO_TRANSPORT`, else `auto`.
        follow_leader: Whether to move to the cluster's leader when a node names it and it is reachable. Turn it off to
            keep all calls at `url`, for example at a load balancer. Default: `CORVO_FOLLOW_LEADER`, else true.
    """
    return Client(
        connection(
            url,
            blocking=False,
            api_key=api_key,
            namespace=namespace,
            bearer_token=bearer_token,
            timeout=timeout,
            tries=tries,
            tls=tls,
            transport=transport,
            follow_leader=follow_leader,
        )
    )
