"""A local server with OpenAI's chat API, and the support agent's script, for the tests of `corvo.pydantic_ai`."""

import asyncio
import json
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from typing import Any

SECRET_HEADER = "a-secret-in-a-header"
SCRIPT = [
    (["Let me ", "look. "], [("order", "{}"), ("customer", "{}"), ("refund", '{"usd": 5}')]),
    (["You get ", "$5 back."], []),
]
"""The text and the tool calls of each of the model's responses."""


class Provider:
    """Streams `SCRIPT`. Tools and scripted models in other processes report to it with `GET /calls/NAME`.

    Attributes:
        calls: The names of all calls so far.
        faults: What happens to the next requests: a status, `drop`, `drop_early`, `end_early`, `silent` or `no_usage`.
        reader: The latest request's connection.
        pause: Awaited in the middle of each call, with its name.
    """

    def __init__(self) -> None:
        self.port = 0
        self.calls: list[str] = []
        self.faults: list[int | str | None] = []
        self.pause: Callable[[str], Awaitable[None]] = lambda _: asyncio.sleep(0)

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.reader = reader
        with suppress(ConnectionError, asyncio.IncompleteReadError):
            head = (await reader.readuntil(b"\r\n\r\n")).decode()
            if head.startswith("GET /calls/"):
                self.calls.append(name := head.split()[1].removeprefix("/calls/"))
                await self.pause(name)
            else:
                length = int(head.lower().partition("content-length:")[2].split()[0])
                await self._answer(json.loads(await reader.readexactly(length)), writer)
        writer.close()

    async def _answer(self, request: dict[str, Any], writer: asyncio.StreamWriter) -> None:
        turn = sum(message["role"] == "assistant" for message in request["messages"])
        self.calls.append(name := f"model:{turn + 1}")
        fault = self.faults.pop(0) if self.faults else None
        headers = f"connection: close\r\nx-request-id: {SECRET_HEADER}\r\nset-cookie: {SECRET_HEADER}\r\n"
        if isinstance(fault, int):
            wait = "retry-after: 1800\r\n" if fault == 429 else ""
            writer.write(f'HTTP/1.1 {fault} No\r\n{headers}{wait}\r\n{{"error": {{"message": "not now"}}}}'.encode())
            return

        def chunk(data: str) -> None:
            writer.write(f"{len(data) + 8:x}\r\ndata: {data}\n\n\r\n".encode())

        def send(delta: dict[str, Any], finish: str | None = None, **more: Any) -> None:
            choice = {"index": 0, "delta": delta, "finish_reason": finish}
            fixed = {"id": "1", "object": "chat.completion.chunk", "created": 1_700_000_000, "model": "gpt-4o"}
            chunk(json.dumps({**fixed, "choices": [choice], **more}))

        headers += "content-type: text/event-stream\r\ntransfer-encoding: chunked\r\n"
        writer.write(f"HTTP/1.1 200 OK\r\n{headers}\r\n".encode())
        (first, second), tools = SCRIPT[turn]
        if fault == "drop_early":
            send({"role": "assistant"})
            return
        if fault != "silent":
            send({"role": "assistant", "content": first})
            await self.pause(name)
            if fault == "drop":
                return
            if fault == "end_early":
                send({}, usage={"prompt_tokens": 1000, "completion_tokens": 1, "total_tokens": 1001})
                writer.write(b"0\r\n\r\n")
                return
            send({"content": second})
        for at, (tool, arguments) in enumerate(tools):
            function = {"name": tool, "arguments": arguments}
            send({"tool_calls": [{"index": at, "id": f"c{at}", "type": "function", "function": function}]})
        usage = {"prompt_tokens": 1000, "completion_tokens": 100, "total_tokens": 1100}
        send({}, "tool_calls" if tools else "stop", usage=None if fault == "no_usage" else usage)
        chunk("[DONE]")
        writer.write(b"0\r\n\r\n")


@asynccontextmanager
async def serving() -> AsyncIterator[Provider]:
    provider = Provider()
    async with await asyncio.start_server(provider.serve, "127.0.0.1", 0) as server:
        provider.port = server.sockets[0].getsockname()[1]
        yield provider
