// The dialog that enqueues a job.
import { create } from "@bufbuild/protobuf";
import { timestampDate, timestampFromMs } from "@bufbuild/protobuf/wkt";
import type { Flow } from "@corvo/gen/corvo/v1/flow_pb.js";
import type { Job } from "@corvo/gen/corvo/v1/job_pb.js";
import { type EnqueueRequest, EnqueueRequestSchema, WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { corvo, flag } from "../../api/shell.js";
import { useActOnce } from "../../components/act.js";
import { Dialog } from "../../components/dialog.js";
import { Select, TextField } from "../../components/form.js";
import { JsonField, jsonError } from "../../components/json-field.js";
import { at, navigate } from "../../router/location.js";
import { modeName } from "../../words/flow.js";
import { optionsIn, optionText } from "../../words/job-options.js";
import { priorityChoices, priorityName } from "../../words/states.js";
import { typedName } from "../../words/typed.js";

export interface EnqueueProps {
  queue?: string;
  /** A job to duplicate. Its values prefill the form. */
  like?: Job;
  onClose(): void;
}

/** Adds a job, and opens it. */
export function EnqueueDialog({ queue: given = "", like, onClose }: EnqueueProps) {
  const act = useActOnce();
  const firstQueue = like?.queue ?? given;
  const [typedQueue, setQueue] = useState(firstQueue);
  const queue = typedName(typedQueue, firstQueue);
  const [payload, setPayload] = useState(like?.payloadJson || "{}");
  const firstPriority = priorityName(like?.priority ?? 2);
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
  const request: EnqueueRequest = {
    ...(like?.options ?? create(EnqueueRequestSchema)),
    queue,
    // As text: large numbers keep their digits.
    payloadJson: payload,
    priority,
    maxRetries: isNumber && retries !== "" ? Number(retries) : undefined,
    uniqueKey: uniqueKey.trim(),
    tagsJson: like?.tagsJson ?? "",
    scheduledAt: runAt === "" ? undefined : timestampFromMs(new Date(runAt).getTime()),
  };
  const enqueue = call(WorkerService.method.enqueue, request, enqueueCommand(request));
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
        <Select label="Priority" value={priority} choices={priorityChoices(firstPriority)} onChoose={setPriority} />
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

/** The form has these options, and the functions below have their own words and flags for an agent and a flow. */
const ownOptions = ["queue", "payload", "priority", "scheduled-at", "agent", "flow"];

/** Says what is copied and what is not. */
function copiedText({ tagsJson, agent, flow, options }: Job): string {
  const copied = [
    tagsJson && "the tags",
    agent && "the agent limits",
    flow?.group && "the group",
    flow?.limits.length && "the limits",
    flow?.sequence && `the sequence with its mode ${modeName(flow.sequence.mode)}`,
    ...optionsIn(options, [...ownOptions, "max-retries"]).map(optionText),
  ].filter(Boolean);
  const left = "Not copied: checkpoint, parent, dependencies, chain and batch.";
  return copied.length === 0 ? left : `Also copied: ${copied.join(", ")}. ${left}`;
}

const shorterFlags: Readonly<Record<string, string>> = {
  "max-retries": "max-attempts",
  "retry-backoff": "backoff",
  "retry-base-delay": "backoff-base",
  "retry-max-delay": "backoff-max",
};

/** Formats a request as a `corvo enqueue` command. */
function enqueueCommand(request: EnqueueRequest): string {
  const { queue, payloadJson, priority, scheduledAt, agent, flow } = request;
  const optionFlags = optionsIn(request, ownOptions).flatMap(({ name, values }) =>
    values.flatMap((value) => flag(shorterFlags[name] ?? name, value)),
  );
  return corvo(
    ...["enqueue", queue || "QUEUE", payloadJson, ...flag("priority", priority === "normal" ? "" : priority)],
    ...[...optionFlags, ...flag("scheduled-at", scheduledAt && timestampDate(scheduledAt).toISOString())],
    ...[...flag("agent-max-iterations", agent?.maxIterations), ...flag("agent-max-cost-usd", agent?.maxCostUsd)],
    ...[...flag("agent-iteration-timeout", agent?.iterationTimeout), ...(flow ? flowFlags(flow) : [])],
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
