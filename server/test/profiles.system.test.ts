import { gunzipSync } from "node:zlib";
import { Profile } from "pprof-format";
import { beforeAll, expect, it } from "vitest";
import { cleanUps } from "./clean-up.js";
import { temporaryDirectory } from "./harness.js";
import { startProcess } from "./process.js";
import { Rest } from "./rest.js";

// A profile measures a whole process for some real time, so the server gets a process of its own.
let server: { url: string; rest: Rest };
beforeAll(async () => {
  const { url, port } = await startProcess(temporaryDirectory());
  server = { url, rest: new Rest(port) };
  cleanUps.push(() => server.rest.close());
});

it("profiles: one at a time, bounded, of all kinds", async () => {
  const [first, second] = await Promise.all([
    server.rest.get("debug/profile?seconds=1"),
    new Promise<void>((resolve) => setImmediate(resolve)).then(() => server.rest.get("/debug/pprof/heap?seconds=1")),
  ]);
  const [ok, refused] = first.status === 200 ? [first, second] : [second, first];
  expect([ok.status, refused.status, refused.json.code]).toEqual([200, 409, "PROFILE_RUNNING"]);
  expect((await server.rest.get("debug/profile?kind=heap&seconds=1")).json.head).toBeDefined();
  expect((await server.rest.get("debug/profile?seconds=61")).json).toMatchObject({
    code: "VALIDATION_ERROR",
    field: "seconds",
  });
  expect((await server.rest.get("debug/profile?kind=all")).status).toBe(400);
  expect((await server.rest.post("debug/profile")).status).toBe(405);
});

/** The values that `go tool pprof` reads: the unit of the last value, and its sum per innermost function. */
async function pprof(path: string): Promise<{ type: string; unit: string; byFunction: Map<string, number> }> {
  const answer = await fetch(`${server.url}/debug/pprof/${path}`);
  expect([path, answer.status, answer.headers.get("content-type")]).toEqual([path, 200, "application/octet-stream"]);
  const profile = Profile.decode(gunzipSync(Buffer.from(await answer.arrayBuffer())));
  const text = (at: number | bigint): string => profile.stringTable.strings[Number(at)];
  const functions = new Map(profile.function.map(({ id, name }) => [Number(id), text(name)]));
  const locations = new Map(
    profile.location.map(({ id, line }) => [Number(id), functions.get(Number(line[0].functionId)) ?? "?"]),
  );
  const byFunction = new Map<string, number>();
  for (const { locationId, value } of profile.sample) {
    expect(value.length).toBe(profile.sampleType.length);
    const name = locations.get(Number(locationId[0])) ?? "?";
    byFunction.set(name, (byFunction.get(name) ?? 0) + Number(value[value.length - 1]));
  }
  const last = profile.sampleType[profile.sampleType.length - 1];
  return { type: text(last.type), unit: text(last.unit), byFunction };
}

it("/debug/pprof answers in the format of go tool pprof", async () => {
  let over = false;
  const load = (async () => {
    while (!over) await server.rest.add("busy");
  })();
  const cpu = await pprof("profile?seconds=1");
  over = true;
  await load;
  expect([cpu.type, cpu.unit]).toEqual(["cpu", "nanoseconds"]);
  expect(cpu.byFunction.size).toBeGreaterThan(5);
  expect(cpu.byFunction.has("(idle)")).toBe(false);
  const heap = await pprof("heap?seconds=1");
  expect([heap.type, heap.unit]).toEqual(["inuse_space", "bytes"]);
  expect([...heap.byFunction.values()].reduce((a, b) => a + b)).toBeGreaterThan(10_000_000);
  expect((await pprof("goroutine")).byFunction.get("TCPServerWrap")).toBeGreaterThan(0);
  expect(await pprof("block")).toMatchObject({ type: "delay", unit: "nanoseconds" });
  expect(await pprof("mutex")).toMatchObject({ type: "delay", unit: "nanoseconds" });
  for (const name of ["goroutine", "block", "mutex"]) {
    const { headers, text } = await server.rest.get(`/debug/pprof/${name}?debug=2`);
    expect(headers["content-type"]).toBe("text/plain; charset=utf-8");
    expect(text).toMatch(new RegExp(`^${name} profile`));
  }
  expect((await server.rest.get("/debug/pprof/profile?seconds=61")).status).toBe(400);
});
