import uuid
from collections.abc import AsyncIterator, Iterator

import pytest
from real_server import RealServer
from scale import scaled

import corvo

pytest_plugins = ["corvo_pytest"]


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Leaves the tests with the mark `proof` to `npm run prove`."""
    if scaled(1, 0):
        items[:] = [item for item in items if not item.get_closest_marker("proof")]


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
def app_key(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Points clients and programs at a server with authentication, and gives them a key with the role `app`.

    An indirect parameter lists further permissions for the key.
    """
    password = uuid.uuid4().hex
    server = RealServer("--admin-password", password)
    try:
        with corvo.connect_sync(server.url, api_key=password) as admin:
            created = admin.access.create_key("app", role="app")
            for permission in getattr(request, "param", []):
                resource, action = permission.split(":")
                admin.access.set_role(
                    f"{resource}-{action}", [corvo.admin.Permission(resource=resource, actions=[action])]
                )
                admin.access.assign_role(created.key_hash, f"{resource}-{action}")
        monkeypatch.setenv("CORVO_API_KEY", created.key)
        monkeypatch.setenv("CORVO_SERVER", server.url)
        yield
    finally:
        server.stop()


@pytest.fixture
def queue() -> str:
    """A name that no other test has."""
    return f"q-{uuid.uuid4().hex[:8]}"
