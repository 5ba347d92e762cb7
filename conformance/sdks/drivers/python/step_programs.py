"""Executes the programs with which the cases test durable steps. See "Programs" in ../../DRIVER.md."""

import asyncio
import logging
import time
import uuid
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import partial
from itertools import count
from typing import Any

from words import EDGE_VALUES, clean, ending, keywords, options, usage, view

import corvo

Args = dict[str, Any]
_background: set[asyncio.Task[Any]] = set()
logger = logging.getLogger("program")
logger.addHandler(corvo.LogHandler())
_LEAVES = object()
_OPTIONS = (
    "timeoutMs",
    "signal",
    "signals",
    "attached",
    "detached",
    "default",
    "irreversible",
    "reserveUsd",
    "concurrency",
)
_planned_failures: Counter[str] = Counter()


@dataclass
class Interpreter:
    """One branch or function in one run of a handler.

    `report` sends an event to the runner, and `wait` waits for the runner's `finish`. `outer` is the handler's own job.
    """

    job: corvo.Job[Any]
    outer: corvo.Job[Any]
    report: Callable[[Args], None]
    wait: Callable[[str], Awaitable[Any]]
    step: corvo.StepRun | None = None
    item: Any = None
    caught: Any = None
    children: dict[str, corvo.Child[Any]] = field(default_factory=dict)
    counter: Iterator[int] = field(default_factory=count)
    shared: list[Any] = field(default_factory=list)

    async def run(self, program: list[Args]) -> Any:
        values = []
        for instruction in program:
            value = await self._execute(instruction)
            if value is _LEAVES:
                return await self.wait(instruction["wait"]) if "wait" in instruction else ending(instruction)
            values.append(value)
        return values

    def _branch(self, program: list[Args], item: Any, job: corvo.Job[Any]) -> Awaitable[Any]:
        return replace(self, job=job, item=item).run(program)

    async def _execute(self, instruction: Args) -> Any:
        job, step, program = self.job, self.step, instruction.get("program", [])
        given = keywords({k: v for k, v in instruction.items() if k in _OPTIONS})
        given |= options(instruction.get("options"))
        kind = int if "returns" in instruction else Any
        match instruction:
            case {"step": name}:
                if suffix := instruction.get("suffix"):
                    name += f"-{next(self.counter) if suffix == 'counter' else uuid.uuid4().hex}"
                if undo := instruction.get("undo"):
                    given["undo"] = corvo.Undo(undo["queue"], undo.get("payload"), **options(undo.get("options")))
                function = partial(self._function, name, instruction)
                return await job.step(name, function, returns=kind, max_attempts=instruction.get("attempts"), **given)
            case {"sleepUntilStored": name, "time": text}:
                time = await job.step(f"{name}-time", lambda: datetime.fromisoformat(text), returns=datetime)
                return await job.sleep_until(name, time)
            case {"edge": name}:
                return EDGE_VALUES[name]
            case {"sleep": name, "until": until}:
                return await job.sleep_until(name, datetime.fromisoformat(until))
            case {"sleep": name, "ms": ms}:
                return await job.sleep(name, ms / 1000)
            case {"waitFor": name}:
                return await job.wait_for(name, kind, **given)
            case {"approval": name, "question": question}:
                return view(await job.approval(name, question, **given))
            case {"start": name, "queue": queue}:
                self.children[name] = await job.start(name, queue, instruction.get("payload"), **given)
                return self.children[name].id
            case {"call": name, "queue": queue}:
                return await job.call(name, queue, instruction.get("payload"), **given)
            case {"callAll": name, "queue": queue, "payloads": payloads}:
                return await job.call_all(name, queue, payloads, **given)
            case {"result": name}:
                return await self.children[name].result()
            case {"first": name}:
                children = [self.children[one] for one in instruction.get("children", [])]
                return view(await job.first(name, children=children, **given))
            case {"undoCaught": name}:
                return await job.undo(name, self.caught)
            case {"keepCaught": name}:
                return await job.keep(name, self.caught)
            case {"patched": name}:
                if await job.patched(name):
                    return await self.run(program)
                return "else" in instruction and await self.run(instruction["else"])
            case {"all": name, "branches": branches}:
                return await job.all(name, {k: partial(self._branch, branches[k], self.item) for k in sorted(branches)})
            case {"map": name, "items": items}:
                return await job.map(name, items, partial(self._branch, program), **given)
            case {"item": _}:
                return self.item
            case {"switch": programs}:
                return await self.run(programs[self.item])
            case {"push": value}:
                self.shared.append(value)
                return list(self.shared)
            case {"parallel": programs}:
                return await asyncio.gather(*map(self.run, programs))
            case {"outer": inner}:
                return await replace(self, job=self.outer).run(inner)
            case {"background": inner}:
                _background.add(task := asyncio.create_task(self._ignoring_errors(inner)))
                task.add_done_callback(_background.discard)
                return await asyncio.sleep(0)  # Now it has begun.
            case {"pause": ms}:
                return await _pause(ms / 1000, is_stubborn=instruction.get("stubborn", False))
            case {"failFirst": times}:
                key = step.key if step else job.id
                _planned_failures[key] += 1
                if _planned_failures[key] <= times:
                    raise RuntimeError("planned failure")
                return None
            case {"text": length}:
                return "x" * length
            case {"try": _}:
                try:
                    return await self._try(instruction)
                finally:
                    await self.run(instruction.get("finally", []))
            case {"catchAll": attempted}:
                try:
                    return await self.run(attempted)
                except BaseException:  # noqa: BLE001 - this is the mistake that the cases test
                    return await self._ignoring_errors(instruction.get("catch", []))
                finally:
                    self.report({"event": "finally"})
            case {"write": text}:
                return (step or job).write(text)
            case {"data": value}:
                return (step or job).data(value)
            case {"usage": used} if step:
                return step.usage(usage(used) or corvo.Usage())
            case {"log": text}:
                return logger.warning(text)
        return _LEAVES

    async def _ignoring_errors(self, program: list[Args]) -> Any:
        with suppress(BaseException):
            return await self.run(program)

    async def _try(self, instruction: Args) -> Any:
        try:
            return await self.run(instruction["try"])
        except corvo.StepFailed as failure:
            if failure.reason == instruction.get("except"):
                raise
            value = await replace(self, caught=failure).run(instruction.get("catch", []))
            if instruction.get("rethrow") == "wrapped":
                raise RuntimeError(f"wrapped: {failure}") from failure
            if instruction.get("rethrow") == "retry":
                raise corvo.Retry(0) from failure
            if instruction.get("rethrow"):
                raise
            details = clean({"reason": failure.reason, "key": failure.key}) if instruction.get("details") else {}
            return {"failed": failure.step, "value": value, **details}

    async def _function(self, name: str, instruction: Args, step: corvo.StepRun) -> Any:
        event = {"event": "ran", "step": name, "key": step.key, "attempt": step.attempt}
        self.report(clean({**event, "label": instruction.get("label")}))
        return await replace(self, step=step).run(instruction.get("program", []))


async def _pause(seconds: float, *, is_stubborn: bool) -> None:
    end = time.monotonic() + seconds
    if not is_stubborn:
        await asyncio.sleep(seconds)
    while (left := end - time.monotonic()) > 0:
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(left)
