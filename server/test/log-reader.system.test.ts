import { expect, it } from "vitest";
import { temporaryDirectory } from "./harness.js";
import { spawnServer } from "./process.js";

it.each(["text", "json"])("serves on when the reader of its %s log has gone", async (format) => {
  const server = spawnServer(temporaryDirectory(), { "log-format": format, "log-level": "debug" });
  const [, port] = await server.line(/(?=.*corvo server ready).*bind"?[=:]"?127\.0\.0\.1:(\d+)/);
  server.child.stderr?.destroy();
  for (let i = 0; i < 5; i++) {
    const answer = await fetch(`http://127.0.0.1:${port}/api/v1/jobs/none`, { signal: AbortSignal.timeout(10_000) });
    expect(answer.status).toBe(404);
  }
  expect(await server.signal("SIGTERM")).toBe(0);
});
