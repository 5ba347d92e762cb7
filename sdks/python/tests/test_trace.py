from collections.abc import Callable

import pytest
from opentelemetry import propagate, trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.trace import StatusCode

import corvo
from corvo.testing import DevServer


@pytest.fixture
def exporter(monkeypatch: pytest.MonkeyPatch) -> InMemorySpanExporter:
    exporter = InMemorySpanExporter()
    provider = TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    monkeypatch.setattr(trace, "get_tracer_provider", lambda: provider)  # The global one can be set only once.
    return exporter


async def test_a_job_continues_the_trace_of_its_producer(
    client: corvo.Client, queue: str, exporter: InMemorySpanExporter
) -> None:
    @corvo.job(queue, backoff="none")
    async def traced(task: str, job: corvo.Job[str]) -> str | corvo.Outcome:
        if job.attempt == 1:
            raise OSError("away")
        if job.releases == 0:
            raise corvo.Snooze(0)
        inside = trace.get_current_span().get_span_context()
        return f"{inside.trace_id:032x} {inside.trace_state.to_header()}"

    caller = propagate.extract({"traceparent": f"00-{'1' * 32}-{'2' * 16}-01", "tracestate": "vendor=a,other=b"})
    async with corvo.Worker(client, [traced]):
        with trace.get_tracer("test").start_as_current_span("producer", caller) as producer:
            seen = await client.call(traced, "x", timeout=60)
    assert seen == f"{producer.get_span_context().trace_id:032x} vendor=a,other=b"
    spans = [span for span in exporter.get_finished_spans() if span.name == f"{queue} process"]
    assert [span.status.status_code for span in spans] == [StatusCode.ERROR, StatusCode.UNSET, StatusCode.UNSET]
    assert spans[0].parent
    assert spans[0].parent.span_id == producer.get_span_context().span_id


def download(step: corvo.StepRun) -> None:
    if step.attempt == 1:
        raise OSError("away")
    trace.get_tracer("test").start_span("GET").end()


async def document(_: None, job: corvo.Job) -> None:
    await job.step("download", download)
    await job.call_all("pages", "page", [1, 2])
    await job.wait_for("review", timeout=0, default=None)
    await job.sleep("nap", 60)
    await job.step("store", lambda: 1)


def sync_document(_: None, job: corvo.SyncJob) -> None:
    job.step("download", download)
    job.call_all("pages", "page", [1, 2])
    job.wait_for("review", timeout=0, default=None)
    job.sleep("nap", 60)
    job.step("store", lambda: 1)


@pytest.mark.parametrize("handler", [document, sync_document])
async def test_each_step_wait_and_child_has_one_span_in_one_trace(
    corvo_server: DevServer, exporter: InMemorySpanExporter, handler: Callable[..., object]
) -> None:
    @corvo.job("page")
    async def page(number: int) -> None:
        pass

    workflow = corvo.job("document", backoff="none")(handler)
    async with corvo_server.connect() as client, corvo.Worker(client, [workflow, page]):
        enqueued = await client.enqueue(workflow, None)
        await corvo_server.advance(minutes=2)
        assert (await client.finished(enqueued.id, timeout=60)).state == "completed"

    spans = {span.context.span_id: span for span in exporter.get_finished_spans()}
    assert len({span.context.trace_id for span in spans.values()}) == 1
    lines = []
    for span in spans.values():
        ending = "error" if span.status.status_code == StatusCode.ERROR else span.attributes.get("corvo.outcome", "")
        lines.append(f"{span.parent and spans[span.parent.span_id].name} > {span.name} {ending}".strip())
    assert sorted(line for line in lines if not line.endswith("> document process")) == [
        "document process > download",
        "document process > download error",
        "document process > nap completed",
        "document process > pages/0",
        "document process > pages/1",
        "document process > review timed_out",
        "document process > store",
        "download > GET",
        "pages/0 > page process",
        "pages/1 > page process",
    ]
    assert [span.end_time - span.start_time for span in spans.values() if span.name == "nap"] == [60 * 10**9]
