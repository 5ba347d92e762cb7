"""Makes a handler's process and the programs that it starts end together, at the latest with their worker.

Windows has no process groups, so only the handler's own process ends there.
"""

import multiprocessing
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NoReturn

from .messages import Pipes

if sys.platform == "linux":
    import fcntl


def lead_group(pipes: Pipes) -> None:
    """Makes this process the leader of a new session. A mere group would be stopped if it used the terminal."""
    multiprocessing.current_process().daemon = False  # A daemon may not have children.
    if sys.platform != "win32":
        os.setsid()
        # The worker learns of a crash by the end of a pipe, so no child may keep it open.
        for pipe in pipes:
            os.set_inheritable(pipe.fileno(), False)
        os.register_at_fork(after_in_child=pipes.close)
    if sys.platform == "linux":
        # The kernel kills the group when the worker's end closes. A thread could not while a handler holds the GIL.
        fcntl.fcntl(pipes.lifeline, fcntl.F_SETOWN, -os.getpid())
        fcntl.fcntl(pipes.lifeline, fcntl.F_SETSIG, signal.SIGKILL)
        fcntl.fcntl(pipes.lifeline, fcntl.F_SETFL, os.O_ASYNC)
        if pipes.lifeline.poll():
            kill_own_group()


def kill_own_group() -> NoReturn:
    """Ends a process whose worker is gone."""
    if sys.platform != "win32":
        os.killpg(0, signal.SIGKILL)
    os._exit(1)


def kill_tree(leader: int) -> set[int]:
    """Kills a process with its session and its descendants, and returns their process groups.

    Killing the leader's group is not enough, because programs such as `timeout` create their own.
    """
    if sys.platform == "win32":
        with suppress(OSError):
            os.kill(leader, signal.SIGTERM)
        return set()
    processes, members = list(_processes()), {leader}
    while more := {pid for pid, parent, _, session in processes if parent in members or session in members} - members:
        members |= more
    groups = {leader} | {group for pid, _, group, _ in processes if pid in members and group in members}
    for target in (*members, *(-group for group in groups)):
        with suppress(OSError):
            os.kill(target, signal.SIGKILL)
    return groups


def _processes() -> Iterator[tuple[int, ...]]:
    """Yields the ID, parent, group and session of every process, as far as the system shows them."""
    with suppress(OSError):
        if sys.platform != "linux":
            listing = subprocess.run(["ps", "-A", "-o", "pid=", "-o", "ppid="], capture_output=True, check=False)
            for pid, parent in (map(int, line.split()) for line in listing.stdout.splitlines()):
                with suppress(OSError):
                    yield pid, parent, os.getpgid(pid), os.getsid(pid)
        elif Path("/proc/self").readlink().name == str(os.getpid()):  # Otherwise it shows another PID namespace.
            for folder in Path("/proc").iterdir():
                with suppress(OSError, ValueError):
                    pid = int(folder.name)
                    parent, group, session = map(int, (folder / "stat").read_bytes().rpartition(b")")[2].split()[1:4])
                    yield pid, parent, group, session


def reap_group(group: int, *, killed: bool) -> None:
    """Collects the ended processes of a group that have become children of the worker.

    Orphans become its children if it is PID 1, as in a container, and would stay zombies. With `killed`, this waits for
    all of them. Otherwise it leaves the leader alone, whose exit code is still needed.
    """
    if not hasattr(os, "waitid"):
        return
    options = os.WEXITED | os.WNOWAIT | (0 if killed else os.WNOHANG)
    with suppress(ChildProcessError):
        while (ended := os.waitid(os.P_PGID, group, options)) and (killed or ended.si_pid != group):
            os.waitpid(ended.si_pid, 0)
