// Converts between Corvo's job IDs and the task IDs that codeQ clients see. Those clients expect UUIDs, so a task ID is
// a version 4 UUID that contains the 26 hexadecimal digits of the job ID. No lookup table is needed.

const taskIdPattern = /^([0-9a-f]{8})-([0-9a-f]{4})-4([0-9a-f]{3})-8([0-9a-f]{3})-([0-9a-f]{8})0000$/i;

export function taskIdOf(jobId: string): string {
  return jobId.replace(/^job_(.{8})(.{4})(.{3})(.{3})(.{8})$/, (_, a, b, c, d, e) => `${a}-${b}-4${c}-8${d}-${e}0000`);
}

/** Returns the job ID for a task ID. Any other text is returned unchanged, so a job ID is accepted too. */
export function jobIdOf(taskId: string): string {
  const parts = taskIdPattern.exec(taskId);
  return parts === null ? taskId : `job_${parts.slice(1).join("").toLowerCase()}`;
}
