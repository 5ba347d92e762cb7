// Reads what a codeQ worker reported when it finished a job, such as an error message and artifacts (output files).
// Both Corvo's API and the codeQ-compatible API use this.

import { type JobRecord, JobState } from "@corvo/engine";
import { checkJson, limits } from "@corvo/protocol";
import { StoredJson } from "./stored-json.js";

/**
 * What a codeQ worker has reported in addition to a job's result. It is stored in the job's checkpoint (a JSON document
 * saved with the job), under the key `codeq`.
 */
export interface Outcome {
  /**
   * Set if a codeQ worker reported this job as failed. Corvo represents such a failure by cancelling the job. A retry
   * does not clear this field, so it counts only while the job is in the cancelled state.
   */
  status?: "FAILED";
  /**
   * The result of a failed task, as JSON text. The result of a completed task is stored in the job's own `result` field
   * instead.
   */
  result?: string;
  error?: string;
  /**
   * The output files that a codeQ worker reported. They are stored here only if the job failed. For a completed job,
   * they are in the job's own `artifacts` field.
   */
  artifacts?: StoredArtifact[];
}

export interface StoredArtifact {
  name: string;
  url: string;
}

const artifactsMark = Buffer.from('"artifacts"');

/**
 * Reports whether a text is valid JSON. A stored result must be valid JSON, because it is inserted unchanged into
 * responses and signed callbacks.
 */
function isJson(text: string): boolean {
  const bytes = Buffer.from(text);
  return checkJson(bytes, 0, bytes.length) === undefined;
}

function artifactIn(item: StoredJson): StoredArtifact[] {
  const [name, url] = item.fields("name", "url").map((field) => field?.text);
  return name !== undefined && url !== undefined ? [{ name, url }] : [];
}

/**
 * Reads what a codeQ worker reported (result, error and artifacts) from a job's checkpoint. Fields with an unexpected
 * type are left out.
 */
export function outcomeOf({ state, checkpoint }: Pick<JobRecord, "state" | "checkpoint">): Outcome {
  const [codeq] = new StoredJson(checkpoint).fields("codeq");
  if (codeq === undefined) return {};
  const stored = codeq.fields("result", "error", "artifacts", "status");
  if (stored[3]?.text === "FAILED" && state !== JobState.cancelled) return {};
  const [result, error] = [stored[0]?.text, stored[1]?.text];
  const artifacts = stored[2]?.items(limits.artifactsMax).flatMap(artifactIn) ?? [];
  return {
    ...(result !== undefined && isJson(result) && { result }),
    ...(error !== undefined && { error }),
    ...(artifacts.length > 0 && { artifacts }),
  };
}

/**
 * Returns the artifacts (attached files) that a codeQ worker sent with a finished job's result. They come from the
 * job's `artifacts` field if it is set, and otherwise from the job's checkpoint.
 */
export function artifactsOf(job: Pick<JobRecord, "state" | "checkpoint" | "artifacts">): StoredArtifact[] {
  const { state, checkpoint, artifacts } = job;
  if (artifacts !== undefined) return artifacts;
  const text = Buffer.from(checkpoint.buffer, checkpoint.byteOffset, checkpoint.length);
  if (!isEnded(state) || !text.includes(artifactsMark)) return [];
  return outcomeOf(job).artifacts ?? [];
}

export function isEnded(state: number): boolean {
  return state === JobState.completed || state === JobState.dead || state === JobState.cancelled;
}
