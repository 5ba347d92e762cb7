import inspect

import pytest

from corvo._client.client import Client
from corvo._client.schedules import Schedules
from corvo._client.sync_client import SyncClient, SyncSchedules


@pytest.mark.parametrize(("sync", "original"), [(SyncClient, Client), (SyncSchedules, Schedules)])
def test_sync_methods_have_the_same_docstrings(sync: type, original: type) -> None:
    """They are copies, because editors read the source."""
    for name, method in vars(sync).items():
        if inspect.isfunction(method) and not name.startswith("_"):
            assert inspect.getdoc(method) == inspect.getdoc(getattr(original, name)), name
