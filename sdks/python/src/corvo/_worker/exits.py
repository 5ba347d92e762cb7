"""`sys.exit` in a task of a handler, as `gather` and `wait_for` make them, ends only the attempt.

asyncio lets a `SystemExit` of any task end the event loop, with all other jobs. Only a task factory can come between.
"""

import asyncio
from collections.abc import Awaitable
from contextvars import ContextVar
from typing import Any

_in_attempt = ContextVar("corvo_in_attempt", default=False)


class TaskExit(BaseException):
    """Stands for a `SystemExit`. `except Exception` does not catch it either."""


def contain_exits(loop: asyncio.AbstractEventLoop) -> None:
    """Tasks that the current task makes from now on, and theirs, raise `TaskExit` instead.

    The loop keeps the factory, as several workers can share it. It changes nothing for tasks outside of handlers.
    """
    _in_attempt.set(True)
    former = loop.get_task_factory()
    if not isinstance(former, _Factory):
        loop.set_task_factory(_Factory(former))


class _Factory:
    def __init__(self, former: Any) -> None:
        self._make = former or (lambda loop, work, **options: asyncio.Task(work, loop=loop, **options))

    def __call__(self, loop: asyncio.AbstractEventLoop, work: Any, /, **options: Any) -> Any:
        if not (_in_attempt.get() and asyncio.iscoroutine(work)):
            return self._make(loop, work, **options)
        task = self._make(loop, _contained(work), **options)
        task.add_done_callback(lambda _: work.close())  # cancelled before its start, it would be "never awaited"
        return task


async def _contained(work: Awaitable[Any]) -> Any:
    try:
        return await work
    except SystemExit as error:
        raise TaskExit(f"SystemExit: {error.code}") from error
