import { expect, test } from "vitest";
import { serveCodeq } from "./codeq-server.js";

test("allowProducerAsWorker needs no settings for the tokens of workers", async () => {
  const server = await serveCodeq({
    PRODUCER_AUTH_PROVIDER: "static",
    PRODUCER_AUTH_CONFIG: JSON.stringify({ token: "dev-token", raw: { tid: "dev-tenant" } }),
    ALLOW_PRODUCER_AS_WORKER: "true",
  });
  const id = await server.as("dev-token").add("mail");
  expect((await server.as("wrong").post("tasks/claim", {})).status).toBe(401);
  expect(await server.as("dev-token").take("mail")).toBe(id);
});

test("keys without an issuer do not turn off the check of tokens", async () => {
  const server = await serveCodeq({ WORKER_JWKS_URL: "http://127.0.0.1:9/" });
  expect((await server.as("any").post("tasks/claim", {})).status).toBe(401);
});
