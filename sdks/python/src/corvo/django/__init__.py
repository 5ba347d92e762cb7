"""Corvo for Django: a backend for the tasks framework, and the command `manage.py corvo_worker`.

Add `"corvo.django"` to `INSTALLED_APPS`, and set `TASKS = {"default": {"BACKEND": "corvo.django.Backend"}}`.
"""

from .backend import Backend, add_to_outbox
from .cleanup import DatabaseCleanup
from .task_options import current_job, job_options

__all__ = ["Backend", "DatabaseCleanup", "add_to_outbox", "current_job", "job_options"]
