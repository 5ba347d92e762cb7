"""The process of a handler and all that it starts end together, at the latest with their worker.

Windows has no process groups: there, only the process of the handler ends.
"""

from __future__ import annotations

import multiprocessing
import os
import signal
import sys
import threading
from contextlib import suppress
from multiprocessing.connection import Connection as Pipe
from multiprocessing.process import BaseProcess

if sys.platform == "linux":
    import fcntl


def lead_group(pipe: Pipe) -> None:
    """In the process of a handler, before its first job. `pipe` leads to the worker."""
    worker = multiprocessing.parent_process()
    assert worker
    multiprocessing.current_process().daemon = False  # a daemon may not have children
    if sys.platform != "win32":
        os.setsid()  # a session: a mere group would be stopped when one of its programs uses the terminal
        # The worker learns of a crash by the end of the pipe, so no child may keep it open.
        os.set_inheritable(pipe.fileno(), False)
        os.register_at_fork(after_in_child=pipe.close)
    if sys.platform == "linux":
        # The kernel kills the group when the worker's end of this pipe closes. The thread below cannot do that while a
        # handler holds the interpreter's lock.
        fcntl.fcntl(worker.sentinel, fcntl.F_SETOWN, -os.getpid())
        fcntl.fcntl(worker.sentinel, fcntl.F_SETSIG, signal.SIGKILL)
        fcntl.fcntl(worker.sentinel, fcntl.F_SETFL, os.O_ASYNC)
    threading.Thread(target=_end_with, args=(worker,), name="corvo-watch", daemon=True).start()


def _end_with(worker: BaseProcess) -> None:
    worker.join()
    if sys.platform != "win32":
        os.killpg(0, signal.SIGKILL)
    os._exit(1)


def kill_group(leader: BaseProcess) -> None:
    """In the worker. The leader may have ended, or may not have made its group yet."""
    assert leader.pid
    leader.kill()
    if sys.platform == "win32":
        return
    if leader.exitcode is not None and _exists(leader.pid):
        return  # another process has got the number, so the group was empty
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(leader.pid, signal.SIGKILL)


def _exists(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except OSError as error:
        return not isinstance(error, ProcessLookupError)
    return True


def reap_group(leader: BaseProcess, *, killed: bool) -> None:
    """Collects the ended processes of a handler's group that have become children of the worker.

    Orphans become its children if it is PID 1, as in a container, and would stay zombies. With `killed`, the group
    was killed and its leader was joined, and this waits for the rest.
    """
    assert leader.pid
    if not hasattr(os, "waitid") or (killed and _exists(leader.pid)):
        return
    options = os.WEXITED | os.WNOWAIT | (0 if killed else os.WNOHANG)
    with suppress(ChildProcessError):
        # The leader is left to `multiprocessing`, which needs its exit code.
        while (ended := os.waitid(os.P_PGID, leader.pid, options)) and ended.si_pid != leader.pid:
            os.waitpid(ended.si_pid, 0)
