import { create, type DescMethod, fromBinary, toBinary } from "@bufbuild/protobuf";
import { putRaw, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeLeadershipCommand, encodePurgeCommand } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { encodeReplayJobRequest } from "@corvo/gen/corvo/v1/agent_fast.js";
import { encodeCreateBatchRequest, encodeSealBatchRequest } from "@corvo/gen/corvo/v1/batch_fast.js";
import { CreateBatchResponseSchema, SealBatchResponseSchema } from "@corvo/gen/corvo/v1/batch_pb.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import * as pb from "@corvo/gen/corvo/v1/worker_pb.js";
import { commandFlags, isRefusal, parseJobId, Verb } from "@corvo/protocol";
import { jobStateNames } from "../src/index.js";
import { JobCopies, showOutcomes } from "./job-copies.js";
import { type Answer, Bench, type CommandGiven } from "./kit.js";
import { authLine } from "./transcript-auth.js";
import { explainLine, webhookLine } from "./transcript-events.js";
import { moneyLine } from "./transcript-money.js";
import { TranscriptNames } from "./transcript-names.js";
import { encodeArguments, findCommand, findQuery, showResponse } from "./transcript-rpc.js";
import { scheduleLine } from "./transcript-schedules.js";
import { counts, epochMs, showEntity, showJob, showQueue } from "./transcript-show.js";
import { stepLine } from "./transcript-steps.js";
import { requestOf, workerLine } from "./transcript-worker.js";

/**
 * Executes the left sides of a transcript. Returns it with its current right sides.
 *
 * A line is `verb arguments -> outcome`. Jobs are called A, B, C … in the order of their creation; `no-job` is an
 * unknown job, and a letter that no outcome has shown yet is an error.
 * Times are milliseconds from the start of the transcript; `now=` sets the clock for this line and the following ones.
 * A verb without a `case` here is sent by its descriptor: see `transcript-rpc.ts`.
 */
export class Transcript {
  readonly names: TranscriptNames;
  private readonly copies: JobCopies;
  private eventsSeen = 0;

  constructor(readonly bench = new Bench({}, epochMs)) {
    this.copies = new JobCopies(bench);
    this.names = new TranscriptNames(bench);
  }

  run(text: string): string {
    return text
      .split("\n")
      .map((line) => {
        if (line.trim() === "" || line.startsWith("#")) return line;
        const left = line.split(" -> ")[0].trimEnd();
        const outcome = this.names.withHoldNames(this.line(left));
        this.bench.engine.checkInvariants();
        return `${left.padEnd(Math.min(70, Math.ceil((left.length + 1) / 10) * 10))} -> ${outcome}`;
      })
      .join("\n");
  }

  private line(left: string): string {
    const [verb, ...rest] = left.match(/(?:[^\s"]|"[^"]*")+/g)!.map((word) => word.replace(/^"(.*)"$/, "$1"));
    const args = new Map<string, string>();
    const words: string[] = [];
    for (const word of rest) {
      const at = word.search(/[=]/);
      if (at > 0 && /^[a-z_-]+$/.test(word.slice(0, at))) args.set(word.slice(0, at), word.slice(at + 1));
      else words.push(word);
    }
    const now = args.get("now");
    if (now !== undefined) this.bench.nowMs = epochMs + Number(now);
    return this.verb(verb, words, args);
  }

  private verb(verb: string, words: string[], args: Map<string, string>): string {
    const id = this.names.jobId(words[0] ?? "");
    const requestId = args.get("request");
    const given = (v: Verb, write: (w: Writer) => void, flags = 0): Answer => {
      const w = new Writer();
      write(w);
      const command: CommandGiven = {
        verb: v,
        body: w.copy(),
        flags,
        namespace: args.get("as"),
        queueScope: args.get("scope"),
      };
      if (requestId !== undefined)
        command.hash = new Uint8Array(16).fill([...w.copy()].reduce((sum, b) => (sum * 31 + b) & 255, 7));
      return this.bench.apply(command);
    };
    const told = (answer: Answer, say: (bytes: Uint8Array) => string): string => {
      if (answer.refusal === undefined) return say(answer.bytes!);
      const { code, reason, message, field } = answer.refusal;
      return `refused ${code} ${reason}: ${this.names.text(message)}${field === undefined ? "" : ` (${field})`}`;
    };
    const { bench, names } = this;
    const request = (of: Map<string, string>) => requestOf(of, names);
    const tools = { bench, names, given, told, request, name: (jobId: string) => names.job(jobId), requestId };
    const rpcLine = (): string => {
      const known = findCommand(verb);
      const method = known?.method ?? findQuery(verb) ?? fail(`no such line: ${verb}`);
      const fields = [...args].filter(([name]) => !["now", "as", "scope", "request"].includes(name));
      if (words.length > 0) fields.push([method.input.fields[0].name, words[0]]);
      if (requestId !== undefined) fields.push(["request_id", requestId]);
      const body = encodeArguments(method.input, fields, names);
      return told(
        known ? given(known.verb, (w) => putRaw(w, body, 0, body.length)) : this.query(method, body, args),
        (bytes) => names.textWithTimes(showResponse(method.output, bytes)),
      );
    };
    switch (verb) {
      case "create-batch":
        return told(
          given(Verb.CREATE_BATCH, (w) =>
            encodeCreateBatchRequest(w, {
              callbackQueue: args.get("callback"),
              callbackPayloadJson: args.get("callback_payload"),
              openMax: Number(args.get("max") ?? 0),
              requestId,
            }),
          ),
          (bytes) => this.names.entity(fromBinary(CreateBatchResponseSchema, bytes).batchId),
        );
      case "seal":
        return told(
          given(Verb.SEAL_BATCH, (w) =>
            encodeSealBatchRequest(w, { batchId: this.names.entityId(words[0]), requestId }),
          ),
          (bytes) => {
            const r = fromBinary(SealBatchResponseSchema, bytes);
            return r.callbackJob === undefined ? r.status : `${r.status} ${this.names.job(r.callbackJob.id)}`;
          },
        );
      case "replay":
        return told(
          given(Verb.REPLAY, (w) =>
            encodeReplayJobRequest(w, { jobId: id, from: Number(args.get("from") ?? 0), requestId }),
          ),
          (bytes) => this.names.job(fromBinary(pb.EnqueueResponseSchema, bytes).jobId),
        );
      case "iterations":
        return this.iterations(id);
      case "tick":
        given(Verb.TICK, () => {});
        return `${this.events()}; next timer ${this.timer()}`;
      case "leadership":
        given(Verb.LEADERSHIP, (w) => encodeLeadershipCommand(w, { pauseMs: Number(args.get("pause")) }));
        return `next timer ${this.timer()}`;
      case "purge":
        given(Verb.PURGE, (w) =>
          encodePurgeCommand(
            w,
            args.has("forget_after")
              ? { forgetAfterMs: Number(args.get("forget_after")) }
              : { endedBeforeMs: epochMs + Number(args.get("before")) },
          ),
        );
        return "done";
      case "expire-finished": {
        const ms = Number(args.get("after"));
        const retention = {
          completedMs: ms,
          deadMs: ms,
          cancelledMs: ms,
          shardMaxBytes: Number(args.get("bytes") ?? 0),
        };
        given(Verb.PURGE, (w) => encodePurgeCommand(w, { retention }));
        return "done";
      }
      case "errors":
        return bench.engine
          .errorGroups()
          .map(({ queue, kind, failures, dead }) => `${queue} ${FailureKind[kind]} failures=${failures} dead=${dead}`)
          .join(" | ");
      case "show":
        return this.show(words[0]);
      case "state":
        return words
          .map((word) => `${word} ${jobStateNames[bench.job(names.jobId(word))?.state ?? 0] || "gone"}`)
          .join(", ");
      case "advance":
        given(Verb.TICK, () => {});
        return `next timer ${this.timer()}`;
      case "holds": {
        const { state, holds } = bench.job(id)!;
        const shown = holds.map((hold) => `${hold.id} ${HoldKind[hold.kind].toLowerCase()} ${hold.reason}`.trim());
        return names.text([jobStateNames[state], ...shown].join(" | "));
      }
      case "family": {
        const family = this.bench.engine.children(this.names.jobId(words[0]));
        return family === undefined
          ? "none"
          : counts(family, ["pending", "succeeded", "failed", "cancelled", "deleted"]);
      }
      case "waiting-for":
        return (
          this.bench.engine
            .waitingFor(this.bench.job(id) ?? { id, queue: "" }, 100)
            .map((one) => this.names.job(one))
            .join(" ") || "nobody"
        );
      case "workers":
        return this.bench.engine
          .workers()
          .map(
            (w) =>
              `${w.id}@${w.hostname} queues=${w.queues.join()} heard=${w.lastHeartbeatMs - epochMs} started=${w.startedMs - epochMs} active=${w.active}`,
          )
          .join(" | ");
      case "events":
        return this.events();
      case "set-clock":
        this.bench.setClock(Number(args.get("by")));
        given(Verb.TICK, () => {});
        return `now ${this.bench.nowMs - epochMs}, next timer ${this.timer()}`;
      case "woken":
        return this.bench.engine.takeReady().join(" ") || "none";
      case "why":
        return this.names.textWithTimes(
          [...this.bench.engine.queueActivity(this.bench.nowMs, () => true, undefined, words[0])][0].why?.message ??
            "nothing",
        );
      case "flow-rows":
        return Object.entries(this.bench.engine.flowMetrics.rows)
          .map(([table, rows]) => `${table}=${rows}`)
          .join(" ");
      case "free-memory":
        bench.freeMemoryBytes = Number(words[0]);
        return "done";
      case "memory-fill": // Sets the limit so that the jobs take this part of it.
        bench.memoryLimitBytes = Math.round(bench.engine.namespaceBytes / Number(words[0]));
        return "done";
      case "back-up":
        this.copies.backUp();
        return "done";
      case "undelete": {
        const ids = words.map((word) => names.jobId(word));
        const answer = this.copies.undelete(ids, { namespace: args.get("as"), from: args.get("from") });
        return told(answer, (bytes) => names.text(showOutcomes(bytes)));
      }
      case "fetchable":
        return `${this.bench.engine.fetchable(words, this.bench.nowMs)}`;
      default:
        return (
          workerLine(tools, verb, words, args) ??
          webhookLine(verb, words, args, this.bench, given, (answer, say) =>
            this.names.textWithTimes(told(answer, say)),
          ) ??
          explainLine(verb, id, this.bench, (text) => this.names.textWithTimes(text)) ??
          scheduleLine(tools, verb, words, args) ??
          moneyLine(tools, verb, words, args) ??
          stepLine(tools, verb, words, args) ??
          authLine(
            { engine: this.bench.engine, epochMs, given: (v, write) => given(v, write), told },
            verb,
            words,
            args,
          ) ??
          rpcLine()
        );
    }
  }

  private query(method: DescMethod, body: Uint8Array, args: Map<string, string>): Answer {
    const { engine, nowMs } = this.bench;
    const flags = args.has("as") ? 0 : commandFlags.allNamespaces;
    const reads = engine.reads({ flags, namespace: args.get("as") ?? "", queueScope: args.get("scope") });
    const response = reads.query(method, fromBinary(method.input, body), nowMs);
    if (isRefusal(response)) return { refusal: response };
    return { bytes: toBinary(method.output, create(method.output, { ...response, logIndex: undefined })) };
  }

  private iterations(id: string): string {
    const parsed = parseJobId(id)!;
    const { engine, archive } = this.bench;
    const seq = engine.finishedSeq(parsed);
    const found =
      engine.liveIterations(parsed) ??
      (seq === undefined ? [] : engine.archivedIterations(archive.records.get(seq)!.bytes));
    const text = new TextDecoder();
    return (
      found
        .map(({ id: at, iteration, status, checkpoint, holdReason, result, costUsd }) =>
          [
            `#${at}`,
            iteration,
            status,
            checkpoint.length > 0 && text.decode(checkpoint),
            result.length > 0 && `result=${text.decode(result)}`,
          ]
            .concat([costUsd > 0 && `cost=${costUsd}`, holdReason !== "" && `"${this.names.text(holdReason)}"`])
            .filter((part) => part !== false)
            .join(" "),
        )
        .join(" | ") || "none"
    );
  }

  private timer(): string {
    const ms = this.bench.engine.nextTimerMs();
    return ms === Number.POSITIVE_INFINITY ? "never" : `${ms - epochMs}`;
  }

  private events(): string {
    const events = this.bench.engine.eventsSince(this.eventsSeen, 1000);
    this.eventsSeen = this.bench.engine.lastEventSeq;
    const nameOf = (seq: number): string => this.names.ofSequence(seq);
    return (
      events
        .map(
          (e) =>
            `${e.type} ${e.jobSeq === 0 ? e.queue : nameOf(e.jobSeq)}${e.data.length > 0 ? ` ${new TextDecoder().decode(e.data)}` : ""}`,
        )
        .join(", ") || "no events"
    );
  }

  private show(name: string): string {
    const id = this.names.jobId(name);
    if (id !== name) {
      const job = this.bench.job(id);
      return job === undefined ? "not found" : this.names.text(showJob(job));
    }
    const entity = this.names.entityId(name);
    if (entity !== name) return this.names.text(showEntity(this.bench.engine, entity));
    const queue = this.bench.engine.queues().find((one) => one.name === name);
    return queue === undefined ? "no such queue" : showQueue(queue);
  }
}

function fail(message: string): never {
  throw new Error(message);
}
