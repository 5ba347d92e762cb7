"""Restarts the worker's process for `--reload`, `--max-jobs` and `--max-memory`.

The supervisor runs its own command line again as a child process, and passes signals on to it. Only the child imports
the jobs, so an error in an edited file cannot end the supervisor. The child asks for a restart with its exit code.
"""

import asyncio
import logging
import mmap
import os
import signal
import subprocess
import sys
import sysconfig
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from .signals import handling
from .worker_options import log

if sys.platform != "win32":
    import resource

RESTART = 75
"""The exit code with which the child asks for a restart. It is `EX_TEMPFAIL` of sysexits.h."""
_VARIABLE = "CORVO_SUPERVISOR_PID"
_POLL_S = 0.1

type Changes = Iterator[list[str]]
"""Yields the paths of changed files several times a second, and an empty list if there are none."""


def watch(folders: Sequence[Path]) -> Changes:
    """Starts to watch the Python files in the folders. Raises `ImportError` if watchfiles is not installed."""
    import watchfiles  # noqa: PLC0415 - an optional dependency

    logging.getLogger("watchfiles").setLevel(logging.WARNING)
    batches = watchfiles.watch(
        *(folder.resolve() for folder in folders),
        watch_filter=watchfiles.PythonFilter(ignore_paths=[sysconfig.get_path("purelib")]),
        rust_timeout=round(_POLL_S * 1000),
        yield_on_timeout=True,
        ignore_permission_denied=True,
    )
    next(batches)  # watching starts here, so no edit after the child's imports is missed
    return (sorted({path for _, path in batch}) for batch in batches)


def supervise(changes: Changes | None) -> int:
    """Runs one child after the other until one ends for good, and returns the exit code for this process."""
    received: list[int] = []
    child: subprocess.Popen[bytes] | None = None

    def pass_on(number: int, _: object) -> None:
        received.append(number)
        if child:
            child.terminate()

    with handling(dict.fromkeys((signal.SIGTERM, signal.SIGINT), pass_on), {}):
        while not received:
            child = subprocess.Popen(
                [sys.executable, *sys.orig_argv[1:]], env={**os.environ, _VARIABLE: str(os.getpid())}
            )
            if received:  # the signal came while the child was being started
                child.terminate()
            was_changed = _wait(child, changes)
            code = child.returncode
            if received:
                # A child that is still starting dies of the first signal, before it has taken any job.
                if code == RESTART or (code in (-signal.SIGTERM, -signal.SIGINT) and len(received) == 1):
                    return 0
                return 128 + received[-1] if code == -signal.SIGTERM else _shell_code(code)
            if was_changed or code == RESTART:
                continue
            if changes is None or code == 0:
                return _shell_code(code)
            log.error("The worker exited with code %d. It will start again when a file changes.", _shell_code(code))
            while not received and not _has_changed(changes):
                pass
    return 0


def _wait(child: subprocess.Popen[bytes], changes: Changes | None) -> bool:
    """Waits for the child to exit, and returns whether it was stopped because a file changed."""
    was_changed = False
    while child.poll() is None:
        _reap_orphans(child.pid)
        if changes is None:
            time.sleep(_POLL_S)
        elif was_changed:  # a second signal would end the running jobs
            next(changes)
        elif was_changed := _has_changed(changes):
            child.terminate()
    return was_changed


def _has_changed(changes: Changes) -> bool:
    paths = next(changes)
    if paths:
        log.info("Reloading because %s changed.", paths[0])
    return bool(paths)


def _reap_orphans(child_pid: int) -> None:
    """PID 1 inherits the processes that handlers leave behind, and they stay zombies unless it waits for them."""
    if sys.platform == "linux" and os.getpid() == 1:
        with suppress(ChildProcessError):
            while (ended := os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)) and ended.si_pid != child_pid:
                os.waitpid(ended.si_pid, 0)


def _shell_code(code: int) -> int:
    return 128 - code if code < 0 else code


# The functions below run in the child.


def is_child() -> bool:
    """Whether a supervisor has started this process. Ask before `claim`."""
    return _VARIABLE in os.environ


def claim() -> int | None:
    """Returns the supervisor's process ID, if there is one, and hides it from the processes that handlers start."""
    return int(os.environ.pop(_VARIABLE, 0)) or None


async def wait_for_exit(supervisor_pid: int) -> None:
    """Returns when the supervisor is gone, for example after `kill -9`. Windows does not show that."""
    while sys.platform == "win32" or os.getppid() == supervisor_pid:  # noqa: ASYNC110 - there is no event for it
        await asyncio.sleep(1)


def resident_bytes() -> int:
    """Returns the memory that this process uses now on Linux, and the most that it has used on other systems."""
    if sys.platform == "linux":
        with suppress(OSError):
            return int(Path("/proc/self/statm").read_bytes().split()[1]) * mmap.PAGESIZE
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024)
