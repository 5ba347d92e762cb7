"""The template process, which imports the application once and then forks the pool's processes on Linux.

It runs no jobs and has no threads, so a fork inherits neither a held lock nor a connection. macOS has no template,
because its system libraries crash in a fork.
"""

import atexit
import fcntl
import gc
import os
import stat
import sys
import threading
from contextlib import suppress
from multiprocessing.connection import Connection as Pipe
from multiprocessing.reduction import recv_handle
from pathlib import Path

from . import child
from .groups import lead_group
from .messages import Pipes, Ready, Sender, Setup


def main(pipes: Pipes) -> None:
    """Answers `fork` and its pipes with the ID of a new process, and such an ID with the exit code of that process."""
    lead_group(pipes)
    with child.exiting(Sender(pipes.data)):
        setup: Setup = pipes.data.recv()
        child.import_application(setup)
        child.flush_streams()
        gc.freeze()  # Otherwise the garbage collector of each fork would copy the shared memory.
        pipes.data.send(Ready(_obstacle(pipes)))
        while (request := pipes.data.recv()) is not None:
            pipes.data.send(_fork(pipes) if request == "fork" else os.waitstatus_to_exitcode(os.waitpid(request, 0)[1]))


def _fork(own: Pipes) -> int:
    pipes = Pipes(*(Pipe(recv_handle(own.data)) for _ in own))
    if pid := os.fork():
        pipes.close()
        return pid
    try:
        atexit._clear()  # The template's handlers could delete what all processes share, such as a temporary folder.
        if numpy_random := sys.modules.get("numpy.random"):  # Python reseeds only its own generator.
            numpy_random.seed()
        child.main(pipes)
    finally:
        os._exit(1)


def _obstacle(pipes: Pipes) -> str:
    """Names something that the imports have left behind and that a fork must not inherit, or returns an empty text."""
    if threads := [one.name for one in threading.enumerate() if one is not threading.main_thread()]:
        return f"importing your code starts the thread {threads[0]!r}"
    with suppress(ChildProcessError):  # Forks that share the pipes to a tool would read each other's responses.
        os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        return "importing your code starts a subprocess"
    own = Path("/proc/self")
    if not own.exists():
        return "/proc is not available"
    for link in list((own / "fd").iterdir()):
        number = int(link.name)
        with suppress(OSError):  # The listing includes its own descriptor.
            mode = os.fstat(number).st_mode
            is_log = fcntl.fcntl(number, fcntl.F_GETFL) & os.O_APPEND
            if not (number in (0, 1, 2, pipes.data.fileno()) or is_log or stat.S_ISFIFO(mode) or stat.S_ISCHR(mode)):
                return f"importing your code opens {'a connection' if stat.S_ISSOCK(mode) else link.readlink()}"
    # Libraries that are prepared for a fork, such as NumPy's OpenBLAS, stop their threads when it happens.
    os.waitpid(os.fork() or os._exit(0), 0)
    return "importing your code starts a thread in a C library" if len(list((own / "task").iterdir())) > 1 else ""
