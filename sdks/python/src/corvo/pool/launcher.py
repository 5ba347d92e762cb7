"""Starts, watches and kills the operating system's processes for a pool. These calls block, so threads make them."""

import multiprocessing
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from multiprocessing.reduction import send_handle
from typing import Any
from weakref import WeakSet

from .._worker.signals import held_back
from .._worker.worker_options import log
from . import child, logs
from .groups import kill_tree, reap_group
from .messages import Logged, Pipes, Ready, Sender, Setup, SetupError

if sys.platform == "linux":
    from . import template

_spawn = multiprocessing.get_context("spawn")
_all: WeakSet[Process] = WeakSet()


class Process:
    """A running process. One thread receives from it and finally calls `close`, and any thread may call the rest."""

    def __init__(self, pid: int, pipes: Pipes, wait: Callable[[], int | None]) -> None:
        self.pid, self.pipes, self.send, self.notify = pid, pipes, Sender(pipes.data), Sender(pipes.notices)
        self._wait = wait
        self._lock = threading.Lock()
        self._killed_groups: set[int] | None = None
        self._ending = ""
        _all.add(self)

    def receive(self) -> Any:
        """Returns the next message that is not a log record, or None if the process has ended."""
        with suppress(EOFError, OSError):
            while isinstance(message := self.pipes.data.recv(), Logged):
                logs.write(message)
            return message
        return None

    def set_up(self, setup: Setup, timeout: float) -> Ready:
        """Waits until the process is ready. Otherwise it closes the process, and raises `SetupError`."""
        with self._killed_after(timeout):
            with suppress(OSError):
                self.send(setup)
            message = self.receive()
        if isinstance(message, Ready):
            return message
        is_late = self._killed_groups is not None
        ending = self.close()
        cause = message or (
            f"it was not ready within the setup_timeout of {timeout:g} s" if is_late else f"it {ending}"
        )
        raise SetupError(f"a process of the pool could not start: {cause}")

    def stop(self, grace: float) -> None:
        """Lets the process clean up and exit, and closes it."""
        with self._killed_after(grace), suppress(OSError):
            self.send(None)
            while self.receive():
                pass
        self.close()

    @contextmanager
    def _killed_after(self, seconds: float) -> Iterator[None]:
        timer = threading.Timer(seconds, self.kill)
        timer.daemon = True
        timer.start()
        try:
            yield
        finally:
            timer.cancel()
            timer.join()

    def send_signal(self, number: int) -> None:
        with self._lock, suppress(OSError):
            if self._killed_groups is None:  # Afterwards, another process may have the ID.
                os.kill(self.pid, number)

    def kill(self) -> None:
        """Kills the process and everything that it has started."""
        with self._lock:
            if self._killed_groups is None:
                self._killed_groups = kill_tree(self.pid)

    def close(self) -> str:
        """Kills what is left, and describes how the process has ended."""
        if not self._ending:
            self.kill()
            self._ending = _describe_exit(self._wait())
            for group in self._killed_groups or ():
                reap_group(group, killed=True)
            for pipe in (self.send, self.notify, self.pipes.lifeline):
                pipe.close()
        return self._ending


def _describe_exit(code: int | None) -> str:
    if code is None or code >= 0:
        return "exited unexpectedly" + ("" if code is None else f" with exit code {code}")
    name = next((one.name for one in signal.Signals if one == -code), f"signal {-code}")
    return f"was killed by {name}" + (", which often means that it ran out of memory" if name == "SIGKILL" else "")


class Launcher:
    """Forks processes from a template where that is safe, and otherwise starts a new interpreter for each."""

    def __init__(self, setup_timeout: float) -> None:
        self._timeout = setup_timeout
        self._can_fork = sys.platform == "linux"
        self._template: Process | None = None
        self._turn = threading.RLock()
        self._starting: set[Process] = set()
        self._is_cancelled = False

    def start(self, setup: Setup) -> Process:
        """Returns a process that is ready for jobs."""
        with self._turn:
            if self._is_cancelled:
                raise SetupError("the worker has stopped")
            process = self._fork(setup) or _start_interpreter(child.main)
        self._set_up(process, setup)
        return process

    def _set_up(self, process: Process, setup: Setup) -> Ready:
        self._starting.add(process)
        try:
            return process.set_up(setup, 0 if self._is_cancelled else self._timeout)
        finally:
            self._starting.discard(process)

    def _fork(self, setup: Setup) -> Process | None:
        if self._template and self._template.pipes.data.poll():  # It has died, but its forks do not depend on it.
            # Its pipe closes before its forks get another parent, and until then `close` would kill them too.
            self._template.send_signal(signal.SIGKILL)
            with suppress(ChildProcessError):
                os.waitid(os.P_PID, self._template.pid, os.WEXITED | os.WNOWAIT)
            self.close(0)
        if self._can_fork and not self._template:
            started = _start_interpreter(template.main)
            if obstacle := self._set_up(started, setup).obstacle:
                log.warning("Each process of the pool has to import your code by itself, because %s.", obstacle)
                self._can_fork = False
                started.stop(1)
            else:
                self._template = started
        if not (parent := self._template):
            return None
        own, other = _pipes()
        parent.send("fork")
        for pipe in other:
            send_handle(parent.pipes.data, pipe.fileno(), parent.pid)
        other.close()
        if not isinstance(pid := parent.receive(), int):
            raise SetupError(f"the template process could not fork: {pid or 'it has exited'}")
        return Process(pid, own, partial(self._wait_for_fork, parent, pid))

    def _wait_for_fork(self, parent: Process, pid: int) -> int | None:
        with self._turn, suppress(OSError):
            parent.send(pid)
            return code if isinstance(code := parent.receive(), int) else None
        return None

    def cancel(self) -> None:
        """Kills the processes that are still being set up, and starts no more."""
        self._is_cancelled = True
        for process in list(self._starting):
            process.kill()

    def kill(self) -> None:
        """Kills the template."""
        if process := self._template:
            process.kill()

    def close(self, grace: float) -> None:
        """Ends the template."""
        with self._turn:
            if self._template:
                self._template.stop(grace)
                self._template = None


def _pipes() -> tuple[Pipes, Pipes]:
    """Returns the worker's ends and the process's ends."""
    other, own = zip(_spawn.Pipe(), _spawn.Pipe(duplex=False), _spawn.Pipe(duplex=False), strict=True)
    return Pipes(*own), Pipes(*other)


def _start_interpreter(main: Callable[[Pipes], None]) -> Process:
    own, other = _pipes()
    process = _spawn.Process(target=main, args=(other,), name="corvo-handler", daemon=True)
    with held_back():  # It imports the main module before it has signal handlers.
        process.start()
    other.close()

    def wait() -> int | None:
        process.join()
        return process.exitcode

    assert process.pid
    return Process(process.pid, own, wait)


def _forget_all() -> None:
    """A fork that one of the worker's own handlers makes must not keep the pool's lifelines open."""
    for process in list(_all):
        process.pipes.close()
    _all.clear()


if sys.platform != "win32":
    os.register_at_fork(after_in_child=_forget_all)
