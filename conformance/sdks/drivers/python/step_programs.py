"""Executes the programs with which the cases test durable steps. See "Programs" in ../../DRIVER.md."""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

from words import keywords, options, outcome, usage, view

import corvo

Args = dict[str, Any]
logger = logging.getLogger("program")
logger.addHandler(corvo.LogHandler())
_LEAVES = object()
_EDGE_VALUES = {"nan": math.nan, "infinity": math.inf, "opaque": {1}, "odd keys": {1: 1}, "function": print}


@dataclass
class Interpreter:
    """One run of a handler. `report` sends an event to the runner, and `wait` waits for the runner's `finish`."""

    job: corvo.Job[Any]
    report: Callable[[Args], None]
    wait: Callable[[str], Awaitable[Any]]
    children: dict[str, corvo.Child[Any]] = field(default_factory=dict)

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
        given = keywords({k: v for k, v in instruction.items() if k in ("timeoutMs", "signal", "signals", "detached")})
        given |= options(instruction.get("options"))
        match instruction:
            case {"step": name}:
                usd, kind = instruction.get("reserveUsd", 0), int if "returns" in instruction else Any
                return await job.step(name, lambda inner: self._function(program, inner), reserve_usd=usd, returns=kind)
            case {"sleepUntilStored": name, "time": time}:
                return await job.sleep_until(name, await job.step(f"{name}/time", lambda: datetime.fromisoformat(time)))
            case {"edge": name}:
                return _EDGE_VALUES[name]
            case {"sleep": name, "until": until}:
                return await job.sleep_until(name, datetime.fromisoformat(until))
            case {"sleep": name, "ms": ms}:
                return await job.sleep(name, ms / 1000)
            case {"waitFor": name}:
                return await job.wait_for(name, default=instruction.get("orElse"), **given)
            case {"approval": name, "question": question}:
                return view(await job.approval(name, question, **given))
            case {"start": name, "queue": queue}:
                self.children[name] = await job.start(name, queue, instruction.get("payload"), **given)
                return self.children[name].id
            case {"call": name, "queue": queue}:
                return await job.call(name, queue, instruction.get("payload"), **given)
            case {"callAll": name, "queue": queue, "payloads": payloads}:
                return await job.call_all(name, queue, payloads, **given)
            case {"first": name}:
                children = [self.children[one] for one in instruction.get("children", [])]
                return view(await job.first(name, children=children, **given))
            case {"patched": name}:
                return await job.patched(name) and await self.run(program, step)
            case {"parallel": programs}:
                return await asyncio.gather(*(self.run(one, step) for one in programs))
            case {"try": attempted}:
                try:
                    return await self.run(attempted, step)
                except corvo.StepFailed as failure:
                    return {"failed": failure.step, "value": await self.run(instruction.get("catch", []), step)}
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

    async def _function(self, program: list[Args], step: corvo.StepRun) -> Any:
        self.report({"event": "ran", "step": step.name, "key": step.key})
        return await self.run(program, step)
