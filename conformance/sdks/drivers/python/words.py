"""Between the words of the protocol and those of the SDK."""

import math
import re
import traceback
from dataclasses import fields, is_dataclass
from datetime import datetime, timedelta
from typing import Any, get_type_hints

import corvo
from corvo.admin import JobFilter

EDGE_VALUES = {"nan": math.nan, "infinity": math.inf, "opaque": {1}, "odd keys": {1: 1}, "function": print}
DURATIONS = (
    "backoff_base",
    "backoff_max",
    "time_limit",
    "max_delay",
    "period",
    "ageing",
    "rate_window",
    "breaker_give_up",
)


def snake(name: str) -> str:
    return re.sub(r"([A-Z])", lambda upper: f"_{upper[1].lower()}", name)


def camel(name: str) -> str:
    return re.sub(r"_([a-z])", lambda lower: lower[1].upper(), name)


def keywords(words: dict[str, Any]) -> dict[str, Any]:
    """Arguments with Python's names. Milliseconds become seconds."""
    found = {}
    for name, value in words.items():
        python = snake(name)
        if python.endswith("_ms"):
            found[python.removesuffix("_ms")] = value / 1000
        elif python.endswith("_seconds"):
            found[python.removesuffix("_seconds")] = value
        elif python.endswith(("_at", "_after", "_before")) and isinstance(value, str):
            found[python] = datetime.fromisoformat(value)
        elif python == "permissions":
            found[python] = [corvo.admin.Permission(**one) for one in value]
        else:
            found[python] = value
    return found


def options(words: dict[str, Any] | None) -> Any:
    """Options of a job."""
    found = keywords(words or {})
    if "agent" in found:
        found["agent"] = corvo.Agent(**keywords(found["agent"]))
    if "flow" in found:
        found["flow"] = flow(found["flow"])
    return found


def flow(words: dict[str, Any]) -> corvo.Flow:
    found = keywords(words)
    if "limits" in found:
        found["limits"] = {name: corvo.Use(**use) for name, use in found["limits"].items()}
    if "sequence" in found:
        found["sequence"] = corvo.Sequence(**{"key": "", **keywords(found["sequence"])})
    return corvo.Flow(**found)


def limit_reports(words: dict[str, Any]) -> list[corvo.LimitReport]:
    return [corvo.LimitReport(**keywords(one)) for one in words.get("limits", [])]


def definition(words: dict[str, Any]) -> Any:
    """Returns the job's definition if it has one, and otherwise the name of its queue."""
    if "defined" not in words and "collect" not in words:
        return words["queue"]
    collect = corvo.Collect(**keywords(words["collect"])) if "collect" in words else None
    return corvo.define_job(words["queue"], collect=collect, **options(words.get("defined")))


def callback(words: dict[str, Any] | None) -> corvo.Callback | None:
    return corvo.Callback(definition(words), *([words["payload"]] if "payload" in words else [])) if words else None


def new_job(words: dict[str, Any]) -> corvo.NewJob:
    return corvo.add(words["queue"], words.get("payload"), **options(words.get("options")))


def usage(words: dict[str, Any] | None) -> corvo.Usage | None:
    return corvo.Usage(**keywords(words)) if words else None


def step_words(words: dict[str, Any]) -> dict[str, Any]:
    """Arguments of `commit`, of a client and of a job."""
    found = {name: words[name] for name in ("checkpoint", "result", "keep") if name in words}
    return {**found, "add": [new_job(one) for one in words.get("jobs", [])], "usage": usage(words.get("usage"))}


def ending(words: dict[str, Any]) -> Any:
    """What the handler returns, or raises."""
    ((kind, value),) = words.items()
    if kind == "return":
        return value
    if kind == "returnEdge":
        return EDGE_VALUES[value]
    if kind == "throw":
        raise RuntimeError(value)
    if kind == "crash":
        raise SystemExit(value)
    given = keywords(value)
    if "usage" in given:
        given["usage"] = usage(value["usage"])
    match kind:
        case "retry":
            raise corvo.Retry(given.get("after"), value.get("cause", ""))
        case "snooze":
            raise corvo.Snooze(**given)
        case "discard":
            raise corvo.Discard(value.get("cause", ""))
        case "cancel":
            raise corvo.Cancel(**given)
        case "release":
            raise corvo.Release(**given)
        case "rateLimited":
            raise corvo.RateLimited(**given)
        case "continue":
            raise corvo.Continue(**given)
        case "hold":
            raise corvo.Hold(**given)
        case "done":
            raise corvo.Done(**given)
    raise NotImplementedError(f"outcome {kind}")


def job_filter(words: dict[str, Any]) -> JobFilter:
    times = {name: datetime.fromisoformat(text) for name, text in words.items() if name.endswith(("After", "Before"))}
    return JobFilter(**keywords(words | times))


def added(job: corvo.Enqueued) -> dict[str, Any]:
    return {"id": job.id, "duplicate": job.duplicate, "merged": job.merged}


def delivery(job: corvo.FetchedJob[Any]) -> dict[str, Any]:
    found = {}
    option_types = get_type_hints(corvo.EnqueueOptions)
    for name, member in vars(corvo.FetchedJob).items():
        if isinstance(member, property) and not name.startswith("_"):
            value = getattr(job, name)
            if option_types.get(name) == float | timedelta:
                found[f"{camel(name)}Ms"] = value and round(value * 1000)
            else:
                found[camel(name)] = plain(value)
    return clean(found | {"leaseSeconds": job.lease, "fence": str(job.fence), "checkpoint": job.last_checkpoint})


def view(info: Any) -> dict[str, Any]:
    """A dataclass of the SDK with the protocol's names."""
    found: dict[str, Any] = {}
    for field in fields(info):
        value = getattr(info, field.name)
        if field.name.endswith("_json"):
            name = field.name.removesuffix("_json")
            found[name] = getattr(info, name, None)
        elif field.name in DURATIONS:
            found[f"{camel(field.name)}Ms"] = value and round(value * 1000)
        elif isinstance(info, corvo.admin.Retention) and field.name != "max_bytes":
            found[f"{field.name}Ms"] = value and round(value * 1000)
        elif field.name == "limits" and isinstance(info, corvo.Flow):
            found["limits"] = [{"name": name, **view(use)} for name, use in value.items()]
        elif field.name in ("fence", "seq"):
            found[field.name] = None if value is None else str(value)
        else:
            found[camel(field.name)] = plain(value)
    return clean(found)


def plain(value: Any) -> Any:
    if isinstance(value, datetime):
        return value.isoformat().replace("+00:00", "Z")
    if is_dataclass(value):
        return view(value)
    return [plain(one) for one in value] if isinstance(value, list) else value


def clean(words: dict[str, Any]) -> dict[str, Any]:
    """Without what has no value."""
    return {name: value for name, value in words.items() if value is not None and value != ""}


def error_words(error: BaseException) -> dict[str, Any]:
    if isinstance(error, corvo.CorvoError):
        return clean(
            {
                "reason": error.reason,
                "code": error.code,
                "message": str(error),
                "field": error.field,
                "retryAfterMs": round(error.retry_after * 1000) if error.retry_after else None,
                "outcomeUnknown": error.outcome_unknown or None,
            }
        )
    if isinstance(error, NotImplementedError):
        return {"reason": "UNSUPPORTED", "message": str(error)}
    place = traceback.extract_tb(error.__traceback__)[-1].filename
    if isinstance(error, (ValueError, TypeError)) and "/corvo/" in place:
        return {"reason": "INVALID_ARGUMENT", "message": str(error)}
    return {"reason": "CRASH", "message": "".join(traceback.format_exception(error))}
