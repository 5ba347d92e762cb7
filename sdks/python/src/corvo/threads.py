"""Threads for `def` handlers, and what event loops need beside them."""

from __future__ import annotations

import asyncio
import contextvars
import queue
import sys
import threading
import time
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any, TypeVar

T = TypeVar("T")


def threads_are_greenlets() -> bool:
    """Whether gevent has patched threads. Unless grpc knows that, a call that waits in one thread stops all others."""
    gevent = sys.modules.get("gevent.monkey")
    return bool(gevent and gevent.is_module_patched("threading"))


def post(loop: asyncio.AbstractEventLoop, function: Callable[..., object], *arguments: Any) -> None:
    """Calls a function on an event loop soon, unless the loop is closed."""
    with suppress(RuntimeError):
        loop.call_soon_threadsafe(function, *arguments)


def keep(tasks: set[asyncio.Task[None]], changed: asyncio.Event, work: Coroutine[Any, Any, None]) -> None:
    """Runs something in the background, and sets `changed` at its end. The event loop itself would forget it."""
    task = asyncio.create_task(work)
    tasks.add(task)

    def over(_: object) -> None:
        tasks.discard(task)
        changed.set()

    task.add_done_callback(over)


async def until(changed: asyncio.Event, condition: Callable[[], bool], seconds: float) -> None:
    """Waits for a condition, which is looked at whenever `changed` is set, but not longer than so many seconds."""
    end = time.monotonic() + seconds
    while not condition() and (left := end - time.monotonic()) > 0:
        changed.clear()
        with suppress(TimeoutError):
            await asyncio.wait_for(changed.wait(), left)


class HandlerThreads:
    """As many threads as handlers run at the same time. A handler that never ends does not keep the process alive."""

    def __init__(self) -> None:
        self._work: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()
        self._idle = 0
        self._count = 0

    async def run(self, function: Callable[..., T], *arguments: Any) -> T:
        """The result of a function that runs in a thread, with the context variables of the caller."""
        loop = asyncio.get_running_loop()
        result: asyncio.Future[T] = loop.create_future()
        context = contextvars.copy_context()

        def settle(value: Any, error: BaseException | None) -> None:
            self._idle += 1
            if result.done():
                return
            if error is None:
                result.set_result(value)
            else:
                result.set_exception(error)

        def work() -> None:
            value: Any = None
            error: BaseException | None = None
            try:
                value = context.run(function, *arguments)
            except (StopIteration, KeyboardInterrupt) as stop:  # a future refuses one; Ctrl-C never comes to a thread
                error = RuntimeError(f"the handler raised {stop!r}")
                error.__cause__ = stop
            except BaseException as thrown:  # noqa: BLE001 - raised where the result is awaited
                error = thrown
            post(loop, settle, value, error)

        if self._idle > 0:
            self._idle -= 1
        else:
            self._count += 1
            threading.Thread(target=self._serve, name=f"corvo-handler-{self._count}", daemon=True).start()
        self._work.put(work)
        return await result

    def close(self) -> None:
        """Lets idle threads end."""
        for _ in range(self._count):
            self._work.put(None)

    def _serve(self) -> None:
        while (work := self._work.get()) is not None:
            work()
