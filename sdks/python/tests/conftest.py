from __future__ import annotations

import uuid
from collections.abc import AsyncIterator, Iterator

import pytest
from real_server import RealServer

import corvo

pytest_plugins = ["corvo_pytest"]


@pytest.fixture(scope="session")
def server() -> Iterator[RealServer]:
    """Shared by all tests that do not kill it."""
    server = RealServer()
    yield server
    server.stop()


@pytest.fixture
async def client(server: RealServer) -> AsyncIterator[corvo.Client]:
    async with corvo.connect(server.url) as client:
        yield client


@pytest.fixture
def queue() -> str:
    """A name that no other test has."""
    return f"q-{uuid.uuid4().hex[:8]}"
