// Checks what a new `cli` option or a new request field gets without any code in the CLI.
import { methods } from "@corvo/gen/corvo/cli.js";
import { expect, test } from "vitest";
import { buildCommands } from "../src/commands/index.js";
import { type Declaration, declareCommand, declaredCommands } from "../src/commands/rpc-command.js";
import { fakeCli } from "./support/fake-server.js";
import { jobA, jobB } from "./support/usual-responses.js";

const { server, corvo, calls } = fakeCli();

function withCommand(declaration: Pick<Declaration, "method" | "command"> & Partial<Declaration>) {
  const added = declareCommand({ summary: "do it", resource: "jobs", groupSummary: "do things", ...declaration });
  return { commands: buildCommands([...declaredCommands, added]) };
}

test("a new verb for jobs accepts several jobs, and has help, flags and a dry run", async () => {
  const around = withCommand({
    ...{ method: "changeJobPriority", command: "job prioritize <job...>", example: [`${jobA} --priority high`] },
    success: ["Job {job_id} has priority {priority}"],
  });
  for (const id of [jobA, jobB]) server.on(`POST /api/v1/jobs/${id}/priority`, 200, { status: "ok" });
  expect((await corvo(`job prioritize ${jobA} ${jobB} --priority high`, around)).out).toBe(
    `Job ${jobA} has priority high\nJob ${jobB} has priority high\n`,
  );
  expect(calls()).toContain(`POST /api/v1/jobs/${jobB}/priority {"priority":"high"}`);
  expect(await corvo(`job prioritize ${jobA}`, around)).toMatchObject({
    code: 2,
    err: "error: --priority is required\n",
  });
  expect((await corvo(`job prioritize ${jobA} --priority high --dry-run`, around)).out).toContain("would succeed");
  expect((await corvo("job prioritize --help", around)).out).toMatch(
    /^Do it.*--priority.*--request-id.*--dry-run.*Examples:/s,
  );
  expect((await corvo("job --help", around)).out).toMatch(/\n {2}prioritize <job\.\.\.> +do it\n/);
});

test("a new group is created, durations are converted, and limits come from the proto", async () => {
  const around = withCommand({ method: "setThrottle", command: "quotas rate <queue=name> <rate>", example: ["q 5"] });
  expect((await corvo("quotas rate emails.send 5 --window 1m", around)).out).toBe('{\n  "status": "ok"\n}\n');
  expect(calls()).toEqual(['POST /api/v1/queues/emails.send/throttle {"rate":5,"window_ms":60000}']);
  expect((await corvo("quotas rate q 5 --window 25h", around)).err).toBe('error: --window "25h" must be at most 24h\n');
  expect((await corvo("quotas rate q 0", around)).err).toBe('error: rate "0" must be an integer from 1 to 1000000\n');
  expect((await corvo("quotas rate email.send 5", { ...around, tty: true })).err).toContain(
    "corvo quotas rate email.send 5 -y",
  );
  expect((await corvo("quotas --help", around)).out).toMatch(/^Do things\./);
});

test("a declared list is a table whose cells depend on the kinds of the fields", async () => {
  server.on("GET /api/v1/batches", 200, {
    batches: [{ id: "b", state: "open", total: 12, created_at: "2026-01-01T11:00:00Z" }],
  });
  const { out } = await corvo("batch list", { tty: true, columns: 200, env: { NO_COLOR: "1" } });
  expect(out).toBe(
    "BATCH  STATE  TOTAL  PENDING  SUCCEEDED  FAILED  CANCELLED  DELETED  CALLBACK  CREATED\n" +
      "b      open      12        0          0       0          0        0  -         60m\n",
  );
});

test("a name that is taken is an error", () => {
  for (const command of ["job retry <job>", "webhook test <job>", "retry again <job>"])
    expect(() => withCommand({ method: "requeueJob", command })).toThrow("that name is taken");
  expect(() => withCommand({ method: "requeueJob", command: "requeue <job>" })).toThrow("needs a noun and a verb");
});

test("job options and filters are flags because the protos have them", async () => {
  const [option] = methods.enqueue.fields.filter(({ name }) => name === "idempotency_key");
  expect((await corvo("enqueue --help")).out.replace(/\s+/g, " ")).toContain(option.help[0].slice(1));
});

test("schedule set sends its description", async () => {
  server.on("GET /api/v1/schedules/n", 404, { error: "not found", code: "NOT_FOUND", reason: "NOT_FOUND" });
  server.on("PUT /api/v1/schedules/n", 201, { replaced: false });
  await corvo("schedule set n @daily q --description 'the daily report' --catch-up none");
  const sent = server.seen.find(({ method }) => method !== "GET")!;
  expect(JSON.parse(sent.body)).toMatchObject({ description: "the daily report", catch_up: "none" });
});
