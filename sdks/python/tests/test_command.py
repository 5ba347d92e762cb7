"""`corvo-worker` in a real process, and the guide for FastAPI."""

import asyncio
import os
import signal
import socket
import sys
from pathlib import Path
from urllib.error import HTTPError

import pytest
from programs import EXAMPLES, python, request
from real_server import RealServer
from scale import scaled

import corvo
from corvo import command

TASKS = """
import contextlib, os, pathlib, threading, time
import corvo

kept = []

@contextlib.asynccontextmanager
async def lifespan():
    yield "shared"

@corvo.job(os.environ["QUEUE"], max_attempts=1)
def work(what, job):
    print("running", what)
    if what == "fail":
        raise ValueError("no")
    if what == "discard":
        raise corvo.Discard("useless")
    if what == "leak":
        kept.append(b"x" * 150_000_000)
        threading.Thread(target=time.sleep, args=[600], daemon=False).start()
    while what == "wait" and not pathlib.Path("go").exists():
        time.sleep(0.01)
    return {"pid": os.getpid(), "state": job.state, "version": "first"}

@corvo.job(os.environ["QUEUE"] + "-nightly", schedule=corvo.Cron("0 3 * * *"))
def nightly(): ...

backwards = corvo.Codec("backwards", lambda text, _: corvo.Encoded(text[::-1]), lambda encoded: encoded.data[::-1])

alias, without_handler = work, corvo.define_job("other")
"""
PID_1 = ("unshare", "--map-root-user", "--pid", "--kill-child")


@pytest.fixture
def worker(tmp_path: Path, server: RealServer, queue: str):
    """Starts the command on the module above."""
    (tmp_path / "tasks.py").write_text(TASKS)

    def start(*flags: str, **options):
        flags = flags if "--schedule-set" in flags else (*flags, "--queues", queue)
        return python(tmp_path, "-m", "corvo", "tasks", "--server", server.url, *flags, QUEUE=queue, **options)

    return start


def child_of(pid: int) -> int:
    return int(Path(f"/proc/{pid}/task/{pid}/children").read_text())


async def test_it_runs_logs_and_drains_as_pid_1(worker, client: corvo.Client, queue: str, tmp_path: Path) -> None:
    async with worker("--schedule-set", queue, "--lifespan", "tasks:lifespan", wrapper=PID_1) as program:
        await program.prints(f"concurrency 10. for: {queue}, {queue}-nightly$")
        await program.prints("Connected to Corvo")
        failing = await client.enqueue(queue, "fail", max_attempts=1)
        await program.prints(rf"ERROR corvo: {queue} {failing.id} failed \(attempt 1 of 1\) and is now dead: no")
        await program.prints('raise ValueError."no".')
        await client.enqueue(queue, "discard", max_attempts=3)
        await program.prints(r"failed \(attempt 1 of 3\) and is now dead: useless")
        waiting = await client.enqueue(queue, "wait")
        await program.prints("running wait")
        os.kill(child_of(program.process.pid), signal.SIGTERM)
        await program.prints("is stopping because it received a signal")
        (tmp_path / "go").touch()
        await program.prints(f"INFO corvo: {queue} {waiting.id} completed in")
        assert await program.exit_code() == 0
    assert (await client.job(waiting.id)).result == {"pid": 1, "state": "shared", "version": "first"}
    assert (await client.schedules.get(f"{queue}-nightly")).cron == "0 3 * * *"


async def test_it_takes_a_codec(worker, client: corvo.Client, queue: str) -> None:
    added = await client.enqueue(queue, "plain")
    async with worker("--codec", "tasks:backwards"):
        assert '"backwards"' in (await client.finished(added.id)).result_json


async def test_a_signal_during_the_imports_ends_pid_1(worker, tmp_path: Path) -> None:
    (tmp_path / "tasks.py").write_text("import time\nprint('importing')\ntime.sleep(600)")
    async with worker(wrapper=PID_1) as program:
        await program.prints("importing")
        os.kill(child_of(program.process.pid), signal.SIGTERM)
        assert await program.exit_code() == 0


async def test_max_jobs_restarts_without_cutting_a_job_short(
    worker, client: corvo.Client, queue: str, tmp_path: Path
) -> None:
    added = await client.enqueue_many([corvo.add(queue, what) for what in ("wait", "a", "b")])
    async with worker("--max-jobs", "2", "--shutdown-timeout", "0", wrapper=PID_1) as program:
        await program.prints(f"{added[1].id} completed")
        (tmp_path / "go").touch()
        jobs = [await client.finished(one.id) for one in added]
        assert [(job.attempt, job.state) for job in jobs] == [(1, "completed")] * 3
        assert jobs[0].result["pid"] == jobs[1].result["pid"] != jobs[2].result["pid"]
        os.kill(child_of(program.process.pid), signal.SIGTERM)
        assert await program.exit_code() == 0
    assert "given up" not in program.output


@pytest.mark.proof
async def test_max_memory_restarts_and_the_worker_ends_with_its_supervisor(
    worker, client: corvo.Client, queue: str
) -> None:
    async with worker("--max-memory", "140MB") as program:
        first, leaking = [await client.call(queue, what) for what in ("a", "leak")]
        await program.prints("more than --max-memory")
        await program.prints("still running 5 s after its worker stopped")
        await program.prints("Starting a worker")
        assert first["pid"] == leaking["pid"] != (await client.call(queue, "b"))["pid"]
        program.process.kill()
        await program.prints("its supervisor has exited")
        await program.prints("The worker has stopped")


async def test_reload_survives_a_syntax_error_and_a_second_signal_ends_it(
    worker, client: corvo.Client, queue: str, tmp_path: Path
) -> None:
    async with worker("--reload") as program:
        assert (await client.call(queue, "a"))["version"] == "first"
        (tmp_path / "tasks.py").write_text("def broken(:")
        await program.prints("SyntaxError")
        await program.prints("will start again when a file changes")
        (tmp_path / "tasks.py").write_text(TASKS.replace("first", "second"))
        assert (await client.call(queue, "b"))["version"] == "second"
        await client.enqueue(queue, "wait")
        await program.prints("running wait")
        os.killpg(program.process.pid, signal.SIGINT)  # as Ctrl-C does
        await program.prints("is stopping")
        await asyncio.sleep(1.1)  # an earlier signal would count as a duplicate of the first
        assert program.process.returncode is None
        os.killpg(program.process.pid, signal.SIGINT)
        assert await program.exit_code() == 130


async def test_it_waits_for_an_unreachable_server(worker) -> None:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{unused.getsockname()[1]}"
        async with worker("--server", url) as program:
            await program.prints(f"WARNING .* will be retried: cannot reach Corvo at {url}")
            assert await program.terminate() == 0
    assert "Connected" not in program.output


async def test_a_worker_that_the_server_rejects_ends_its_supervisor(worker, tmp_path: Path, queue: str) -> None:
    (tmp_path / "tasks.py").write_text(TASKS.replace("0 3 * * *", "0 25 * * *"))
    async with worker("--schedule-set", queue, "--max-jobs", "5") as program:
        await program.prints("corvo-worker: error: the worker stopped: .*cron")
        assert await program.exit_code() == 1


@pytest.mark.parametrize(
    ("arguments", "code", "message"),
    [
        ("missing.tasks", 1, "there is no module missing.tasks in"),
        ("needs_more", 1, 'cannot import needs_more:\nTraceback (most recent call last):\n  File "{}/needs_more.py"'),
        ("some_tasks json", 1, "no jobs found in json."),
        ("app/tasks.py", 2, "For the file myapp/tasks.py, write myapp.tasks"),
        ("some_tasks", 2, "the worker needs --schedule-set"),
        ("some_tasks --queues q,mial", 2, "'mial', but no such handler was found. Choose from: q, q-nightly"),
        ("some_tasks --concurrency 0", 2, "--concurrency must be a whole number from 1"),
        ("some_tasks --queues q --health 80x", 2, "--health must be an address"),
        ("some_tasks --lifespan some_tasks:kept", 2, "'some_tasks:kept' is not a function"),
        ("some_tasks --queues q --on-event asyncio:sleep", 2, "--on-event must be a plain function"),
        ("some_tasks --queues q --on-error asyncio:sleep", 2, "--on-error must be a plain function"),
        ("some_tasks --max-memory 512", 2, "such as 512MiB"),
        ("some_tasks --reload-dir .", 2, "--reload-dir needs --reload"),
    ],
)
def test_errors(arguments: str, code: int, message: str, tmp_path: Path, monkeypatch, capsys) -> None:
    (tmp_path / "some_tasks.py").write_text(TASKS)
    (tmp_path / "needs_more.py").write_text("import not_installed")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("QUEUE", "q")
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setattr(sys, "argv", ["corvo-worker", *arguments.split()])
    monkeypatch.setattr(command, "configure_logging", lambda *_: None)  # it would change the logs of other tests
    with pytest.raises(SystemExit) as exited:
        command.main()
    assert exited.value.code == code
    assert message.format(tmp_path) in capsys.readouterr().err


def test_every_option_of_a_worker_has_a_flag(monkeypatch, capsys) -> None:
    monkeypatch.setattr(sys, "argv", ["corvo-worker", "--help"])
    with pytest.raises(SystemExit):
        command.main()
    text = capsys.readouterr().out
    options = corvo.Worker.__init__.__kwdefaults__.keys() - {"shutdown_signals"}
    assert [name for name in options if f"--{name.replace('_', '-')} " not in text] == []


async def test_the_guide_for_fastapi(app_key: None) -> None:
    folder = EXAMPLES / "fastapi"
    async with (
        corvo.connect() as client,
        python(folder, "-m", "corvo", "tasks") as worker,
        python(folder, "-m", "uvicorn", "main:app", "--port", "0") as web,
    ):
        url = (await web.prints(r"running on (\S+)"))[1] + "/invoices"
        added = await request(url, b'{"customer": "ada", "cents": 1250}', "application/json")
        await worker.prints(f"invoices {added['id']} completed in")
        assert await request(f"{url}/{added['id']}") == {"state": "completed", "invoice": "ada owes 12.50"}
        for job_id in ("nothing", (await client.enqueue("private", None)).id):
            with pytest.raises(HTTPError, match="404"):
                await request(f"{url}/{job_id}")
    if scaled(0, 1):
        async with python(folder, "-m", "pytest", "-p", "no:cacheprovider") as tests:
            await tests.prints("2 passed")
