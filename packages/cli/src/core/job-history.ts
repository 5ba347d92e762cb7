// Reads what a job has done so far: its steps and its output.

import type { OutputEntry, StepRecord, UnreadSignal } from "@corvo/gen/corvo/rest-types.js";
import { elements, encodeObject, objectFields, parseResponse, RawJson } from "../text/json.js";
import { type ApiResponse, type Client, queryOf, responseOf } from "./client.js";
import { eventsOf } from "./event-stream.js";

interface Steps {
  steps: StepRecord[];
  unread_signals: UnreadSignal[];
}

/** Returns all pages of a job's steps as one response, in the order in which the steps were created. */
export async function readSteps(client: Client, jobId: string): Promise<ApiResponse<Steps>> {
  // Each record keeps its JSON text, because parsing would round large numbers in its result.
  const records = new Map<string, { order: number; json: RawJson }>();
  for (let cursor: string | undefined; ;) {
    const { body, text } = await client.call("listSteps", { job_id: jobId, cursor });
    const fields = objectFields(text)!;
    if (body.restarted) records.clear();
    for (const [i, json] of elements(fields.get("steps")!)!.entries())
      records.set(body.steps[i].name, { order: body.steps[i].created_version ?? 0, json: new RawJson(json) });
    cursor = body.cursor;
    if (body.has_more) continue;
    const steps = [...records.values()].sort((a, b) => a.order - b.order).map(({ json }) => json);
    const unread = new RawJson(fields.get("unread_signals") ?? "[]");
    return responseOf(encodeObject({ steps, unread_signals: unread })) as ApiResponse<Steps>;
  }
}

/** Opens a job's output as server-sent events. The status is 204 if the job has finished and nothing is left to read. */
export function openOutput(
  client: Client,
  jobId: string,
  query: { after?: number; follow: boolean },
  signal?: AbortSignal,
) {
  return client.stream(`/api/v1/jobs/${encodeURIComponent(jobId)}/output${queryOf(query)}`, { signal });
}

/** Returns the output that a job has written so far. */
export async function readOutput(client: Client, jobId: string): Promise<OutputEntry[]> {
  const events = eventsOf(await openOutput(client, jobId, { follow: false }));
  const entries: OutputEntry[] = [];
  for await (const { data } of events) entries.push(parseResponse(data) as OutputEntry);
  return entries;
}
