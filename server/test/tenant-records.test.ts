// What the server keeps or selects for all namespaces together shows none of them the jobs of another one.
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { errorCause } from "@corvo/protocol";
import { beforeAll, describe, expect, it } from "vitest";
import { AuthServer, as } from "./auth-server.js";
import { layouts } from "./tenant-layouts.js";

describe.each(layouts)("$name", (layout) => {
  const { call, newKey } = new AuthServer({}, layout);
  const keys: Record<string, Record<string, string>> = {};

  beforeAll(async () => {
    for (const namespace of ["acme", "evil"])
      keys[namespace] = as(await newKey({ name: namespace, role: "operator", namespace }));
  });

  async function fail(namespace: string, queue: string, error: string, payload: object): Promise<void> {
    const post = (path: string, body: object) => call("POST", path, body, keys[namespace]);
    await post("/enqueue", { queue, payload, max_retries: 1 });
    const { json } = await post("/fetch", { queues: [queue], worker_id: "w" });
    expect((await post(`/fail/${json.job_id}`, { error })).status).toBe(200);
  }

  async function logIndex(): Promise<number> {
    return Number((await call("POST", "/jobs/search", {}, keys.evil)).headers.get("corvo-log-index"));
  }

  it("a search that waits while all queues are the caller's does not get the first jobs of another namespace", async () => {
    const added = await call("POST", "/enqueue", { queue: "own" }, keys.evil);
    const waiting = call(
      "POST",
      "/jobs/search",
      { min_index: Number(added.headers.get("corvo-log-index")) + 2 },
      keys.evil,
    );
    await logIndex(); // the first search has been read meanwhile
    for (let i = 0; i < 2; i++) await call("POST", "/enqueue", { queue: "first" }, keys.acme);
    // The caller's own writes end the wait if acme is in another shard.
    for (const action of ["pause", "resume"]) await call("POST", `/queues/own/${action}`, {}, keys.evil);
    expect((await waiting).json.jobs.map(({ queue }: { queue: string }) => queue)).toEqual(["own"]);
  });

  it("an error that was computed to give the ID of another namespace's group shows nothing of that group", async () => {
    const forged =
      "蕴鄉焌緫琹徵芞樷萤扱榩窋駬蚵懢槽悒螙擃鄻駚虥憢玻狀芜霤嚦嶫箥錍鬗鴺嚕薋蹜鲬逜琩統冓竎聼鯣湈羅镩追貸髑僌殟囹鑋京鎬鈒籉挼宮騋酸胤骖珙铳悌萈菎领杂见犯騘把謀梌慕眒岡襗貕茼咹莤唼俕璾銛毯漣颏哉赖碏葧嶟鄵梸辊悥禧擫俏喙璽襄很紙跧箓缈庑鬴";
    const facts = { kind: FailureKind.HANDLER, step: "", errorType: "" };
    const id = errorCause("acme::pay", { ...facts, error: "card declined" });
    expect(errorCause("evil::q", { ...facts, error: forged })).toBe(id);
    await fail("evil", "q", forged, { card: "own" });
    for (let i = 0; i < 3; i++) await fail("acme", "pay", "card declined", { card: "secret" });
    const compared = async (namespace: string): Promise<string> => {
      const post = (path: string, body: object) => call("POST", path, body, keys[namespace]);
      const queue = namespace === "acme" ? "pay" : "q";
      await post("/enqueue", { queue });
      const { job_id } = (await post("/fetch", { queues: [queue], worker_id: "w" })).json;
      const last = (await post(`/ack/${job_id}`, {})).headers.get("corvo-log-index");
      const { json } = await call("GET", `/errors/${id}/compare?min_index=${last}`, undefined, keys[namespace]);
      return JSON.stringify(json);
    };
    expect(await compared("acme")).toContain("secret");
    expect((await call("GET", "/errors", undefined, keys.evil)).json.groups).toMatchObject([{ id, sample: forged }]);
    const own = await compared("evil");
    expect([own.includes("own"), own.includes("secret")]).toEqual([true, false]);
  });
});
