"""A TCP or TLS connection that works both on an event loop and in a plain thread.

The socket never blocks. Whenever it has to wait, it asks the caller's `Waiter`, which either suspends the coroutine or
blocks the thread. The socket belongs to no event loop, so threads and loops can share one pool of connections.
"""

import asyncio
import errno
import math
import os
import select
import socket
import ssl
import struct
import sys
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import partial
from typing import Any

from .._core.errors import CorvoError
from .._core.threads import Threads

_KEEPALIVE = {"TCP_KEEPIDLE": 5, "TCP_KEEPINTVL": 1, "TCP_KEEPCNT": 5}
"""With these settings, the kernel notices within 10 s that a host has vanished while a call waits for its response."""
_RESET_ON_CLOSE = struct.pack("hh" if sys.platform == "win32" else "ii", 1, 0)


class Waiter:
    """Waits by blocking the calling thread. Its coroutines never suspend."""

    async def ready(self, connection: Socket, writing: bool, seconds: float) -> bool:
        """Waits until the socket can be read or written. Returns False if the time is up first."""
        return connection.poll(writing, seconds)

    async def call[T](self, function: Callable[[], T], deadline: float = math.inf) -> T:
        """Calls a function that may block. Only an event loop can stop waiting for it at the deadline."""
        return function()


class LoopWaiter(Waiter):
    """Waits on the running event loop."""

    async def ready(self, connection: Socket, writing: bool, seconds: float) -> bool:
        loop, descriptor = asyncio.get_running_loop(), connection.fileno()
        woken: asyncio.Future[bool] = loop.create_future()
        try:
            (loop.add_writer if writing else loop.add_reader)(descriptor, _wake, woken, True)
        except NotImplementedError:  # the default event loop of Windows
            return await self.call(partial(connection.poll, writing, seconds))
        timer = None if seconds == math.inf else loop.call_later(seconds, _wake, woken, False)
        try:
            return await woken
        finally:
            (loop.remove_writer if writing else loop.remove_reader)(descriptor)
            if timer:
                timer.cancel()

    async def call[T](self, function: Callable[[], T], deadline: float = math.inf) -> T:
        # The application can occupy all threads of the loop's default executor for as long as its jobs run.
        with closing(Threads("corvo-io")) as threads:
            try:
                async with asyncio.timeout(None if deadline == math.inf else deadline - time.monotonic()) as limit:
                    return await threads.run(function)
            except TimeoutError:
                if limit.expired():
                    raise DeadlineError from None
                raise


def _wake(woken: asyncio.Future[bool], is_ready: bool) -> None:
    if not woken.done():
        woken.set_result(is_ready)


@dataclass(slots=True)
class WaitPolicy:
    """How one request waits, and for how long.

    Attributes:
        deadline: A time of `time.monotonic`, after which the socket raises `DeadlineError`.
        idle_timeout: After this many seconds without any progress, the connection counts as broken.
    """

    waiter: Waiter
    deadline: float = math.inf
    idle_timeout: float = math.inf


class DeadlineError(Exception):
    """The deadline of a request has passed."""


class Socket:
    """One connection, used by one request at a time. Any thread may call `abort`. Methods raise `OSError`.

    Attributes:
        aborted: The error for the request that was using the connection when it was aborted.
    """

    def __init__(self, family: int) -> None:
        self._socket = raw = socket.socket(family, socket.SOCK_STREAM)
        raw.setblocking(False)
        raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        raw.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for name, value in _KEEPALIVE.items():
            with suppress(AttributeError, OSError):  # not every system has these options
                raw.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
        self._tls: ssl.SSLSocket | None = None
        self._closing = threading.Lock()  # keeps `abort` away from a descriptor that was closed and reused
        self._writing = False
        self.opened_at = time.monotonic()
        self.aborted: CorvoError | None = None

    def fileno(self) -> int:
        return self._socket.fileno()

    async def connect(self, address: Any, policy: WaitPolicy) -> None:
        code = self._socket.connect_ex(address)
        if code in (errno.EINPROGRESS, errno.EWOULDBLOCK):
            await self._wait(True, policy)
            code = self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if code:
            raise OSError(code, os.strerror(code))

    async def start_tls(self, context: ssl.SSLContext, host: str, policy: WaitPolicy) -> None:
        with self._closing:
            tls = context.wrap_socket(self._socket, server_hostname=host, do_handshake_on_connect=False)
            self._socket = self._tls = tls
        while True:
            try:
                return tls.do_handshake()
            except (ssl.SSLWantReadError, ssl.SSLWantWriteError) as wanted:
                await self._wait(isinstance(wanted, ssl.SSLWantWriteError), policy)

    async def send(self, data: bytes, policy: WaitPolicy) -> None:
        rest = memoryview(data)
        while rest:
            try:
                sent = self._socket.send(rest)
            except (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError) as wanted:
                await self._wait(not isinstance(wanted, ssl.SSLWantReadError), policy)
                continue
            if not sent:  # this is how gevent's TLS sockets report a full buffer
                await self._wait(True, policy)
            rest = rest[sent:]

    async def receive(self, policy: WaitPolicy) -> bytes:
        """Returns the next bytes, or none if the peer has closed the connection."""
        writing = False
        while True:
            if not (self._tls and self._tls.pending()):
                await self._wait(writing, policy)
            try:
                return self._socket.recv(65_536)
            except (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError) as wanted:
                writing = isinstance(wanted, ssl.SSLWantWriteError)

    async def _wait(self, writing: bool, policy: WaitPolicy) -> None:
        self._writing = writing
        if self.aborted and not self.poll(writing, 0):
            raise ConnectionAbortedError
        left = policy.deadline - time.monotonic()
        if left > 0 and await policy.waiter.ready(self, writing, min(left, policy.idle_timeout)):
            return
        if left <= policy.idle_timeout:
            raise DeadlineError
        raise ConnectionError(f"the server sent no data for {policy.idle_timeout:g} seconds")

    def poll(self, writing: bool, seconds: float) -> bool:
        """Blocks until the socket is ready, at most for so many seconds."""
        if not hasattr(select, "poll"):  # Windows
            mine = [self._socket]
            limit = None if seconds == math.inf else seconds
            return any(select.select([] if writing else mine, mine if writing else [], mine, limit))
        poller = select.poll()
        poller.register(self._socket, select.POLLOUT if writing else select.POLLIN)
        return bool(poller.poll(None if seconds == math.inf else min(seconds * 1000, 2**31 - 1)))

    def abort(self, error: CorvoError) -> None:
        """Wakes the request that uses the connection. It still reads what has arrived, and then fails with `error`."""
        self.aborted = error
        # On Linux, SHUT_RD wakes a reader without sending anything, so that the peer sees only the reset of `close`.
        how = socket.SHUT_RD if sys.platform == "linux" and not self._writing else socket.SHUT_RDWR
        with self._closing, suppress(OSError):
            socket.socket.shutdown(self._socket, how)  # the method of a TLS socket would turn encryption off

    def close(self, *, reset: bool) -> None:
        """Closes the connection.

        Reset it if a request is still running. HAProxy takes an orderly close for a client that has only finished
        sending, so the server would go on waiting and lease a job to a worker that has left.
        """
        with self._closing, suppress(OSError):
            try:
                if reset:
                    self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET_ON_CLOSE)
            finally:
                self._socket.close()

    def close_inherited(self) -> None:
        """Closes the copy that a forked process has inherited, without affecting the parent's connection."""
        self._socket.close()
