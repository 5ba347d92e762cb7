/**
 * Clients of codeQ expect UUIDs. The ID of a task is one of version 4 that contains the 26 digits of its job's ID, so no
 * table is needed. The last four digits are 0.
 */
export function taskIdOf(jobId: string): string {
  const digits = jobId.slice(4);
  const part = (start: number, end: number): string => digits.slice(start, end);
  return `${part(0, 8)}-${part(8, 12)}-4${part(12, 15)}-8${part(15, 18)}-${part(18, 26)}0000`;
}

const taskIdPattern = /^([0-9a-f]{8})-([0-9a-f]{4})-4([0-9a-f]{3})-8([0-9a-f]{3})-([0-9a-f]{8})0000$/;

/** The job of a task. Any other text stays as it is, so the ID of a job is accepted, too. */
export function jobIdOf(taskId: string): string {
  const parts = taskIdPattern.exec(taskId.toLowerCase());
  return parts === null ? taskId : `job_${parts.slice(1).join("")}`;
}
