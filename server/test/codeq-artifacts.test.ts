import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { storeArtifacts } from "../src/codeq/artifacts.js";
import { codeqDefaults } from "../src/codeq/settings.js";
import { serveCodeq, testTokens } from "./codeq-server.js";
import { temporaryDirectory } from "./harness.js";

test("a refused result does not replace the files of the accepted one", async () => {
  const server = await serveCodeq({ ...testTokens, LOCAL_ARTIFACTS_DIR: temporaryDirectory() });
  await server.as("producer").add("files");
  const taskId = await server.as("worker").take("files");
  const resultOf = (text: string, names: string[]) => {
    const artifacts = names.map((name) => ({ name, contentBase64: btoa(text) }));
    return { taskId, status: "COMPLETED", result: {}, artifacts };
  };
  const results = [resultOf("first", ["z"]), resultOf("second", ["a", "b", "c", "z"])];
  const [first, second] = (await server.as("worker").post("tasks/batch/results", { results })).json.results;
  expect(second.error).toBe("not-in-progress");
  expect(readFileSync(new URL(first.result.artifacts[0].url), "utf8")).toBe("first");
});

test("in a cluster, what does not fit into the job needs a shared directory", async () => {
  const artifacts = ["a", "b"].map((name) => ({ name, url: "", contentBase64: btoa(name.repeat(100_000)) }));
  const store = (localArtifactsDir: string) => storeArtifacts({ localArtifactsDir, inCluster: true }, "id", artifacts);
  await expect(store(codeqDefaults.localArtifactsDir)).rejects.toThrow('artifact "b": too large for a cluster');
  expect((await store(temporaryDirectory())).map(({ url }) => new URL(url).protocol)).toEqual(["data:", "file:"]);
});
