"""The process pool's limits, set-up and failures, through `corvo-worker`."""

import asyncio
import ctypes
import os
import select
import signal
from collections import Counter
from functools import partial
from pathlib import Path

import pytest
from handlers import square
from programs import python
from real_server import RealServer

import corvo


@pytest.fixture
def worker(tmp_path: Path, server: RealServer, queue: str):
    def start(flags: str, **variables: str):
        arguments = ("-m", "corvo", "pool_jobs", "--server", server.url, *flags.split())
        return python(tmp_path, *arguments, QUEUE=queue, **variables)

    return start


@pytest.fixture
def call(client: corvo.Client, queue: str):
    return partial(client.call, queue, max_attempts=1)


async def test_the_memory_limit_replaces_only_the_process_that_has_grown(worker, call) -> None:
    async with worker("--processes 1 --max-memory 190MiB") as program:
        pids = [(await call("leak"))["pid"] for _ in range(3)]
    assert pids[0] == pids[1] != pids[2]
    assert program.output.count("Starting a worker") == 1


async def test_jobs_run_at_once_in_fresh_processes_that_share_one_import(worker, call, tmp_path: Path) -> None:
    async with worker("--max-jobs 1 --concurrency 4") as program:
        calls = asyncio.gather(*(call("wait") for _ in range(8)))
        for _ in range(4):
            await program.prints("waiting")
        (tmp_path / "go").touch()
        results = await calls
        assert len({one["pid"] for one in results}) == 8
        (template,) = {one["imported_by"] for one in results}
        os.kill(template, signal.SIGKILL)
        while (await call("a"))["imported_by"] == template:
            pass
        assert await program.terminate() == 0


@pytest.mark.parametrize("left", ["thread", "connection", "subprocess"])
async def test_no_process_inherits_what_the_imports_leave_behind(worker, call, left: str) -> None:
    async with worker("--processes 1", AT_IMPORT=left) as program:
        result = await call("a")
        assert result["pid"] == result["imported_by"]
        await program.prints(f"by itself, because .*{left}")


async def test_a_full_pool_leaves_its_jobs_on_the_server_and_other_queues_go_on(
    worker, client: corvo.Client, queue: str, tmp_path: Path
) -> None:
    added = [await client.enqueue(queue, "wait", time_limit=600) for _ in range(3)]
    async with worker("--processes 1 --log-level debug") as program:
        await program.prints("waiting in")
        for _ in range(2):
            await client.enqueue(f"{queue}-thread", "wait")
            await program.prints("waiting in")
        assert [(await client.job(one.id)).state for one in added] == ["active", "pending", "pending"]
        (tmp_path / "go").touch()
        await client.finished(added[2].id)
    assert "released" not in program.output


async def test_a_full_pool_does_not_hold_up_a_pattern_that_includes_its_queues(worker, client, queue, tmp_path) -> None:
    async with worker("--processes 1 --log-level debug", PATTERNS="1") as program:
        first = await client.enqueue(f"{queue}.heavy.a", None, time_limit=600)
        await program.prints("waiting in")
        added = [await client.enqueue(name, "a", time_limit=600) for name in (queue, f"{queue}.heavy.b")]
        worker_pid = await client.call(f"{queue}.light", None)
        assert [(await client.job(one.id)).state for one in added] == ["pending", "pending"]
        (tmp_path / "go").touch()
        assert [(await client.finished(one.id)).state for one in added] == ["completed", "completed"]
        name, pid = (await client.finished(first.id)).result
        assert name == f"{queue}.heavy.a" and pid != worker_pid
    assert "released" not in program.output


async def test_a_backlog_of_short_jobs_is_shared_with_threads(worker, client: corvo.Client, queue: str) -> None:
    added = await client.enqueue_many([corvo.add(name, "a") for name in [queue, f"{queue}-thread"] * 150])
    async with worker("--processes 2 --concurrency 3 --process-max-jobs 20 --log-level warning") as program:
        jobs = [await client.finished(one.id) for one in added]
        assert await program.terminate() == 0
    assert {(job.state, job.attempt) for job in jobs} == {("completed", 1)}
    assert max(Counter(job.result["pid"] for job in jobs[::2]).values()) == 20


async def test_a_handler_saves_a_checkpoint_after_the_shutdown_timeout(worker, client, queue: str) -> None:
    added = [await client.enqueue(queue, what) for what in ("save", "wait")]
    async with worker("--processes 2 --shutdown-timeout 0") as program:
        for _ in added:
            await program.prints("waiting")
        assert await program.terminate() == 0
    jobs = [await client.job(one.id) for one in added]
    assert [(job.state, job.errors, job.checkpoint) for job in jobs] == [("pending", [], "half"), ("pending", [], None)]


async def test_a_single_attempt_survives_a_shutdown_only_if_it_can_resume(worker, client, queue: str) -> None:
    added = [await client.enqueue(queue, what, max_attempts=1) for what in ("wait", "save and wait", "step and wait")]
    async with worker("--processes 3 --shutdown-timeout 0") as program:
        for _ in added:
            await program.prints("waiting")
        assert await program.terminate() == 0
    jobs = [await client.job(one.id) for one in added]
    assert [job.state for job in jobs] == ["dead", "pending", "pending"]
    assert "is not started again" in jobs[0].errors[0].error


async def test_except_exception_does_not_swallow_a_cancellation(worker, client, queue: str) -> None:
    added = await client.enqueue(queue, "catch all")
    async with worker("--kill-grace 600 --around-job pool_jobs:watch_handler --middleware pool_jobs:watch") as program:
        await program.prints("waiting")
        await client.cancel(added.id)
        assert (await program.prints("waiting|around_job saw Interrupted"))[0] != "waiting"
        await program.prints("middleware saw JobCancelledError")


async def test_a_handler_cleans_up_at_its_time_limit(worker, client: corvo.Client, queue: str) -> None:
    async with worker("--processes 3 --kill-grace 600") as program:
        for name, what in ((queue, "poll"), (queue, "sleep"), (f"{queue}-async", "sleep")):
            await client.enqueue(name, what, time_limit=2, max_attempts=1)
        for _ in range(3):
            await program.prints("cleaned up after TIMEOUT")


@pytest.mark.parametrize("time_limit", [None, 0.5])
async def test_no_retry_starts_during_the_clean_up_after_a_timeout(worker, client, queue, tmp_path, time_limit) -> None:
    added = await client.enqueue(f"{queue}-timeout", None, max_attempts=1, time_limit=time_limit)
    async with worker("--processes 1 --kill-grace 600 --lease 6") as program:
        await program.prints("waiting")
        expiries = set()
        while len(expiries) < 3:  # The first renewal may have been sent before the timeout.
            job = await client.job(added.id)
            assert job.state == "active"
            expiries.add(job.lease_expires_at)
            await asyncio.sleep(0.1)
        (tmp_path / "go").touch()
        (error,) = (await client.finished(added.id)).errors
    assert "handler_timeout" in error.error


async def test_no_step_starts_after_a_shutdown_or_a_later_cancellation(worker, client, queue, tmp_path) -> None:
    added = await client.enqueue(f"{queue}-steps", None)
    async with worker("--processes 1") as program:
        await program.prints("between the steps")
        assert await program.terminate() == 0
    assert not (tmp_path / "charged").exists()
    await client.cancel(added.id)
    async with worker("--processes 1"):
        assert (await client.finished(added.id)).state == "cancelled"
    assert not (tmp_path / "charged").exists()


async def test_a_handler_that_does_not_stop_is_killed_with_its_tools(worker, call, client, queue: str) -> None:
    async with worker("--processes 1 --kill-grace 0.1") as program:
        added = await client.enqueue(queue, "ignore")
        pid = int((await program.prints(r"tool (\d+)"))[1])
        with os.fdopen(ctypes.CDLL(None).syscall(434, pid, 0), "rb", 0) as tool:  # Some builds lack `os.pidfd_open`.
            await client.cancel(added.id)
            await call("a")
            assert select.select([tool], [], [], 60)[0]


async def test_a_soft_limit_interrupts_only_its_own_job(worker, client: corvo.Client, queue: str) -> None:
    call = partial(client.call, f"{queue}-soft", max_attempts=1)
    async with worker("--processes 1"):
        assert await call("regex") != await call("progress")
        with pytest.raises(corvo.JobFailedError, match="exceeded its soft time limit"):
            await call("uncaught")


async def test_each_process_has_its_own_lifespan(worker, client: corvo.Client, queue: str) -> None:
    async with worker("--processes 1 --process-max-jobs 2 --lifespan pool_jobs:lifespan") as program:
        pids = [await client.call(f"{queue}-async", "a", max_attempts=1) for _ in range(3)]
        assert await program.terminate() == 0
    assert pids[0] == pids[1] != pids[2]
    assert all(f"closed {pid}" in program.output for pid in pids)


@pytest.mark.parametrize(
    ("fault", "timeout", "message"), [("fail", 60, "the model is missing"), ("hang", 2, "setup_timeout of 2 s")]
)
async def test_a_worker_whose_pool_cannot_start_takes_no_job(
    worker, client: corvo.Client, queue: str, tmp_path: Path, fault: str, timeout: int, message: str
) -> None:
    (tmp_path / fault).touch()
    added = await client.enqueue(queue, "a")
    async with worker(f"--process-lifespan pool_jobs:fragile --setup-timeout {timeout}") as program:
        assert await program.exit_code() == 1
    job = await client.job(added.id)
    assert (job.state, job.attempt, message in program.output) == ("pending", 0, True)


async def test_a_later_set_up_is_retried(worker, call, tmp_path: Path) -> None:
    async with worker("--processes 1 --process-max-jobs 2 --process-lifespan pool_jobs:fragile") as program:
        await call("a")
        (tmp_path / "fail").touch()
        calls = asyncio.gather(call("b"), call("c"))
        await program.prints("will try again")
        (tmp_path / "fail").unlink()
        await calls


async def test_a_crash_fails_only_its_job_and_a_signal_to_all_processes_none(worker, call, tmp_path: Path) -> None:
    async with worker("--processes 2") as program:
        other = asyncio.ensure_future(call("wait"))
        pid = int((await program.prints(r"waiting in (\d+)"))[1])
        with pytest.raises(corvo.JobFailedError, match="killed by SIGSEGV"):
            await call("segfault")
        await program.prints(r"pool_jobs.py.* in work")
        killed = asyncio.ensure_future(call("wait"))
        os.kill(int((await program.prints(r"waiting in (\d+)"))[1]), signal.SIGKILL)
        with pytest.raises(corvo.JobFailedError, match="out of memory"):
            await killed
        idle = await call("a")
        for one in (pid, idle["pid"], idle["imported_by"], program.process.pid):
            os.kill(one, signal.SIGTERM)
        await program.prints("is stopping")
        (tmp_path / "go").touch()
        assert (await other)["releases"] == 0
        assert await program.exit_code() == 0


async def test_only_an_error_that_a_signal_caused_bypasses_on_error(
    worker, client: corvo.Client, queue: str, tmp_path: Path
) -> None:
    released, dead = ["terminated", "terminated in a step", "timeout"], ["bug", "bug in a step"]
    async with worker("--processes 6 --concurrency 6") as program:
        ids = {what: (await client.enqueue(f"{queue}-strict", what)).id for what in [*released, *dead, "retry"]}
        for _ in ids:
            os.kill(int((await program.prints(r"waiting in (\d+)"))[1]), signal.SIGTERM)
        (tmp_path / "go").touch()
        for what in released:
            assert (await client.finished(ids[what])).result == "released"
        for what in dead:
            assert (await client.finished(ids[what])).state == "dead"
        assert await program.terminate() == 0
    assert (await client.job(ids["retry"])).state == "retrying"


async def test_values_errors_logs_and_spans_reach_the_worker(worker, call, client: corvo.Client, queue: str) -> None:
    async with worker("--processes 1 --middleware pool_jobs:watch", AT_IMPORT="tracing") as program:
        assert (await call("x" * 250_000))["seen"]["size"] == 250_000
        assert (await call("unpicklable result"))["seen"] == {"words": 2}
        spans = await call("span")
        assert spans["seen"] == spans["span"] != 0
        for what, seen, text in (("raise", "LookupError", "no such page"), ("unpicklable error", "Runtime", "page 3")):
            (error,) = (await client.finished((await client.enqueue(queue, what, max_attempts=1)).id)).errors
            assert error.error.startswith(text) and ", in work" in error.backtrace
            await program.prints(f"middleware saw {seen}")
            await program.prints(", in work")
    assert program.output.count("INFO ocr: reading a scan") == 1


async def test_a_failure_logs_one_traceback_that_starts_in_the_handler(worker, call) -> None:
    async with worker("--processes 1") as program:
        with pytest.raises(corvo.JobFailedError):
            await call("raise")
        await program.prints(", in work")
    assert program.output.count("Traceback") == 1 and "attempt.py" not in program.output


async def test_options_that_cannot_work_are_rejected(client: corvo.Client) -> None:
    async def on_loop() -> None: ...

    for handler, options, message in (
        (lambda: 1, {}, "needs process=True"),
        (lambda: 1, {"process": True, "time_limit": 5}, "shorter than time_limit"),
        (on_loop, {"process": True}, "asyncio.timeout"),
    ):
        with pytest.raises(ValueError, match=message):
            corvo.job("q", soft_time_limit=5, **options)(handler)
    for options, message in (
        ({"processes": 11}, "raise the concurrency"),
        ({"process_max_memory": 200_000}, "process_max_memory must be a size"),
        ({"lifespan": lambda: None}, "lifespan must be a function at the top level"),
    ):
        with pytest.raises((ValueError, TypeError), match=message):
            corvo.Worker(client, [square], **options)
