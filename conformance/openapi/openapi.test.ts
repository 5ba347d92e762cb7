import { join } from "node:path";
import { expect, it } from "vitest";
import { temporaryDirectory } from "../../server/test/harness.js";
import { startProcess } from "../../server/test/process.js";
import { Rest } from "../../server/test/rest.js";
import { prepare, test } from "./tester.js";

const seconds = process.env.CORVO_PROVE_SECONDS;
const seed = process.env.CORVO_SEED ?? "1";

it("the server does what its OpenAPI document says", async ({ skip }) => {
  try {
    await prepare();
  } catch (cause) {
    if (process.env.CI === "true") throw cause;
    const why = `Schemathesis could not be installed from PyPI, so the OpenAPI document is not compared with the server: ${(cause as Error).message}`;
    console.warn(why);
    return skip(why);
  }
  const dir = temporaryDirectory();
  // A fetch of very many jobs would use up the rate limit, for a time that depends on the machine.
  const server = await startProcess(join(dir, "data"), { "rate-limit-enabled": "false" });
  const rest = new Rest(server.port);
  const { json } = await rest.post("auth/keys", { name: "tester", role: "admin" });
  const { passed, report } = await test({
    url: server.url,
    apiKey: json.api_key,
    keyHash: json.key_hash,
    dir,
    seed,
    cases: seconds === undefined ? 5 : 50,
    seconds: seconds === undefined ? undefined : Number(seconds),
  });
  expect(passed, `seed ${seed}\n${report}`).toBe(true);
  expect((await rest.get("auth/keys", { "x-api-key": json.api_key })).status).toBe(200);
  expect(await server.signal("SIGTERM")).toBe(0);
}, 100_000_000);
