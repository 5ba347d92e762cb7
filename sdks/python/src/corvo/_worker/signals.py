"""SIGTERM and SIGINT drain the workers of a process, and then take their usual course.

A worker often runs beside a web server, whose own reaction to the signal must not get lost. A process that is forked
from a worker does not inherit its handlers.
"""

import asyncio
import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from multiprocessing import resource_tracker
from typing import Any

_SIGNALS = (signal.SIGTERM, signal.SIGINT)
_REPEAT_S = 1.0
"""A signal to a process group comes twice where a parent like `uv run` or `timeout` hands it on."""
_EXIT_S = 1.0
"""After the workers have drained, a program has this long to end by itself before the signal ends it."""
_replaced: list[dict[int, Any]] = []
"""For each open `handling`, the handlers that it has replaced."""
_forking = threading.local()


class _Drain:
    """The signal handler that all workers of a process share."""

    def __init__(self) -> None:
        self.stops: list[Callable[[], object]] = []
        self.received: int | None = None
        self._received_at = 0.0
        self._installed = ExitStack()
        self._installed.enter_context(handling(dict.fromkeys(_SIGNALS, self._handle), {}))

    def _handle(self, number: int, _: object) -> None:
        if not self.stops:  # a library that replaced this handler has put it back after the workers ended
            _end_process(number)
        elif self.received is None:
            self.received, self._received_at = number, time.monotonic()
            for stop in self.stops:
                stop()
        elif time.monotonic() - self._received_at >= _REPEAT_S:
            _end_process(number)

    def close(self) -> None:
        self._installed.close()
        if self.received is not None:
            _pass_on(self.received)


_drain: _Drain | None = None


@contextmanager
def stopping_signals(stop: Callable[[], object]) -> Iterator[None]:
    """Calls `stop` at the first signal, and passes the signal on when the last worker has left this context.

    Another signal, at least 1 s later, ends the process. Does nothing outside of the main thread, where Python has no
    signals.
    """
    global _drain
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    _drain = drain = _drain or _Drain()
    drain.stops.append(stop)
    try:
        if drain.received is not None:
            stop()
        yield
    finally:
        drain.stops.remove(stop)
        if not drain.stops:
            _drain = None
            drain.close()


def _pass_on(number: int) -> None:
    """Does what the signal would have done without a worker, unless the program is about to end anyway."""
    handler, loop, task = signal.getsignal(number), asyncio.get_running_loop(), asyncio.current_task()
    if handler in (signal.SIG_IGN, None):
        return

    def deliver() -> None:
        if callable(handler):
            # Not by `raise_signal`: handlers of `loop.add_signal_handler` have seen the signal already.
            handler(number, None)
        else:
            _end_process(number)

    of_asyncio_run = isinstance(getattr(getattr(handler, "func", None), "__self__", None), asyncio.Runner)
    if not (of_asyncio_run or handler in (signal.SIG_DFL, signal.default_int_handler)):
        loop.call_soon(deliver)
    elif task and asyncio.all_tasks() == {task}:  # it has only awaited the worker, and may take its time to clean up
        task.add_done_callback(lambda _: loop.call_later(_EXIT_S, deliver))
    else:
        loop.call_later(_EXIT_S, deliver)


def _end_process(number: int) -> None:
    signal.signal(number, signal.SIG_DFL)
    signal.raise_signal(number)
    os._exit(128 + number)  # the kernel ignores that signal for PID 1


@contextmanager
def handling(handlers: Mapping[int, Any], before: dict[int, Any]) -> Iterator[None]:
    """Sets handlers of SIGTERM and SIGINT for this process alone. `before` keeps the former ones meanwhile."""
    _replaced.append(before)
    try:
        for number, handler in handlers.items():
            before[number] = signal.signal(number, handler)
        yield
    finally:
        for number in list(before):
            if signal.getsignal(number) != handlers[number]:  # another handler has taken over, and stays
                del before[number]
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
    """Unblocks SIGTERM and SIGINT, so that the signals that were held back arrive now."""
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
        global _drain
        _drain = None
        while _replaced:
            _restore(_replaced.pop())
        _let_through()

    os.register_at_fork(before=_hold, after_in_parent=_let_through, after_in_child=_in_child)
