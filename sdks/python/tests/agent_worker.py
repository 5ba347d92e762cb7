"""A support agent. As a program, it runs the agent's worker in a process, and starts another when that is killed."""

import asyncio
import os
import sys
from collections.abc import AsyncIterator
from typing import Any

from model_provider import SCRIPT, SECRET_HEADER
from openai import AsyncOpenAI
from pydantic_ai import Agent, Tool
from pydantic_ai.models import Model
from pydantic_ai.models.function import DeltaToolCall, FunctionModel
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

import corvo
from corvo.pydantic_ai import CorvoDurability


def openai_model(port: int) -> Model:
    client = AsyncOpenAI(base_url=f"http://127.0.0.1:{port}", api_key=SECRET_HEADER, max_retries=0)
    return OpenAIChatModel("gpt-4o", provider=OpenAIProvider(openai_client=client))


def scripted_model(port: int) -> Model:
    async def stream(messages: list[Any], _: Any) -> AsyncIterator[Any]:
        turn = sum(message.kind == "response" for message in messages)
        (first, second), tools = SCRIPT[turn]
        yield first
        await report(port, f"model:{turn + 1}")
        yield second
        for at, (tool, arguments) in enumerate(tools):
            yield {at + 1: DeltaToolCall(tool, arguments, tool_call_id=f"c{at}")}

    return FunctionModel(stream_function=stream)


async def report(port: int, name: str) -> None:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(f"GET /calls/{name} HTTP/1.1\r\n\r\n".encode())
    await reader.read()
    writer.close()


def support_agent(model: Model, port: int) -> Agent[None, str]:
    async def order() -> None:
        await report(port, "order")

    async def customer() -> None:
        await report(port, "customer")

    async def refund(usd: int) -> None:
        await report(port, f"refund:{usd}:{corvo.current_step().key}")

    tools = [order, customer, Tool(refund, requires_approval=True)]
    return Agent(model, tools=tools, capabilities=[CorvoDurability(stream=True, reserve_usd=0.25)])


async def work(agent: Agent[None, str], queue: str) -> None:
    @corvo.job(queue)
    async def support(question: str, job: corvo.Job) -> str:
        return (await agent.run(question)).output

    async with corvo.connect() as client:
        await corvo.Worker(client, [support], lease=3).run()


if __name__ == "__main__":
    kind, port, queue = sys.argv[1], int(sys.argv[2]), sys.argv[3]
    agent = support_agent({"openai": openai_model, "scripted": scripted_model}[kind](port), port)
    for _ in range(10):  # A fork saves importing the libraries again.
        if pid := os.fork():
            print(f"worker {pid}")
            os.waitpid(pid, 0)
        else:
            asyncio.run(work(agent, queue))
            os._exit(0)
