/**
 * Clients of codeQ expect UUIDs. The ID of a task is one of version 4 that contains the 26 digits of its job's ID, so no
 * table is needed.
 */
const taskIdPattern = /^([0-9a-f]{8})-([0-9a-f]{4})-4([0-9a-f]{3})-8([0-9a-f]{3})-([0-9a-f]{8})0000$/i;

export function taskIdOf(jobId: string): string {
  return jobId.replace(/^job_(.{8})(.{4})(.{3})(.{3})(.{8})$/, (_, a, b, c, d, e) => `${a}-${b}-4${c}-8${d}-${e}0000`);
}

/** The job of a task. Any other text stays as it is, so the ID of a job is accepted, too. */
export function jobIdOf(taskId: string): string {
  const parts = taskIdPattern.exec(taskId);
  return parts === null ? taskId : `job_${parts.slice(1).join("").toLowerCase()}`;
}
