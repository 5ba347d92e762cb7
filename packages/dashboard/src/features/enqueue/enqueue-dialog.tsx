// The dialog that enqueues a job.
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import type { Flow } from "@corvo/gen/corvo/v1/flow_pb.js";
import type { Job } from "@corvo/gen/corvo/v1/job_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { corvo, flag } from "../../api/shell.js";
import { useAct } from "../../components/act.js";
import { Dialog } from "../../components/dialog.js";
import { Select, TextField } from "../../components/form.js";
import { JsonField, jsonError } from "../../components/json-field.js";
import { at, navigate } from "../../router/location.js";
import { modeName } from "../../words/flow.js";
import { priorityNames } from "../../words/states.js";
import { typedName } from "../../words/typed.js";

export interface EnqueueProps {
  queue?: string;
  /** A job to duplicate. Its values prefill the form. */
  like?: Job;
  onClose(): void;
}

/** Adds a job, and opens it. */
export function EnqueueDialog({ queue: given = "", like, onClose }: EnqueueProps) {
  const act = useAct();
  const firstQueue = like?.queue ?? given;
  const [typedQueue, setQueue] = useState(firstQueue);
  const queue = typedName(typedQueue, firstQueue);
  const [payload, setPayload] = useState(like?.payloadJson || "{}");
  // Priorities below normal have a digit for a name.
  const firstPriority: string = priorityNames[like?.priority ?? 2] ?? String(like?.priority);
  const priorities = [...new Set(["normal", "high", "critical", "low", firstPriority])].map((name) => ({
    value: name,
    label: name,
  }));
  const [priority, setPriority] = useState(firstPriority);
  const [retries, setRetries] = useState(String(like?.maxRetries ?? ""));
  const [uniqueKey, setUniqueKey] = useState("");
  const [runAt, setRunAt] = useState("");
  const fault = jsonError(payload);
  const isNumber = /^\d{0,6}$/.test(retries);
  const blocked =
    queue === ""
      ? "Enter a queue name first"
      : (fault ?? (isNumber ? undefined : "Max attempts must be a whole number"));
  const startMs = runAt === "" ? undefined : new Date(runAt).getTime();
  const facts = {
    queue,
    payload,
    priority,
    maxRetries: isNumber && retries !== "" ? Number(retries) : undefined,
    uniqueKey: uniqueKey.trim(),
    tags: like?.tagsJson,
    startMs,
  };
  const settings = like && settingsOf(like);
  const enqueue = call(
    WorkerService.method.enqueue,
    {
      queue: facts.queue,
      // As text: large numbers keep their digits.
      payloadJson: payload,
      priority,
      maxRetries: facts.maxRetries,
      uniqueKey: facts.uniqueKey,
      tagsJson: like?.tagsJson,
      scheduledAt: startMs === undefined ? undefined : timestampFromMs(startMs),
      ...settings,
    },
    enqueueCommand(facts, settings),
  );
  const add = () =>
    act(enqueue, {
      done: ({ jobId, uniqueExisting, merged }) => {
        navigate(at("jobs", jobId));
        if (merged) return "No job was added, because the request was merged into the latest job of its sequence";
        return uniqueExisting ? "A job with this unique key already exists, so no job was added" : "Job enqueued";
      },
    });
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  return (
    <Dialog
      title={like ? "Duplicate this job" : "Add a job"}
      action="Add job"
      blocked={blocked}
      call={enqueue}
      onAct={add}
      onClose={onClose}
    >
      <TextField label="Queue" value={typedQueue} onText={setQueue} spellCheck={false} />
      <JsonField label="Payload (JSON)" rows={8} value={payload} fault={fault} onText={setPayload} />
      <div className="pairs">
        <Select label="Priority" value={priority} choices={priorities} onChoose={setPriority} />
        <TextField
          label="Max attempts"
          inputMode="numeric"
          value={retries}
          onText={setRetries}
          placeholder="the worker's, or 3"
        />
        <TextField label="Unique key" value={uniqueKey} onText={setUniqueKey} placeholder="none" />
        <TextField label={`Run at (${zone})`} type="datetime-local" value={runAt} onText={setRunAt} />
      </div>
      {like && <p className="t-12 muted">{copiedText(like)}</p>}
    </Dialog>
  );
}

/** Returns the request fields that a new job copies from an existing job, in addition to those in the dialog. */
function settingsOf({ retryBackoff, retryBaseDelayMs, retryMaxDelayMs, callbackUrl, agent, flow, timeLimitMs }: Job) {
  return {
    flow,
    timeLimitMs,
    retryBackoff,
    // As texts: the fields in milliseconds take 0 for the default.
    retryBaseDelay: `${retryBaseDelayMs}ms`,
    retryMaxDelay: `${retryMaxDelayMs}ms`,
    callbackUrl,
    agent: agent && {
      maxIterations: agent.maxIterations,
      maxCostUsd: agent.maxCostUsd,
      iterationTimeout: agent.iterationTimeout,
    },
  };
}

type Settings = ReturnType<typeof settingsOf>;

/** Says what is copied and what is not. A job has the time at which it expires, but not the duration that was asked for. */
function copiedText({ tagsJson, agent, callbackUrl, flow, timeLimitMs }: Job): string {
  const copied = [
    "the retry backoff",
    tagsJson && "the tags",
    agent && "the agent limits",
    flow?.group && "the group",
    flow?.limits.length && "the limits",
    flow?.sequence && `the sequence with its mode ${modeName(flow.sequence.mode)}`,
    timeLimitMs > 0n && "the time limit",
    callbackUrl && `the callback to ${callbackUrl}`,
  ];
  const left = "expiry, checkpoint, parent, dependencies, chain and batch";
  return `Also copied: ${copied.filter(Boolean).join(", ")}. Not copied: ${left}.`;
}

interface EnqueueFields {
  queue: string;
  payload: string;
  priority: string;
  maxRetries?: number;
  uniqueKey: string;
  /** A JSON object. */
  tags?: string;
  startMs?: number;
}

/** Formats the dialog's values as a `corvo enqueue` command. */
function enqueueCommand(facts: EnqueueFields, settings: Partial<Settings> = {}): string {
  const { queue, payload, priority, maxRetries, uniqueKey, tags, startMs } = facts;
  const startAt = startMs === undefined || Number.isNaN(startMs) ? undefined : new Date(startMs).toISOString();
  const { retryBackoff, retryBaseDelay, retryMaxDelay, callbackUrl, agent, flow, timeLimitMs } = settings;
  return corvo(
    ...["enqueue", queue || "QUEUE", payload, ...flag("priority", priority === "normal" ? "" : priority)],
    ...[...flag("max-attempts", maxRetries), ...flag("unique-key", uniqueKey), ...flag("tags", tags)],
    ...[...flag("scheduled-at", startAt), ...flag("callback-url", callbackUrl), ...flag("backoff", retryBackoff)],
    ...[...flag("backoff-base", retryBaseDelay), ...flag("backoff-max", retryMaxDelay)],
    ...[...flag("agent-max-iterations", agent?.maxIterations), ...flag("agent-max-cost-usd", agent?.maxCostUsd)],
    ...flag("agent-iteration-timeout", agent?.iterationTimeout),
    ...[...flag("time-limit", timeLimitMs ? `${timeLimitMs}ms` : ""), ...(flow ? flowFlags(flow) : [])],
  );
}

function flowFlags({ group, limits, sequence }: Flow) {
  const uses = limits.flatMap(({ name, key, cost = 1 }) => flag("use", `${name}${key && `:${key}`}=${cost}`));
  if (sequence === undefined) return [...flag("group", group), ...uses];
  const { key, mode, maxDelayMs, size, holdOnFailure } = sequence;
  return [
    ...[...flag("group", group), ...uses, ...flag("sequence", key), ...flag("sequence-mode", modeName(mode))],
    ...flag("sequence-max-delay", maxDelayMs > 0n && `${maxDelayMs}ms`),
    ...[...flag("sequence-size", size > 0 && size), ...flag("hold-on-failure", holdOnFailure)],
  ];
}
