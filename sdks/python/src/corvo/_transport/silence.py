"""Notices a node that has gone silent, because its machine has frozen or it is cut off from its cluster.

Such a node closes no connection, and it may even accept new ones. A slow response alone proves nothing either, so the
client leaves a node only if another one serves a call while this one does not. The SDKs for TypeScript and Go do the
same, with the same times.
"""

import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from contextlib import ExitStack, closing, suppress

from .._core.errors import CorvoError
from .._core.threads import run
from .endpoint import SERVER_INFO, Endpoint
from .http1 import Metadata
from .sockets import Waiter, WaitPolicy

_SUSPECT_S = 0.5
"""A node is checked when calls have waited this long and none has got a response."""
_HEAD_START_S = 0.4
"""The other nodes are asked only if the suspect has not responded after this time."""
_GRACE_S = 0.3
"""After another node has responded, the suspect still has this long. Both may have waited for the same leader."""
_CHECK_S = 10.0
"""A check ends after this time, which is how long a node waits for a leader."""
_RECHECK_S = 2.0
"""The time between two checks while a call is merely slow."""
_POLL_S = 0.02


class SilenceWatch:
    """Watches the calls to one node. Threads may share it. Its own thread runs only while there are calls.

    Args:
        connect: Opens an endpoint for a check, which closes it afterwards.
        leave_for: Is called with a node that serves while this one does not.
    """

    def __init__(
        self, url: str, others: Sequence[str], connect: Callable[[str], Endpoint], leave_for: Callable[[str], None]
    ) -> None:
        self._url, self._others, self._connect, self._leave_for = url, others, connect, leave_for
        self._lock = threading.Lock()
        self._waiting = 0
        self._silent_since: float | None = None
        self._is_looking = False
        self._credential: Metadata = ()

    def sent(self, credential: Metadata) -> None:
        """Counts a request that should get a response at once. Call `ended` afterwards."""
        with self._lock:
            self._waiting += 1
            self._credential = credential
            self._silent_since = self._silent_since or time.monotonic()
            if not self._is_looking:
                with suppress(RuntimeError):  # no thread can be started, for example because the interpreter exits
                    threading.Thread(target=self._look, name="corvo-silence", daemon=True).start()
                    self._is_looking = True

    def ended(self, *, timed_out: bool) -> None:
        """A request that has timed out leaves the node under suspicion, so that short limits do not hide a silence."""
        with self._lock:
            self._waiting -= 1
            if not timed_out:
                self._silent_since = time.monotonic() if self._waiting else None

    def _look(self) -> None:
        wait = _SUSPECT_S
        while True:
            time.sleep(wait)
            with self._lock:
                since = self._silent_since
                if since is None:
                    self._is_looking = False
                    return
            wait = since + _SUSPECT_S - time.monotonic()
            if wait > 0:
                continue
            with suppress(Exception):  # the client may have been closed
                if other := self._check(since):
                    self._leave_for(other)
            with self._lock:
                if not self._waiting:
                    self._silent_since = None
                wait = _RECHECK_S if self._silent_since == since else 0

    def _check(self, since: float) -> str | None:
        """Returns the node to move to, if there is one."""
        with ExitStack() as endpoints:

            def ask(url: str) -> Future[bool]:
                served: Future[bool] = Future()
                endpoint = endpoints.enter_context(closing(self._connect(url)))
                threading.Thread(target=self._ask, args=(endpoint, served), name="corvo-silence", daemon=True).start()
                return served

            suspect = ask(self._url)

            def stays_silent(seconds: float) -> bool:
                until = time.monotonic() + seconds
                while not _has_served(suspect) and self._silent_since == since:
                    if time.monotonic() >= until:
                        return True
                    time.sleep(_POLL_S)
                return False

            if not stays_silent(_HEAD_START_S):
                return None
            calls = {url: ask(url) for url in self._others}
            while stays_silent(_POLL_S):
                have_ended = all(call.done() for call in calls.values())
                for url, call in calls.items():
                    if _has_served(call):
                        return url if stays_silent(_GRACE_S) else None
                if have_ended:
                    break
            return None

    def _ask(self, endpoint: Endpoint, served: Future[bool]) -> None:
        """A node needs the leader for this read."""
        try:
            run(endpoint.unary(SERVER_INFO, b"", self._credential, WaitPolicy(Waiter(), time.monotonic() + _CHECK_S)))
            served.set_result(True)
        except CorvoError:
            served.set_result(False)


def _has_served(call: Future[bool]) -> bool:
    return call.done() and call.result()
