"""Gives each job the database cleanup that Django gives each request.

Django's connections belong to a thread, and the worker's threads live for a long time. Without this, a connection that
the database has closed would fail every later job on its thread.
"""

import pickle
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager, nullcontext
from typing import Any

import django
from asgiref.sync import ThreadSensitiveContext, sync_to_async
from django.apps import apps
from django.core.cache import close_caches
from django.db import close_old_connections, connections, reset_queries

from corvo import AroundJob, Job, SyncJob


class DatabaseCleanup:
    """A hook for a worker that you start yourself: `Worker(client, jobs, around_job=DatabaseCleanup())`.

    `manage.py corvo_worker` uses it for all tasks and jobs. It also parks a job that calls a step in a transaction.

    Args:
        inner: Another `around_job` hook, which runs inside this one and may use the database.
    """

    def __init__(self, inner: AroundJob | None = None) -> None:
        self._inner = inner

    def __call__(self, job: Job[Any, Any] | SyncJob[Any, Any]) -> Any:
        return self._around_coroutine(job) if isinstance(job, Job) else self._around_function(job)

    def __reduce__(self) -> tuple[Any, ...]:
        """The process of a `process=True` job gets this hook first, which is the chance to set up Django there."""
        return _in_new_process, (pickle.dumps(self._inner),)

    def _enter_inner(self, job: Job[Any, Any] | SyncJob[Any, Any]) -> Any:
        return self._inner(job) if self._inner else nullcontext()

    @contextmanager
    def _around_function(self, job: SyncJob[Any, Any]) -> Iterator[None]:
        job._context.check_call = _reject_transaction
        close_old_connections()
        for connection in connections.all(initialized_only=True):
            # Without CONN_HEALTH_CHECKS, Django would find a dead connection only by failing this job.
            is_unchecked = connection.connection is not None and not connection.health_check_enabled
            if is_unchecked and not connection.is_usable():
                connection.close()
        try:
            with self._enter_inner(job):
                yield
        finally:
            reset_queries()
            close_old_connections()
            close_caches()

    @asynccontextmanager
    async def _around_coroutine(self, job: Job[Any, Any]) -> AsyncIterator[None]:
        """As in an ASGI request, the job's queries get a thread of their own, so its connections end with the job."""
        async with ThreadSensitiveContext(), AsyncExitStack() as stack:
            stack.push_async_callback(sync_to_async(_close_all))
            inner = self._enter_inner(job)
            if hasattr(inner, "__aenter__"):
                await stack.enter_async_context(inner)
            else:
                stack.enter_context(inner)
            yield


def _reject_transaction() -> None:
    if any(connection.in_atomic_block for connection in connections.all(initialized_only=True)):
        raise ValueError(
            "it was called inside transaction.atomic(), which a wait or a crash would roll back while its steps stay "
            "completed; open the transaction inside a step's function instead"
        )


def _close_all() -> None:
    connections.close_all()
    close_caches()


def _in_new_process(pickled_inner: bytes) -> DatabaseCleanup:
    if not apps.ready:
        django.setup()
        _close_all()  # An app may have run a query, and the pool does not fork a process that has a connection.
    return DatabaseCleanup(pickle.loads(pickled_inner))
