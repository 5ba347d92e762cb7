"""Verbs of a client."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from words import (
    added,
    callback,
    clean,
    delivery,
    error_words,
    job_filter,
    keywords,
    new_job,
    options,
    step_words,
    usage,
    view,
)

import corvo

Args = dict[str, Any]


def verbs(clients: dict[str, corvo.Client]) -> dict[str, Callable[[Args], Awaitable[Any]]]:
    """By their names. Each takes the arguments of the protocol."""

    def client(args: Args) -> corvo.Client:
        return clients[args.get("client", "main")]

    def given(args: Args, *names: str) -> Args:
        """Those of the arguments that were given, with Python's names."""
        return keywords({name: args[name] for name in names if name in args})

    def fenced(args: Args, *names: str) -> Args:
        found = given(args, "fence", "requestId", *names)
        if "fence" in found:
            found["fence"] = int(found["fence"])
        return found

    async def connect(args: Args) -> None:
        url, api_key = args.get("url"), args.get("apiKey")
        words = given(args, "timeoutMs", "tries", "transport", "followLeader")
        clients[args.get("client", "main")] = corvo.connect(url, api_key=api_key, **words)

    async def close(args: Args) -> None:
        client(args).close()

    async def enqueue(args: Args) -> Args:
        return added(await client(args).enqueue(args["queue"], args.get("payload"), **options(args.get("options"))))

    async def enqueue_each(args: Args) -> Args:
        async def outcome(job: Args) -> Args:
            own = client(args).with_options(**given(job, "timeoutMs")) if "timeoutMs" in job else client(args)
            try:
                async with asyncio.timeout(given(job, "abortAfterMs").get("abort_after")) as abort:
                    return added(await own.enqueue(job["queue"], job.get("payload"), **options(job.get("options"))))
            except Exception as error:  # noqa: BLE001 - each call has its own outcome
                return {"error": {"reason": "ABORTED"} if abort.expired() else error_words(error)}

        return {"outcomes": await asyncio.gather(*map(outcome, args["jobs"]))}

    async def validate(args: Args) -> None:
        checking = client(args).validate_only()
        await checking.enqueue(args["queue"], args.get("payload"), **options(args.get("options")))

    async def enqueue_many(args: Args) -> Args:
        jobs = [new_job(one) for one in args["jobs"]]
        return {"jobs": [added(one) for one in await client(args).enqueue_many(jobs, **given(args, "requestId"))]}

    async def enqueue_batch(args: Args) -> Args:
        jobs = [new_job(one) for one in args["jobs"]]
        batch = await client(args).enqueue_batch(jobs, callback(args.get("callback")), **given(args, "requestId"))
        return {"batchId": batch.id, "jobs": [added(one) for one in batch.jobs]}

    async def call(args: Args) -> Args:
        words = {**options(args.get("options")), **given(args, "timeoutMs")}
        return {"value": await client(args).call(args["queue"], args.get("payload"), **words)}

    async def explain(args: Args) -> Args:
        explained = await client(args).explain(args["id"])
        reasons = [{"code": one.code} for one in explained.reasons]
        return {"state": explained.state, "place": explained.place, "reasons": reasons}

    async def fetch(args: Args) -> Args:
        words = given(args, "count", "leaseSeconds", "waitMs", "workerId")
        return {"jobs": [delivery(job) for job in await client(args).fetch(args["queues"], **words)]}

    async def ack(args: Args) -> Args:
        words = fenced(args, "result", "checkpoint", "exitChain", "agentStatus", "holdReason")
        words["artifacts"] = [corvo.Artifact(**one) for one in args.get("artifacts", ())]
        return view(await client(args).ack(args["id"], usage=usage(args.get("usage")), **words))

    async def fail(args: Args) -> Args:
        return view(await client(args).fail(args["id"], args["error"], **fenced(args, "retryAfterMs", "final")))

    async def release(args: Args) -> None:
        await client(args).release(args["id"], **fenced(args, "checkpoint", "delayMs", "cancel", "reason"))

    async def heartbeat(args: Args) -> Args:
        jobs = {name: corvo.Heartbeat(**fenced(one, "progress", "checkpoint")) for name, one in args["jobs"].items()}
        leases = await client(args).heartbeat(jobs)
        return {"jobs": {name: {"status": "ok" if lease.ok else "cancel"} for name, lease in leases.items()}}

    async def step(args: Args) -> Args:
        words = {**step_words(args), **fenced(args, "agentStatus", "holdReason")}
        return view(await client(args).step(args["id"], **words))

    async def cancel(args: Args) -> Args:
        return {"status": await client(args).cancel(args["id"])}

    async def queue(args: Args) -> Args:
        for one in await client(args).queues():
            if one.name == args["queue"]:
                return view(one)
        raise corvo.NotFoundError(f"queue {args['queue']!r} not found", reason="NOT_FOUND", code="not_found")

    async def set_throttle(args: Args) -> None:
        if "rate" in args or "windowMs" in args:
            await client(args).set_throttle(args["queue"], args.get("rate", 0), args.get("windowMs", 0) / 1000)
        else:
            await client(args).remove_throttle(args["queue"])

    async def put_schedule(args: Args) -> Args:
        schedules = client(args).schedules
        words = {**options(args.get("options")), **given(args, "timezone", "overlap", "catchUp", "paused")}
        await schedules.put(args["name"], args["cron"], args["queue"], args.get("payload"), **words)
        checked = view(await schedules.get(args["name"]))
        return {name: checked[name] for name in ("nextRunAt",) if name in checked}

    async def search(args: Args) -> Args:
        return {"ids": [job.id async for job in client(args).search.jobs(job_filter(args.get("filter", {})))]}

    async def bulk(args: Args) -> Args:
        which = args["ids"] if "ids" in args else job_filter(args["filter"])
        words = given(args, "priority")
        done = await client(args).search.bulk(args["action"], which, move_to=args.get("moveToQueue", ""), **words)
        return {"affected": done.affected, "skipped": done.skipped}

    async def set_budget(args: Args) -> None:
        await client(args).budgets.set(**given(args, "queue", "dailyUsd", "perJobUsd", "onExceed"))

    async def events(args: Args) -> Args:
        found: list[Args] = []
        async for event in client(args).subscribe(**given(args, "queues", "jobIds", "types")):
            found.append(view(event))
            if len(found) >= args["count"]:
                break
        return {"events": found}

    def simple(method: str, *names: str, result: Callable[[Any], Any] = lambda _: None) -> Any:
        """A method whose arguments are those of the protocol."""

        async def verb(args: Args) -> Any:
            target: Any = client(args)
            for part in method.split("."):
                target = getattr(target, part)
            positional = [args[name] for name in names if not name.endswith("?")]
            optional = given(args, *(name[:-1] for name in names if name.endswith("?")))
            return result(await target(*positional, **optional))

        return verb

    return {
        "connect": connect,
        "close": close,
        "enqueue": enqueue,
        "enqueueEach": enqueue_each,
        "validate": validate,
        "enqueueMany": enqueue_many,
        "enqueueBatch": enqueue_batch,
        "call": call,
        "explain": explain,
        "fetch": fetch,
        "ack": ack,
        "fail": fail,
        "release": release,
        "heartbeat": heartbeat,
        "step": step,
        "cancel": cancel,
        "queue": queue,
        "setThrottle": set_throttle,
        "schedules.put": put_schedule,
        "search": search,
        "bulk": bulk,
        "budgets.set": set_budget,
        "events": events,
        "finished": simple("finished", "id", result=view),
        "job": simple("job", "id", result=view),
        "retry": simple("retry", "id"),
        "hold": simple("hold", "id"),
        "approve": simple("approve", "id"),
        "delete": simple("delete", "id"),
        "reject": simple("reject", "id", "note?"),
        "revise": simple("revise", "id", "payload?", "checkpoint?", "note?"),
        "move": simple("move", "id", "queue"),
        "pauseQueue": simple("pause_queue", "queue"),
        "resumeQueue": simple("resume_queue", "queue"),
        "clearQueue": simple("clear_queue", "queue"),
        "destroyQueue": simple("destroy_queue", "queue"),
        "setConcurrency": simple("set_concurrency", "queue", "max"),
        "setDepthLimit": simple("set_depth_limit", "queue", "max"),
        "batches.create": lambda args: _batch(client(args), args),
        "batches.seal": simple("batches.seal", "batchId"),
        "batches.get": simple("batches.get", "batchId", result=view),
        "schedules.get": simple("schedules.get", "name", result=view),
        "schedules.delete": simple("schedules.delete", "name"),
        "schedules.pause": simple("schedules.pause", "name"),
        "schedules.resume": simple("schedules.resume", "name"),
        "schedules.run": simple("schedules.run", "name", result=lambda run: {"jobId": run.job_id}),
        "agents.iterations": simple(
            "agents.iterations", "id", result=lambda found: {"iterations": [view(one) for one in found]}
        ),
        "agents.addPolicy": simple("agents.add_policy", "name", "queue?", "mode?", result=view),
        "agents.deletePolicy": simple("agents.delete_policy", "id"),
        "budgets.delete": simple("budgets.delete", "queue?"),
    }


async def _batch(client: corvo.Client, args: Args) -> Args:
    return clean({"batchId": await client.batches.create(callback(args.get("callback")))})
