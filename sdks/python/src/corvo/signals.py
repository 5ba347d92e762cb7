"""SIGTERM and SIGINT stop a worker. A process that is forked from it does not inherit that."""

from __future__ import annotations

import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from multiprocessing import resource_tracker
from typing import Any

_SIGNALS = (signal.SIGTERM, signal.SIGINT)
_REPEAT_S = 1.0
"""A signal to a process group comes twice where a parent like `uv run` or `timeout` hands it on."""
_replaced: list[dict[int, Any]] = []
"""For each open `handling`, the handlers that it has replaced."""
_forking = threading.local()


@contextmanager
def stopping_signals(stop: Callable[[], None]) -> Iterator[None]:
    """Calls `stop` at the first signal. One that comes at least 1 s later does as before: usually the process ends.

    Does nothing outside of the main thread, where Python has no signals.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    before: dict[int, Any] = {}
    first: float | None = None

    def handle(number: int, _: object) -> None:
        nonlocal first
        if first is None:
            first = time.monotonic()
            stop()
        elif time.monotonic() - first >= _REPEAT_S:
            _restore(before)
            signal.raise_signal(number)

    with handling(dict.fromkeys(_SIGNALS, handle), before):
        yield


@contextmanager
def handling(handlers: Mapping[int, Any], before: dict[int, Any]) -> Iterator[None]:
    """Sets handlers of SIGTERM and SIGINT for this process alone. `before` keeps the former ones meanwhile."""
    _replaced.append(before)
    try:
        for number, handler in handlers.items():
            before[number] = signal.signal(number, handler)
        yield
    finally:
        _restore(before)
        _replaced[:] = [one for one in _replaced if one is not before]


@contextmanager
def held_back() -> Iterator[None]:
    """A process that this thread spawns meanwhile gets neither SIGTERM nor SIGINT until it calls `accept_signals`."""
    if sys.platform == "win32":
        yield
        return
    resource_tracker.ensure_running()  # otherwise the first spawn starts it, which unblocks both signals
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS)
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def accept_signals() -> None:
    """Those that were held back arrive now."""
    if sys.platform != "win32":
        signal.pthread_sigmask(signal.SIG_UNBLOCK, _SIGNALS)


def _restore(before: dict[int, Any]) -> None:
    while before:
        number, handler = before.popitem()
        signal.signal(number, handler)


if sys.platform != "win32":
    # `multiprocessing.Pool` ends its processes by SIGTERM, and waits for them. The signal can come before the child has
    # run at all, so it is held back until the child has the former handlers.

    def _hold() -> None:
        _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS) if _replaced else None

    def _let_through() -> None:
        if _forking.mask is not None:
            signal.pthread_sigmask(signal.SIG_SETMASK, _forking.mask)

    def _in_child() -> None:
        while _replaced:
            _restore(_replaced.pop())
        _let_through()

    os.register_at_fork(before=_hold, after_in_parent=_let_through, after_in_child=_in_child)
