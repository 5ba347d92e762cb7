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
