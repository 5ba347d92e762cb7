// The faults of Node that end the process, each in a process of its own. `plain-node.ts` says how to read a failure.
import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";

function run(program: string): { stderr: string; status: number | null } {
  return spawnSync(process.execPath, ["--expose-gc", "--input-type=module", "--eval", program], { encoding: "utf8" });
}

it("ExceptionCatcher is needed: an exception in a listener of one connection ends the process", () => {
  const ended = run(`
    import { connect, createServer } from "node:net";
    const server = createServer({ captureRejections: true }, (socket) => {
      socket.on("error", () => process.exit(0));
      socket.on("data", () => { throw new Error("a bug"); });
    });
    server.on("error", () => process.exit(0));
    server.listen(0, "127.0.0.1", () => connect(server.address().port, "127.0.0.1").end("a"));`);
  expect(ended).toMatchObject({ status: 1, stderr: expect.stringContaining("a bug") });
});
