"""The client."""

from __future__ import annotations

import os
import time
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any, Self, TypeVar, Unpack, overload

from corvo.v1 import event_pb2
from corvo.v1 import worker_pb2 as pb

from .access import Access
from .agents import Agents
from .batches import Batches
from .budgets import Budgets
from .connection import Connection
from .durations import Duration, seconds, whole
from .errors import CorvoError, JobFailedError, error_of
from .job import EnqueueOptions, JobDefinition
from .job_calls import JobCalls
from .schedules import Schedules
from .search import Search
from .servers import Servers, Tls, addresses
from .views import FINAL, Event, EventPage, JobInfo, event
from .webhooks import Webhooks
from .wire import Awaiting, Blocking

In = TypeVar("In")
Out = TypeVar("Out")
_LOOK_AGAIN_S = 5.0
"""A job can go without an event of its own, for example when its queue is destroyed."""


class Client(JobCalls):
    """Corvo's API for programs with an event loop. Made by `connect`.

    Calls that break are repeated. Those that change something carry a request ID, so that they take effect once.
    It connects with the first call, and can be used on any event loop, also on several.
    """

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connections. Calls that wait, and later ones, raise `CorvoError` with the reason `CANCELLED`."""
        if self._connection.servers:
            self._connection.servers.close()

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
        return type(self)(changed)

    def validate_only(self) -> Self:
        """The same client, but what changes something is only checked.

        Calls raise what they would raise, and otherwise return empty values. Nothing changes.
        """
        return type(self)(replace(self._connection, validate_only=True))

    def at_least(self, index: int) -> Self:
        """The same client, but its reads show nothing older than this log index.

        A read waits for it up to 5 s, and is then repeated. For what another program has written: `Page.log_index`, or
        the header `Corvo-Log-Index` of REST.
        """
        return type(self)(replace(self._connection, min_index=index))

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
            timeout: How long to wait. The job itself goes on. Default: for ever.
            **options: See `EnqueueOptions`.

        Raises:
            JobFailedError: The job is dead or cancelled.
            CallTimeoutError: It has not ended within `timeout`.
        """
        added = await self.enqueue(job, payload, **options)
        info = await self.finished(added.id, timeout=timeout)
        if info.state != "completed":
            raise JobFailedError(info)
        return info.result if isinstance(job, str) else job.result.decode(info.result_json or "null")

    async def finished(self, job_id: str, *, timeout: Duration | None = None) -> JobInfo:
        """Waits until a job has ended: look at its `state`, `result` and `errors`.

        Raises:
            NotFoundError: There is no such job, or not any more.
            CallTimeoutError: It has not ended within `timeout`. Default: for ever.
        """
        until = None if timeout is None else time.monotonic() + seconds("timeout", timeout)
        # From before the first look, so that no end falls between the two.
        request = event_pb2.ListEventsRequest(limit=1)
        after = (await self._connection.call("EventService/ListEvents", request, event_pb2.ListEventsResponse)).last_seq
        while True:
            job = await self.job(job_id)
            if job.state in FINAL:
                return job
            left = _LOOK_AGAIN_S if until is None else min(_LOOK_AGAIN_S, until - time.monotonic())
            if left <= 0:
                message = f"job {job_id} is still {job.state}"
                raise error_of(message, reason="TIMEOUT", code="deadline_exceeded")
            after = await self._next_event(job_id, after, left)

    async def _next_event(self, job_id: str, after: int, timeout: float) -> int:
        """Waits for an event of a job that can be its last one. Returns where to go on."""
        request = pb.SubscribeRequest(job_ids=[job_id], last_event_id=after, from_now=after == 0)
        stream = self._connection.stream("WorkerService/Subscribe", request, pb.SubscribeEvent, timeout)
        try:
            async for one in stream:
                after = one.seq or after
                if one.type in _ENDS:
                    return after
        except CorvoError as error:
            if not (error.retryable or error.outcome_unknown) or error.reason == "CANCELLED":
                raise
            if error.reason != "TIMEOUT":
                await self._connection.wire.sleep(min(timeout, self._connection.backoff.wait(3)))
        finally:
            await stream.aclose()
        return after

    async def events(
        self,
        *,
        queues: Sequence[str] = (),
        job_ids: Sequence[str] = (),
        types: Sequence[str] = (),
        after: int = 0,
        limit: int = 100,
    ) -> EventPage:
        """Events that are kept, oldest first. It does not wait for new ones: see `subscribe`.

        Args:
            queues, job_ids, types: Only these. Default: all.
            after: `next` of the page before, or a `seq`. Default: from the oldest event that is kept.
            limit: 1 to 1,000.
        """
        request = event_pb2.ListEventsRequest(
            queues=queues, job_ids=job_ids, types=types, after_seq=after, limit=whole("limit", limit, 1, 1_000)
        )
        answer = await self._connection.call("EventService/ListEvents", request, event_pb2.ListEventsResponse)
        return EventPage([event(one) for one in answer.events], answer.next_after_seq, answer.last_seq)

    async def subscribe(
        self,
        *,
        queues: Sequence[str] = (),
        job_ids: Sequence[str] = (),
        types: Sequence[str] = (),
        after: int = 0,
        from_now: bool = False,
    ) -> AsyncIterator[Event]:
        """Events, for ever. After a broken connection it goes on where it was.

        Args:
            queues, job_ids, types: Only these. Default: all.
            after: The last `seq` that you have seen. Default: from the oldest event that is kept.
            from_now: Only what happens from now on.
        """
        failures = 0
        while True:
            request = pb.SubscribeRequest(
                queues=queues, job_ids=job_ids, types=types, last_event_id=after, from_now=from_now
            )
            stream = self._connection.stream("WorkerService/Subscribe", request, pb.SubscribeEvent)
            try:
                async for one in stream:
                    failures = 0
                    if one.seq:  # otherwise a sign of life
                        after = one.seq
                        yield event(one)
            except CorvoError as error:
                if not (error.retryable or error.outcome_unknown) or error.reason == "CANCELLED":
                    raise
            finally:
                await stream.aclose()
            await self._connection.wire.sleep(self._connection.backoff.wait(failures))
            failures += 1


_ENDS = frozenset({"completed", "dead", "cancelled", "deleted", "expired", "rejected", "gap", "purged"})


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
) -> Connection:
    """With the defaults of the environment. Raises `ValueError` with the name of what is wrong."""
    servers = Servers(addresses(url or os.environ.get("CORVO_SERVER") or "http://localhost:8080"), tls or Tls())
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
) -> Client:
    """A client for programs with an event loop. The first call connects.

    Args:
        url: Of a server, or of several servers of one cluster, also as one text with commas. Default: `CORVO_SERVER`,
            else `http://localhost:8080`.
        api_key: Default: `CORVO_API_KEY`.
        namespace: Namespace to work in, if the key may choose; it must exist. Default: `CORVO_NAMESPACE`, else the
            key's own.
        bearer_token: A token, or a function that is asked before each call.
        timeout: Longest time of a call with its repeats. Default: 30 s.
        tries: Tries of a call. Default 10: about 8 s of waits, so that a call survives a restart of the server.
        tls: Certificates for servers with `https`.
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
        )
    )
