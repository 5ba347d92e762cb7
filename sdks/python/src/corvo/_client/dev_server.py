"""A real server for tests, with a clock that the test moves."""

import asyncio
import json
import os
import shutil
import subprocess
import sys
import sysconfig
import threading
import urllib.error
import urllib.request
import uuid
from collections import deque
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, Self

from .._core.conversions import seconds
from .._core.errors import error_of
from .client import Client, connect
from .sync_client import SyncClient, connect_sync

_TEN_YEARS = 3660 * 86_400


def _program() -> str:
    """Finds the `corvo` executable: in `CORVO_BIN`, in this Python environment, on the PATH, or in `node_modules`."""
    in_npm = (str(folder / "node_modules" / ".bin") for folder in (Path.cwd(), *Path.cwd().parents))
    # The environment's scripts are not on the PATH unless the environment has been activated.
    folders = [sysconfig.get_path("scripts"), *os.get_exec_path(), *in_npm]
    found = os.environ.get("CORVO_BIN") or shutil.which("corvo", path=os.pathsep.join(folders))
    if not found:
        raise RuntimeError(
            "Cannot find the corvo executable. Install the corvo-server package with pip, "
            "or set CORVO_BIN to the path of the executable. That package does not exist for macOS and Alpine: "
            "there, install Node.js 26 and run `npm install --global @corvo/cli`. On Windows, run the tests in WSL."
        )
    return found


class DevServer:
    """`corvo dev --virtual-clock`: leases, delays, back-off and schedules follow a clock that stands still until
    `advance`.

    Use it through the fixture `corvo_server`, or as a context manager: `with DevServer() as server:`.

    Args:
        force_replay: Makes a handler with steps start again from the top after every outcome, which exposes side
            effects outside of steps.

    Attributes:
        url: Address of the server.
        namespace: Namespace of `connect` and `connect_sync`. None: the default one.
        moved: Whether a test has moved the clock.
    """

    def __init__(self, *, force_replay: bool = True) -> None:
        self.namespace: str | None = None
        self.moved = False
        command = [_program(), "dev", "--virtual-clock", "--bind", "127.0.0.1:0", "-o", "json"]
        command += ["--force-replay"] if force_replay else []
        self._process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self._last_errors: deque[str] = deque(maxlen=20)
        self._error_reader = threading.Thread(target=self._forward_errors, daemon=True)
        self._error_reader.start()
        assert self._process.stdout
        line = self._process.stdout.readline()
        if not line:
            code = self._process.wait()
            self._error_reader.join()
            self._process.stdout.close()
            raise RuntimeError(f"{' '.join(command)} exited with code {code}:\n{''.join(self._last_errors)}")
        self.url: str = json.loads(line)["url"]

    def _forward_errors(self) -> None:
        """Copies the server's stderr to ours, and keeps its last lines to explain a failed start."""
        assert self._process.stderr
        with self._process.stderr as lines:
            for line in lines:
                self._last_errors.append(line)
                sys.stderr.write(line)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> None:
        """Stops the server. Its data is deleted."""
        self._process.terminate()
        self._process.wait()
        if self._process.stdout:
            self._process.stdout.close()

    def connect(self, **options: Any) -> Client:
        """Returns a client for this server. It takes the options of `corvo.connect`."""
        return connect(self.url, **{"namespace": self.namespace, **options})

    def connect_sync(self, **options: Any) -> SyncClient:
        """Returns a synchronous client for this server. It takes the options of `corvo.connect`."""
        return connect_sync(self.url, **{"namespace": self.namespace, **options})

    def new_namespace(self) -> None:
        """From now on clients have a namespace without jobs."""
        name = f"test-{uuid.uuid4().hex[:12]}"
        with connect_sync(self.url) as client:
            client.access.create_namespace(name)
        self.namespace = name

    def apply(self, file: str | os.PathLike[str]) -> None:
        """Applies a file of settings, such as your `corvo.yaml`, to this test's namespace, as `corvo apply` does.

        Raises:
            RuntimeError: The file has a mistake.
        """
        command = [_program(), "apply", os.fspath(file), "--server", self.url, "--yes"]
        # The developer's own key and namespace are not meant for this server.
        env = {k: v for k, v in os.environ.items() if not k.startswith("CORVO_") or k == "CORVO_CACHE_DIR"}
        env["CORVO_NAMESPACE"] = self.namespace or "default"
        done = subprocess.run(command, env=env, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise RuntimeError(done.stderr)

    async def advance(self, *, settle: bool = True, **duration: float) -> datetime:
        """Moves the clock forward, from deadline to deadline, so that everything happens in its order.

        Before each step it waits until connected workers are idle. Returns the new time.

        Args:
            settle: False: does not wait for workers, for tests of lost leases.
            **duration: As for `datetime.timedelta`: `days=1`, `minutes=5`. At most ten years.

        Raises:
            WrongStateError: After 5 s workers are still busy. The message names their jobs.
        """
        return await asyncio.to_thread(self.advance_sync, settle=settle, **duration)

    def now(self) -> datetime:
        """The server's current time."""
        return self.advance_sync(settle=False)

    def advance_sync(self, *, settle: bool = True, **duration: float) -> datetime:
        """`advance` for tests without an event loop."""
        self.moved = self.moved or bool(duration)
        length = seconds("duration", timedelta(**duration), 0, _TEN_YEARS)
        body = json.dumps({"duration_ms": round(length * 1000), "settle": settle}).encode()
        headers = {"Content-Type": "application/json"}
        request = urllib.request.Request(f"{self.url}/api/v1/dev/clock", body, headers)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(request) as answer:
                return datetime.fromisoformat(json.load(answer)["now"])
        except urllib.error.HTTPError as refused:
            said = json.load(refused)
            raise error_of(said["error"], reason="WRONG_STATE", code="failed_precondition") from None
