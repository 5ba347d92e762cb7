// The OpenTelemetry spans of one attempt: that of its handler, and one for each function that it runs, each child that it
// enqueues, and each wait of whose end it is the first to learn. A replay therefore adds none for its steps.
import { timestampDate } from "@bufbuild/protobuf/wkt";
import { StepKind, type StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";
import { type EnqueueRequest, FailureReason } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { Context, Span, SpanOptions, Tracer } from "@opentelemetry/api";
import { describe } from "../jobs/failure.js";
import type { FetchedJob } from "../jobs/fetched-job.gen.js";
import { Outcome } from "../jobs/outcome.js";
import { type Api, tracedBy, traceparentOf } from "../jobs/trace.js";

const waitKinds = new Set([StepKind.SLEEP, StepKind.WAIT, StepKind.QUESTION]);

export class Spans {
  /** The trace context for a job that has none to keep, so that its later executions continue this trace. */
  newTraceparent = "";
  private readonly tracer: Tracer;
  /** The parent of the job's executions and waits. */
  private root: Context;
  /** The spans of the children that the server has yet to confirm. If it does not, they never end and are not exported. */
  private readonly children = new Map<string, Span>();

  constructor(
    private readonly api: Api,
    private readonly job: FetchedJob,
  ) {
    this.tracer = api.trace.getTracer("@corvo/sdk");
    const [, traceId, spanId, flags] = job.traceparent.split("-");
    const traceState = job.tracestate === "" ? undefined : api.createTraceState(job.tracestate);
    const producer = { traceId, spanId, traceFlags: Number.parseInt(flags, 16), traceState, isRemote: true };
    this.root = flags === undefined ? api.ROOT_CONTEXT : api.trace.setSpanContext(api.ROOT_CONTEXT, producer);
  }

  /** Runs the handler inside a span that continues the job's trace. */
  async inHandler<T>(run: () => Promise<T>): Promise<T> {
    const { api, job } = this;
    const attributes = {
      "messaging.system": "corvo",
      "messaging.destination.name": job.queue,
      "messaging.message.id": job.id,
      "corvo.attempt": job.attempt,
    };
    const span = this.tracer.startSpan(`${job.queue} process`, { kind: api.SpanKind.CONSUMER, attributes }, this.root);
    if (job.traceparent === "") {
      this.newTraceparent = traceparentOf(span);
      this.root = api.trace.setSpan(this.root, span);
    }
    return this.inSpan(span, this.root, run);
  }

  /** Runs one attempt of a step's function inside a span. */
  inFunction<T>(record: StepRecord, run: () => Promise<T>): Promise<T> {
    const span = this.start(record, {}).setAttribute("corvo.attempt", record.failures + 1);
    return this.inSpan(span, this.api.context.active(), run);
  }

  /** Begins the span of a child's step, below which the child's own spans appear. */
  startChild(name: string, kind: StepKind, child: EnqueueRequest): void {
    const span = this.start({ name, kind }, { kind: this.api.SpanKind.PRODUCER });
    this.children.set(name, span.setAttribute("messaging.destination.name", child.queue));
    tracedBy(span, [child]);
  }

  /** Call it with each record from the server, and with the `tracedVersion` of the latest reply. */
  onRecord(record: StepRecord, tracedVersion: number | undefined): void {
    const { name, kind, startedAt, finishedAt, reason } = record;
    this.children.get(name)?.setAttribute("corvo.child_job_id", record.childJobId).end();
    this.children.delete(name);
    const isNew = tracedVersion !== undefined && record.finishedVersion > tracedVersion;
    if (!isNew || !waitKinds.has(kind) || !startedAt || !finishedAt) return;
    this.start(record, { startTime: timestampDate(startedAt) }, this.root)
      .setAttribute("corvo.outcome", reason ? FailureReason[reason]?.toLowerCase() : "completed")
      .end(timestampDate(finishedAt));
  }

  private start(step: { name: string; kind: StepKind }, options: SpanOptions, parent?: Context): Span {
    const { context, trace } = this.api;
    // Nothing is active in a program that has no context manager.
    parent ??= trace.getSpan(context.active()) ? context.active() : this.root;
    const attributes = { "corvo.job_id": this.job.id, "corvo.step.kind": StepKind[step.kind].toLowerCase() };
    return this.tracer.startSpan(step.name, { ...options, attributes }, parent);
  }

  private async inSpan<T>(span: Span, parent: Context, run: () => Promise<T>): Promise<T> {
    const { api } = this;
    try {
      return await api.context.with(api.trace.setSpan(parent, span), run);
    } catch (thrown) {
      if (!(thrown instanceof Outcome) || thrown.ending.kind === "retry" || thrown.ending.kind === "discard") {
        span.recordException(thrown instanceof Error ? thrown : String(thrown));
        span.setStatus({ code: api.SpanStatusCode.ERROR, message: describe(thrown).error });
      }
      throw thrown;
    } finally {
      span.end();
    }
  }
}
