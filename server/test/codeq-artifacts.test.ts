import { mkdirSync, readdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { pretendPlatform } from "../../tools/testing/pretend-platform.js";
import { storeArtifacts } from "../src/codeq/artifacts.js";
import { placeIn, serveCodeq, testTokens } from "./codeq-server.js";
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
  const store = (isLocal: boolean) =>
    storeArtifacts({ ...placeIn(temporaryDirectory(), true), isLocal }, "id", artifacts);
  await expect(store(true)).rejects.toThrow('artifact "b": too large for a cluster');
  expect((await store(false)).artifacts.map(({ url }) => new URL(url).protocol)).toEqual(["data:", "file:"]);
});

const file = (name: string, contentBase64 = "YQ==") => ({ name, url: "", contentBase64 });

test("a refused result leaves nothing on the disk", async () => {
  const server = await serveCodeq(testTokens);
  const dir = join(server.dir, "artifacts");
  mkdirSync(dir);
  await server.as("producer").add("files");
  const taskId = await server.as("worker").take("files");
  const submit = (...artifacts: object[]) =>
    server.as("worker").post(`tasks/${taskId}/result`, { status: "COMPLETED", result: {}, artifacts });
  const left = () =>
    readdirSync(dir, { recursive: true }).filter((path) => !/^(results|receipts(.\w+)?)$/.test(String(path)));
  for (const [why, last] of [
    ["invalid name", file("../x")],
    ["longer than the limit of 1024 characters", file(`a${"/b/..".repeat(205)}`)],
    ["invalid name", file("1/2/3/4/5/6/7/8/9")],
    ["not base64", file("x", "?")],
    ["the same name", file("in/./first")],
    ["EISDIR", file("in")],
    ["ENAMETOOLONG", file(`deep/${"x".repeat(300)}/x`)],
    ['The field "artifacts" has', { name: "x", url: "x".repeat(300_000) }],
  ] as const) {
    expect((await submit(file("in/first"), last)).json.error).toContain(why);
    expect([why, left()]).toEqual([why, []]);
  }
  pretendPlatform("darwin");
  expect((await submit(file("in/first"), file("in/FIRST"))).json.error).toContain("the same name");
  expect((await submit(file("in/first"))).status).toBe(200);
  expect(left()).toContain(join("results", taskId, "in", "first"));
});

test("files of earlier results count for the limit of a task, and stay if a later one is refused", async () => {
  const localArtifactsDir = temporaryDirectory();
  const folder = join(localArtifactsDir, "results", "id");
  const store = (...names: string[]) =>
    storeArtifacts(
      placeIn(localArtifactsDir),
      "id",
      names.map((name) => file(name)),
    );
  await store("earlier");
  truncateSync(join(folder, "earlier"), 64 * 1024 * 1024 - 1);
  await expect(store("a", "b")).rejects.toThrow(
    "the task's artifacts are larger than the limit of 67108864 bytes in total",
  );
  await (await store("earlier", "a", "b")).discard();
  expect(readdirSync(folder)).toEqual(["earlier"]);
  // The refused result has replaced a file, so it still counts.
  expect(readdirSync(join(localArtifactsDir, "receipts", "cluster"))).toHaveLength(2);
});

test("a tenant that has used its share of the disk can still end tasks without files, and others with them", async () => {
  const env = { ...testTokens, LOCAL_ARTIFACTS_DIR: temporaryDirectory() };
  const server = await serveCodeq(env);
  const { clusterId } = JSON.parse(readFileSync(join(server.dir, "identity"), "utf8").split("\n")[0]);
  const receipts = join(env.LOCAL_ARTIFACTS_DIR, "receipts", clusterId);
  mkdirSync(receipts, { recursive: true });
  writeFileSync(join(receipts, `a.acme.${2 ** 52}.earlier`), "");
  const end = async (tenant: string, ...artifacts: object[]): Promise<number> => {
    await server.as(`producer${tenant}`).add("files");
    const worker = server.as(`worker${tenant}`);
    const ending = { status: "COMPLETED", result: {}, artifacts };
    return (await worker.post(`tasks/${await worker.take("files")}/result`, ending)).status;
  };
  expect([await end("-of-acme", file("a")), await end("-of-acme"), await end("", file("a"))]).toEqual([429, 200, 200]);
});
