"""Raises an exception in a running `def` handler, at its soft time limit or when it is cancelled.

Signals do that, because they also interrupt system calls and regular expressions. An exception in the middle of the
SDK's own code could leave half a message in a pipe, so it is postponed until the application's code runs again.
"""

import _thread
import signal
import sys
import threading
import time
from collections.abc import Callable
from types import FrameType
from typing import Any

from .._core.errors import CANCELLATIONS, Interrupted, JobCancelledError, SoftTimeLimitError

_RETRY_S = 0.005
_SDK_LIBRARIES = sys.stdlib_module_names | {"google"}


class Interrupts:
    """Belongs to a process's main thread. The worker sends SIGUSR1 at the soft limit, and SIGUSR2 is internal.

    The worker replaces a process that it has interrupted, so an exception that comes too late is never raised.
    """

    def __init__(self) -> None:
        self._thread = threading.get_ident()
        self._is_in_handler = False
        self._pending: BaseException | None = None
        self._cancellations: list[tuple[str, Callable[[], None]]] = []
        if sys.platform != "win32":
            for number in (signal.SIGUSR1, signal.SIGUSR2):
                signal.signal(number, self._on_signal)

    def call(self, handler: Callable[..., Any], *arguments: Any) -> Any:
        """Calls a handler that may be interrupted."""
        self._is_in_handler = True
        try:
            self.raise_pending()
            return handler(*arguments)
        finally:
            self._is_in_handler = False

    def cancel(self, reason: str, mark: Callable[[], None]) -> None:
        """Cancels the handler from another thread. `mark` runs just before, so the handler cannot react twice."""
        if sys.platform == "win32":
            mark()
        else:
            self._cancellations.append((reason, mark))
            signal.pthread_kill(self._thread, signal.SIGUSR2)

    def raise_pending(self) -> None:
        """Raises a postponed exception, but not while the handler is cleaning up after a cancellation."""
        if self._pending and self._is_in_handler and threading.get_ident() == self._thread and not _is_cleaning_up():
            error, self._pending = self._pending, None
            raise error

    def _on_signal(self, number: int, frame: FrameType | None) -> None:
        if number == signal.SIGUSR1:
            self._pending = self._pending or SoftTimeLimitError("the handler exceeded its soft time limit")
        elif self._cancellations:
            reason, mark = self._cancellations.pop()
            mark()
            self._pending = Interrupted(CANCELLATIONS[reason])
        if not _is_in_sdk(frame):
            self.raise_pending()
        if self._pending and self._is_in_handler:
            _thread.start_new_thread(self._retry, ())  # `threading` takes locks that the interrupted code may hold.

    def _retry(self) -> None:
        time.sleep(_RETRY_S)
        signal.pthread_kill(self._thread, signal.SIGUSR2)


def _is_cleaning_up() -> bool:
    error = sys.exception()
    while error is not None and not isinstance(error, (JobCancelledError, Interrupted)):
        error = error.__context__
    return error is not None


def _is_in_sdk(frame: FrameType | None) -> bool:
    while frame:
        package = frame.f_globals.get("__name__", "").partition(".")[0]
        if package not in _SDK_LIBRARIES:
            return bool(package == "corvo")
        frame = frame.f_back
    return False
