import os
import urllib.request
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from watching import until

import corvo
from corvo.testing import DevServer


@corvo.job("reminders", max_attempts=2, backoff_base=3600)
async def remind(name: str, job: corvo.Job[str]) -> str:
    if job.attempt == 1:
        raise OSError("away")
    return f"dear {name}"


def metrics(server: DevServer) -> list[str]:
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{server.url}/api/v1/metrics") as answer:
        return answer.read().decode().splitlines()


async def test_days_pass_at_once(corvo_server: DevServer) -> None:
    """The clock waits only 100 ms for a worker that has not asked for jobs. So a fetch waits for each attempt."""
    async with corvo_server.connect() as client, corvo.Worker(client, [remind]), corvo.Worker(client, [remind]):
        await until(lambda: "corvo_fetch_waiters 2" in metrics(corvo_server))
        added = await client.enqueue(remind, "ada", delay=timedelta(days=1))
        await corvo_server.advance(hours=23)
        assert (await client.job(added.id)).state == "scheduled"
        await corvo_server.advance(hours=1)
        assert (await client.job(added.id)).state == "retrying"
        await corvo_server.advance(hours=2)
        assert (await client.job(added.id)).result == "dear ada"
        assert corvo_server.now() > datetime.now(UTC) + timedelta(days=1)


def test_a_test_has_jobs_and_a_clock_of_its_own(corvo_server: DevServer) -> None:
    assert corvo_server.now() < datetime.now(UTC) + timedelta(hours=1)
    with corvo_server.connect_sync() as client:
        assert client.queues() == []
        client.enqueue("reminders", "bob")
        client.fetch(["reminders"])
        corvo_server.advance_sync(minutes=2, settle=False)
        assert client.queues()[0].active == 0  # the lease has ended


def test_the_npm_package_starts_and_stops(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("CORVO_BIN")
    monkeypatch.setattr(os, "get_exec_path", lambda env=None: [])  # nothing on PATH
    monkeypatch.chdir(Path(__file__).parent)
    with DevServer() as server:
        assert server.now()
    with server.connect_sync(tries=1) as client, pytest.raises(corvo.UnavailableError):
        client.server_version()


def test_a_missing_server_says_how_to_install_it(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.delenv("CORVO_BIN")
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    with pytest.raises(RuntimeError, match=r"Install the corvo-server package with pip.*macOS.*npm install.*WSL"):
        DevServer()


def test_a_server_that_does_not_start_says_why(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    program = tmp_path / "corvo"
    program.write_text("#!/bin/sh\necho 'error: corvo needs Node 24' >&2\nexit 1\n")
    program.chmod(0o755)
    monkeypatch.setenv("CORVO_BIN", str(program))
    with pytest.raises(RuntimeError, match="corvo needs Node 24"):
        DevServer()


def test_a_file_of_settings_applies_to_the_test_s_namespace(corvo_server: DevServer, tmp_path: Path) -> None:
    file = tmp_path / "corvo.yaml"
    file.write_text("limits: [{name: crm, queues: [crm.sync], concurrency: 3}]")
    corvo_server.apply(file)
    with corvo_server.connect_sync() as client:
        assert client.limits.get("crm").concurrency == 3
    file.write_text("limit: []")
    with pytest.raises(RuntimeError, match='did you mean "limits"'):
        corvo_server.apply(file)
