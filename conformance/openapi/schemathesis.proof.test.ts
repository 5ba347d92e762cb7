import { join } from "node:path";
import { expect, test } from "vitest";
import { temporaryDirectory } from "../../server/test/harness.js";
import { startProcess } from "../../server/test/process.js";
import { Rest } from "../../server/test/rest.js";
import { proofSeconds, seedOr } from "../../tools/scale.js";
import { installSchemathesis, runSchemathesis } from "./schemathesis.js";

test("Schemathesis finds no difference between the server and its OpenAPI document", async () => {
  await installSchemathesis();
  const dir = temporaryDirectory();
  // A fetch of very many jobs would use up the rate limit, for a time that depends on the machine.
  const server = await startProcess(join(dir, "data"), { "rate-limit-enabled": "false" });
  const rest = new Rest(server.port);
  const { json } = await rest.post("auth/keys", { name: "tester", role: "admin" });
  const seed = seedOr(1);
  const { passed, report } = await runSchemathesis({
    url: server.url,
    apiKey: json.api_key,
    keyHash: json.key_hash,
    dir,
    seed,
    seconds: proofSeconds,
  });
  expect(passed, `CORVO_SEED=${seed}\n${report}`).toBe(true);
  expect((await rest.get("auth/keys", { "x-api-key": json.api_key })).status).toBe(200);
  expect(await server.signal("SIGTERM")).toBe(0);
});
