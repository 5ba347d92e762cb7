import { connect, Worker } from "@corvo/sdk";
import { expect, onTestFinished, test } from "vitest";
import { serve } from "../../server/test/harness.js";
import { IdentityProvider } from "../../server/test/identity-provider.js";

const hourMs = 3_600_000;

test("a worker outlives its token if it gets a new one, and ends if it does not", async () => {
  const provider = await IdentityProvider.start();
  const server = await serve({ "oidc-issuer-url": provider.issuer, "oidc-client-id": "corvo" });
  const tokenFor = (ms: number): Promise<string> => {
    const iat = Math.floor(server.clock.nowMs() / 1000);
    return provider.token("worker", { corvo_role: "admin", iat, exp: iat + ms / 1000 });
  };
  let token = await tokenFor(hourMs);
  const client = connect({ url: server.url, bearerToken: () => token });
  onTestFinished(client.close);
  const worker = new Worker(client, { shutdownSignals: false, onEvent: () => {} }).handle("q", (n) => n);
  const ended = worker.run().catch((error: unknown) => error);
  expect(await client.call("q", 1)).toBe(1);

  token = await tokenFor(3 * hourMs);
  await server.advance(2 * hourMs);
  // The fetch that waits may still get the first job.
  for (const n of [2, 3]) expect(await Promise.race([client.call("q", n), ended])).toBe(n);

  await server.advance(2 * hourMs);
  expect(await ended).toMatchObject({ reason: "UNAUTHENTICATED" });
});
