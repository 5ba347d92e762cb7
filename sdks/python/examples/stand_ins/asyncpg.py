"""Stands in for the driver of PostgreSQL: prints what it would execute."""

from typing import Self


class Pool:
    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        print("closed", flush=True)

    async def execute(self, statement: str, *arguments: object) -> None:
        print(statement.split(maxsplit=1)[0], *map(repr, arguments[:2]), flush=True)


def create_pool(address: str) -> Pool:
    print(f"connected to {address}", flush=True)
    return Pool()
