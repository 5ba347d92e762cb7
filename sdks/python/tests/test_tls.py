"""A server with a private authority, which also wants a certificate of its clients."""

import socket
import ssl
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_server import RealServer

import corvo


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with the certificates and keys of `server` and `client`. Each is its own authority."""
    folder = tmp_path_factory.mktemp("tls")
    for name in ("server", "client"):
        command = f"openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN={name} -keyout {name}.key"
        command += f" -out {name}.pem -addext subjectAltName=IP:127.0.0.1"
        subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)
    return folder


@pytest.fixture(scope="module")
def url(files: Path) -> Iterator[str]:
    flags = {"tls-cert": "server.pem", "tls-key": "server.key", "tls-client-ca": "client.pem"}
    server = RealServer(*(f"--{flag}={files / name}" for flag, name in flags.items()))
    yield server.url.replace("http:", "https:")
    server.stop()


def tls(files: Path, **names: str) -> corvo.Tls:
    return corvo.Tls(**{part: (files / name).read_bytes() for part, name in names.items()})


async def test_a_worker_with_certificates_as_an_option(
    url: str, files: Path, queue: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CORVO_CA_CERT", str(files / "client.pem"))  # the option counts instead

    @corvo.job(queue)
    async def double(task: int) -> int:
        return task * 2

    given = tls(files, ca="server.pem", cert="client.pem", key="client.key")
    async with corvo.connect(url, tls=given) as client, corvo.Worker(client, [double]):
        assert await client.call(double, 2, timeout=60) == 4


def test_a_blocking_client_with_certificates_of_the_environment(
    url: str, files: Path, queue: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, file in {"CA_CERT": "server.pem", "CLIENT_CERT": "client.pem", "CLIENT_KEY": "client.key"}.items():
        monkeypatch.setenv(f"CORVO_{name}", str(files / file))
    with corvo.connect_sync(url) as client:
        assert client.enqueue(queue, 1).status == "pending"


@pytest.mark.parametrize("scheme", ["https", "HTTPS"])
async def test_credentials_stay_on_tls(url: str, files: Path, scheme: str) -> None:
    """Also if a server names a leader without TLS. The server of this test answers nothing else."""
    given = tls(files, ca="server.pem", cert="client.pem", key="client.key")
    async with corvo.connect(url.replace("https", scheme), tls=given, tries=1) as client:
        servers = client._connection.servers
        assert servers
        assert not servers._may_follow(servers.current().url, "http://127.0.0.1:1")
        assert servers._may_follow(servers.current().url, "https://127.0.0.1:1")
        assert await client.server_version()


@pytest.mark.parametrize(
    "names",
    [{"cert": "client.pem", "key": "client.key"}, {"ca": "server.pem"}],
    ids=["unknown authority", "no client certificate"],
)
async def test_both_sides_must_be_trusted(url: str, files: Path, names: dict[str, str]) -> None:
    async with corvo.connect(url, tls=tls(files, **names), tries=1) as client:
        with pytest.raises(corvo.CorvoError) as refused:
            await client.server_version()
    assert refused.value.reason == "UNAVAILABLE"


GEVENT_PRODUCER = """
from gevent import monkey
monkey.patch_all()
import sys, corvo
tls = corvo.Tls(ca=open(sys.argv[2], "rb").read())
try:
    corvo.connect_sync(sys.argv[1], tls=tls, request_timeout=2).enqueue_many([corvo.add("q", "x" * 250_000)] * 60)
except corvo.CallTimeoutError:
    print("timed out")
"""


def test_a_call_under_gevent_times_out_if_the_peer_stops_reading(files: Path) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files / "server.pem", files / "server.key")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(60)
        url = f"https://127.0.0.1:{listener.getsockname()[1]}"
        command = [sys.executable, "-c", GEVENT_PRODUCER, url, files / "server.pem"]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as producer:
            try:
                with context.wrap_socket(listener.accept()[0], server_side=True):
                    assert producer.communicate(timeout=30)[0] == b"timed out\n"
            finally:
                producer.kill()
