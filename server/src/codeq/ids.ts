import { jobIdBytes, WordView } from "@corvo/protocol";

/**
 * Clients of codeQ expect UUIDs. The ID of a task is one of version 4 that contains the 26 digits of its job's ID, so no
 * table is needed.
 */
const form = "xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxx0000";
const taskIdPattern = new RegExp(`^${form.replaceAll("x", "[0-9a-f]")}$`, "i");
/** Of the digits in the ID of a task. */
const places = [...form.matchAll(/x/g)].map(({ index }) => index);
const prefix = "job_";

// A text that is joined from parts would have to be copied again before it is written.
const taskCodes = [...Buffer.from(form)];
const jobCodes = [...Buffer.from(prefix), ...places];
const lowerCase = 0x20;

/** The numbers in the ID of a job. */
export interface JobId {
  createdMs: number;
  seq40: number;
}

export function taskIdOf(jobId: string): string {
  for (let i = 0; i < places.length; i++) taskCodes[places[i]] = jobId.charCodeAt(prefix.length + i);
  return String.fromCharCode(...taskCodes);
}

/** The job of a task. Any other text stays as it is, so the ID of a job is accepted, too. */
export function jobIdOf(taskId: string): string {
  if (!taskIdPattern.test(taskId)) return taskId;
  for (let i = 0; i < places.length; i++) jobCodes[prefix.length + i] = taskId.charCodeAt(places[i]) | lowerCase;
  return String.fromCharCode(...jobCodes);
}

const sources = new WordView();
const targets = new WordView();
const [dash, version, variant, zeros, jobStart] = ["-", "-4", "-8", "0000", prefix].map((text) =>
  Buffer.from(text).readUIntBE(0, text.length),
);

/** Sizes of fields with an ID, whose tag has one byte. */
export const taskIdFieldBytes = 2 + form.length;
export const jobIdFieldBytes = 2 + jobIdBytes;

/** Writes a field with the ID of a task to `field`. That of its job is in `source` at `start`. */
export function setTaskId(target: Uint8Array, field: number, tag: number, source: Uint8Array, start: number): void {
  const job = sources.of(source);
  const task = targets.of(target);
  const at = field + 2;
  task.setUint16(field, (tag << 8) | form.length);
  // After three digits, the next line overwrites the fourth.
  task.setInt32(at, job.getInt32(start + 4));
  task.setInt32(at + 4, job.getInt32(start + 8));
  task.setUint8(at + 8, dash);
  task.setInt32(at + 9, job.getInt32(start + 12));
  task.setUint16(at + 13, version);
  task.setInt32(at + 15, job.getInt32(start + 16));
  task.setUint16(at + 18, variant);
  task.setInt32(at + 20, job.getInt32(start + 19));
  task.setUint8(at + 23, dash);
  task.setInt32(at + 24, job.getInt32(start + 22));
  task.setInt32(at + 28, job.getInt32(start + 26));
  task.setInt32(at + 32, zeros);
}

/**
 * The other way round. False: the 36 bytes do not have the form of a task's ID, and nothing is written. The digits are copied
 * as they are: read the result with `JobIdReader`.
 */
export function setJobId(target: Uint8Array, field: number, tag: number, source: Uint8Array, start: number): boolean {
  const task = sources.of(source);
  if (task.getUint8(start + 8) !== dash || task.getUint8(start + 23) !== dash) return false;
  if (task.getUint16(start + 13) !== version || task.getUint16(start + 18) !== variant) return false;
  if (task.getInt32(start + 32) !== zeros) return false;
  const job = targets.of(target);
  const at = field + 2;
  job.setUint16(field, (tag << 8) | jobIdBytes);
  job.setInt32(at, jobStart);
  job.setInt32(at + 4, task.getInt32(start));
  job.setInt32(at + 8, task.getInt32(start + 4));
  job.setInt32(at + 12, task.getInt32(start + 9));
  job.setInt32(at + 16, task.getInt32(start + 15));
  job.setInt32(at + 19, task.getInt32(start + 20));
  job.setInt32(at + 22, task.getInt32(start + 24));
  job.setInt32(at + 26, task.getInt32(start + 28));
  return true;
}
