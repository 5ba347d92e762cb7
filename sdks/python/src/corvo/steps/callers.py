"""How a branch blocks in a call. This is the only difference between `async def` and `def` handlers."""

import asyncio
import queue
import threading
from collections.abc import Callable, Coroutine
from contextvars import copy_context
from functools import partial
from typing import Any

from .._core.threads import run, soon

type Work = Callable[[], Coroutine[Any, Any, None]]
_tasks: set[asyncio.Task[None]] = set()
"""The event loop itself would forget a task that is waiting."""


class TaskCaller:
    """A task that waits for the answer to one call. Functions and branches get tasks of their own."""

    def __init__(self) -> None:
        self._loop, self._variables = asyncio.get_running_loop(), copy_context()
        self._answer: asyncio.Future[Any] = self._loop.create_future()

    def resume(self, answer: object) -> None:
        """Makes `wait` return."""
        soon(self._loop, self._set, answer)

    def _set(self, answer: object) -> None:
        if not self._answer.done():
            self._answer.set_result(answer)

    def start_branch(self, work: Work) -> None:
        """Runs something with the caller's context variables."""
        soon(self._loop, self._start, work)

    start_function = start_branch

    def _start(self, work: Work) -> None:
        task = self._loop.create_task(work(), context=self._variables.copy())
        _tasks.add(task)
        task.add_done_callback(_tasks.discard)

    async def wait(self) -> Any:
        """Returns the answer."""
        return await self._answer


class ThreadCaller:
    """A thread that waits for the answer to one call. None of its coroutines ever suspends."""

    def __init__(self) -> None:
        self._variables = copy_context()
        self._inbox: queue.SimpleQueue[tuple[Work | None, object]] = queue.SimpleQueue()

    def resume(self, answer: object) -> None:
        """Makes `wait` return."""
        self._inbox.put((None, answer))

    def start_branch(self, work: Work) -> None:
        """Runs a branch in a new thread, with the caller's context variables."""
        target = partial(self._variables.copy().run, lambda: run(work()))
        threading.Thread(target=target, name="corvo-branch", daemon=True).start()

    def start_function(self, work: Work) -> None:
        """Runs a function on the caller's own thread, where it finds thread-local state such as a transaction."""
        self._inbox.put((work, None))

    async def wait(self) -> Any:
        """Runs the call's function as often as it is told to, and returns the answer."""
        while True:
            work, answer = self._inbox.get()
            if not work:
                return answer
            await work()


type Caller = TaskCaller | ThreadCaller
