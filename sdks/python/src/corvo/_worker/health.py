"""Liveness, readiness and metrics of a worker over HTTP, for Kubernetes and Prometheus."""

import socket
import threading
from collections import Counter
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Health:
    """Serves `/livez`, `/readyz` and `/metrics` from threads of its own, so that a blocked event loop can be seen.

    `/livez` fails after 10 leases of a silent event loop, or when as many handlers are stuck as the worker has slots,
    but never because the server is away. `/readyz` needs an answer of the server within the last minute.
    """

    def __init__(
        self, address: str, alive: Callable[[], bool], ready: Callable[[], bool], gauges: Callable[[], dict[str, int]]
    ) -> None:
        host, _, port = address.rpartition(":")
        if not port.isdigit():
            raise ValueError(f"health must be an address such as 0.0.0.0:8081 or :8081, not {address!r}")
        self.events: Counter[str] = Counter()

        def metrics() -> str:
            lines = [f"corvo_worker_{name} {value}" for name, value in gauges().items()]
            lines += [f'corvo_worker_events_total{{event="{name}"}} {n}' for name, n in sorted(self.events.items())]
            return "\n".join(lines) + "\n"

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                checks = {"/livez": alive, "/readyz": ready}
                if self.path in checks:
                    good = checks[self.path]()
                    self._answer(200 if good else 503, "ok\n" if good else "failed\n")
                elif self.path == "/metrics":
                    self._answer(200, metrics())
                else:
                    self._answer(404, "not found\n")

            def _answer(self, status: int, text: str) -> None:
                body = text.encode()
                self.send_response(status)
                self.send_header("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_: object) -> None:
                """Probes are not worth a line."""

        class Server(ThreadingHTTPServer):
            address_family = socket.AF_INET6 if ":" in host else socket.AF_INET

        self._server = Server((host.strip("[]"), int(port)), Handler)
        self._server.daemon_threads = True
        self.port = self._server.server_address[1]
        threading.Thread(target=self._server.serve_forever, name="corvo-health", daemon=True).start()

    def close(self) -> None:
        """Frees the port."""
        self._server.shutdown()
        self._server.server_close()
