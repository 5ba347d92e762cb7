"""Temporary queues, which carry remote control commands, events, replies and broadcast tasks.

Each listener of an exchange fetches from its own queue, whose name contains the exchange's name. A sender lists those
queues, and enqueues a copy in each one that has a worker. Listeners also delete the queues that others have abandoned.
"""

import hashlib
import logging
import re
import time
import uuid
from datetime import UTC, datetime, timedelta
from functools import cache

import corvo

PREFIX = "celery-temp."
_RESULTS = f"{PREFIX}results."
_UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_ABANDONED_AFTER = timedelta(minutes=2)
_RESULTS_KEPT_FOR = timedelta(days=1)
"""This is the default of Celery's `result_expires`."""


def results_queue(name: str) -> str:
    """Returns Corvo's name for a queue of the result backend `rpc://`, which has one with a UUID for each client."""
    return _RESULTS + name if _UUID.fullmatch(name) else name


def reply_queue(routing_key: str) -> str:
    """Returns the queue for the replies to one client's remote control commands."""
    return f"{PREFIX}replies.{hashlib.sha256(routing_key.encode()).hexdigest()[:16]}"


def listener_queue(exchange: str) -> str:
    """Returns a name for a new listener's queue."""
    return f"{PREFIX}{exchange}.{uuid.uuid4().hex[:16]}"


def listeners(client: corvo.SyncClient, exchange: str) -> list[str]:
    """Returns the queues of an exchange's listeners."""
    start = f"{PREFIX}{exchange}."
    if not client.count_queues(f"{start}*").matched:  # Usually nobody listens to events, and counting is cheap.
        return []
    queues = (queue.name for queue in client.queues() if queue.workers)
    return [name for name in queues if name.startswith(start) and "." not in name.removeprefix(start)]


def sweep(client: corvo.SyncClient) -> None:
    """Deletes the temporary queues that nobody fetches from."""
    for queue in client.queues():
        if queue.name.startswith(PREFIX) and not queue.workers and not queue.active and queue.created_at:
            age = datetime.now(UTC) - (queue.oldest_pending_at or queue.created_at)
            if age > (_RESULTS_KEPT_FOR if queue.pending and queue.name.startswith(_RESULTS) else _ABANDONED_AFTER):
                client.destroy_queue(queue.name)


@cache
def warn_without_permission() -> None:
    """Logs once that this process's API key is too weak for broadcasts."""
    logging.getLogger("corvo").warning(
        "Celery's remote control and events are off in this process, but tasks still run. To turn them on, give the "
        f"API key the permissions queues:read and queues:delete, and access to the queues {PREFIX}*."
    )


class Events:
    """Sends Celery's events. A worker does that from its event loop, so events are dropped while the server is down."""

    _CACHE_S = 1.0
    _PAUSE_S = 5.0

    def __init__(self, client: corvo.SyncClient) -> None:
        self._client = client.with_options(request_timeout=2)
        self._listeners: dict[str, tuple[float, list[str]]] = {}

    def send(self, exchange: str, payload: object) -> None:
        """Enqueues an event for each listener."""
        until, queues = self._listeners.get(exchange, (0.0, []))
        try:
            if time.monotonic() > until:
                queues = listeners(self._client, exchange)
                self._listeners[exchange] = (time.monotonic() + self._CACHE_S, queues)
            self._client.enqueue_many(corvo.add(queue, payload) for queue in queues)
        except corvo.CorvoError as error:
            if isinstance(error, corvo.PermissionDeniedError):
                warn_without_permission()
            else:
                logging.getLogger("corvo").warning("Could not send an event: %s", error)
            self._listeners[exchange] = (time.monotonic() + self._PAUSE_S, [])
