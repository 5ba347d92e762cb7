"""Fixtures for pytest. They are outside of the package, because pytest loads them in each run, and it loads slowly."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from corvo.testing import DevServer

_shared: dict[bool, DevServer] = {}


def pytest_configure(config: pytest.Config) -> None:
    """Declares the mark that sets the server's options."""
    config.addinivalue_line("markers", "corvo(force_replay=True): the options of the fixture corvo_server")


@pytest.fixture
def corvo_server(request: pytest.FixtureRequest) -> Iterator[DevServer]:
    """A server with a virtual clock, and a namespace of its own for each test.

    `client = corvo_server.connect()`, `await corvo_server.advance(days=1)`. Tests share one server, until one of them
    moves its clock. It makes a handler with steps start again after every outcome, unless the test has the mark
    `@pytest.mark.corvo(force_replay=False)`.
    """
    from corvo.testing import DevServer  # noqa: PLC0415

    mark = request.node.get_closest_marker("corvo")
    force_replay = mark.kwargs.get("force_replay", True) if mark else True
    if force_replay not in _shared:
        _shared[force_replay] = DevServer(force_replay=force_replay)
    server = _shared[force_replay]
    server.new_namespace()
    try:
        yield server
    finally:
        if server.moved:
            _shared.pop(force_replay).stop()


def pytest_unconfigure() -> None:
    """Stops the server at the end of the run."""
    while _shared:
        _shared.popitem()[1].stop()
