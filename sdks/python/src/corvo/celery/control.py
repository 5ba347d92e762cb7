"""Makes revocations durable. Celery's workers keep them only in memory, and forget them when they restart."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from celery.app.control import Control as CeleryControl
from kombu.utils.functional import maybe_list

import corvo

from . import broadcasts
from .messages import DELIVERIES_MAX
from .settings import shared_client


class Control(CeleryControl):
    """Celery's remote control, whose `revoke` also cancels the jobs that are waiting on the server."""

    def revoke(self, task_id: str | list[str], destination: Any = None, *args: Any, **options: Any) -> Any:
        """Revokes tasks. Raises `corvo.PermissionDeniedError` if the API key may not search and cancel jobs."""
        transport = (options.get("connection") or self.app.connection_for_write()).transport
        if transport.driver_type == "corvo" and not destination:
            for one in maybe_list(task_id):
                _cancel_waiting(shared_client(transport.settings), str(one))
        return super().revoke(task_id, destination, *args, **options)

    def broadcast(self, command: str, *args: Any, **options: Any) -> Any:
        """Sends a command. A starting worker greets the others, and must not exit if its key forbids that."""
        try:
            return super().broadcast(command, *args, **options)
        except corvo.PermissionDeniedError:
            if command != "hello":
                raise
            broadcasts.warn_without_permission()
            return None


def _cancel_waiting(client: corvo.SyncClient, task_id: str) -> None:
    for found in client.search.jobs(corvo.JobFilter(tags={"task_id": task_id}, state=["scheduled", "pending"])):
        with suppress(corvo.WrongStateError, corvo.NotFoundError):  # The task has just finished.
            client.cancel(found.id, note="The task has been revoked.")
            job = client.job(found.id)
            if not job.started_at:
                # Only a worker can do the rest, such as failing the task's chord. It gets a copy that it never runs.
                copy = {**job.payload, "revoked": True}
                client.enqueue(job.queue, copy, priority="critical", max_attempts=DELIVERIES_MAX)
