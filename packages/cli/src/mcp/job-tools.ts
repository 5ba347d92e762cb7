// Offers jobs as MCP tools. A call enqueues a job, whose ID is also the ID of a task in the sense of the MCP extension
// `io.modelcontextprotocol/tasks`. Everything about a task is stored in its job, so tasks survive a restart of this process.

import { setTimeout as sleep } from "node:timers/promises";
import type { Job } from "@corvo/gen/corvo/rest-types.js";
import { describeEnvelope } from "@corvo/protocol/encoded-values";
import {
  type CallToolResult,
  fromJsonSchema,
  type InputRequests,
  type InputResponses,
  type McpServer,
  ProtocolError,
  ProtocolErrorCode,
} from "@modelcontextprotocol/server";
import {
  type CreateTaskParams,
  type DetailedTask,
  declaresTasksExtension,
  type TaskStore,
  type TasksExtension,
} from "@modelcontextprotocol/server/ext/tasks";
import * as z from "zod";
import type { Client } from "../core/client.js";
import { exitCodes, Failure, usageFailure } from "../core/failure.js";
import type { Io } from "../core/io.js";
import { readSteps } from "../core/job-history.js";
import { readJson } from "../input/json-input.js";
import { escapeControls } from "../text/controls.js";
import { objectFields } from "../text/json.js";
import { operatorToolNames } from "./operator-tools.js";
import { errorResult, failureResult, inexactNumberResult, textResult } from "./results.js";

const toolsFile = z.array(
  z.strictObject({
    name: z.string().regex(/^[\w.-]{1,128}$/, "Use 1 to 128 letters, digits, underscores, dots or dashes"),
    description: z.string().min(1),
    queue: z.string().min(1),
    inputSchema: z.looseObject({ type: z.literal("object") }).transform((schema) => fromJsonSchema(schema)),
  }),
);

export type JobTool = z.output<typeof toolsFile>[number];

/** Reads and checks the file that `--tools` names. */
export async function readJobTools(io: Io, path: string): Promise<JobTool[]> {
  const { text } = await readJson(io, "list of tools", `@${path}`);
  let tools: JobTool[];
  try {
    tools = toolsFile.parse(JSON.parse(text));
  } catch (error) {
    throw new Failure(exitCodes.usage, `${path} is not a valid list of tools`, {
      detail: [error instanceof z.ZodError ? z.prettifyError(error) : (error as Error).message],
      hint: "each tool needs a name, a description, a queue, and a JSON Schema of the type object as its inputSchema",
    });
  }
  const names = [...operatorToolNames, ...tools.map(({ name }) => name)];
  const duplicate = names.find((name, i) => names.indexOf(name) < i);
  if (duplicate) throw usageFailure(`there is already a tool called ${duplicate}`, `rename it in ${path}`);
  return tools;
}

/** How long a client without the tasks extension waits for a result. Many clients time out after 30 or 60 seconds. */
const inlineWaitMs = 25_000;
/** How long to pause after a failed request. */
const retryMs = 500;

export function registerJobTools(
  server: McpServer,
  client: Client,
  tasks: TasksExtension,
  tools: readonly JobTool[],
): void {
  for (const { name, description, queue, inputSchema } of tools)
    server.registerTool(name, { description, inputSchema }, async (payload, call) => {
      const rejection = inexactNumberResult(payload);
      if (rejection) return rejection;
      const context = { name, queue, payload };
      try {
        if (declaresTasksExtension(call)) return await tasks.create(call, { context });
        const { taskId } = await tasks.store.create({ context, ttlMs: null });
        return await waitForResult(
          client,
          tasks.store,
          taskId,
          AbortSignal.any([call.mcpReq.signal, AbortSignal.timeout(inlineWaitMs)]),
        );
      } catch (error) {
        return failureResult(error);
      }
    });
}

/** Returns the task's result, or its ID if `giveUp` is aborted first. */
export async function waitForResult(
  client: Client,
  store: TaskStore,
  id: string,
  giveUp: AbortSignal,
): Promise<CallToolResult> {
  const request = { job_ids: [id], timeout_ms: inlineWaitMs };
  while (!giveUp.aborted)
    try {
      await client.call("awaitJobs", request, { serverWaitMs: inlineWaitMs, signal: giveUp });
      const task = await store.get(id);
      if (task === undefined) return errorResult(`The job ${id} was deleted or moved to another queue.`);
      if (task.status === "completed") return task.result as CallToolResult;
      if (task.status === "cancelled") return errorResult(`The job ${id} was cancelled.`);
    } catch (error) {
      // An error would hide the ID of a job that is running, and the agent would start it again.
      if (giveUp.aborted) break;
      if (!(error instanceof Failure)) throw error;
      await sleep(retryMs);
    }
  return textResult(
    `The job ${id} has not finished yet. Do not call this tool again. Call get_job with this ID to get the result.`,
  );
}

/** The tags that mark a job as a task. Anyone can set tags, so they count only together with the job's `creator`. */
interface TaskTags {
  mcp_tool?: string;
  /** Set if the client can show a form to its user. */
  mcp_elicitation?: string;
}

const answer = z.union([
  z.object({ action: z.literal("accept"), content: z.object({ approve: z.boolean(), note: z.string().optional() }) }),
  z.object({ action: z.enum(["decline", "cancel"]) }),
]);

const answerForm = {
  type: "object" as const,
  properties: { approve: { type: "boolean", title: "Approve" }, note: { type: "string", title: "Note" } } as const,
  required: ["approve"],
};

/** A job with the original text of its result, in which large integers are still exact. */
type TaskJob = Job & { resultJson: string };

export class JobTaskStore implements TaskStore {
  constructor(
    private readonly client: Client,
    private readonly tools: readonly JobTool[],
  ) {}

  async create({ context = {}, clientCapabilities }: CreateTaskParams): Promise<DetailedTask> {
    const modes = clientCapabilities?.elicitation;
    const tags: TaskTags = {
      mcp_tool: String(context.name),
      mcp_elicitation: modes && (modes.form || !modes.url) ? "form" : undefined,
    };
    const { queue, payload } = context;
    const { body } = await this.client.call("enqueue", { queue, payload, tags, creator: await this.caller() });
    return { ...taskFields({ id: body.job_id }), status: "working" };
  }

  async get(id: string): Promise<DetailedTask | undefined> {
    const job = await this.findJob(id);
    if (job === undefined) return undefined;
    const task = taskFields(job);
    if (job.state === "cancelled") return { ...task, status: "cancelled" };
    // The MCP specification reserves the status `failed` for protocol errors.
    if (job.state === "completed" || job.state === "dead")
      return { ...task, status: "completed", result: resultOf(job) };
    const inputRequests: InputRequests = {};
    for (const { holdId, message } of await this.answerableQuestions(job))
      inputRequests[holdId] = {
        method: "elicitation/create",
        params: { mode: "form", message, requestedSchema: answerForm },
      };
    if (Object.keys(inputRequests).length > 0) return { ...task, status: "input_required", inputRequests };
    const { summary } = (await this.client.call("explainJob", { job_id: id })).body;
    return { ...task, status: "working", statusMessage: summary };
  }

  async update(id: string, responses: InputResponses): Promise<boolean> {
    const job = await this.findJob(id);
    if (job === undefined) return false;
    const answers = z.record(z.string(), answer).safeParse(responses);
    if (!answers.success) throw new ProtocolError(ProtocolErrorCode.InvalidParams, z.prettifyError(answers.error));
    // The key of a form is the ID of its question, so an answer to an earlier question matches none of these.
    for (const { holdId } of await this.answerableQuestions(job)) {
      const given = answers.data[holdId];
      if (given === undefined || given.action === "cancel") continue; // Dismissing the form is not a decision.
      const content = given.action === "accept" ? given.content : undefined;
      await this.client.call(content?.approve ? "approveJob" : "rejectJob", {
        job_id: id,
        hold_id: holdId,
        note: content?.note,
      });
    }
    return true;
  }

  async cancel(id: string): Promise<boolean> {
    const job = await this.findJob(id);
    if (job && !["completed", "dead", "cancelled"].includes(job.state))
      await this.client.call("cancelJob", { job_id: id });
    return job !== undefined;
  }

  private async caller(): Promise<string> {
    return (await this.client.call("whoAmI")).body.caller_id;
  }

  /** Finds only the caller's own tasks. Otherwise, a guessed ID could cancel any job, even without `--allow-writes`. */
  private async findJob(id: string): Promise<TaskJob | undefined> {
    if (!/^job_\w+$/.test(id)) return undefined;
    const response = await this.client.call("getJob", { job_id: id }).catch(ignoreNotFound);
    const job = response && { ...response.body, resultJson: objectFields(response.text)?.get("result") ?? "null" };
    const tags: TaskTags = job?.tags ?? {};
    const isTask = this.tools.some(({ name, queue }) => name === tags.mcp_tool && queue === job?.queue);
    return isTask && job?.creator && job.creator === (await this.caller()) ? job : undefined;
  }

  /** Returns the job's open questions, if the client can ask its user and the API key may approve. */
  private async answerableQuestions({ id, tags, step_count }: Job) {
    if (!step_count || !(tags as TaskTags).mcp_elicitation) return [];
    const open = (await readSteps(this.client, id)).body.steps.filter(
      ({ state, question }) => state === "open" && question,
    );
    if (open.length === 0) return [];
    const { capabilities } = (await this.client.call("whoAmI")).body;
    if (!capabilities.some(({ method, allowed }) => allowed && method.endsWith("ApproveJob"))) return [];
    return open.map(({ hold_id = "", question = "" }) => ({ holdId: hold_id, message: escapeControls(question) }));
  }
}

function taskFields(job: Partial<Job> & Pick<Job, "id">) {
  const createdAt = job.created_at ?? new Date().toISOString();
  const lastUpdatedAt = job.completed_at ?? job.cancelled_at ?? job.failed_at ?? job.started_at ?? createdAt;
  return { taskId: job.id, createdAt, lastUpdatedAt, ttlMs: null, pollIntervalMs: 1000 };
}

function resultOf(job: TaskJob): CallToolResult {
  const { id, state, result, resultJson, result_error, encoded_result, errors } = job;
  if (result_error) return errorResult(`The job ${id} completed, but its result could not be stored: ${result_error}`);
  if (state === "dead") return errorResult(`The job ${id} failed: ${errors?.at(-1)?.error ?? "it was rejected"}`);
  if (encoded_result) return textResult(`The job ${id} completed. Its result is ${describeEnvelope(encoded_result)}.`);
  return textResult(typeof result === "string" ? result : resultJson);
}

function ignoreNotFound(error: unknown): undefined {
  if (!(error instanceof Failure && error.exitCode === exitCodes.notFound)) throw error;
}
