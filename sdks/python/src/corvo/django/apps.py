"""The Django app."""

from importlib import import_module

from django.apps import AppConfig

from .framework import PACKAGE


class CorvoConfig(AppConfig):
    """Provides `manage.py corvo_worker`."""

    name = "corvo.django"
    label = "corvo"

    def ready(self) -> None:
        """Registers the checks of the `TASKS` setting, which otherwise run only if something has imported them."""
        if PACKAGE:
            import_module(f"{PACKAGE}.checks")
