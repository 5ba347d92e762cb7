import { expect, it } from "vitest";
import { freePort } from "../../packages/bench/src/free-port.js";
import { serve, serveInRealTime, temporaryDirectory } from "./harness.js";

it("a full apply queue is logged in the words of Corvo 0.3", async () => {
  const server = await serve({ "read-view": "false", "raft-max-pending": "16" });
  const logged = (text: string): boolean => server.lines.some((line) => line.includes(text));
  const enqueue = (): Promise<string> =>
    server.rpc.worker.enqueue({ queue: "a" }).then(
      () => "added",
      (cause: Error) => cause.message,
    );
  const answers = await Promise.all(Array.from({ length: 300 }, enqueue));
  expect(answers).toContainEqual(expect.stringContaining("overloaded"));
  await server.advance(1000);
  expect(logged("raft apply overloaded")).toBe(true);
  await server.stop();
});

const problems = (lines: string[]): string[] => lines.filter((line) => /^(warn|error) /.test(line));

it("a first start and a restart log no warning, and no line once for each shard", async () => {
  const single = await serve({ "read-view": "false" });
  await single.advance(1000);
  expect(problems(single.lines)).toEqual([]);
  await single.stop();

  const dir = temporaryDirectory();
  const peerBind = `127.0.0.1:${await freePort(2)}`;
  for (const expected of ["starting with an empty data directory", "data directory opened"]) {
    const server = await serveInRealTime({ "read-view": "false", "raft-shards": "2", "raft-bind": peerBind }, dir);
    await server.stop();
    const messages = server.lines.filter((line) => !line.startsWith("debug")).map((line) => line.split(/ \w+=/)[0]);
    expect(messages).toContain(`info ${expected}`);
    expect(messages).toEqual([...new Set(messages)]);
    expect(messages.join()).not.toContain("engine level");
  }
});
