"""Verbs of a worker."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from itertools import count
from pathlib import Path
from typing import Any

from step_programs import Interpreter
from words import EDGE_VALUES, delivery, ending, error_words, keywords, options, step_words, usage, view

import corvo

Args = dict[str, Any]
Say = Callable[[Args], None]
RUNS_KEPT = 10_000


class Run:
    """A handler that waits for the runner."""

    def __init__(self, job: corvo.Job[Any]) -> None:
        self.job = job
        self.commands: asyncio.Queue[Args] = asyncio.Queue()

    async def serve(self, cancelled: Callable[[str | None], None]) -> Any:
        while True:
            try:
                command = await self.commands.get()
            except asyncio.CancelledError:
                cancelled(self.job.cancelled)
                continue
            if "block" not in command:
                return ending(command)
            block_while_there(Path(command["block"]))


def block_while_there(file: Path) -> None:
    """The event loop stands still meanwhile."""
    while file.exists():
        time.sleep(0.01)


def verbs(
    clients: dict[str, corvo.Client],
    say: Say,
    step_of_client: Callable[[Args], Awaitable[Args]],
    tasks: set[asyncio.Task[None]],
) -> dict[str, Callable[[Args], Awaitable[Any]]]:
    """By their names. `tasks` holds those of the workers that run."""
    runs: dict[str, Run] = {}
    workers: dict[str, corvo.Worker] = {}
    numbers = count(1)

    def handler(worker: str, words: Args) -> corvo.JobDefinition[Any, Any]:
        own = ("queue", "pattern", "echo", "program", "ask", "schedules", "defined")
        given = keywords({name: value for name, value in words.items() if name not in own})
        given |= options(words.get("defined"))
        given["schedule"] = [
            corvo.Cron(one["cron"], one.get("payload", {}), name=one.get("name", ""))
            for one in words.get("schedules", [])
        ]

        def report(event: Args) -> None:
            say({"worker": worker, **event})

        def announce(job: corvo.Job[Any], /, **event: Any) -> str:
            name = str(next(numbers))
            runs[name] = Run(job)
            runs.pop(str(int(name) - RUNS_KEPT), None)
            report({**event, "run": name})
            return name

        async def serve(name: str) -> Any:
            return await runs[name].serve(lambda reason: report({"event": "cancelled", "run": name, "reason": reason}))

        async def ask_for_program(job: corvo.Job[Any], name: str) -> Any:
            def tell(event: Args) -> None:
                say({**event, "worker": name})

            def wait(label: str) -> Awaitable[Any]:
                return serve(announce(job, event="waiting", label=label, worker=name))

            try:
                return await Interpreter(job, job, tell, wait).run(await serve(name))
            finally:
                tell({"event": "ended"})

        @corvo.job(corvo.Pattern(words["pattern"]) if "pattern" in words else words["queue"], **given)
        async def handle(payload: Any, job: corvo.Job[Any]) -> Any:
            if "pattern" in words:
                return words["pattern"]
            name = announce(job, event="started", job=delivery(job))
            if words.get("ask"):
                return await ask_for_program(job, name)
            if "program" in words:
                interpreter = Interpreter(
                    job, job, report, lambda label: serve(announce(job, event="waiting", label=label))
                )
                return await interpreter.run(words["program"])
            if words.get("echo") and not payload.get("wait"):
                return payload
            return await serve(name)

        return handle

    async def work(args: Args) -> None:
        name = args["worker"]

        def told(event: corvo.WorkerEvent) -> None:
            job = {"jobId": event.job.id} if event.job else {}
            say({"event": "told", "worker": name, "type": event.type, **job})

        worker = corvo.Worker(
            clients[args.get("client", "main")],
            [handler(name, one) for one in args["handlers"]],
            on_event=told,
            **{"shutdown_signals": False, **keywords(args.get("options") or {})},
        )
        workers[name] = worker
        task = asyncio.create_task(watch(name, worker))
        tasks.add(task)
        task.add_done_callback(tasks.discard)
        await asyncio.sleep(0)  # now it runs

    async def watch(name: str, worker: corvo.Worker) -> None:
        error = {}
        try:
            await worker.run()
        except Exception as thrown:  # noqa: BLE001 - the runner shall know
            error = {"error": error_words(thrown)}
        say({"event": "stopped", "worker": name, **error})

    async def handle(args: Args) -> None:
        workers[args["worker"]].add(handler(args["worker"], {"queue": args["queue"]}))

    async def stop(args: Args) -> None:
        workers[args["worker"]].stop()

    async def finish(args: Args) -> None:
        runs[args["run"]].commands.put_nowait(args["outcome"])

    async def block(args: Args) -> None:
        run = runs[args["run"]]
        asyncio.get_running_loop().call_later(0.01, run.commands.put_nowait, {"block": args["file"]})

    async def checkpoint(args: Args) -> None:
        await runs[args["run"]].job.checkpoint(EDGE_VALUES[args["edge"]] if "edge" in args else args["value"])

    async def progress(args: Args) -> None:
        await runs[args["run"]].job.progress({"value": EDGE_VALUES[args["edge"]]} if "edge" in args else args["value"])

    async def report_usage(args: Args) -> Args:
        return {"over": await runs[args["run"]].job.usage(usage(args["usage"]) or corvo.Usage())}

    async def charge(args: Args) -> None:
        runs[args["run"]].job.charge(args["limit"], args["cost"])

    async def commit(args: Args) -> Args:
        if "run" not in args:
            return await step_of_client(args)
        return view(await runs[args["run"]].job.commit(**step_words(args)))

    return {
        "work": work,
        "handle": handle,
        "stop": stop,
        "finish": finish,
        "block": block,
        "checkpoint": checkpoint,
        "progress": progress,
        "usage": report_usage,
        "charge": charge,
        "commit": commit,
    }
