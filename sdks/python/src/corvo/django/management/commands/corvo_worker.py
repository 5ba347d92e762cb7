"""`manage.py corvo_worker`: `corvo-worker` for a Django project."""

import os
import socket
from argparse import ArgumentParser, Namespace
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

from django.apps import apps
from django.conf import settings
from django.core.management.base import BaseCommand, CommandError
from django.tasks import task_backends
from django.utils.module_loading import module_has_submodule

from corvo import FetchedJob, command
from corvo._worker.command_log import queue_and_id
from corvo.django.backend import Backend
from corvo.django.cleanup import DatabaseCleanup
from corvo.django.runner import TaskRunner


class Command(BaseCommand):
    """Runs a worker until it gets SIGTERM or Ctrl-C."""

    help = (
        "Runs a worker for the Django tasks that use Corvo's backend, and for the @corvo.job handlers in each app's "
        "tasks module. SIGTERM or Ctrl-C lets running jobs finish, and a second signal exits at once."
    )

    def add_arguments(self, parser: ArgumentParser) -> None:
        parser.add_argument(
            "modules", nargs="*", metavar="MODULE", help="an additional module with tasks or Corvo jobs"
        )
        text = 'the entry of the TASKS setting that configures the server and the queues (default: "default")'
        parser.add_argument("--backend", metavar="ALIAS", help=text)
        command.add_options(parser)

    def execute(self, *args: Any, **options: Any) -> Any:
        if command.needs_supervisor(Namespace(**options)):
            if not self._called_from_command_line:
                raise CommandError("--reload, --max-jobs and --max-memory do not work with call_command().")
            options["skip_checks"] = True  # the child runs them, and --reload must survive their failure
        return super().execute(*args, **options)

    def handle(self, *args: Any, **options: Any) -> None:
        try:
            code = command.run(Namespace(**options), _load, Path(getattr(settings, "BASE_DIR", ".")))
        except command.CommandError as error:
            raise CommandError(str(error), returncode=error.code) from error
        if self._called_from_command_line:
            command.exit_soon(code)


def _load(options: Namespace) -> command.Application:
    names = [f"{app.name}.tasks" for app in apps.get_app_configs() if module_has_submodule(app.module, "tasks")]
    jobs = command.find_jobs([command.import_module(name) for name in (*names, *options.modules)])
    cleanup = DatabaseCleanup(command.import_hook(options.around_job))
    backend = _corvo_backend(options.backend or "default")
    if backend is None:
        if options.backend or not jobs:
            raise command.CommandError(
                f"TASKS[{options.backend or 'default'!r}] does not use corvo.django.Backend"
                + ("." if options.backend else ", and no jobs were found in the tasks module of any installed app.")
            )
        return command.Application(jobs, {}, cleanup)

    if not backend.queues and not options.queues:
        raise command.CommandError("The QUEUES setting is empty, so list the queues to work on with --queues.", 2)
    of_jobs = {job.queue for job in jobs}
    if shared := ", ".join(sorted(of_jobs & backend.queues)):
        raise command.CommandError(f"{shared} is in QUEUES and is also the queue of a @corvo.job. Rename one of them.")
    listed = settings.TASKS[backend.alias].get("QUEUES", backend.queues)  # `backend.queues` has lost their order
    queues = list(dict.fromkeys(listed or [queue for queue in options.queues if queue not in of_jobs]))
    options.worker_id = options.worker_id or f"{socket.gethostname()}:{os.getpid()}"
    runner = TaskRunner(backend, options.worker_id, command.import_hook(options.on_error), [*names, *options.modules])
    try:
        jobs = [*map(runner.job_for, queues), *jobs]
    except ValueError as error:
        raise command.CommandError(str(error), 2) from error
    describe = partial(_describe, queues)
    return command.Application(jobs, backend.connection_options, cleanup, describe, ["django.tasks"])


def _corvo_backend(alias: str) -> Any:
    """Returns the backend with this alias if it is Corvo's, and otherwise None."""
    backend = task_backends[alias] if alias in settings.TASKS else None
    return backend if isinstance(backend, Backend) else None


def _describe(task_queues: list[str], job: FetchedJob[Any]) -> str:
    if job.queue in task_queues:
        with suppress(KeyError, TypeError):
            return f"{job.payload['task']} {job.id}"
    return queue_and_id(job)
