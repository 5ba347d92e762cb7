// What `corvo audit` and `corvo key list` say about the changes on a real server.

import { expect, test } from "vitest";
import { serve } from "../../../server/test/harness.js";
import { runCli, shellWords } from "./support/run-cli.js";

test("shows old and new values, a revoked key by its name, and all roles of a key", async () => {
  const { url } = await serve({ "admin-password": "open sesame" });
  const env = { CORVO_SERVER: url, CORVO_API_KEY: "open sesame" };
  async function corvo(line: string): Promise<string> {
    const result = await runCli(shellWords(line), { env });
    expect(result, line).toMatchObject({ code: 0 });
    return result.out;
  }
  await corvo("budget set queue research --daily 5");
  await corvo("budget set queue research --daily 50");
  expect(await corvo("audit --limit 1")).toMatch(/admin +default .* queue research +daily_usd: 5 -> 50/);

  await corvo("namespace create acme");
  await corvo("key create support --in-namespace acme");
  await corvo("role set deleter --allow jobs:delete");
  await corvo("key assign support deleter");
  expect(await corvo("key list")).toMatch(/support +readonly, deleter +acme/);
  await corvo("key revoke support -y");
  expect(await corvo("audit --limit 1")).toMatch(
    /admin +acme .* support \([0-9a-f]{8}\) .*roles: readonly, deleter -> none/,
  );
});
