"""Finds the tasks framework: `django.tasks` from Django 6 on, and otherwise its backport `django_tasks`."""

from __future__ import annotations

from importlib import import_module
from importlib.util import find_spec
from typing import Any

PACKAGE = next((name for name in ("django.tasks", "django_tasks") if find_spec(name)), None)


def module(name: str = "") -> Any:
    """Imports the framework, or one of its modules."""
    if PACKAGE is None:
        raise ImportError("corvo.django.Backend needs Django 6, or the backport: pip install django-tasks")
    return import_module(f"{PACKAGE}.{name}" if name else PACKAGE)
