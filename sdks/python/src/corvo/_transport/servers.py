"""The servers of a cluster, and which of them gets the calls."""

import logging
import os
import ssl
import tempfile
import threading
import time
import weakref
from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path
from urllib.parse import urlsplit

from .._core.errors import CorvoError, closed_error, unavailable
from .endpoint import Endpoint
from .http1 import Metadata
from .leader_probe import probe_leader
from .proxies import uses_proxy
from .silence import SilenceWatch

_FAILOVER_REASONS = frozenset({"UNAVAILABLE", "SHUTTING_DOWN", "NOT_LEADER"})
"""After an error with one of these reasons, the client moves to the next server."""
_AVOID_S = 10.0
"""A server that has failed a call or a probe is not followed as the leader for this long."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Tls:
    """TLS certificates and keys, in PEM format.

    Attributes:
        ca: The certificate authorities to trust. Default: the file in `CORVO_CA_CERT`, or else the system's.
        cert, key: This client's certificate and key, if the server requires them. Default: the files in
            `CORVO_CLIENT_CERT` and `CORVO_CLIENT_KEY`.
    """

    ca: bytes | None = None
    cert: bytes | None = None
    key: bytes | None = None

    def context(self) -> ssl.SSLContext:
        """Loads the certificates. Raises `ValueError` if one is invalid."""
        ca = self.ca or _file("CORVO_CA_CERT")
        cert, key = self.cert or _file("CORVO_CLIENT_CERT"), self.key or _file("CORVO_CLIENT_KEY")
        try:
            context = ssl.create_default_context(cadata=ca.decode("ascii", "ignore") if ca else None)
            if cert:
                _load_certificate(context, cert + b"\n" + (key or b""))
        except ssl.SSLError as error:
            raise ValueError(
                f"the TLS certificates and key must be in PEM format, and the key must match: {error}"
            ) from None
        context.set_alpn_protocols(["http/1.1"])
        return context


def _load_certificate(context: ssl.SSLContext, pem: bytes) -> None:
    """Python reads a key only from a file. On Linux, that file stays in memory."""
    if hasattr(os, "memfd_create") and Path("/proc/self/fd").is_dir():
        with os.fdopen(os.memfd_create("corvo-key"), "wb", buffering=0) as file:
            file.write(pem)
            context.load_cert_chain(f"/proc/self/fd/{file.fileno()}")
        return
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "client.pem").write_bytes(pem)
        context.load_cert_chain(Path(folder, "client.pem"))


def _file(name: str) -> bytes | None:
    path = os.environ.get(name)
    return Path(path).read_bytes() if path else None


def addresses(urls: str | Sequence[str]) -> list[str]:
    """Addresses like `http://localhost:8080`, also from one text with commas. Raises `ValueError` for others."""
    given = urls.split(",") if isinstance(urls, str) else list(urls)
    found = [url.strip().rstrip("/") for url in given]
    for url in found:
        if not _is_address(url):
            without_password = url.rpartition("@")[2][:200]
            remedy = "use a URL such as http://localhost:8080, without a user name, password or query"
            raise ValueError(f"invalid server URL {without_password!r}: {remedy}")
    if not found:
        raise ValueError("url is an empty list; pass at least one server URL")
    return found


def _is_address(url: str) -> bool:
    try:
        parts = urlsplit(url)
        has_extras = parts.query or parts.fragment or parts.username is not None
        return parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0 and not has_extras
    except ValueError:
        return False


def _is_tls(url: str) -> bool:
    return url.lower().startswith("https:")


def _is_read_by_proxy(url: str) -> bool:
    parts = urlsplit(url)
    return not _is_tls(url) and uses_proxy("http", parts.hostname or "", parts.port or 80)


class Servers:
    """Chooses the node of a cluster that gets the calls. Threads may share it, and it survives a fork.

    Any node takes any call, so the client stays with one until it fails or goes silent, and then moves on to another
    configured URL. It also moves to the leader of its namespace when a node names it, which saves the cluster from
    forwarding every call.
    """

    def __init__(self, urls: Sequence[str], tls: Tls, *, follow_leader: bool = True, http1_only: bool = False) -> None:
        self._urls = urls
        self._follows_leader = follow_leader
        self._open = partial(Endpoint, tls=cache(tls.context), http1_only=http1_only)
        self.url = urls[0]
        """The server that gets the next call."""
        self._avoided = ("", 0.0)
        self._closed = False
        self._pid = os.getpid()
        self._probing = threading.Lock()
        self._endpoints = {url: self._open(url) for url in urls}
        self._watches: dict[str, SilenceWatch] = {}
        self.answered_at = 0.0
        """When a server last answered a call, by `time.monotonic`."""
        self._has_warned = False
        _all_servers.add(self)
        weakref.finalize(self, _close_idle, self._endpoints).atexit = False

    def current(self) -> Endpoint:
        """Returns the server that takes calls now. Raises `CorvoError` if the client is closed."""
        self._forget_after_fork()
        url = self.url
        endpoint = self._endpoints.get(url) or self._endpoints.setdefault(url, self._open(url))
        if self._closed:
            raise closed_error()
        return endpoint

    def _forget_after_fork(self) -> None:
        """A forked process has none of its parent's threads, and must not use its connections."""
        if self._pid != os.getpid():
            # uWSGI forks without running Python's hooks, so other threads may be running. They must not find an
            # inherited connection after they have seen the new process ID.
            inherited = list(self._endpoints.values())
            self._endpoints.clear()
            self._pid, self._watches, self._probing = os.getpid(), {}, threading.Lock()
            for endpoint in inherited:
                endpoint.close_inherited()

    def watch(self, url: str) -> SilenceWatch | None:
        """Returns the watch for the calls to a server, or None if there is no other server to go to."""
        others = [other for other in self._urls if other != url]
        if others and url not in self._watches:
            self._watches.setdefault(url, SilenceWatch(url, others, self._open, partial(self._leave_silent, url)))
        return self._watches.get(url)

    def _leave_silent(self, url: str, other: str) -> None:
        """Moves to a server that serves, and ends the calls that wait for the silent one."""
        self._avoided = (url, time.monotonic() + _AVOID_S)
        if url == self.url:
            self.url = other
        if endpoint := self._endpoints.pop(url, None):
            endpoint.close(partial(unavailable, f"{url} stopped responding, so the client switched to another node"))

    def failed(self, endpoint: Endpoint, error: CorvoError) -> None:
        """Moves to the next server if the error calls for it, unless another call has already done so."""
        url = endpoint.url
        if url != self.url or error.reason not in _FAILOVER_REASONS:
            return
        endpoint.close_idle()  # a load balancer may send a new connection to another node
        self._avoided = (url, time.monotonic() + _AVOID_S)
        at = self._urls.index(url) if url in self._urls else -1
        self.url = self._urls[(at + 1) % len(self._urls)]

    def warn_if_never_reached(self, error: CorvoError) -> None:
        """Call this before a retry. The address may be wrong, so the program should not be silent while it retries."""
        if error.reason == "UNAVAILABLE" and not self.answered_at and not self._has_warned:
            self._has_warned = True
            logging.getLogger("corvo").warning("%s The client keeps trying.", error)

    def follow(self, endpoint: Endpoint, leader: str, credential: Metadata) -> None:
        """Moves to the leader to which `endpoint` has forwarded a call, after a probe in the background.

        Calls keep going to the current server during the probe, so a leader that is out of reach does not delay them.
        """
        leader = leader.rstrip("/")
        if not self._may_follow(endpoint.url, leader) or not self._probing.acquire(blocking=False):
            return
        arguments = (endpoint, leader, credential)
        try:
            threading.Thread(target=self._probe, args=arguments, name="corvo-probe", daemon=True).start()
        except RuntimeError:  # no thread can be started, for example because the interpreter exits
            self._probing.release()

    def _probe(self, current: Endpoint, leader: str, credential: Metadata) -> None:
        is_usable = False
        # Another server may respond with anything, and the client may have been closed.
        with suppress(Exception), closing(self._open(leader)) as candidate:
            is_usable = probe_leader(candidate, current, credential)
        if not is_usable:
            self._avoided = (leader, time.monotonic() + _AVOID_S)
        elif current.url == self.url:
            self.url = leader
            current.close_idle()
        self._probing.release()

    def _may_follow(self, url: str, leader: str) -> bool:
        """Whether it is worth trying the leader that the server at `url` has named.

        Credentials never leave TLS, and a forward proxy that cannot read them now never gets to read them.
        """
        if not self._follows_leader or url != self.url or leader == url or (_is_tls(url) and not _is_tls(leader)):
            return False
        is_avoided = leader == self._avoided[0] and time.monotonic() < self._avoided[1]
        return not is_avoided and _is_address(leader) and (not _is_read_by_proxy(leader) or _is_read_by_proxy(url))

    def close(self) -> None:
        """Cancels all running calls, and rejects later calls."""
        self._forget_after_fork()
        self._closed = True
        for endpoint in list(self._endpoints.values()):
            endpoint.close()


def _close_idle(endpoints: dict[str, Endpoint]) -> None:
    for endpoint in endpoints.values():
        endpoint.close_idle()


_all_servers: weakref.WeakSet[Servers] = weakref.WeakSet()


def _after_fork() -> None:
    """A child that kept copies of the sockets would keep a connection open after the parent has closed it."""
    for servers in _all_servers:
        servers._forget_after_fork()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
