import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const root = join(import.meta.dirname, "../../..");

const newService = `syntax = "proto3";
package corvo.v1;
import "corvo/options/v1/options.proto";
// Snoozes queues.
service SnoozeService {
  // Snoozes a queue.
  rpc SnoozeQueue(SnoozeQueueRequest) returns (SnoozeQueueResponse);
}
message SnoozeQueueRequest {
  // The queue.
  string name = 1 [(corvo.options.v1.field) = {required: true}];
  // The length of the snooze, in milliseconds.
  int64 length_ms = 2 [(corvo.options.v1.field) = {unit: "ms" max: 86400000}];
  string request_id = 3;
}
message SnoozeQueueResponse {
  // The number of jobs that wait.
  int64 waiting = 1;
}
`;

const newOptions = `
  // The region in which the job must run.
  string region = 900 [(corvo.options.v1.field) = {max_length: 20 for_handlers: true}];
  // How long the worker warms up, in milliseconds.
  int64 warm_up_ms = 901 [(corvo.options.v1.field) = {unit: "ms" max: 60000}];
  // The color of the job.
  string color = 903 [(corvo.options.v1.field) = {words: ["red", "blue"]}];
  // The machine that the job needs.
  Machine machine = 902 [(corvo.options.v1.field) = {for_handlers: true}];
`;
const newMessage = `
// A kind of machine.
message Machine {
  // The number of cores.
  int32 cores = 1 [(corvo.options.v1.field) = {max: 64}];
}
`;

/** Generates the SDKs from a changed copy of the protos, and expects each file to contain its parts. */
function expectGenerated(change: (protos: string) => void, expected: Record<string, string[]>): void {
  const folder = mkdtempSync(join(tmpdir(), "corvo-sdk-generator-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const path of ["proto", "buf.yaml"]) cpSync(join(root, path), join(folder, path), { recursive: true });
  for (const path of ["node_modules", "tools"]) symlinkSync(join(root, path), join(folder, path));
  change(join(folder, "proto/corvo/v1"));
  const env = { ...process.env, PATH: `${root}/node_modules/.bin:${process.env.PATH}` };
  execFileSync("buf", ["generate", "--template", "tools/protogen/buf.gen.sdks.yaml"], { cwd: folder, env });
  for (const [path, parts] of Object.entries(expected))
    for (const part of parts) expect(readFileSync(join(folder, path), "utf8")).toContain(part);
}

test("a new method becomes a documented call in every SDK and in the conformance runner", () => {
  expectGenerated((protos) => writeFileSync(join(protos, "snooze.proto"), newService), {
    "sdks/typescript/src/client/client-base.gen.ts": [
      "async snoozeQueue(name: string, options: SnoozeQueueOptions = {}): Promise<number> {",
      'checkOptions("snoozeQueue", options, { ...changeOptionNames, lengthMs: true });',
    ],
    "sdks/go/admin/calls.gen.go": [
      "// SnoozeQueue snoozes a queue.",
      "SnoozeQueue(ctx context.Context, name string, o SnoozeQueueOptions, options ...corvo.CallOption) (int64, error) {",
      "// Length is the length of the snooze. The longest allowed duration is 24 hours.\n\tLength time.Duration",
    ],
    "sdks/python/src/corvo/_gen/calls_gen.py": [
      "  async def snooze_queue(self, name: str, *, length: Duration | None = None, request_id: str | None = None) -> int:",
      "  def snooze_queue(self, name: str, *, length: Duration | None = None, request_id: str | None = None) -> int:",
      "length: The length of the snooze, in seconds. The longest allowed duration is 24 hours.",
    ],
    "conformance/sdks/calls.gen.ts": ['"snoozeQueue": { method: snooze.SnoozeService.method.snoozeQueue'],
  });
});

test("a new field of EnqueueRequest becomes a documented option in every SDK, which handlers can get", () => {
  const addOptions = (protos: string) => {
    const path = join(protos, "worker.proto");
    const withFields = readFileSync(path, "utf8").replace(/^message EnqueueRequest \{.*?(?=^\})/ms, `$&${newOptions}`);
    writeFileSync(path, withFields + newMessage);
  };
  expectGenerated(addOptions, {
    "sdks/typescript/src/jobs/job-options.gen.ts": [
      "  /** The region in which the job must run. */\n  region?: string;",
      'convert.checkedDuration("warmUpMs", value, 60000, "ms")',
      'convert.checkedInteger("machine.cores", value.cores, 0, 64)',
    ],
    "sdks/typescript/src/jobs/option-types.gen.ts": ["Machine"],
    "sdks/typescript/src/jobs/fetched-job.gen.ts": ["readonly region: string | undefined;"],
    "sdks/go/job_options.gen.go": [
      "// WithRegion sets the region in which the job must run.\nfunc WithRegion(region string) EnqueueOption {",
      "func WithColor(color string) EnqueueOption {",
      "func WithWarmUp(d time.Duration) EnqueueOption {",
      'between("machine.cores", value.Cores, 0, 64)',
    ],
    "sdks/go/delivery.gen.go": ["\tMachine *Machine\n", "d.Region = options.Region"],
    "sdks/python/src/corvo/_jobs/job_options_gen.py": [
      "region: The region in which the job must run.",
      "    warm_up: Duration\n",
      '__all__ = ["Agent", "EnqueueOptions", "Machine"]',
    ],
    "sdks/python/src/corvo/_jobs/fetched_job_gen.py": ["def machine(self) -> Machine | None:"],
  });
});
