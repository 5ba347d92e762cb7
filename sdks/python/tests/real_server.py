"""`corvo server` with real time and a data directory, which can be killed."""

import os
import re
import subprocess
import tempfile
from pathlib import Path


class RealServer:
    """Keeps its port and its data over `kill` and `start`."""

    def __init__(self, *flags: str) -> None:
        self._flags = flags
        self._folder = tempfile.TemporaryDirectory(prefix="corvo-python-")
        self._port = 0
        self.url = ""
        self.start()

    def start(self) -> None:
        """Returns when it serves."""
        flags = ["--data-dir", str(Path(self._folder.name, "data")), "--log-segment-size", "1MiB", *self._flags]
        command = [os.environ["CORVO_BIN"], "server", "--bind", f"127.0.0.1:{self._port}", *flags]
        self._process = subprocess.Popen(command, stderr=subprocess.PIPE, text=True)
        lines = []
        assert self._process.stderr
        for line in self._process.stderr:
            lines.append(line)
            ready = re.search(r"corvo server ready.* bind=(\S+):(\d+)", line)
            if ready:
                self._port = int(ready[2])
                self.url = f"http://127.0.0.1:{self._port}"
                return
        raise RuntimeError("the server ended:\n" + "".join(lines))

    def kill(self) -> None:
        """`kill -9`."""
        self._process.kill()
        self._process.wait()
        if self._process.stderr:
            self._process.stderr.close()

    def stop(self) -> None:
        """Ends it, and deletes its data."""
        self.kill()
        self._folder.cleanup()
