"""Converts between kombu's messages and Corvo's jobs. Nothing here deserializes a message's body."""

import base64
import json
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property
from typing import Any

from celery import current_app
from celery.app.amqp import AMQP
from celery.exceptions import ImproperlyConfigured
from celery.utils.time import maybe_iso8601, maybe_make_aware
from kombu.utils import json as kombu_json

import corvo

from .settings import Settings

DELIVERIES_MAX = 10
"""A job is dead after this many deliveries whose workers have died."""
_PRIORITIES: tuple[corvo.Priority, ...] = ("critical", "high", "normal", "3", "4", "5", "6", "7", "8", "9")


@dataclass(slots=True)
class TaskCall:
    """The task that a message calls.

    Attributes:
        app: The application that sends it.
        arguments: Its positional and keyword arguments, if this process is sending it through Celery.
        request_id: Stays the same while Celery retries the sending.
    """

    name: str
    id: str
    app: Any
    arguments: tuple[Any, Any] | None = None
    request_id: str | None = None


_sending: ContextVar[TaskCall | None] = ContextVar("corvo_sending", default=None)


class Sender(AMQP):
    """Tells the transport which application is sending a task, and with which arguments. A message says neither."""

    @cached_property
    def send_task_message(self) -> Callable[..., Any]:
        """Celery sends every task with this function."""
        send = super().send_task_message

        def send_call(producer: Any, name: str, message: Any, *args: Any, **options: Any) -> Any:
            headers, _, body, _ = message
            if isinstance(body, dict):  # Celery's first message protocol has no headers.
                call = TaskCall(name, body["id"], self.app, (body["args"], body["kwargs"]))
            else:
                call = TaskCall(name, headers["id"], self.app, (body[0], body[1]))
            token = _sending.set(call)
            try:
                return send(producer, name, message, *args, **options)
            finally:
                _sending.reset(token)

        return send_call


def call_of(message: dict[str, Any]) -> TaskCall | None:
    """Returns the task that a message calls, or None if it is another kind of message, such as an event."""
    headers, call = message["headers"], _sending.get()
    task_id = headers.get("id") or message["properties"].get("correlation_id")
    if call and call.id == task_id:
        return call
    return TaskCall(headers["task"], task_id, current_app) if task_id and "task" in headers else None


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
    if level and not settings.priority_order:  # kombu gives 0 to every message without a priority.
        raise ImproperlyConfigured(
            f"The priority {level} could be high or low. Set priority_order in broker_transport_options: "
            'with "redis", 0 is the highest priority, and with "rabbitmq", 9 is.'
        )
    options: corvo.EnqueueOptions = {
        "priority": _PRIORITIES[level if settings.priority_order == "redis" else 9 - level],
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
    stored_body = {"body_base64": base64.b64encode(body).decode()}
    if message["content-type"] == "application/json" and not message["headers"].get("compression"):
        with suppress(UnicodeDecodeError):
            stored_body = {"body": body.decode()}
    call = call_of(message)
    return {
        **({"task": call.name} if call else {}),  # The dashboard's list of jobs shows the start of each payload.
        **stored_body,
        "content_type": message["content-type"],
        "content_encoding": message["content-encoding"],
        "headers": _stored(message["headers"]),
        "properties": _stored(message["properties"]),
    }


def _stored(fields: dict[str, Any]) -> Any:
    """Returns headers or properties as an object, or as text if they have what JSON forbids, like a lone surrogate."""
    plain = json.loads(kombu_json.dumps(fields))  # Only kombu can serialize some values, such as times.
    try:
        json.dumps(plain, ensure_ascii=False, allow_nan=False).encode()
    except ValueError:
        return json.dumps(plain)
    return plain


def _loaded(stored: Any) -> dict[str, Any]:
    return {**kombu_json.loads(stored if isinstance(stored, str) else json.dumps(stored))}


def has_started(checkpoint: Any) -> bool:
    """Whether a job's checkpoint says that a worker has started its task."""
    return isinstance(checkpoint, dict) and "started" in checkpoint


def is_revoked(job: corvo.FetchedJob[Any]) -> bool:
    """Whether `revoke` has marked the job."""
    return any(isinstance(part, dict) and part.get("revoked") for part in (job.payload, job.last_checkpoint))


def message_of(job: corvo.FetchedJob[Any]) -> dict[str, Any]:
    """Returns the arguments for kombu's `Message`. Raises an exception if the job does not contain a message."""
    payload = job.payload
    headers, properties = _loaded(payload["headers"]), _loaded(payload["properties"])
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
