"""Converts between kombu's messages and Corvo's jobs. Nothing here deserializes a message's body."""

from __future__ import annotations

import base64
import json
from contextvars import ContextVar
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any
from weakref import WeakSet

from celery import current_app, signals
from celery.utils.time import maybe_iso8601, maybe_make_aware
from kombu.utils import json as kombu_json

import corvo

from .settings import Settings

DELIVERIES_MAX = 10
"""A job is dead after this many deliveries whose workers have died."""
_PRIORITIES: tuple[corvo.Priority, ...] = ("critical", "high", "normal", "3", "4", "5", "6", "7", "8", "9")

apps: WeakSet[Any] = WeakSet()
"""The applications that were passed to `install`."""


@dataclass(slots=True)
class TaskCall:
    """The task that a message calls.

    Attributes:
        arguments: Its positional and keyword arguments, if this process is sending it through Celery.
        request_id: Stays the same while Celery retries the sending.
    """

    name: str
    id: str
    arguments: tuple[Any, Any] | None = None
    request_id: str | None = None

    @property
    def app(self) -> Any:
        """The application that has this task. If several or none have it, this is the current one."""
        candidates = sorted(apps, key=lambda app: app != current_app)
        return next((app for app in candidates if self.name in app.tasks), current_app)


_sending: ContextVar[tuple[TaskCall, ...]] = ContextVar("corvo_sending", default=())
"""The tasks that are being sent. There are several if a signal's handler sends one, or if sending has failed."""


def _remember_call(sender: str, body: Any, headers: dict[str, Any], **_: Any) -> None:
    """Keeps the arguments for `corvo_flow`. Celery swallows a signal's exceptions, so that function runs later."""
    if isinstance(body, dict):  # Celery's first message protocol has no headers.
        call = TaskCall(sender, body["id"], (body["args"], body["kwargs"]))
    else:
        call = TaskCall(sender, headers["id"], (body[0], body[1]))
    _sending.set((call, *_sending.get()[:3]))


def _forget_call(**_: Any) -> None:
    _sending.set(_sending.get()[1:])


signals.before_task_publish.connect(_remember_call)
signals.after_task_publish.connect(_forget_call)


def call_of(message: dict[str, Any]) -> TaskCall | None:
    """Returns the task that a message calls, or None if it is another kind of message, such as an event."""
    headers = message["headers"]
    task_id = headers.get("id") or message["properties"].get("correlation_id")
    call = next((call for call in _sending.get() if call.id == task_id), None)
    return call or (TaskCall(headers["task"], task_id) if task_id and "task" in headers else None)


def flow_of(task: Any, args: Any, kwargs: Any) -> corvo.Flow | None:
    """Evaluates a task's option `corvo_flow`, and returns None if the task has no limits and no group."""
    # Celery stores the option in the task's class, where the instance would turn a function into a method.
    flow = getattr(type(task), "corvo_flow", None)
    if callable(flow):
        flow = flow(*args, **kwargs)
    if flow is not None and not isinstance(flow, corvo.Flow):
        raise TypeError(f"The corvo_flow of {task.name} must be or return a corvo.Flow or None, but it is {flow!r}.")
    if flow and flow.sequence:
        raise ValueError(
            f"The corvo_flow of {task.name} has a sequence, in which a retried task would lose its place. "
            "Use a limit with a concurrency of 1 instead."
        )
    return flow if flow and (flow.group or flow.limits) else None


def options_of(message: dict[str, Any], call: TaskCall | None, settings: Settings) -> corvo.EnqueueOptions:
    """Returns the options of a message's job."""
    level = min(9, max(0, int(message["properties"].get("priority") or 0)))
    options: corvo.EnqueueOptions = {
        "priority": _PRIORITIES[level if settings.is_zero_highest else 9 - level],
        "max_attempts": DELIVERIES_MAX,
        "backoff": "none",
    }
    if call:
        options["tags"] = {"task": call.name, "task_id": str(call.id)}
        if call.arguments and (flow := flow_of(call.app.tasks.get(call.name), *call.arguments)):
            options["flow"] = flow
        if eta := message["headers"].get("eta"):
            options["scheduled_at"] = maybe_make_aware(maybe_iso8601(eta), call.app.conf.timezone)
    return options


def payload_of(message: dict[str, Any]) -> dict[str, Any]:
    """Returns the payload of a message's job. A JSON body stays text, so that searches find it."""
    body = message["body"].encode() if isinstance(message["body"], str) else bytes(message["body"])
    is_text = message["content-type"] == "application/json" and not message["headers"].get("compression")
    call = call_of(message)
    payload = {
        **({"task": call.name} if call else {}),  # The dashboard's list of jobs shows the start of each payload.
        "body" if is_text else "body_base64": (body if is_text else base64.b64encode(body)).decode(),
        "content_type": message["content-type"],
        "content_encoding": message["content-encoding"],
        "headers": message["headers"],
        "properties": message["properties"],
    }
    # Headers can have values that only kombu can serialize, such as times.
    plain: dict[str, Any] = json.loads(kombu_json.dumps(payload))
    return plain


def has_started(checkpoint: Any) -> bool:
    """Whether a job's checkpoint says that a worker has started its task."""
    return isinstance(checkpoint, dict) and "started" in checkpoint


def is_revoked(job: corvo.FetchedJob[Any]) -> bool:
    """Whether `revoke` has marked the job."""
    return any(isinstance(part, dict) and part.get("revoked") for part in (job.payload, job.last_checkpoint))


def message_of(job: corvo.FetchedJob[Any]) -> dict[str, Any]:
    """Returns the arguments for kombu's `Message`. Raises an exception if the job does not contain a message."""
    payload = kombu_json.loads(json.dumps(job.payload))
    headers, properties = {**payload["headers"]}, {**payload["properties"]}
    properties.pop("delivery_tag", None)  # It was the sender's request ID, which a forwarded copy must not reuse.
    eta = headers.get("eta") and maybe_iso8601(headers["eta"])
    if eta and eta > datetime.now(UTC if eta.tzinfo else None):
        headers["eta"] = None  # The server has decided that the job is due, for example because someone ran it early.
    is_redelivered = job.attempt > 1 or has_started(job.last_checkpoint)
    properties["delivery_info"] = {**properties["delivery_info"], "redelivered": is_redelivered}
    return {
        "body": payload["body"].encode() if "body" in payload else base64.b64decode(payload["body_base64"]),
        "content_type": payload["content_type"],
        "content_encoding": payload["content_encoding"],
        "headers": headers,
        "properties": properties,
        "delivery_info": properties["delivery_info"],
    }
