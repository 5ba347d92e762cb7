// Runs kombu's own integration tests for SQS, unchanged, from its source archive on PyPI. They sign with made-up
// credentials, so the server has no keys.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { bytecodeCache, prepare } from "../../sdks/python/environment.mjs";
import { serveInRealTime } from "../../server/test/harness.js";
import { install, run } from "../deploy/programs.js";
import { readPage } from "../docs/pages.js";
import { isolate } from "./isolation.js";

const version = "5.7.0";

/** The tests that must fail, each with the words of the guide's table that explain why. */
const differences: Record<string, string> = {
  "test_SQSBaseExchangeTypes::test_fanout": "Corvo does not serve Amazon SNS",
  // These two expect status 404 for a second delete, as the emulator of kombu's authors responds.
  "test_ack_invalid_receipt_with_backoff[InvalidParameterValue]": "Deleting a message twice succeeds",
  "test_ack_invalid_receipt_with_backoff[ReceiptHandleIsInvalid]": "Deleting a message twice succeeds",
};

test("kombu's tests pass, except for the differences that the guide lists", async () => {
  const python = await prepare();
  const folder = await install(`kombu-${version}`, async (into) => {
    await run(python, ["-m", "pip", "download", "--no-deps", "--no-binary=kombu", "-d", into, `kombu==${version}`]);
    await run("tar", ["--extract", "--strip-components=1", "--file", readdirSync(into)[0]], { cwd: into });
  });
  const server = await serveInRealTime({ "read-view": "false" });
  onTestFinished(server.stop);
  const credentials = { accessKeyId: "TestUsername", secretAccessKey: "TestPassword" };
  const { env, blockedHosts } = await isolate(`http://127.0.0.1:${server.port}`, credentials);

  const args = ["-m", "pytest", "-rA", "--tb=short", "--color=no", join("t", "integration", "test_sqs.py")];
  const variables = { ...env, ...bytecodeCache, SQS_HOST: "127.0.0.1", SQS_PORT: String(server.port) };
  const { stdout } = await run(python, args, { cwd: folder, env: variables, maxBuffer: 1 << 26 }).catch(
    (failure: { stdout: string }) => failure,
  );

  const testsThat = (outcome: string): string[] =>
    stdout.match(RegExp(`(?<=^${outcome} t/\\S+?\\.py::)\\S+`, "gm")) ?? [];
  expect(testsThat("FAILED").sort(), stdout).toEqual(Object.keys(differences).sort());
  expect(testsThat("PASSED"), stdout).toHaveLength(42 - Object.keys(differences).length);
  for (const words of Object.values(differences)) expect(readPage("docs/guides/sqs.md").text).toContain(words);
  // Four tests expect that no server is at this address.
  expect([...blockedHosts]).toEqual(["localhost:12345"]);
});
