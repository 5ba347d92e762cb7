// The built-in MCP tools, with which an agent inspects and operates Corvo. Most of them call one method of the API, and
// take the types and descriptions of their arguments from that method's proto.

import { methods } from "@corvo/gen/corvo/cli.js";
import type { Condition } from "@corvo/gen/corvo/rest-types.js";
import type { McpServer } from "@modelcontextprotocol/server";
import * as z from "zod";
import type { ApiRequest, Client, MethodName } from "../core/client.js";
import { exitCodes, Failure } from "../core/failure.js";
import { readOutput, readSteps } from "../core/job-history.js";
import type { Field } from "../input/request-flags.js";
import { elements, encodeObject, objectFields, RawJson, rawFields } from "../text/json.js";
import { failureResult, inexactNumberResult, textResult, truncate } from "./results.js";

interface Tool {
  description: string;
  inputSchema: z.ZodType<Record<string, unknown>>;
  isRead: boolean;
  /** Returns the tool's result as JSON text. */
  run(client: Client, args: Record<string, unknown>): Promise<string>;
}

const jsonTypes: Record<Field["kind"], z.ZodType> = {
  text: z.string().min(1),
  duration: z.string(),
  time: z.string().meta({ format: "date-time" }),
  bool: z.boolean(),
  integer: z.int(),
  milliseconds: z.int(),
  seconds: z.int(),
  number: z.number(),
  json: z.unknown(),
  object: z.record(z.string(), z.unknown()),
};

/** The fields with which an agent says what it saw. A tool that offers one requires it. */
const conditions = ["if_state"];

/** Declares a tool that offers some fields of a method. */
function apiTool<M extends MethodName>(method: M, description: string, offered: (keyof ApiRequest<M>)[]): Tool {
  const fields: readonly Field[] = methods[method].fields;
  const shape: Record<string, z.ZodType> = {};
  for (const { name, kind, words, repeated, required, help } of fields) {
    if (!offered.some((one) => one === name)) continue;
    const item = words ? z.enum(words) : jsonTypes[kind];
    const type = (repeated ? item.array() : item).describe(help.join(" ").replace(/\{(\w+)\}/g, "$1"));
    shape[name] =
      required || conditions.includes(name) || methods[method].routes[0].path.includes(`{${name}}`)
        ? type
        : type.optional();
  }
  return {
    description,
    inputSchema: z.strictObject(shape),
    isRead: "isRead" in methods[method],
    run: async (client, args) => (await client.call(method, args as ApiRequest<M>)).text,
  };
}

const tools: Record<string, Tool> = {
  overview: {
    ...apiTool(
      "listQueues",
      "Counts the jobs in each state, and lists the problems that need attention. Start here.",
      [],
    ),
    run: overview,
  },
  list_queues: apiTool("listQueues", "Lists all queues with their job counts, limits and rates.", []),
  search_jobs: {
    ...apiTool(
      "searchJobs",
      "Finds the jobs that match all given filters, 20 at a time. If the result has a cursor, pass it to get more, even if it has no jobs.",
      [
        "queue",
        "state",
        "hold_kind",
        "waiting_step",
        "waiting_for",
        "waiting_since_before",
        "tags",
        "payload_contains",
        "error_contains",
        "error_group",
        "error_message",
        "unique_key",
        "parent_id",
        "created_after",
        "created_before",
        "cursor",
      ],
    ),
    run: searchJobs,
  },
  count_jobs: apiTool(
    "countJobs",
    "Counts jobs by fields such as hold_kind, waiting_step or error_message. The filter takes the conditions of search_jobs.",
    ["filter", "by", "limit"],
  ),
  get_job: {
    ...apiTool("getJob", "Returns a job with its result, errors, latest steps and latest output.", ["job_id"]),
    run: (client, args) => describeJob(client, String(args.job_id)),
  },
  explain_job: apiTool("explainJob", "Explains why a job is not running, and what would let it run.", ["job_id"]),
  error_groups: apiTool("listErrorGroups", "Groups recent failures by their cause.", ["queue", "limit"]),
  enqueue: apiTool("enqueue", "Adds a job to a queue.", [
    "queue",
    "payload",
    "priority",
    "delay_ms",
    "unique_key",
    "tags",
  ]),
  retry_job: apiTool(
    "retryJob",
    "Runs a job again. Set if_state to the state in which you saw the job. A rejected job is held until a person approves it. A parked workflow continues where it stopped. With as_new, completed steps such as payments happen a second time, so ask the user first.",
    ["job_id", "if_state", "as_new", "from_step"],
  ),
  cancel_job: apiTool(
    "cancelJob",
    "Cancels an unfinished job and the child jobs of its steps. Set if_state to the state in which you saw the job. A workflow first runs its undos, unless you set force.",
    ["job_id", "if_state", "note", "force"],
  ),
  signal_job: apiTool("signalJob", "Sends a signal to a job.", ["job_id", "name", "value"]),
  pause_queue: apiTool("pauseQueue", "Stops a queue from starting jobs. Its running jobs continue.", ["name", "note"]),
  resume_queue: apiTool("resumeQueue", "Lets a paused queue start jobs again.", ["name"]),
};

export const operatorToolNames = Object.keys(tools);

export function registerOperatorTools(server: McpServer, client: Client, allowWrites: boolean): void {
  for (const [name, { description, inputSchema, isRead, run }] of Object.entries(tools)) {
    if (!isRead && !allowWrites) continue;
    server.registerTool(
      name,
      { description, inputSchema, annotations: { readOnlyHint: isRead } },
      async (args) => inexactNumberResult(args) ?? run(client, args).then(textResult, failureResult),
    );
  }
}

async function overview(client: Client): Promise<string> {
  const queues = (await client.call("listQueues")).body;
  const states = [
    "pending",
    "active",
    "scheduled",
    "retrying",
    "held",
    "waiting",
    "rolling_back",
    "parked",
    "completed",
    "dead",
    "cancelled",
  ] as const;
  return JSON.stringify({
    queues: queues.length,
    jobs: Object.fromEntries(states.map((state) => [state, queues.reduce((sum, queue) => sum + queue[state], 0)])),
    needs_attention: await problems(client),
  });
}

/** Returns the server's conditions, or the reason why the caller may not see them. */
async function problems(client: Client): Promise<Condition[] | string> {
  try {
    const { body } = await client.call("poll", { topics: ["overview"] });
    const all = [...(body.server_conditions ?? []), ...(body.conditions ?? [])];
    return all.filter(({ severity }) => severity !== "notice");
  } catch (error) {
    return whyUnknown(error);
  }
}

/** Returns what to show in place of a part that the caller may not read. It throws any other error. */
function whyUnknown(error: unknown): string {
  if (error instanceof Failure && error.exitCode === exitCodes.notAllowed) return `unknown: ${error.message}`;
  throw error;
}

const latestItemsMax = 20;

async function describeJob(client: Client, idOrKey: string): Promise<string> {
  const job = await client.call("getJob", { job_id: idOrKey });
  const { id } = job.body;
  const latest = (items: object[]) => items.slice(-latestItemsMax).map((item) => shorten(JSON.stringify(item), 256));
  const [steps, output] = await Promise.all([readSteps(client, id), readOutput(client, id).then(latest, whyUnknown)]);
  return encodeObject({
    job: shorten(job.text, 8192),
    latest_steps: latest(steps.body.steps),
    unread_signals: latest(steps.body.unread_signals),
    latest_output: output,
  });
}

async function searchJobs(client: Client, filters: Record<string, unknown>): Promise<string> {
  const { jobs, ...page } = rawFields(
    (await client.call("searchJobs", { ...filters, limit: 20, allow_partial: true })).text,
  );
  return encodeObject({ ...page, jobs: elements(jobs.text)?.map((job) => shorten(job, 512)) });
}

/** Truncates the long fields of a JSON object, so that one large payload does not push everything else out of a result. */
function shorten(json: string, fieldBytesMax: number): RawJson {
  const fields = [...objectFields(json)!].map(([name, value]) => {
    const short = truncate(value, fieldBytesMax);
    return [name, short === value ? new RawJson(value) : short];
  });
  return new RawJson(encodeObject(Object.fromEntries(fields)));
}
