import type { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { jobIdBytes } from "@corvo/protocol";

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

const formBytes = Uint8Array.from(Buffer.from(form));
const prefixBytes = Uint8Array.from(Buffer.from(prefix));
const digitPlaces = Uint8Array.from(places);
const otherPlaces = Uint8Array.from([...form.matchAll(/[^x]/g)], ({ index }) => index);

/** Writes a field with the ID of a task. That of its job is in `source` at `start`. `tag`: of one byte. */
export function putTaskId(w: Writer, tag: number, source: Uint8Array, start: number): void {
  const at = beginField(w, tag, form.length);
  const { buf } = w;
  const digits = start + prefix.length;
  for (let i = 0; i < otherPlaces.length; i++) buf[at + otherPlaces[i]] = formBytes[otherPlaces[i]];
  for (let i = 0; i < digitPlaces.length; i++) buf[at + digitPlaces[i]] = source[digits + i];
}

/**
 * The other way round. False: the range does not have the form of a task's ID, and nothing is written. The digits are copied
 * as they are: read the result with `JobIdReader`.
 */
export function putJobIdOf(w: Writer, tag: number, source: Uint8Array, start: number, end: number): boolean {
  if (end - start !== form.length) return false;
  for (let i = 0; i < otherPlaces.length; i++)
    if (source[start + otherPlaces[i]] !== formBytes[otherPlaces[i]]) return false;
  const at = beginField(w, tag, jobIdBytes);
  const { buf } = w;
  const digits = at + prefix.length;
  for (let i = 0; i < prefixBytes.length; i++) buf[at + i] = prefixBytes[i];
  for (let i = 0; i < digitPlaces.length; i++) buf[digits + i] = source[start + digitPlaces[i]];
  return true;
}

/** Returns the place for the value. */
function beginField(w: Writer, tag: number, bytes: number): number {
  w.ensure(2 + bytes);
  w.buf[w.pos] = tag;
  w.buf[w.pos + 1] = bytes;
  w.pos += 2 + bytes;
  return w.pos - bytes;
}
