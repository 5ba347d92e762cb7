// What the server reports about its memory.
import { expect, it } from "vitest";
import { serve } from "./harness.js";

it("reports the memory that counts against the limit, which leaves out remembered requests", async () => {
  const { rest, url } = await serve({ "max-memory": "12MiB" });
  const read = async () => {
    const text = await (await fetch(`${url}/api/v1/metrics`)).text();
    const gauge = (name: string) => Number(new RegExp(`^corvo_${name}_bytes (.*)$`, "m").exec(text)?.[1]);
    return { state: gauge("state"), used: gauge("memory_used"), limit: gauge("memory_limit") };
  };
  const pause = (i: number) => rest.post("queues/mail/pause", { request_id: `request-${i}` });
  await rest.add("mail");
  await pause(0);
  const before = await read();
  for (let i = 1; i <= 20; i++) await pause(i);
  const after = await read();
  expect(after.limit).toBe(12 * 1024 * 1024);
  expect(after.state - after.used).toBeGreaterThan(before.state - before.used);
  const { json } = await rest.get("cluster/status");
  expect(json).toMatchObject({ memory_used_bytes: after.used, memory_limit_bytes: after.limit });
});
