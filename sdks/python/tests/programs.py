"""Runs commands and the example applications as a user would."""

import asyncio
import json
import os
import re
import signal
import sys
import urllib.request
from asyncio.subprocess import PIPE, STDOUT, Process
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any

EXAMPLES = Path(__file__).parents[3] / "examples"


class Program:
    """A running process, and what it has printed so far."""

    def __init__(self, process: Process) -> None:
        self.process = process
        self.output = ""

    async def prints(self, pattern: str) -> re.Match[str]:
        """Reads on until a line matches."""
        assert self.process.stdout
        while line := (await self.process.stdout.readline()).decode():
            self.output += line
            if match := re.search(pattern, line):
                return match
        raise AssertionError(f"the program ended without printing {pattern!r}")

    async def exit_code(self) -> int:
        assert self.process.stdout
        self.output += (await self.process.stdout.read()).decode()
        return await self.process.wait()

    async def terminate(self) -> int:
        self.process.terminate()
        return await self.exit_code()


@asynccontextmanager
async def python(cwd: Path, *arguments: str, wrapper: Sequence[str] = (), **variables: str) -> AsyncIterator[Program]:
    """Starts Python, and kills it with all its children at the end. pytest shows its output if the test fails."""
    process = await asyncio.create_subprocess_exec(
        *(*wrapper, sys.executable, *arguments),
        cwd=cwd,
        env={**os.environ, "PYTHONUNBUFFERED": "1", **variables},
        stdout=PIPE,
        stderr=STDOUT,
        process_group=0,
    )
    program = Program(process)
    try:
        async with asyncio.timeout(80):
            yield program
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        await program.exit_code()
        print(program.output)


async def request(url: str, body: bytes | None = None, content_type: str | None = None) -> Any:
    """Returns the JSON of the response."""

    def send() -> Any:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(urllib.request.Request(url, body, {"content-type": content_type or ""})) as response:
            return json.load(response)

    return await asyncio.to_thread(send)
