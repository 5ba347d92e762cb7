"""Helpers for code that runs on event loops and in threads."""

import asyncio
import contextvars
import queue
import threading
import time
from collections import deque
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from contextlib import suppress
from functools import partial
from typing import Any


def run[T](coroutine: Coroutine[Any, Any, T]) -> T:
    """The result of a coroutine that uses a `Blocking` wire."""
    try:
        coroutine.send(None)
    except StopIteration as stop:
        result: T = stop.value
        return result
    coroutine.close()
    raise RuntimeError("internal error: a synchronous call tried to wait on an event loop")


def iterate[T](items: AsyncIterator[T]) -> Iterator[T]:
    """What an asynchronous generator that uses a `Blocking` wire yields."""

    async def following() -> T:
        return await anext(items)

    try:
        while True:
            try:
                item = run(following())
            except StopAsyncIteration:
                return
            yield item
    finally:
        close = getattr(items, "aclose", None)
        if close is not None:
            run(close())


class PerLoop[T]:
    """Holds one value for each event loop, because a client can serve several loops, and can outlive one."""

    def __init__(self, make: Callable[[], T]) -> None:
        self._make = make
        self._of_thread = threading.local()

    def get(self) -> T:
        """Returns the value of the running loop."""
        own, loop = self._of_thread, asyncio.get_running_loop()
        if getattr(own, "loop", None) is not loop:
            own.loop, own.value = loop, self._make()
        value: T = own.value
        return value


def running_loop() -> asyncio.AbstractEventLoop | None:
    """Returns this thread's running event loop, or None if it has none."""
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


def running_task() -> asyncio.Task[Any] | None:
    """Returns this thread's running task, or None if it has none."""
    return asyncio.current_task() if running_loop() else None


def is_collected(error: BaseException, task: asyncio.Task[Any] | None) -> bool:
    """Whether an error is no failure of the code in a task, but the way in which Python closes an abandoned task."""
    return isinstance(error, GeneratorExit) and task is not None and task is not running_task()


def post(loop: asyncio.AbstractEventLoop, function: Callable[..., object], *arguments: Any) -> None:
    """Calls a function on an event loop soon, unless the loop is closed."""
    with suppress(RuntimeError):
        loop.call_soon_threadsafe(function, *arguments)


def soon(loop: asyncio.AbstractEventLoop, function: Callable[..., object], *arguments: Any) -> None:
    """Like `post`, but saves a system call if the caller is on that loop."""
    if running_loop() is loop:
        loop.call_soon(function, *arguments)
    else:
        post(loop, function, *arguments)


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


class Threads:
    """Runs functions for an event loop, in as many threads as run at the same time.

    Unlike in `ThreadPoolExecutor`, a function that never returns does not keep the process alive.
    """

    def __init__(self, name: str) -> None:
        self._name = name
        self._work: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()
        self._idle = 0
        self._count = 0
        self._results: deque[Callable[[], None]] = deque()
        self._is_loop_woken = False

    async def run[T](self, function: Callable[..., T], *arguments: Any) -> T:
        """The result of a function that runs in a thread, with the context variables of the caller."""
        result: asyncio.Future[T] = asyncio.get_running_loop().create_future()

        def settle(value: Any, error: BaseException | None) -> None:
            if result.done():
                return
            if error is None:
                result.set_result(value)
            else:
                result.set_exception(error)

        self.submit(lambda: function(*arguments), settle)
        return await result

    def submit(self, function: Callable[[], Any], done: Callable[[Any, BaseException | None], None]) -> None:
        """Runs a function in a thread, and then calls `done` on the event loop with its result or its exception."""
        loop, context = asyncio.get_running_loop(), contextvars.copy_context()

        def work() -> None:
            value: Any = None
            error: BaseException | None = None
            try:
                value = context.run(function)
            except (StopIteration, GeneratorExit, KeyboardInterrupt) as stop:  # A future cannot pass these on.
                error = RuntimeError(f"the handler raised {stop!r}")
                error.__cause__ = stop
            except BaseException as thrown:  # noqa: BLE001 - raised where the result is awaited
                error = thrown
            self._results.append(partial(done, value, error))
            if not self._is_loop_woken:  # waking the loop takes a system call, so results share one
                self._is_loop_woken = True
                post(loop, self._deliver_results)

        if self._idle > 0:
            self._idle -= 1
        else:
            self._count += 1
            threading.Thread(target=self._serve, name=f"{self._name}-{self._count}", daemon=True).start()
        self._work.put(work)

    def _deliver_results(self) -> None:
        self._is_loop_woken = False
        while self._results:
            self._idle += 1
            self._results.popleft()()

    def close(self) -> None:
        """Lets idle threads end."""
        for _ in range(self._count):
            self._work.put(None)

    def _serve(self) -> None:
        while (work := self._work.get()) is not None:
            work()
