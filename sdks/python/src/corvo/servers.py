"""Channels to the servers of a cluster."""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import nullcontext, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import grpc

from .errors import CorvoError, error_of
from .leader_probe import Metadata, probe_leader
from .requests import MESSAGE_BYTES_MAX
from .silence import SilenceWatch
from .threads import threads_are_greenlets

_OPTIONS = (
    # A silent peer is noticed after 15 s, well within the shortest default lease.
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 5_000),
    ("grpc.http2.ping_timeout_ms", 5_000),  # otherwise a minute, whatever the line above says
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.max_send_message_length", MESSAGE_BYTES_MAX),
    ("grpc.max_receive_message_length", -1),
    # The client repeats calls by itself, with request IDs.
    ("grpc.enable_retries", 0),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.min_reconnect_backoff_ms", 5_000),
    ("grpc.max_reconnect_backoff_ms", 2_000),
)
_LEAVE = frozenset({"UNAVAILABLE", "SHUTTING_DOWN", "NOT_LEADER"})
"""No answer came, or the server ends, or it has not found a leader for a while."""
_LOST_S = 10.0
"""A server that has failed a call or a probe is not followed as the leader for this long."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Tls:
    """Certificates in PEM.

    Attributes:
        ca: Authorities that are trusted. Default: the file of `CORVO_CA_CERT`, else those of the system.
        cert, key: Certificate and key of this client, for servers that want one. Default: the files of
            `CORVO_CLIENT_CERT` and `CORVO_CLIENT_KEY`.
    """

    ca: bytes | None = None
    cert: bytes | None = None
    key: bytes | None = None

    def credentials(self) -> Any:
        """For a secure channel."""
        ca = self.ca or _file("CORVO_CA_CERT")
        cert = self.cert or _file("CORVO_CLIENT_CERT")
        return grpc.ssl_channel_credentials(ca, self.key or _file("CORVO_CLIENT_KEY"), cert)


def _file(name: str) -> bytes | None:
    path = os.environ.get(name)
    return Path(path).read_bytes() if path else None


def addresses(urls: str | Sequence[str]) -> list[str]:
    """Addresses like `http://localhost:8080`, also from one text with commas. Raises `ValueError` for others."""
    given = urls.split(",") if isinstance(urls, str) else list(urls)
    found = [url.strip().rstrip("/") for url in given]
    for url in found:
        if not _is_address(url):
            raise ValueError(f"url: {url!r} is not an address like http://localhost:8080")
    if not found:
        raise ValueError("url: the list has no address")
    return found


def _is_address(url: str) -> bool:
    try:
        parts = urlsplit(url)
        return parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0 and not parts.path
    except ValueError:
        return False


def _is_tls(url: str) -> bool:
    return url.lower().startswith("https:")


class Servers:
    """Chooses the node of a cluster that gets the calls. Threads may share it.

    Any node takes any call, so the client stays with one until it fails or goes silent, and then moves on to another
    configured URL. It also moves to the leader of its namespace when a node names it, which saves the cluster from
    forwarding every call.
    """

    def __init__(self, urls: Sequence[str], tls: Tls) -> None:
        self._urls = urls
        self._tls = tls
        self._lock = threading.Lock()
        self._probing = threading.Lock()
        self._current = urls[0]
        self._lost = ("", 0.0)
        self._proxied = False
        self._methods: dict[tuple[str, str, str], Any] = {}
        self._channels: dict[str, Any] = {}
        self._watches: dict[str, SilenceWatch | None] = {}
        self._pid = os.getpid()
        self._closed = False
        self.answered_at = 0.0
        """When a server last answered a call, by `time.monotonic`."""

    @property
    def current(self) -> str:
        """The server that takes calls now."""
        return self._current

    @property
    def frame_metadata(self) -> Metadata:
        """Asks the server to pass frames on, if the leader is out of reach from here."""
        return (("x-corvo-proxy-stream", "1"),) if self._proxied else ()

    def method(self, url: str, kind: str, path: str, response: Callable[[bytes], Any]) -> Any:
        """A call of a server. `kind`: `unary_unary`, `unary_stream` or `stream_unary`."""
        if self._closed:
            raise error_of("the client is closed", reason="CANCELLED", code="canceled")
        self._forget_after_fork()
        found = self._methods.get((url, kind, path))
        if found is None:
            with self._lock:
                channel = self._channels.get(url) or self._open(url)
                self._channels[url] = channel
                make = getattr(channel, kind)
                found = make(path, request_serializer=_bytes_of, response_deserializer=response)
                self._methods[url, kind, path] = found
        return found

    def _forget_after_fork(self) -> None:
        """Neither channels nor threads survive a fork."""
        if self._pid != os.getpid():
            self._pid, self._methods, self._channels, self._watches = os.getpid(), {}, {}, {}
            self._probing = threading.Lock()

    def watch(self, url: str) -> SilenceWatch | None:
        """Returns the watch for the calls to a server, or None if there is no other server to go to."""
        self._forget_after_fork()
        if url not in self._watches:
            others = [other for other in self._urls if other != url]
            watch = SilenceWatch(url, others, partial(self._open, shared=False), partial(self._leave_silent, url))
            self._watches.setdefault(url, watch if others and not threads_are_greenlets() else None)
        return self._watches[url]

    def _leave_silent(self, url: str, other: str) -> None:
        """Moves to a server that serves, and ends the calls that wait for the silent one."""
        self._lost = (url, time.monotonic() + _LOST_S)
        if url == self._current:
            self._current, self._proxied = other, False
        with self._lock:
            self._methods = {key: method for key, method in self._methods.items() if key[0] != url}
            channel = self._channels.pop(url, None)
        if channel is not None:
            channel.close()

    @property
    def closed(self) -> bool:
        """Whether `close` was called."""
        return self._closed

    def _open(self, url: str, *, shared: bool = True) -> Any:
        """Channels to one address share their connection unless `shared` is false."""
        parts = urlsplit(url)
        secure = parts.scheme == "https"
        host = f"[{parts.hostname}]" if ":" in (parts.hostname or "") else parts.hostname
        target = f"{host}:{parts.port or (443 if secure else 80)}"
        local = parts.hostname in ("localhost", "::1") or str(parts.hostname).startswith("127.")
        options = [*_OPTIONS, ("grpc.enable_http_proxy", 0 if local else 1)]
        if not shared:
            options.append(("grpc.use_local_subchannel_pool", 1))
        return (
            grpc.secure_channel(target, self._tls.credentials(), options)
            if secure
            else grpc.insecure_channel(target, options)
        )

    def failed(self, url: str, error: CorvoError) -> None:
        """A call to a server failed. Other calls may have noticed it before."""
        if url != self._current or error.reason not in _LEAVE:
            return
        self._lost = (url, time.monotonic() + _LOST_S)
        self._proxied = False
        at = self._urls.index(url) if url in self._urls else -1
        self._current = self._urls[(at + 1) % len(self._urls)]

    def follow_in_background(self, url: str, leader: str, credential: Metadata) -> None:
        """Moves to the leader to which the server at `url` has forwarded a call.

        Calls keep going to the current server during the probe, so a leader that is out of reach does not delay them.
        """
        leader = leader.rstrip("/")
        if self._probing.locked() or not self._may_follow(url, leader) or threads_are_greenlets():
            return
        probe = threading.Thread(
            target=self._probe_and_follow, args=(url, leader, credential), name="corvo-probe", daemon=True
        )
        with suppress(RuntimeError):  # no thread can be started, for example because the interpreter exits
            probe.start()

    def redirect_frames(self, url: str, leader: str, credential: Metadata) -> None:
        """The server at `url` has rejected a frame. The next one goes to the leader, or else through that server."""
        leader = leader.rstrip("/")
        if leader not in self._urls:
            self._probe_and_follow(url, leader, credential)
        elif self._may_follow(url, leader):
            self._current, self._proxied = leader, False
        if url == self._current:
            self._proxied = True

    def _probe_and_follow(self, url: str, leader: str, credential: Metadata) -> None:
        with self._probing:
            current = self._channels.get(url)
            if current is None or not self._may_follow(url, leader):
                return
            # The probe opens a channel only for its own use, because grpc would keep reconnecting one that stays open.
            existing = self._channels.get(leader)
            with nullcontext(existing) if existing else self._open(leader) as channel:
                is_usable = probe_leader(channel, current, credential)
            if not is_usable:
                self._lost = (leader, time.monotonic() + _LOST_S)
            elif url == self._current:
                self._current, self._proxied = leader, False

    def _may_follow(self, url: str, leader: str) -> bool:
        """Whether it is worth trying the leader that the server at `url` has named. Credentials never leave TLS."""
        if url != self._current or leader == url or (_is_tls(url) and not _is_tls(leader)):
            return False
        is_lost = leader == self._lost[0] and time.monotonic() < self._lost[1]
        return not is_lost and _is_address(leader)

    def close(self) -> None:
        """Ends all calls, and refuses later ones."""
        self._closed = True
        channels, self._channels, self._methods = self._channels, {}, {}
        for channel in channels.values():
            channel.close()


def _bytes_of(message: Any) -> bytes:
    data: bytes = message.SerializeToString()
    return data
