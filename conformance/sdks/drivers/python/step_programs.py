"""Executes the programs with which the cases test durable steps. See "Programs" in ../../DRIVER.md."""

from __future__ import annotations

import asyncio
import logging
import math
import random
import time
import uuid
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from itertools import count
from typing import Any

from words import keywords, options, outcome, usage, view

import corvo

Args = dict[str, Any]
logger = logging.getLogger("program")
logger.addHandler(corvo.LogHandler())
_LEAVES = object()
_OPTIONS = ("timeoutMs", "signal", "signals", "detached", "payloadMayVary", "uncancellable")
_planned_failures: Counter[str] = Counter()
_EDGE_VALUES = {"nan": math.nan, "infinity": math.inf, "opaque": {1}, "odd keys": {1: 1}, "function": print}


@dataclass
class Interpreter:
    """One run of a handler. `report` sends an event to the runner, and `wait` waits for the runner's `finish`."""

    job: corvo.Job[Any]
    report: Callable[[Args], None]
    wait: Callable[[str], Awaitable[Any]]
    children: dict[str, corvo.Child[Any]] = field(default_factory=dict)
    counter: Iterator[int] = field(default_factory=count)

    async def run(self, program: list[Args], step: corvo.StepRun | None = None) -> Any:
        values = []
        for instruction in program:
            value = await self._execute(instruction, step)
            if value is _LEAVES:
                result = await self.wait(instruction["wait"]) if "wait" in instruction else outcome(instruction)
                if isinstance(result, corvo.Outcome):
                    raise result
                return result
            values.append(value)
        return values

    async def _execute(self, instruction: Args, step: corvo.StepRun | None) -> Any:
        job, program = self.job, instruction.get("program", [])
        given = keywords({k: v for k, v in instruction.items() if k in _OPTIONS})
        given |= options(instruction.get("options"))
        kind = int if "returns" in instruction else Any
        if "undo" in instruction:
            given["undo"] = partial(self._undo, instruction)
        match instruction:
            case {"step": name}:
                if suffix := instruction.get("suffix"):
                    name += f"-{next(self.counter) if suffix == 'counter' else uuid.uuid4().hex}"
                given |= {"reserve_usd": instruction.get("reserveUsd", 0), "max_attempts": instruction.get("attempts")}
                return await job.step(name, lambda inner: self._function(instruction, inner), returns=kind, **given)
            case {"sleepUntilStored": name, "time": text}:
                return await job.sleep_until(name, await job.step(f"{name}/time", lambda: datetime.fromisoformat(text)))
            case {"edge": name}:
                return _EDGE_VALUES[name]
            case {"sleep": name, "until": until}:
                return await job.sleep_until(name, datetime.fromisoformat(until))
            case {"sleep": name, "ms": ms}:
                return await job.sleep(name, ms / 1000)
            case {"waitFor": name}:
                return await job.wait_for(name, kind, default=instruction.get("orElse"), **given)
            case {"approval": name, "question": question}:
                return view(await job.approval(name, question, **given))
            case {"start": name, "queue": queue}:
                self.children[name] = await job.start(name, queue, instruction.get("payload"), **given)
                return self.children[name].id
            case {"call": name, "queue": queue}:
                return await job.call(name, queue, instruction.get("payload"), **given)
            case {"callAll": name, "queue": queue, "payloads": payloads}:
                order = list(range(len(payloads)))
                if instruction.get("shuffle"):
                    random.shuffle(order)
                results = await job.call_all(name, queue, [payloads[at] for at in order], **given)
                return [result for _, result in sorted(zip(order, results, strict=True), key=lambda pair: pair[0])]
            case {"result": name}:
                return await self.children[name].result()
            case {"first": name}:
                children = [self.children[one] for one in instruction.get("children", [])]
                return view(await job.first(name, children=children, **given))
            case {"patched": name}:
                return await job.patched(name) and await self.run(program, step)
            case {"parallel": programs}:
                return await asyncio.gather(*(self.run(one, step) for one in programs))
            case {"group": programs}:
                return await self._group(programs, step)
            case {"settle": programs}:
                values = await asyncio.gather(*(self.run(one, step) for one in programs), return_exceptions=True)
                if error := next((value for value in values if isinstance(value, BaseException)), None):
                    raise error
                return values
            case {"race": programs}:
                winner, value = await self._race(programs, step)
                then = instruction.get("then", [])
                following = await self.run(then[winner], step) if winner < len(then) else None
                return {"winner": winner, "value": value, "then": following}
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
                    return await self._try(instruction, step)
                finally:
                    await self.run(instruction.get("finally", []), step)
            case {"catchAll": attempted}:
                try:
                    return await self.run(attempted, step)
                except BaseException:  # noqa: BLE001 - this is the mistake that the cases test
                    with suppress(BaseException):
                        return await self.run(instruction.get("catch", []), step)
                    return None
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

    async def _try(self, instruction: Args, step: corvo.StepRun | None) -> Any:
        caught = (corvo.StepFailed, corvo.JobCancelled) if instruction.get("cancellable") else (corvo.StepFailed,)
        try:
            return await self.run(instruction["try"], step)
        except caught as failure:
            value = await self.run(instruction.get("catch", []), step)
            if instruction.get("rethrow"):
                raise
            details = {"reason": failure.reason, "key": failure.key} if instruction.get("details") else {}
            return {"failed": failure.step, "value": value, **details}

    async def _group(self, programs: list[list[Args]], step: corvo.StepRun | None) -> list[Any]:
        try:
            async with asyncio.TaskGroup() as group:
                tasks = [group.create_task(self.run(one, step)) for one in programs]
        except ExceptionGroup as errors:
            raise errors.exceptions[0] from None
        return [task.result() for task in tasks]

    async def _race(self, programs: list[list[Args]], step: corvo.StepRun | None) -> tuple[int, Any]:
        tasks = [asyncio.create_task(self.run(one, step)) for one in programs]
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in tasks:
                task.cancel()
        winner = min(map(tasks.index, done))
        return winner, tasks[winner].result()

    async def _undo(self, instruction: Args, undo: corvo.UndoRun) -> Any:
        name = instruction.get("callAll") or undo.name.removesuffix("~undo")
        event = {"event": "undid", "step": name, "key": undo.key, "originalKey": undo.original_key}
        label = {"label": instruction["label"]} if "label" in instruction else {}
        child = {"childId": undo.child_id, "payload": undo.payload} if undo.child_id else {}
        self.report({**event, "completed": undo.completed, "result": undo.result, **label, **child})
        return await self.run(instruction["undo"], undo)

    async def _function(self, instruction: Args, step: corvo.StepRun) -> Any:
        label = {"label": instruction["label"]} if "label" in instruction else {}
        self.report({"event": "ran", "step": step.name, "key": step.key, **label})
        return await self.run(instruction.get("program", []), step)


async def _pause(seconds: float, *, is_stubborn: bool) -> None:
    end = time.monotonic() + seconds
    if not is_stubborn:
        await asyncio.sleep(seconds)
    while (left := end - time.monotonic()) > 0:
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(left)
