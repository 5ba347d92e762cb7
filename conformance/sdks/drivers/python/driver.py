"""Does with the Python SDK what the runner of the conformance suite says. See ../../DRIVER.md."""

import asyncio
import json
import sys
import threading
import traceback
from collections.abc import Awaitable, Callable
from typing import Any

import calls
import workers
from words import clean, error_words

import corvo

Verb = Callable[[dict[str, Any]], Awaitable[Any]]
_lock = threading.Lock()


def say(line: dict[str, Any]) -> None:
    """Events of workers come from several threads."""
    text = json.dumps(line, ensure_ascii=False)
    with _lock:
        sys.stdout.write(text + "\n")
        sys.stdout.flush()


async def answer(verbs: dict[str, Verb], request: dict[str, Any]) -> None:
    try:
        verb = verbs.get(request["verb"])
        if verb is None:
            raise NotImplementedError(request["verb"])
        result = await verb(request.get("args") or {})
        say({"id": request["id"], "result": clean(result) if isinstance(result, dict) else result or {}})
    except Exception as error:  # noqa: BLE001 - the runner shall know
        say({"id": request["id"], "error": error_words(error)})


async def main() -> None:
    clients: dict[str, corvo.Client] = {}
    verbs = calls.verbs(clients)
    running: set[asyncio.Task[None]] = set()
    verbs |= workers.verbs(clients, say, verbs["commit"], running)
    loop = asyncio.get_running_loop()
    ended = asyncio.Event()
    tasks: set[asyncio.Task[None]] = set()

    leaving = asyncio.Event()

    async def leave(_: dict[str, Any]) -> None:
        leaving.set()
        ended.set()

    verbs["leave"] = leave

    def start(line: str) -> None:
        task = loop.create_task(answer(verbs, json.loads(line)))
        tasks.add(task)
        task.add_done_callback(tasks.discard)

    def read() -> None:
        for line in open(0, encoding="utf-8", closefd=False):  # noqa: SIM115 - Python cannot exit while sys.stdin is read
            loop.call_soon_threadsafe(start, line)
        loop.call_soon_threadsafe(ended.set)

    threading.Thread(target=read, daemon=True).start()
    say({"event": "ready", "language": "python", "protocol": 1})
    await ended.wait()
    if leaving.is_set():
        await asyncio.gather(*running)
        return
    for client in clients.values():
        client.close()


if __name__ == "__main__":
    try:
        asyncio.run(main())
    except BaseException:
        traceback.print_exc()
        raise
