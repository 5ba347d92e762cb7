"""The backend and its worker, with a real Corvo server and the PostgreSQL at DATABASE_URL."""

import json
import os
import shutil
import socket
import sqlite3
import subprocess
import sys
from contextlib import closing
from datetime import UTC, datetime, timedelta
from importlib import import_module
from pathlib import Path
from urllib.error import HTTPError

import django
import psycopg
import pytest
from django.core.exceptions import ImproperlyConfigured
from django.core.management import CommandError, call_command
from django.core.management.base import SystemCheckError
from django.db import connection, transaction
from django.tasks import exceptions
from django.test import override_settings
from programs import EXAMPLES, python, request
from real_server import RealServer
from scale import scaled
from watching import stopped

import corvo
from corvo.django import add_to_outbox

SITE = Path(__file__).parent / "site"


@pytest.fixture(scope="module")
def tasks(server: RealServer):
    """Sets up Django in this process, and gives the module with the tasks."""
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(SITE)
        patch.setenv("DJANGO_SETTINGS_MODULE", "library.settings")
        patch.setenv("CORVO_SERVER", server.url)
        django.setup()
        yield import_module("library.tasks")


@pytest.fixture(scope="module")
def log(tasks, tmp_path_factory):
    """Runs a worker with a single thread, and gives the file with its output."""
    path = tmp_path_factory.mktemp("worker") / "log"
    flags = ["--concurrency", "1", "--queues", "default,other,thread,loop,process", "--worker-id", "w1"]
    flags += ["--around-job", "contextlib:nullcontext"]  # It must not replace the database cleanup.
    with path.open("w") as file:
        worker = subprocess.Popen([sys.executable, "-u", SITE / "manage.py", "corvo_worker", *flags], stdout=file)
        yield path
        worker.terminate()
        assert worker.wait(60) == 0


@pytest.fixture
def finish(log: Path, server: RealServer):
    """Waits for a task, and returns its refreshed result."""
    with corvo.connect_sync(server.url) as client:

        def wait(result):
            client.finished(result.id, timeout=60)
            result.refresh()
            return result

        yield wait


def signals_of(log: Path, result) -> list[str]:
    prefix = f"signal {result.id} Backend "
    return [line.removeprefix(prefix) for line in log.read_text().splitlines() if line.startswith(prefix)]


@pytest.mark.parametrize(("options", "limit"), [({}, 10), ({"request_timeout": 60}, 60)])
def test_an_enqueue_gives_up_after_ten_seconds_by_default(tasks, monkeypatch, options, limit) -> None:
    limits = []

    async def never_answered(_wire, _path, _request, _response, timeout, _metadata):
        limits.append(timeout)
        raise InterruptedError

    monkeypatch.setattr("corvo._transport.wire._HttpWire.unary", never_answered)
    backend = import_module("corvo.django.backend").Backend("other", {"OPTIONS": options})
    with pytest.raises(InterruptedError):
        backend.client.enqueue("q", 1)
    assert len(limits) == 1
    assert limit / 3 < limits[0] <= limit


def test_a_task_returns_its_value(tasks, finish, log: Path) -> None:
    enqueued = []

    def remember(task_result, **_) -> None:
        enqueued.append((task_result.id, task_result.status))

    tasks.signals.task_enqueued.connect(remember)
    result = finish(tasks.add.enqueue(2, b=3))
    assert (result.status, result.return_value, result.attempts, result.errors) == ("SUCCESSFUL", 5, 1, [])
    assert result.enqueued_at <= result.started_at + timedelta(seconds=1)
    assert result.started_at == result.last_attempted_at <= result.finished_at
    read = tasks.add.get_result(result.id)
    assert (read.args, read.kwargs, read.task) == ([2], {"b": 3}, tasks.add)
    assert enqueued == [(result.id, "READY")]
    assert signals_of(log, result) == ["started RUNNING None", "finished SUCCESSFUL None"]


@pytest.mark.parametrize("value", [None, {}, [], "", 0, {"ü": [1.5, None]}])
async def test_an_asynchronous_task_returns_any_value(tasks, finish, value) -> None:
    result = finish(await tasks.echo.aenqueue(value))
    assert (await tasks.echo.aget_result(result.id)).return_value == value


def test_a_failure_keeps_its_class_and_is_not_retried(tasks, finish, log: Path) -> None:
    result = finish(tasks.fail.enqueue())
    assert (result.status, result.worker_ids) == ("FAILED", ["w1"])
    assert result.finished_at
    (error,) = result.errors
    assert error.exception_class is ValueError
    assert 'raise ValueError("no")' in error.traceback
    assert signals_of(log, result) == ["started RUNNING None", "finished FAILED <class 'ValueError'>"]


def test_a_task_has_a_flow_and_reports_to_its_limits(tasks, finish) -> None:
    tasks.call_api.get_backend().client.limits.put("api", queues=["default"], rate=1000)
    result = finish(tasks.call_api.enqueue(org="acme"))
    assert (result.return_value, result.attempts, result.errors) == (["acme", 600], 1, [])
    assert corvo.django.current_job() is None
    with pytest.raises(TypeError, match="put it below @task"):
        corvo.django.job_options(delay=1)(tasks.add)


def test_a_suspended_task_has_not_failed(tasks, finish, log: Path) -> None:
    result = finish(tasks.remind.enqueue())
    assert (result.return_value, result.errors) == (True, [])
    assert [line.split()[1] for line in signals_of(log, result)] == ["RUNNING", "READY", "RUNNING", "SUCCESSFUL"]


async def test_a_step_is_rejected_inside_a_transaction(tasks, log: Path, client: corvo.Client) -> None:
    job = await stopped(client, (await tasks.steps_and_transactions.aenqueue()).id)
    assert (job.state, [step.name for step in (await client.steps(job.id)).steps]) == ("parked", ["inside"])
    assert 'INVALID_STEP: "around": it was called inside transaction.atomic()' in job.errors[-1].error


def test_retries(tasks, finish, log: Path) -> None:
    result = finish(tasks.flaky.enqueue("succeed"))
    assert (result.return_value, result.attempts) == ([2, "builtins.KeyError"], 2)
    assert result.started_at <= result.last_attempted_at
    assert [line.split()[1] for line in signals_of(log, result)] == ["RUNNING", "READY", "RUNNING", "SUCCESSFUL"]
    assert tasks.flaky.get_result(result.id).backend == "retrying"
    result = finish(tasks.flaky.enqueue("discard"))
    assert (result.status, [error.exception_class for error in result.errors]) == ("FAILED", [KeyError, corvo.Discard])


@pytest.mark.parametrize("path", ["os.system", "library.tasks.session", "library.gone.add", "unloaded.run", 7])
def test_a_payload_that_is_not_a_task_runs_nothing(tasks, log: Path, tmp_path: Path, path) -> None:
    backend = tasks.add.get_backend()
    job_id = backend.client.enqueue("default", {"task": path, "args": [f"touch {tmp_path}/ran"]}, max_attempts=3).id
    job = backend.client.finished(job_id, timeout=60)
    assert (job.state, job.attempt) == ("dead", 1)
    assert "InvalidTask" in job.errors[0].error_type
    with pytest.raises(exceptions.TaskResultDoesNotExist):
        backend.get_result(job_id)
    assert not (tmp_path / "ran").exists()
    assert "unloaded was imported" not in log.read_text()


def test_a_task_from_another_program_gets_the_options_of_the_backend(tasks, log: Path) -> None:
    client = tasks.add.get_backend().client
    job_id = client.enqueue("default", {"task": "library.tasks.add", "args": [1, "one"]}).id
    job = client.finished(job_id, timeout=60)
    assert (job.state, job.attempt, job.max_attempts) == ("dead", 1, 1)


@pytest.mark.parametrize("result_id", ["job_01ARZ3NDEKTSV4RRFFQ69G5FAV", "nothing", "", "x" * 1000])
def test_an_unknown_id(tasks, result_id: str) -> None:
    with pytest.raises(exceptions.TaskResultDoesNotExist):
        tasks.add.get_result(result_id)


def test_priorities(tasks) -> None:
    client = tasks.add.get_backend().client
    expected = {100: "critical", 50: "critical", 49: "high", 1: "high", 0: "normal", -1: "3", -50: "6", -100: "9"}
    for priority, name in expected.items():
        result = tasks.add.using(queue_name="idle", priority=priority).enqueue(1, 2)
        assert (client.job(result.id).priority, tasks.add.get_result(result.id).task.priority) == (name, priority)
        client.cancel(result.id)


def test_the_outbox_gets_a_task_in_the_callers_transaction(tasks) -> None:
    with closing(connection), connection.cursor() as cursor:
        cursor.execute("CREATE TEMPORARY TABLE corvo_outbox (key text, job text)")
        with transaction.atomic():
            add_to_outbox(connection, tasks.add, 0, b=0)
            transaction.set_rollback(True)
        with pytest.raises(TypeError, match="open transaction"):
            add_to_outbox(connection, tasks.add, 1, b=1)
        with transaction.atomic():
            add_to_outbox(connection, tasks.add.using(priority=1), 2, b=3)
        cursor.execute("SELECT job FROM corvo_outbox")
        (job,) = [json.loads(text) for (text,) in cursor.fetchall()]
    assert (job["queue"], job["priority"], job["max_retries"]) == ("default", "high", 1)
    assert [job["payload"][name] for name in ("task", "args", "kwargs")] == ["library.tasks.add", [2], {"b": 3}]


def test_states(tasks) -> None:
    client, idle = tasks.add.get_backend().client, tasks.add.using(queue_name="idle")
    later = datetime(2040, 1, 2, 3, tzinfo=UTC)
    deferred = tasks.add.get_result(idle.using(run_after=later).enqueue(1, 2).id)
    assert (deferred.status, deferred.task.run_after, client.job(deferred.id).scheduled_at) == ("READY", later, later)
    with override_settings(USE_TZ=False, TIME_ZONE="Europe/Madrid"):
        naive = tasks.add.get_result(idle.using(run_after=datetime(2040, 1, 2, 4)).enqueue(1, 2).id)
        assert (naive.task.run_after, client.job(naive.id).scheduled_at) == (datetime(2040, 1, 2, 4), later)
    result = idle.enqueue(1, 2)
    client.fetch(["idle"], worker_id="by-hand")
    result.refresh()
    assert (result.status, result.worker_ids, result.finished_at) == ("RUNNING", ["by-hand"], None)
    client.cancel(result.id)
    result.refresh()
    assert (result.status, result.errors[0].exception_class) == ("FAILED", corvo.JobFailedError)
    result = idle.enqueue(1, 2)
    client.fetch(["idle"], worker_id="by-hand")
    client.fail(result.id, "example.com: no route to host")
    assert tasks.add.get_result(result.id).errors[0].exception_class is corvo.JobFailedError


def test_a_task_can_run_in_the_pool(tasks, finish) -> None:
    assert finish(tasks.where.enqueue()).return_value == "worker"
    assert finish(tasks.where.using(backend="pooled").enqueue()).return_value == "pool"
    assert finish(tasks.where_in_pool.using(queue_name="other").enqueue()).return_value == ["pool", True]
    (error,) = finish(tasks.overrun.enqueue()).errors
    assert error.exception_class is corvo.SoftTimeLimitError
    assert "in overrun" in error.traceback


async def test_a_task_that_a_shutdown_has_stopped_succeeds_only_if_it_says_so(tasks, client: corvo.Client) -> None:
    kinds = [tasks.run_until_shutdown, tasks.run_until_shutdown_in_pool]
    results = [await task.aenqueue(ending) for task in kinds for ending in ("return", "done")]
    async with python(SITE, "manage.py", "corvo_worker", "--queues", "stopping", "--shutdown-timeout", "0") as worker:
        for _ in results:
            await worker.prints("waiting for the shutdown")
        assert await worker.terminate() == 0
    assert [(await client.job(one.id)).state for one in results] == ["dead", "completed"] * 2


async def test_a_shutdown_releases_only_tasks_with_several_attempts(tasks, client: corvo.Client) -> None:
    kinds = [tasks.run_until_shutdown, tasks.run_until_shutdown_in_pool]
    kinds += [task.using(backend="retrying") for task in kinds]
    results = [await task.aenqueue(ending) for task in kinds for ending in ("cancelled", "own error")]
    async with python(SITE, "manage.py", "corvo_worker", "--queues", "stopping", "--shutdown-timeout", "0") as worker:
        for _ in results:
            await worker.prints("waiting for the shutdown")
        assert await worker.terminate() == 0
    jobs = [await client.job(one.id) for one in results]
    assert [job.state for job in jobs] == ["dead"] * 4 + ["pending"] * 4
    assert all("is not started again" in job.errors[0].error for job in jobs[:4])


@pytest.mark.parametrize("kind", ["query", "query_async", "query_in_pool", "thread", "loop", "process"])
def test_a_job_after_the_database_has_closed_its_connection(tasks, finish, kind: str) -> None:
    def run() -> int:
        if kind.startswith("query"):
            return finish(getattr(tasks, kind).enqueue()).return_value
        return tasks.add.get_backend().client.call(kind, None, max_attempts=1, timeout=60)

    first, second = run(), run()
    assert (first == second) == (kind != "loop"), "a healthy connection is kept, except for a job on the event loop"
    with psycopg.connect(os.environ["DATABASE_URL"]) as database:
        database.execute("SELECT pg_terminate_backend(%s, 60000)", [second])
    assert run() != second


def test_a_connection_that_breaks_in_a_task_fails_only_that_task(tasks, finish) -> None:
    broken = finish(tasks.query.enqueue("SELECT pg_terminate_backend(pg_backend_pid())"))
    assert broken.errors[0].exception_class is django.db.OperationalError
    assert finish(tasks.query.enqueue()).status == "SUCCESSFUL"


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"OPTIONS": {"max_atempts": 3}}, r"corvo.E001.*unknown option 'max_atempts'.*max_attempts"),
        ({"OPTIONS": {"max_attempts": "3"}}, r"corvo.E001.*'max_attempts'.*whole number"),
        ({"OPTIONS": {"soft_time_limit": 5}}, r"corvo.E001.*needs process=True"),
        ({"OPTIONS": {"backoff_base": "5s"}}, r"corvo.E001.*'backoff_base'"),
        ({"OPTIONS": {"url": "redis://cache"}}, r"corvo.E001.*'url'"),
        ({"QUEUES": "default"}, r"corvo.E002.*list of names"),
        ({"QUEUES": ["mail.*"]}, r"corvo.E002.*wildcards"),
        ({"ENQUEUE_ON_COMMIT": True}, r"corvo.E003.*ENQUEUE_ON_COMMIT"),
    ],
)
def test_system_checks(tasks, settings: dict, message: str) -> None:
    call_command("check")
    with override_settings(TASKS={"default": {"BACKEND": "corvo.django.Backend", **settings}}):
        with pytest.raises(SystemCheckError, match=message):
            call_command("check")
        if "OPTIONS" in settings:
            with pytest.raises(ImproperlyConfigured):
                tasks.add.enqueue(1, 2)


@pytest.mark.parametrize(
    ("arguments", "queues", "message"),
    [
        (["--backend", "other"], ["default"], "does not use corvo.django.Backend"),
        ([], [], "list the queues to work on with --queues"),
        ([], ["thread"], "thread is in QUEUES"),
        (["--max-jobs", "1"], ["default"], "call_command"),
    ],
)
def test_errors_of_the_command(tasks, arguments: list[str], queues: list[str], message: str) -> None:
    settings = {"default": {"BACKEND": "corvo.django.Backend", "QUEUES": queues}}
    with override_settings(TASKS=settings), pytest.raises(CommandError, match=message):
        call_command("corvo_worker", *arguments)


async def test_a_project_with_only_corvo_jobs(server: RealServer, client: corvo.Client, tmp_path, queue) -> None:
    (tmp_path / "plain.py").write_text("SECRET_KEY = 'test'\nINSTALLED_APPS = ['corvo.django']")
    (tmp_path / "jobs.py").write_text(f"import corvo\n@corvo.job({queue!r})\ndef one(): return 1")
    variables = {"DJANGO_SETTINGS_MODULE": "plain", "CORVO_SERVER": server.url}
    async with python(tmp_path, "-m", "django", "corvo_worker", "jobs", **variables):
        assert await client.call(queue, None) == 1


async def test_the_guide(app_key: None, tmp_path: Path, monkeypatch) -> None:
    folder = Path(shutil.copytree(EXAMPLES / "django", tmp_path / "shop"))
    monkeypatch.delenv("DJANGO_SETTINGS_MODULE", raising=False)

    def cli(*arguments: str) -> str:
        return subprocess.check_output([os.environ["CORVO_BIN"], "outbox", *arguments], text=True)

    is_proof = scaled(0, 1)  # it adds the relay and --reload, which take three more processes
    code = "from django.core.management import call_command; call_command('migrate')\n"
    code += "from shop import accounts; accounts.create_user('grace')\n"
    names, flags = ["ada", "grace"], ["--schedule-set", "shop"]
    if is_proof:
        with closing(sqlite3.connect(folder / "db.sqlite3")) as database:
            database.executescript(cli("schema", "sqlite"))
        code += "accounts.create_user_with_outbox('edsger')"
        names, flags = ["ada", "edsger", "grace"], [*flags, "--reload"]
    async with python(folder, "manage.py", "shell", "-c", code) as shell:
        assert await shell.exit_code() == 0
    if is_proof:
        assert "Rows sent: 1." in cli("relay", f"sqlite:{folder}/db.sqlite3", "--once")

    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    async with (
        python(folder, "manage.py", "corvo_worker", "shop.scheduled", *flags) as worker,
        python(folder, "manage.py", "runserver", "--noreload", str(port)) as web,
    ):
        await web.prints("Quit the server")
        url = f"http://127.0.0.1:{port}"
        earlier = [(await worker.prints(r"shop.tasks.send_welcome (\S+) completed in"))[1] for _ in names[1:]]
        added = await request(f"{url}/sign-up", b"name=ada", "application/x-www-form-urlencoded")
        await worker.prints(f"{added['id']} completed in")
        results = [await request(f"{url}/welcome/{job_id}") for job_id in (*earlier, added["id"])]
        assert sorted(results, key=str) == [{"status": "SUCCESSFUL", "message": f"Welcome, {name}!"} for name in names]
        with pytest.raises(HTTPError, match="404"):
            await request(f"{url}/welcome/nothing")
        async with corvo.connect() as shop:
            assert await shop.call("count-users", None) == len(names)
        assert await worker.terminate() == 0
    async with python(folder, "manage.py", "test") as tests:
        assert await tests.exit_code() == 0
        assert "Ran 1 test" in tests.output
