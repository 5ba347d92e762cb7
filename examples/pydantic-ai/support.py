import os

from pydantic_ai import Agent

import corvo
from corvo.pydantic_ai import CorvoDurability

agent = Agent(
    os.environ.get("MODEL", "test"),  # For example, "openai:gpt-5". The model "test" calls every tool once.
    instructions="You answer the customers of a tea shop. Look at the order before you offer a refund.",
    capabilities=[CorvoDurability(stream=True, reserve_usd=0.25, approval_timeout=24 * 3600)],
)


@agent.tool_plain
def order() -> dict[str, object]:
    """Returns the customer's latest order."""
    return {"item": "teapot", "usd": 40}


@agent.tool_plain(requires_approval=True)
def refund(usd: int) -> str:
    """Refunds a part of the latest order."""
    # A real application would pass this key to its payment provider, which then ignores a repeated request.
    print(f"Refunding ${usd} with the idempotency key {corvo.current_step().key}")
    return "refunded"


@corvo.job("support")
async def answer(question: str) -> str:
    return (await agent.run(question)).output
