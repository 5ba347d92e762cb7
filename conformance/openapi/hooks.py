"""What Schemathesis must know about Corvo beside its OpenAPI document, and the findings that are expected, each with its reason."""

import itertools
import json
import os
import re
from collections.abc import Mapping
from pathlib import Path
from urllib.parse import unquote

import requests
import schemathesis
from hypothesis import strategies as st

KEY = {"X-API-Key": os.environ["CORVO_API_KEY"]}

# Texts that no regular expression describes.
CRONS = ["*/5 * * * *", "30 2 * * 1-5", "0 0 1 1,7 *", "15 30 2 * * *", "@daily", "@every 90s"]
schemathesis.openapi.format("cron", st.sampled_from(CRONS))
schemathesis.openapi.format("timezone", st.sampled_from(["UTC", "Europe/Madrid", "America/New_York", "Asia/Kolkata"]))

# openapi.system.test.ts reads the same list.
EXPECTED_ERRORS = [
    re.compile(line)
    for line in Path(__file__).with_name("expected-errors.txt").read_text().splitlines()
    if line and not line.startswith("#")
]
# Names are limited in bytes of UTF-8, and JSON Schema counts characters.
BYTES = re.compile(r"(has \d+ bytes, but the limit|longer than (the limit of )?\d+ bytes)")
# The server reads URLs as browsers do, which no pattern describes. The document has the usual ones.
UNUSUAL_URL = re.compile(r'violates `pattern` at \S*url \(was .*, became "https?://', re.IGNORECASE)
# The URL and the headers of a request share 16 KiB.
LONG_URL = 15_000
# These refuse the key or the page in their body, for every caller.
SIGN_IN = ("/api/v1/auth/session", "/api/v1/auth/provider/")

CALLS = itertools.count(1)


@schemathesis.check
def tester_has_access(context, response, case):
    """Schemathesis accepts 401, 403 and 429 for any request, so without access it would pass and test nothing."""
    if response.request.headers.get("X-API-Key") != KEY["X-API-Key"] or case.path.startswith(SIGN_IN):
        return
    if response.status_code == 403 and "This budget applies to the whole server" in response.text:
        return  # even an admin must pass all_namespaces to delete the budget that an earlier case has shared
    limited = response.status_code == 429 and response.json()["code"] == "RATE_LIMITED"
    assert response.status_code not in (401, 403) and not limited, "The tester's key was refused"


def rejects_an_update(case, response):
    """`WriteSteps` reports an invalid update in that update's result, because the others still take effect."""
    results = response.json().get("results", []) if case.path == "/api/v1/steps" else []
    return any(result.get("error", {}).get("code") == "invalid_argument" for result in results)


@schemathesis.hook
def filter_failure(context, failure, case, response):
    """Returns False for a finding that is expected for one of the reasons above."""
    if type(failure).__name__ in ("AcceptedNegativeData", "RejectedPositiveData") and response.status_code == 431:
        return len(response.request.url) < LONG_URL  # no schema can limit the sum of the parameters
    if type(failure).__name__ == "AcceptedNegativeData":
        if response.status_code == 413:
            return False  # a body that is too large was rejected too, but Schemathesis does not count this status
        return not UNUSUAL_URL.search(failure.message) and not rejects_an_update(case, response)
    if type(failure).__name__ != "RejectedPositiveData" or response.status_code != 400:
        return True
    error = response.json()
    if any(pattern.search(f"{error['reason']} {error['error']}") for pattern in EXPECTED_ERRORS):
        return False
    if error["error"].startswith("The cursor is not valid"):
        return False  # a search's cursor must come from an earlier response
    if error.get("field") == "copies" and "is damaged" in error["error"]:
        return False  # only corvo undelete can make a copy of a job
    if error.get("field") == "cron" and (case.query or {}).get("cron", CRONS[0]) not in CRONS:
        return False  # Schemathesis cannot check this format, and sometimes sends another text as if it were valid
    if "must be your own ID" in error["error"]:
        return False  # a job's creator depends on the caller
    if re.match(r'Invalid (value -?[1-9]\d* for "shard"|shard -?[1-9]\d*:)', error["error"]):
        return False  # the document gives no range, because the number of shards depends on a flag
    if case.path.endswith("/retry-preview") and 'needs "as_new"' in error["error"]:
        return False  # OpenAPI cannot say that one query parameter needs another
    sent = unquote(response.request.url) + json.dumps(case.body, ensure_ascii=False, default=str)
    if BYTES.search(error["error"]) and not sent.isascii():
        return False
    # Whether a private address is allowed depends on a flag, which the document cannot express.
    return not error["error"].endswith("--webhook-allow-private")


@schemathesis.hook
def before_call(context, case, kwargs):
    """Keeps the tester's own key, makes request IDs unique, and shortens waits.

    A read waits for the log index that it asks for; a fetch for a job, so one is added.
    """
    # The tester uses what it has read in responses. Without its key, all later calls would only show 401.
    for values in (case.path_parameters, case.query, case.body):
        if isinstance(values, dict) and values.get("key_hash") == os.environ["CORVO_API_KEY_HASH"]:
            values["key_hash"] = "0" * 64
    # It sends the same few IDs again and again, and REQUEST_ID_REUSED would hide what the engine says to the request.
    call = str(next(CALLS))
    for values, name in ((case.headers, "Idempotency-Key"), (case.body, "request_id")):
        given = values.get(name) if isinstance(values, Mapping) else None
        if isinstance(given, str) and given != "" and given.isascii():
            values[name] = call.rjust(len(given), "-")
    watch = case.body.get("watch") if isinstance(case.body, dict) else None
    for values, name in ((case.query, "min_index"), (case.body, "min_index"), (watch, "after_index")):
        if isinstance(values, dict) and re.fullmatch(r"[1-9]\d{0,5}", str(values.get(name))):
            values[name] = 1
    if not case.path.startswith("/api/v1/fetch") or not isinstance(case.body, dict):
        return
    if isinstance(case.body.get("timeout", 0), int | float | None):
        case.body["timeout"] = 1
    queues = case.body.get("queues")
    if isinstance(queues, list) and queues and isinstance(queues[0], str):
        base = case.operation.schema.get_base_url().rstrip("/")
        # Earlier cases set a budget of 0 for all queues, which would hold the job.
        for query in ("?all_namespaces=true", ""):
            requests.delete(f"{base}/api/v1/budgets/global/*{query}", headers=KEY, timeout=10)
        requests.post(f"{base}/api/v1/enqueue", json={"queue": queues[0]}, headers=KEY, timeout=10)


@schemathesis.hook
def after_call(context, case, response):
    """Resumes a paused pattern, because one such as `*` would stop the queues of all later cases."""
    if case.path.endswith("/{pattern}/pause") and response.status_code == 200:
        url = re.sub(r"/pause(\?.*)?$", "/resume", response.request.url)
        is_preview = isinstance(case.body, dict) and case.body.get("validate_only")
        if not is_preview:
            requests.post(url, json={}, headers=KEY, timeout=10).raise_for_status()
