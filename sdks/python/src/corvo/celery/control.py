"""Makes revocations durable. Celery's workers keep them only in memory, and forget them when they restart."""

from contextlib import suppress
from typing import Any

from celery.app.control import Control as CeleryControl
from kombu.utils.functional import maybe_list

import corvo

from . import broadcasts
from .messages import DELIVERIES_MAX, has_started
from .settings import shared_client

_UNFINISHED: list[corvo.JobState] = ["scheduled", "pending", "retrying", "active"]


class Control(CeleryControl):
    """Celery's remote control, whose `revoke` also cancels the jobs that are waiting on the server."""

    def revoke(self, task_id: str | list[str], destination: Any = None, *args: Any, **options: Any) -> Any:
        """Revokes tasks. Raises `corvo.PermissionDeniedError` if the API key may not search and cancel jobs."""
        replies = super().revoke(task_id, destination, *args, **options)
        transport = (options.get("connection") or self.app.connection_for_write()).transport
        if transport.driver_type == "corvo" and not destination:
            client = shared_client(transport.settings)
            for one in maybe_list(task_id):
                for found in client.search.jobs(corvo.admin.JobFilter(tags={"task_id": str(one)}, state=_UNFINISHED)):
                    with suppress(corvo.WrongStateError, corvo.NotFoundError):  # The task has just finished.
                        _revoke_job(client, client.job(found.id))
        return replies

    def broadcast(self, command: str, *args: Any, **options: Any) -> Any:
        """Sends a command. A starting worker greets the others, and must not exit if its key forbids that."""
        try:
            return super().broadcast(command, *args, **options)
        except corvo.PermissionDeniedError:
            if command != "hello":
                raise
            broadcasts.warn_without_permission()
            return None


def _revoke_job(client: corvo.SyncClient, job: corvo.JobInfo) -> None:
    if job.state == "active":  # Its worker has heard the broadcast, but another worker may get the job later.
        client.heartbeat({job.id: corvo.Heartbeat(fence=job.fence or 0, checkpoint={"revoked": True})})
        return
    client.cancel(job.id, note="The task has been revoked.")
    cancelled = client.job(job.id)
    if cancelled.fence == job.fence or not has_started(cancelled.checkpoint):
        # Only a worker can do the rest, such as failing the task's chord. It gets a copy that it never runs.
        client.enqueue(job.queue, {**job.payload, "revoked": True}, priority="critical", max_attempts=DELIVERIES_MAX)
