"""Turns Celery's broker URL and transport options into a client."""

import logging
import os
from dataclasses import dataclass, field
from difflib import get_close_matches
from functools import cache
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from celery.exceptions import ImproperlyConfigured

import corvo

_OWN_OPTIONS = ("lease", "timeout", "namespace", "priority_order", "queue_order_strategy")
_KOMBU_OPTIONS = frozenset(
    {"max_retries", "interval_start", "interval_step", "interval_max", "connect_retries_timeout", "retry_errors"}
    | {"errback", "callback", "on_revive", "body_encoding", "deadletter_queue"}
)
"""kombu applies these options with every broker. It also copies a task's `retry_policy` into the transport options."""


@dataclass(frozen=True, slots=True)
class Settings:
    """The validated settings of a connection. A worker passes them to the processes of its pool."""

    urls: tuple[str, ...]
    api_key: str | None = field(repr=False)
    tls: corvo.Tls = field(repr=False)
    namespace: str | None
    lease: float
    timeout: float
    priority_order: str | None
    has_strict_order: bool

    def connect(self) -> corvo.SyncClient:
        """Returns a new client."""
        return corvo.connect_sync(
            self.urls, api_key=self.api_key, namespace=self.namespace, request_timeout=self.timeout, tls=self.tls
        )


shared_client = cache(Settings.connect)
"""Returns the process's client for these settings. Celery opens many connections, and a client survives a fork."""


def settings_of(connection: Any) -> Settings:
    """Reads the settings of a kombu connection. Raises `ImproperlyConfigured` for an invalid one."""
    options = connection.transport_options
    urls = [urlsplit(url) for url in connection.alt or [connection.hostname]]
    if any(url.scheme not in ("corvo", "corvos") or url.query or url.path.strip("/").isdigit() for url in urls):
        raise ImproperlyConfigured(
            "Invalid broker URL: write it as corvo://HOST:PORT or corvos://HOST:PORT, without a database number or a "
            "query, and separate the nodes of a cluster with semicolons."
        )
    _check_names(options)
    if connection.ssl and any(url.scheme == "corvo" for url in urls):
        raise ImproperlyConfigured("broker_use_ssl is set, so the broker URL must start with corvos://.")
    files = connection.ssl if isinstance(connection.ssl, dict) else {}
    ca, cert, key = (files.get(name) or files.get(f"ssl_{name}") for name in ("ca_certs", "certfile", "keyfile"))
    return Settings(
        urls=tuple(
            f"{url.scheme.replace('corvo', 'http')}://{url.netloc.rpartition('@')[2]}{url.path}" for url in urls
        ),
        api_key=unquote(urls[0].password or urls[0].username or "")
        or connection.password
        or os.environ.get("CORVO_API_KEY"),
        tls=corvo.Tls(ca=_read(ca), cert=_read(cert), key=_read(key)),
        namespace=options.get("namespace"),
        lease=_seconds(options, "lease", 60, least=3),
        timeout=_seconds(options, "timeout", 10, least=0.001),
        priority_order=_choice(options, "priority_order", "redis", "rabbitmq"),
        has_strict_order=_choice(options, "queue_order_strategy", "round_robin", "sorted", "priority") == "priority",
    )


def _check_names(options: dict[str, Any]) -> None:
    """Rejects a misspelled option. Other brokers' options only cause a warning, so that you can switch back."""
    for name, value in options.items():
        if name in _OWN_OPTIONS or name in _KOMBU_OPTIONS:
            continue
        # These two keep applications apart, so ignoring them would mix the applications' tasks.
        if name in ("global_keyprefix", "queue_name_prefix") and value:
            raise ImproperlyConfigured(f"Corvo does not support the transport option {name}. Use namespace instead.")
        if meant := get_close_matches(str(name).lower(), _OWN_OPTIONS, n=1, cutoff=0.8):
            raise ImproperlyConfigured(f"Unknown transport option {name!r}. Did you mean {meant[0]!r}?")
        _warn_once(name)


@cache
def _warn_once(name: str) -> None:
    logging.getLogger("corvo").warning(
        "The transport option %r has no effect with Corvo, whose options are %s.", name, ", ".join(_OWN_OPTIONS)
    )


def _read(path: str | None) -> bytes | None:
    return Path(path).read_bytes() if path else None


def _seconds(options: dict[str, Any], name: str, default: float, least: float) -> float:
    value = options.get(name, default)
    if not isinstance(value, (int, float)) or not least <= value <= 86_400:
        raise ImproperlyConfigured(f"The transport option {name} is {value!r}, but must be {least} to 86,400 seconds.")
    return value


def _choice(options: dict[str, Any], name: str, *words: str) -> str | None:
    """Returns an option that must be one of these words, or None if it is not set."""
    value: str | None = options.get(name)
    if value is not None and value not in words:
        raise ImproperlyConfigured(f"The transport option {name} is {value!r}, but must be one of {', '.join(words)}.")
    return value


def is_temporary(error: corvo.CorvoError) -> bool:
    """Whether a request may succeed if it is sent again with the same request ID."""
    return error.retryable or error.outcome_unknown
