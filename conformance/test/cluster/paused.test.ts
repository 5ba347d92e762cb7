import { once } from "node:events";
import { type ClientHttp2Session, connect } from "node:http2";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { leaderOf, threeVoters } from "./nodes.js";

/** Resolves when the request is sent. */
async function send(session: ClientHttp2Session, path: string, body?: object) {
  const headers = { ":method": body ? "POST" : "GET", ":path": `/api/v1/${path}`, "content-type": "application/json" };
  const stream = session.request(headers, { endStream: false });
  const answer = Promise.all([once(stream, "response"), text(stream)]).then(([[head], received]) => ({
    status: head[":status"] as number,
    isStale: head["corvo-stale"] === "true",
    text: received,
  }));
  await new Promise<void>((resolve) => stream.end(body ? JSON.stringify(body) : "", resolve));
  return { answer };
}

test("a leader that was paused and replaced answers nothing from its old state, unless it says so", async () => {
  const nodes = await threeVoters();
  const paused = await leaderOf(nodes);
  const session = connect(paused.url);
  await (await send(session, "queues")).answer;
  paused.process.child.kill("SIGSTOP");
  // The connection has data before those with the other nodes, so the process reads it first when it goes on.
  const calls = [await send(session, "cluster/status")];
  const next = await leaderOf(nodes.filter((node) => node !== paused));
  const id = await next.rest.add("new");
  calls.push(
    await send(session, `jobs/${id}`),
    await send(session, `jobs/${id}/cancel`, { validate_only: true }),
    await send(session, "fetch/batch", { queues: ["new"], worker_id: "w", count: 1 }),
  );
  paused.process.child.kill("SIGCONT");
  const [, read, check, fetched] = await Promise.all(calls.map(({ answer }) => answer));
  session.close();
  expect.soft(read.status === 200 || read.isStale, read.text).toBe(true);
  expect.soft(check.status, check.text).toBe(200);
  expect.soft(fetched.text).toContain(id);
});
