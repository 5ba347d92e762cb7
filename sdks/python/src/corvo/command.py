"""`corvo-worker`: imports modules, finds their jobs and runs a worker.

Django's `manage.py corvo_worker` shares the options and `run`, and differs only in how it loads its `Application`.
"""

import asyncio
import errno
import importlib
import inspect
import logging
import os
import re
import signal
import sys
import threading
import traceback
from argparse import ArgumentParser, ArgumentTypeError, Namespace, RawDescriptionHelpFormatter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from types import FunctionType, ModuleType
from typing import Any, NoReturn

from ._client.client import connect
from ._core.errors import CorvoError
from ._jobs.fetched_job_gen import FetchedJob
from ._jobs.job import JobDefinition
from ._jobs.pattern import Pattern
from ._transport.connection import SDK_VERSION
from ._worker import supervisor
from ._worker.attempt import AroundJob
from ._worker.command_log import WorkerLog, configure_logging, queue_and_id
from ._worker.signals import handling, stopping_signals
from ._worker.worker import Worker
from ._worker.worker_options import IN_POOL, WorkerEvent, reject_async
from .pool.messages import SetupError
from .pool.options import memory_bytes

log = logging.getLogger("corvo")

_EPILOG = """\
examples:
  corvo-worker myapp.tasks
  corvo-worker myapp.tasks --reload
  corvo-worker myapp.mail myapp.reports --concurrency 20 --max-memory 512MiB

The API key comes from CORVO_API_KEY. If the server is unreachable, the worker
keeps trying. SIGTERM or Ctrl-C lets running jobs finish, and a second signal
exits at once.

exit codes: 0 after a clean stop, 1 if the worker cannot start or the server
rejects it, 2 for an invalid option."""

_WORKER_OPTIONS: dict[str, tuple[Callable[[str], Any], str, str]] = {
    "concurrency": (int, "N", "the maximum number of jobs that run at the same time"),
    "prefetch": (int, "N", "how many extra jobs to fetch while all handlers are busy (default: automatic)"),
    "lease": (float, "SECONDS", "how long this worker's jobs stay reserved for it if it crashes"),
    "wait": (float, "SECONDS", "how long each fetch request waits for a job when the queues are empty"),
    "order": (
        str,
        "fair|strict",
        "fair takes turns between the queues, and strict prefers them in the order of --queues",
    ),
    "shutdown_timeout": (float, "SECONDS", "how long running jobs may take to finish after SIGTERM"),
    "stuck_grace": (float, "SECONDS", "how long to wait for a cancelled handler before starting another job instead"),
    "processes": (int, "N", "the size of the pool for handlers with process=True (default: up to --concurrency)"),
    "process_max_jobs": (int, "N", "replace a process of the pool after N jobs (default: --max-jobs)"),
    "process_max_memory": (str, "SIZE", "replace a process of the pool that has grown larger (default: --max-memory)"),
    "setup_timeout": (float, "SECONDS", "how long a process of the pool may take to start"),
    "kill_grace": (float, "SECONDS", "how long a process of the pool may clean up before it is killed"),
    "worker_id": (str, "ID", "the worker's name in the dashboard and in `corvo worker list` (default: HOST:PID)"),
    "hostname": (str, "HOST", "the host name that is shown for this worker (default: this machine's name)"),
    "health": (str, "ADDRESS", "serve /livez, /readyz and /metrics at this address, such as :8081"),
    "schedule_set": (
        str,
        "NAME",
        "register the jobs' schedules under this name, such as your application's; '' registers none",
    ),
}
"""The options that go to `Worker` unchanged, each with its parser, placeholder and help."""

_HOOKS = {
    "lifespan": "an async context manager that yields what handlers get as job.state",
    "process_lifespan": "a context manager that each process of the pool enters (default: --lifespan)",
    "around_job": "a context manager that wraps each handler and runs on the handler's thread",
    "on_error": "a function that turns a handler's exception into an outcome such as Discard",
    "on_event": "a function that is called with each WorkerEvent, for logs or metrics",
}
_EXIT_S = 5


class CommandError(Exception):
    """The worker cannot start or continue. The command prints the message and exits with `code`."""

    def __init__(self, message: str, code: int = 1) -> None:
        super().__init__(message)
        self.code = code


@dataclass(frozen=True, slots=True)
class Application:
    """What a command has loaded for its worker.

    Attributes:
        connection: The arguments of `connect`.
        describe: Names a job in the log.
        muted_loggers: Loggers that would only repeat the worker's lines.
    """

    jobs: Sequence[JobDefinition[Any, Any]]
    connection: Mapping[str, Any]
    around_job: AroundJob | None
    describe: Callable[[FetchedJob[Any]], str] = queue_and_id
    muted_loggers: Sequence[str] = ()


def main() -> None:
    """Runs `corvo-worker`, and exits."""
    parser = ArgumentParser(
        prog="corvo-worker",
        usage="%(prog)s MODULE [MODULE ...] [options]",
        description="Imports Python modules and runs a worker for their jobs.",
        epilog=_EPILOG,
        formatter_class=RawDescriptionHelpFormatter,
    )
    parser.add_argument("modules", nargs="+", metavar="MODULE", help="a module with @corvo.job handlers")
    parser.add_argument("--version", action="version", version=f"%(prog)s {SDK_VERSION}")
    text = "the URL of the Corvo server (default: CORVO_SERVER, or else http://localhost:8080)"
    parser.add_argument("--server", metavar="URL", help=text)
    text = "the namespace to work in (default: CORVO_NAMESPACE, or else the API key's namespace)"
    parser.add_argument("--namespace", metavar="NAME", help=text)
    text = "the codec, or list of codecs, that encrypts or offloads the values of jobs"
    parser.add_argument("--codec", metavar="MODULE:NAME", help=text)
    add_options(parser)
    try:
        exit_soon(run(parser.parse_args(), _load, Path.cwd()))
    except CommandError as error:
        parser.exit(error.code, f"{parser.prog}: error: {error}\n")


def _load(options: Namespace) -> Application:
    if str(Path.cwd()) not in sys.path:  # `python -m corvo` has it, but an installed script does not
        sys.path.insert(0, str(Path.cwd()))
    modules = [import_module(name) for name in options.modules]
    if empty := [module.__name__ for module in modules if not find_jobs([module])]:
        remedy = "Name the modules that define or import handlers with @corvo.job."
        raise CommandError(f"no jobs found in {', '.join(empty)}. {remedy}")
    connection = {"url": options.server, "namespace": options.namespace, "codec": _import_codec(options.codec)}
    return Application(find_jobs(modules), connection, import_hook(options.around_job))


def add_options(parser: ArgumentParser) -> None:
    """Adds the options that both commands have."""
    add = parser.add_argument_group("worker").add_argument
    add("--queues", type=_names, metavar="A,B", help="run jobs only from these queues (default: all that were found)")
    text = "run only the handlers whose queues match, such as 'thumbnails.*'; can be repeated and added to --queues"
    add("--pattern", type=Pattern, action="append", default=[], help=text)
    defaults = inspect.signature(Worker).parameters
    for name, (parse, placeholder, text) in _WORKER_OPTIONS.items():
        default = defaults[name].default
        shown = "" if default is None else f" (default: {default})"
        add(_flag(name), type=parse, default=default, metavar=placeholder, help=text + shown)
    levels = ("debug", "info", "warning", "error")
    text = f"one of {', '.join(levels)} (default: info, which logs a line for each job)"
    add("--log-level", type=str.lower, choices=levels, metavar="LEVEL", help=text)

    add = parser.add_argument_group("restarts").add_argument
    add("--reload", action="store_true", help="restart when a Python file changes; needs corvo-sdk[reload]")
    text = "with --reload, watch this directory instead of the project directory; can be repeated"
    add("--reload-dir", type=Path, action="append", metavar="PATH", help=text)
    add("--max-jobs", type=_positive, metavar="N", help="replace a process after it has run N jobs")
    text = "replace a process that uses more memory than this after it has run a job, such as 512MiB"
    add("--max-memory", type=_size, metavar="SIZE", help=text)

    add = parser.add_argument_group("hooks").add_argument
    for name, text in _HOOKS.items():
        add(_flag(name), metavar="MODULE:NAME", help=text)
    text = "an async function that wraps all handlers; can be repeated, outermost first"
    add("--middleware", action="append", metavar="MODULE:NAME", help=text)


def _flag(name: str) -> str:
    return "--" + name.replace("_", "-")


def _names(text: str) -> list[str]:
    return list(dict.fromkeys(name.strip() for name in text.split(",")))


def _positive(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise ArgumentTypeError(f"use a whole number of at least 1, not {text!r}")
    return int(text)


def _size(text: str) -> str:
    try:
        memory_bytes("it", text)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from error
    return text


def import_module(name: str) -> ModuleType:
    """Imports a module of the application. If its code fails, the `CommandError` includes the traceback."""
    if name.endswith(".py") or "/" in name or not all(name.split(".")):
        raise CommandError(f"{name!r} is not a module name. For the file myapp/tasks.py, write myapp.tasks.", 2)
    try:
        module = importlib.import_module(name)
        # A name that the module imports lazily may be a job, and only reading it runs the import.
        for member in list(vars(module)):
            getattr(module, member)
        return module
    except Exception as error:
        if isinstance(error, ModuleNotFoundError) and f"{name}.".startswith(f"{error.name}."):
            remedy = "Start the worker in your project's directory, or set PYTHONPATH."
            raise CommandError(f"there is no module {name} in {Path.cwd()} or on Python's path. {remedy}") from error
        details = traceback.TracebackException.from_exception(error)
        details.stack[:] = [frame for frame in details.stack[1:] if "importlib" not in frame.filename]
        raise CommandError(f"cannot import {name}:\n{''.join(details.format()).rstrip()}") from error


def import_hook(path: str | None) -> Any:
    """Returns the function that `MODULE:NAME` names, or None without a path."""
    if path is None:
        return None
    module, _, name = path.partition(":")
    hook = getattr(import_module(module), name, None) if name else None
    if not callable(hook):
        raise CommandError(f"{path!r} is not a function. Write it as MODULE:NAME, such as myapp.tasks:lifespan.", 2)
    return hook


def _import_codec(path: str | None) -> Any:
    if path is None:
        return None
    module, _, name = path.partition(":")
    codec = getattr(import_module(module), name, None)
    if codec is None:
        raise CommandError(f"{path!r} is not a codec. Write it as MODULE:NAME, such as myapp.tasks:codec.", 2)
    return codec


def find_jobs(modules: Iterable[ModuleType]) -> list[JobDefinition[Any, Any]]:
    """Returns the jobs with a handler that the modules define or import, each once."""
    jobs = []
    for module in modules:
        for name, value in vars(module).items():
            # `isinstance` would evaluate lazy proxies, such as Flask's `request`, and those can raise.
            if issubclass(type(value), JobDefinition) and value.handler:
                jobs.append(value)
            elif type(value) is FunctionType and isinstance(inspect.unwrap(value), JobDefinition):
                raise CommandError(f"{module.__name__}.{name} has a decorator above @corvo.job. Move it below.")
    return list(dict.fromkeys(jobs))


def needs_supervisor(options: Namespace) -> bool:
    """Whether this process only starts and restarts the one that runs the worker."""
    return bool(options.reload or options.max_jobs or options.max_memory) and not supervisor.is_child()


def run(options: Namespace, load: Callable[[Namespace], Application], project: Path) -> int:
    """Runs the worker until it is stopped, and returns the exit code. `--reload` watches `project` by default."""
    if options.reload_dir and not options.reload:
        raise CommandError("--reload-dir needs --reload", 2)
    if needs_supervisor(options):
        changes = _watch(options.reload_dir or [project]) if options.reload else None
        configure_logging(options.log_level)
        return supervisor.supervise(changes)
    return _WorkerProcess(options).run(load)


def exit_soon(code: int) -> NoReturn:
    """Exits, and waits only a few seconds for threads that handlers have left behind."""

    def give_up() -> None:
        log.warning("The process is still running %d s after its worker stopped, so it is forced to exit.", _EXIT_S)
        os._exit(code)

    timer = threading.Timer(_EXIT_S, give_up)
    timer.daemon = True
    timer.start()
    sys.exit(code)


def _watch(folders: list[Path]) -> supervisor.Changes:
    if missing := [str(folder) for folder in folders if not folder.exists()]:
        raise CommandError(f"cannot watch {', '.join(missing)} (--reload-dir), because it does not exist", 2)
    try:
        return supervisor.watch(folders)
    except ImportError as error:
        raise CommandError("--reload needs the package watchfiles: pip install 'corvo-sdk[reload]'") from error


class _WorkerProcess:
    """Loads the application, runs its worker, and decides when a restart is due."""

    def __init__(self, options: Namespace) -> None:
        self._options = options
        self._supervisor_pid = supervisor.claim()
        self._bytes_max = options.max_memory and memory_bytes("--max-memory", options.max_memory)
        self._jobs_started = 0
        self._has_started = False
        self._is_restarting = False

    def run(self, load: Callable[[Namespace], Application]) -> int:
        with handling(dict.fromkeys((signal.SIGTERM, signal.SIGINT), self._exit_early), {}):
            application = load(self._options)
            configure_logging(self._options.log_level, application.muted_loggers)
            self._set_up(application)
            try:
                asyncio.run(self._work())
            except (CorvoError, SetupError) as error:
                raise CommandError(f"the worker stopped: {error}") from error
            except OSError as error:
                if error.errno != errno.EADDRINUSE or not self._options.health:
                    raise
                raise CommandError(
                    f"another process is listening at {self._options.health}. Choose another port for --health."
                ) from error
            finally:
                self._client.close()
        log.info("The worker has stopped.")
        return supervisor.RESTART if self._is_restarting else 0

    def _exit_early(self, *_: object) -> None:
        """Handles a signal during the imports, which the kernel would ignore if this is PID 1."""
        if not self._has_started:
            os._exit(0)

    def _set_up(self, application: Application) -> None:
        options = self._options
        jobs = _chosen(application.jobs, options.queues, options.pattern)
        self._listener = import_hook(options.on_event)
        hooks = {name: import_hook(getattr(options, name)) for name in ("lifespan", "process_lifespan", "on_error")}
        given = {name: getattr(options, name) for name in _WORKER_OPTIONS}
        for name in ("max_jobs", "max_memory"):
            if given[f"process_{name}"] is None:
                given[f"process_{name}"] = getattr(options, name)
        try:
            reject_async(on_event=self._listener)
            self._client = connect(**application.connection)
            self._worker = Worker(
                self._client,
                jobs,
                shutdown_signals=False,
                around_job=application.around_job,
                on_event=self._on_event,
                **hooks,
                **given,
            )
        except (ValueError, TypeError) as error:
            names = rf"^({'|'.join(given)}|on_error|on_event)\b|schedule_set"
            raise CommandError(re.sub(names, lambda name: _flag(name[0]), str(error)), 2) from error
        if options.health is not None and not options.health.rpartition(":")[2].isdecimal():
            raise CommandError(f"--health must be an address such as :8081, not {options.health!r}", 2)
        for path in options.middleware or ():
            self._worker.use(import_hook(path))
        self._log = WorkerLog(self._client, application.describe)
        queues = _queue_list(jobs)
        log.info("Starting a worker (process %d, concurrency %d) for: %s", os.getpid(), options.concurrency, queues)
        if self._bytes_max and (used := supervisor.resident_bytes()) > self._bytes_max:
            log.warning("The worker needs %d MiB to start, so --max-memory will restart it after each job.", used >> 20)

    async def _work(self) -> None:
        loop = asyncio.get_running_loop()

        def on_signal() -> None:
            loop.call_soon_threadsafe(self._stop, "it received a signal")

        with stopping_signals(on_signal):
            self._has_started = True
            background = [asyncio.create_task(self._log.report_connection()), asyncio.create_task(self._watch_parent())]
            try:
                await self._worker.run()
            finally:
                for task in background:
                    task.cancel()

    async def _watch_parent(self) -> None:
        if self._supervisor_pid:
            await supervisor.wait_for_exit(self._supervisor_pid)
            self._stop("its supervisor has exited")

    def _stop(self, reason: str) -> None:
        self._is_restarting = False
        timeout = self._options.shutdown_timeout
        log.info("The worker is stopping because %s. Running jobs have %g s to finish.", reason, timeout)
        self._worker.stop()

    def _on_event(self, event: WorkerEvent) -> None:
        self._log.write(event)
        if event.order == "stop":
            self._is_restarting = False
        if reason := self._reached_limit(event):
            log.info("The worker will restart when its running jobs have finished, because %s.", reason)
            self._is_restarting = True
            self._worker.wind_down()
        if self._listener:
            self._listener(event)

    def _reached_limit(self, event: WorkerEvent) -> str | None:
        """Memory is checked only after a job, so that a limit that is too low cannot restart an idle worker."""
        limits = self._options
        if self._is_restarting or self._worker._stopping.is_set():
            return None
        if event.type == "started" and event.detail != IN_POOL:
            self._jobs_started += 1
            if self._jobs_started == limits.max_jobs:
                return f"it has reached --max-jobs {limits.max_jobs}"
        elif limits.max_memory and self._jobs_started and event.type in ("acked", "failed", "released", "suspended"):
            used = supervisor.resident_bytes()
            if used > self._bytes_max:
                return f"it uses {used >> 20} MiB, which is more than --max-memory"
        return None


def _chosen(
    jobs: Sequence[JobDefinition[Any, Any]], queues: list[str] | None, patterns: list[Pattern]
) -> Sequence[JobDefinition[Any, Any]]:
    """Returns the jobs of `--queues` and then those of `--pattern`, in that order."""
    if queues is None and not patterns:
        return jobs
    queues = queues or []
    known = [job.queue for job in jobs if not job.pattern]
    if unknown := [repr(queue) for queue in queues if queue not in known]:
        remedy = f"Choose from: {', '.join(known)}"
        raise CommandError(f"--queues names {', '.join(unknown)}, but no such handler was found. {remedy}", 2)
    chosen = [job for queue in queues for job in jobs if job.queue == queue]
    for pattern in patterns:
        matching = [job for job in jobs if pattern.matches(job.queue)]
        if not matching:
            raise CommandError(f"--pattern {pattern.text!r} matches no handler. Found: {_queue_list(jobs)}", 2)
        chosen += [job for job in matching if job not in chosen]
    return chosen


def _queue_list(jobs: Sequence[JobDefinition[Any, Any]], shown: int = 30) -> str:
    more = f" and {len(jobs) - shown} more" if len(jobs) > shown else ""
    return ", ".join(job.queue for job in jobs[:shown]) + more
