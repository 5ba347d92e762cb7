"""Verbs of a client."""

import asyncio
from collections.abc import Awaitable, Callable
from operator import attrgetter
from typing import Any

import corvo
from case_codecs import codecs_of
from words import (
    added,
    callback,
    definition,
    delivery,
    error_words,
    job_filter,
    keywords,
    limit_reports,
    new_job,
    options,
    plain,
    snake,
    step_words,
    usage,
    view,
)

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
        if "limits" in args:
            found["limits"] = limit_reports(args)
        if "fence" in found:
            found["fence"] = int(found["fence"])
        return found

    async def connect(args: Args) -> None:
        url, api_key = args.get("url"), args.get("apiKey")
        words = given(args, "requestTimeoutMs", "tries", "transport", "followLeader")
        codec = codecs_of(args["codec"]) if "codec" in args else None
        clients[args.get("client", "main")] = corvo.connect(url, api_key=api_key, codec=codec, **words)

    async def close(args: Args) -> None:
        client(args).close()

    async def enqueue(args: Args) -> Args:
        return added(await client(args).enqueue(definition(args), args.get("payload"), **options(args.get("options"))))

    async def each(args: Args, call: Callable[[corvo.Client, Args], Awaitable[Args]]) -> Args:
        """Makes one call for each job, all at once."""

        async def outcome(job: Args) -> Args:
            own = client(args).with_options(**given(job, "requestTimeoutMs"))
            try:
                async with asyncio.timeout(given(job, "abortAfterMs").get("abort_after")) as abort:
                    return await call(own, job)
            except Exception as error:  # noqa: BLE001 - each call has its own outcome
                return {"error": {"reason": "ABORTED"} if abort.expired() else error_words(error)}

        return {"outcomes": await asyncio.gather(*map(outcome, args["jobs"]))}

    async def enqueue_each(args: Args) -> Args:
        async def one(own: corvo.Client, job: Args) -> Args:
            return added(await own.enqueue(job["queue"], job.get("payload"), **options(job.get("options"))))

        return await each(args, one)

    async def job_each(args: Args) -> Args:
        async def one(own: corvo.Client, job: Args) -> Args:
            return view(await own.at_least(job.get("minIndex", 0)).job(job["id"]))

        return await each(args, one)

    async def cancel_each(args: Args) -> Args:
        async def one(own: corvo.Client, job: Args) -> Args:
            return {"status": await own.cancel(job["id"])}

        return await each(args, one)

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

    async def commit(args: Args) -> Args:
        words = {**step_words(args), **fenced(args, "agentStatus", "holdReason")}
        return view(await client(args).commit(args["id"], **words))

    async def signal_job(args: Args) -> None:
        await client(args).signal(args["id"], args["name"], **given(args, "value"))

    async def steps(args: Args) -> Args:
        return view(await client(args).steps(args["id"]))

    async def output(args: Args) -> Args:
        entries = client(args).output(args["id"], **given(args, "after", "follow"))
        return {"entries": [view(entry) async for entry in entries]}

    async def put_schedule(args: Args) -> None:
        schedules = client(args).schedules
        words = {**options(args.get("options")), **given(args, "timezone", "overlap", "catchUp", "paused")}
        await schedules.put(args["name"], args["cron"], args["queue"], args.get("payload"), **words)

    async def search(args: Args) -> Args:
        return {"ids": [job.id async for job in client(args).search.jobs(job_filter(args.get("filter", {})))]}

    async def bulk(args: Args) -> Args:
        which = args["ids"] if "ids" in args else job_filter(args["filter"])
        words = given(args, "priority", "expectedCount")
        done = await client(args).search.bulk(args["action"], which, move_to=args.get("moveToQueue", ""), **words)
        return {"affected": done.affected, "skipped": done.skipped}

    async def set_budget(args: Args) -> None:
        await client(args).budgets.set(**given(args, "queue", "dailyUsd", "perJobUsd", "onExceed"))

    async def delete_budget(args: Args) -> None:
        await client(args).budgets.delete(queue=args["queue"])

    async def create_batch(args: Args) -> Args:
        return {"batchId": await client(args).batches.create(callback(args.get("callback")))}

    async def finished(args: Args) -> Args:
        return view(await client(args).finished(args["id"]))

    async def job(args: Args) -> Args:
        return view(await client(args).job(args["id"]))

    async def revise(args: Args) -> None:
        words = given(args, "payload", "checkpoint", "note", "holdId", "fromStep", "fromStart", "keepSteps")
        await client(args).revise(args["id"], **words)

    async def invoke(args: Args) -> Args:
        """Calls a generated method."""
        positional = keywords({one["name"]: one.get("value") for one in args["args"]}).values()
        result = attrgetter(snake(args["name"]))(client(args))(*positional, **keywords(args["options"]))
        return {"value": plain([one async for one in result] if hasattr(result, "__aiter__") else await result)}

    async def subscribe(args: Args) -> Args:
        found: list[Args] = []
        async for event in client(args).subscribe(**given(args, "queues", "jobIds", "types")):
            found.append(view(event))
            if len(found) >= args["count"]:
                break
        return {"events": found}

    return {
        "connect": connect,
        "close": close,
        "enqueue": enqueue,
        "enqueueEach": enqueue_each,
        "validate": validate,
        "enqueueMany": enqueue_many,
        "enqueueBatch": enqueue_batch,
        "call": call,
        "fetch": fetch,
        "ack": ack,
        "fail": fail,
        "release": release,
        "heartbeat": heartbeat,
        "commit": commit,
        "signalJob": signal_job,
        "steps": steps,
        "output": output,
        "schedules.put": put_schedule,
        "search": search,
        "bulk": bulk,
        "budgets.set": set_budget,
        "budgets.delete": delete_budget,
        "batches.create": create_batch,
        "subscribe": subscribe,
        "finished": finished,
        "job": job,
        "jobEach": job_each,
        "cancelEach": cancel_each,
        "revise": revise,
        "invoke": invoke,
    }
