"""Fixtures for pytest. They are outside of the package, because pytest loads them in each run, and it loads slowly."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from corvo.testing import DevServer

_shared: list[DevServer] = []


@pytest.fixture
def corvo_server() -> Iterator[DevServer]:
    """A server with a virtual clock, and a namespace of its own for each test.

    `client = corvo_server.connect()`, `await corvo_server.advance(days=1)`. Tests share one server, until one of them
    moves its clock.
    """
    from corvo.testing import DevServer  # noqa: PLC0415

    if not _shared:
        _shared.append(DevServer())
    server = _shared[0]
    server.new_namespace()
    try:
        yield server
    finally:
        if server.moved:
            _shared.remove(server)
            server.stop()


def pytest_unconfigure() -> None:
    """Stops the server at the end of the run."""
    while _shared:
        _shared.pop().stop()
