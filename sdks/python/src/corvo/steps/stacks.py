"""Reads from a suspended coroutine what it is waiting for, because asyncio has no interface for that.

A wait that this file does not recognize counts as work outside of steps. The job then stays on its worker and finally
fails with an error, instead of being suspended with a branch that can never continue.
"""

from __future__ import annotations

import asyncio
import gc
import sysconfig
from collections.abc import Iterable, Iterator, Mapping
from types import AsyncGeneratorType, CellType, CoroutineType, FrameType, GeneratorType, MethodType
from typing import Any

Chain = list[tuple[Any, FrameType]]
"""A coroutine and those that it awaits, outermost first, each with its frame."""
_LIBRARIES = tuple(path for name, path in sysconfig.get_paths().items() if name in ("stdlib", "purelib", "platlib"))
_PRIMITIVES = (asyncio.Lock, asyncio.Semaphore, asyncio.Event, asyncio.Condition, asyncio.Queue)
_JOINS = ("_wait", "wait_for", "_cancel_and_wait")
"""The functions in which `asyncio.wait` and `asyncio.wait_for` wait for other tasks."""
_STREAM_RECEIVE = "MemoryObjectReceiveStream.receive"
_TIMEOUTS = ("Timeout", "as_completed", "_AsCompletedIterator", "CancelScope")
"""The objects of asyncio and AnyIO that keep the timer of a timeout."""


def chain_of(work: Any) -> Chain:
    """Returns the stack of a suspended coroutine."""
    chain: Chain = []
    while work is not None:
        if isinstance(work, CoroutineType):
            frame, inner = work.cr_frame, work.cr_await
        elif isinstance(work, GeneratorType):
            frame, inner = work.gi_frame, work.gi_yieldfrom
        elif isinstance(work, AsyncGeneratorType):
            frame, inner = work.ag_frame, work.ag_await
        else:  # `async for` and `async with` await a wrapper around their generator.
            frame, inner = None, next((one for one in gc.get_referents(work) if type(one) is AsyncGeneratorType), None)
        if frame:
            chain.append((work, frame))
        work = inner
    return chain


def application_line(chain: Chain, package: str) -> str | None:
    """Returns the innermost line of the application's own code, or None if only libraries are on the stack."""
    for _, frame in reversed(chain):
        top = _module(frame).partition(".")[0]
        if top == package or not (top == "corvo" or frame.f_code.co_filename.startswith(_LIBRARIES)):
            return f"{frame.f_code.co_filename}:{frame.f_lineno} in {frame.f_code.co_name}"
    is_timeout = chain and _module(chain[0][1]) == "asyncio.tasks" and chain[0][1].f_code.co_name.startswith("wait")
    return f"asyncio.{chain[0][1].f_code.co_name}" if is_timeout else None


def primitive_of(chain: Chain) -> object | None:
    """Returns the lock, semaphore, event or queue that a coroutine is waiting for."""
    if not chain or _module(chain[-1][1]) not in ("asyncio.locks", "asyncio.queues") or _is_as_completed(chain):
        return None
    return next((one for one in held_by(chain[-1:]) if isinstance(one, _PRIMITIVES)), None)


def joined_by(chain: Chain, awaited: object) -> list[Any] | None:
    """Returns the unfinished tasks and futures that a coroutine is waiting for, or None if it is about to run."""
    if not asyncio.isfuture(awaited) or awaited.done():
        return None
    if _is_as_completed(chain):
        return []
    frame = chain[-1][1] if chain else None
    if frame and frame.f_code.co_qualname.startswith("TaskGroup."):
        return _leaves(task for one in held_by(chain[-1:]) if isinstance(one, asyncio.TaskGroup) for task in one._tasks)
    is_join = frame and _module(frame) == "asyncio.tasks" and frame.f_code.co_name in _JOINS
    if is_join and not isinstance(awaited, asyncio.Task):
        values = (one for value in held_by(chain[-1:]) for one in (value if isinstance(value, set) else [value]))
        return _leaves(one for one in values if asyncio.isfuture(one) and one is not awaited)
    return _leaves([awaited])


def senders_to(chain: Chain, chains: Mapping[Any, Chain]) -> list[Any]:
    """Returns the other tasks that can send to the AnyIO memory stream from which a coroutine is receiving."""
    stream = next((one.f_locals["self"] for _, one in chain if one.f_code.co_qualname == _STREAM_RECEIVE), None)

    def can_send(other: Chain) -> bool:
        held = list(held_by(other))
        for _ in range(2):  # The stream may be in a variable, in an attribute, or in an object's `__dict__`.
            held += gc.get_referents(*(one for one in held if type(one) is dict or type(one).__module__ != "builtins"))
        ends = (one for one in held if type(one).__name__ == "MemoryObjectSendStream")
        return any(getattr(one, "_state", None) is getattr(stream, "_state", ()) for one in ends)

    return [task for task, other in chains.items() if other is not chain and can_send(other)] if stream else []


def left_by(awaited: object) -> list[Any]:
    """Returns the unfinished tasks of a `gather`, and nothing for any other future."""
    return _leaves(getattr(awaited, "_children", ()))


def failing_with(future: Any) -> Iterator[Any]:
    """Returns each `gather` and `TaskGroup` that is going to fail, because this future ends with an exception."""
    for callback, _ in getattr(future, "_callbacks", None) or ():
        group: Any = getattr(callback, "__self__", None)
        if getattr(callback, "__qualname__", "") == "gather.<locals>._done_callback":
            cells = dict(zip(callback.__code__.co_freevars, callback.__closure__, strict=True))
            outer = cells["outer"].cell_contents
            if not (cells["return_exceptions"].cell_contents or outer.done()):
                yield outer
                yield from failing_with(outer)
        elif isinstance(group, asyncio.TaskGroup) and not vars(group)["_aborting"]:
            yield group


def cancelled_by_body(chain: Chain) -> Iterable[Any]:
    """Returns the tasks of the `TaskGroup` whose block a coroutine is leaving with an exception."""
    values = chain[-1][1].f_locals if chain and chain[-1][1].f_code.co_qualname.startswith("TaskGroup.") else {}
    return values["self"]._tasks if isinstance(values.get("exc"), Exception) else ()


def timeouts_of(chain: Chain) -> list[float]:
    """Returns the loop's times at which the asyncio timeouts around a coroutine's wait expire."""
    owners = [work for work, frame in chain if _module(frame) == "asyncio.tasks"]
    for one in held_by(chain):
        if (one.__name__ if type(one) is GeneratorType else type(one).__name__) in _TIMEOUTS:
            owners.append(one)
    values = gc.get_referents(*owners)
    values += gc.get_referents(*(one for one in values if type(one) in (dict, CellType)))
    return [one.when() for one in values if type(one).__name__ == "TimerHandle" and not one.cancelled()]


def held_by(chain: Chain) -> Iterator[Any]:
    """Returns the values of the coroutines' variables, and the context managers that they have entered."""
    values = gc.get_referents(*(work for work, _ in chain))
    for value in values:
        if type(value) is CellType:
            yield from gc.get_referents(value)
        elif type(value) is MethodType:
            yield value.__self__
            if type(value.__self__).__module__ == "contextlib":  # The generator of an `asynccontextmanager`.
                values.extend(gc.get_referents(getattr(value.__self__, "gen", None)))
        else:
            yield value


def _leaves(futures: Iterable[Any]) -> list[Any]:
    """Replaces each `gather` and `shield` with the futures inside it, and leaves out those that are done."""
    leaves, left = [], list(futures)
    while left:
        future = left.pop()
        inside = [] if future.done() else getattr(future, "_children", None) or _shielded(future)
        left.extend(inside)
        if not (inside or future.done()):
            leaves.append(future)
    return leaves


def _shielded(future: Any) -> list[Any]:
    for callback, _ in getattr(future, "_callbacks", None) or ():
        if getattr(callback, "__qualname__", "") == "shield.<locals>._outer_done_callback":
            values = (cell.cell_contents for cell in callback.__closure__)
            return [one for one in values if asyncio.isfuture(one) and one is not future]
    return []


def _is_as_completed(chain: Chain) -> bool:
    return len(chain) > 1 and chain[-2][1].f_code.co_name == "_wait_for_one"


def _module(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))
