// Runs `corvo bench` against a real server, in a namespace and with a queue that makes no progress.
import { expect, test } from "vitest";
import { runBench } from "../../packages/bench/src/run-bench.js";
import { serveInRealTime } from "../../server/test/harness.js";

async function bench(url: string, flags: string, stallMs?: number): Promise<[code: number, errors: string]> {
  let errors = "";
  const output = { stdout() {}, stderr: (text: string) => void (errors += text) };
  return [await runBench(`--server ${url} --jobs 20 --concurrency 2 ${flags}`.split(" "), output, stallMs), errors];
}

test("the load goes to the namespace that was named", async () => {
  const { url, rest } = await serveInRealTime();
  await rest.post("namespaces", { name: "acme" });
  for (const protocol of ["rpc", "http"]) expect(await bench(url, `-n acme --protocol ${protocol}`)).toEqual([0, ""]);
  const { json } = await rest.with({ "X-Corvo-Namespace": "acme" }).get("queues");
  expect(json).toMatchObject([{ name: "bench.q", completed: 40 }]);
});

test("the benchmark fails if the server rejects every job, or delivers none", async () => {
  const { url, rest } = await serveInRealTime({ "max-payload-size": "1000" });
  for (const flags of ["--protocol rpc", "--protocol http", "--combined"])
    expect(await bench(url, `--payload-bytes 2000 ${flags}`, 200)).toEqual([
      1,
      expect.stringMatching(/0 of 20 jobs were confirmed; first error: .*payload/i),
    ]);
  await rest.post("queues/bench.q/pause", {});
  expect(await bench(url, "--combined", 200)).toEqual([1, expect.stringContaining("0 of 20 jobs were confirmed")]);
});
