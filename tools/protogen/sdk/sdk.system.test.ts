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

test("a new method becomes a documented call in every SDK and in the conformance runner", () => {
  const folder = mkdtempSync(join(tmpdir(), "corvo-sdk-generator-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const path of ["proto", "buf.yaml"]) cpSync(join(root, path), join(folder, path), { recursive: true });
  for (const path of ["node_modules", "tools"]) symlinkSync(join(root, path), join(folder, path));
  writeFileSync(join(folder, "proto/corvo/v1/snooze.proto"), newService);
  const env = { ...process.env, PATH: `${root}/node_modules/.bin:${process.env.PATH}` };
  execFileSync("buf", ["generate", "--template", "tools/protogen/buf.gen.sdks.yaml"], { cwd: folder, env });

  const expected = {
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
      "length: The length of the snooze in seconds. The longest allowed duration is 24 hours.",
    ],
    "conformance/sdks/calls.gen.ts": ['"snoozeQueue": { method: snooze.SnoozeService.method.snoozeQueue'],
  };
  for (const [path, parts] of Object.entries(expected))
    for (const part of parts) expect(readFileSync(join(folder, path), "utf8")).toContain(part);
});
