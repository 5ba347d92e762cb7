// How a wait ends in TypeScript. conformance/sdks/cases/results.yaml tests its requests.
import { afterAll, beforeAll, expect, test } from "vitest";
import { connect } from "../index.js";
import { TestServer } from "../testing/server.js";

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
});
afterAll(() => server.end());

async function whenAwaited(count: number): Promise<void> {
  while (!(await (await fetch(`${server.url}/metrics`)).text()).includes(`\ncorvo_awaited_jobs ${count}\n`));
}

test("a wait ends with its signal or its client, and leaves no request open", async () => {
  const client = connect({ url: server.url });
  const { id } = await client.enqueue("nobody", {});
  const stop = new AbortController();
  const aborted = client.finished(id, { signal: stop.signal });
  await whenAwaited(1);
  stop.abort();
  await expect(aborted).rejects.toMatchObject({ reason: "CANCELLED" });
  await whenAwaited(0);

  const closed = client.finished(id);
  await whenAwaited(1);
  client.close();
  await expect(closed).rejects.toMatchObject({ reason: "CANCELLED" });
});
