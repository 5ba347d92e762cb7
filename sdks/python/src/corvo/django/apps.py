"""The Django app."""

from django.apps import AppConfig


class CorvoConfig(AppConfig):
    """Provides `manage.py corvo_worker`."""

    name = "corvo.django"
    label = "corvo"
