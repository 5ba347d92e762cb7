"""A pytest plugin that installs the adapter in the applications of Celery's own integration tests."""

import os
from typing import Any

import pytest

import corvo.celery


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Keeps this process's share of the tests. Each one waits for seconds, so several processes run at once."""
    share, shares = map(int, os.environ.get("SHARE", "0/1").split("/"))
    items[:] = items[share::shares]


@pytest.fixture(autouse=True)
def install_corvo(celery_app: Any, celery_session_app: Any) -> None:
    corvo.celery.install(celery_app)
    corvo.celery.install(celery_session_app)
