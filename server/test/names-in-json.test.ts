import { type Access, Names, namesOf, restExtensions } from "@corvo/transport";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { scaled } from "../../tools/scale.js";
import { accesses, fieldsThatName } from "./all-methods.js";
import { callAny, type Outcome, type TransportName, targetOf, transports } from "./call-any.js";
import { serve, type TestServer } from "./harness.js";
import { withoutSearch } from "./small-files.js";
import { layouts } from "./tenant-layouts.js";

const password = "the password of the walk";

/** Methods whose requests contain names in JSON text. `WriteSteps` accepts no such names, which has its own test. */
const withJson = accesses.filter(
  ({ method, action }) => action !== "read" && method.name !== "WriteSteps" && fieldsThatName(method.input, Names.json),
);

const ofSchedules = ["PutSchedule", "DeclareSchedules"];

// REST has its own decoder. All other protocols give the same bytes to the handlers.
const cases = layouts.flatMap((layout) =>
  scaled<readonly TransportName[]>(["connect", "rest"], transports).map((transport) => ({ layout, transport })),
);

it("a commit's child cannot have a chain or dependencies in JSON text", async () => {
  const { rest } = await serve(withoutSearch);
  await rest.add("parent");
  const { job_id, fence } = await rest.take("parent");
  for (const chain_config of [{ steps: [{ queue: "own" }, { queue: "acme::mail" }] }, { depends_on: [job_id] }]) {
    const start = [{ name: "child", kind: "call", child: { queue: "own", chain_config } }];
    const { json } = await rest.post("steps", { updates: [{ job_id, fence, start }] });
    expect(json).toMatchObject({ results: [{ error: { field: expect.stringMatching(/chain|depends_on/) } }] });
  }
});

describe.each(cases)("names inside JSON text, over $transport, $layout.name", ({ layout, transport }) => {
  const methods = withJson.filter(
    ({ method }) => method.methodKind === "unary" || transport === "connect" || transport === "grpc",
  );
  const own = "own";
  let fresh: TestServer;
  let enqueue: (key: string, access: Access, chain: string) => Promise<Outcome | undefined>;
  const keyOf = async (namespace: string): Promise<string> =>
    (await fresh.rest.post("auth/keys", { name: namespace, role: "operator", namespace }, { "x-api-key": password }))
      .json.api_key;
  const complete = async (key: string, queue: string): Promise<string> => {
    const { json } = await fresh.rest.post(
      "fetch",
      { queues: [queue], worker_id: "w", timeout: 5 },
      { "x-api-key": key },
    );
    expect((await fresh.rest.post(`ack/${json.job_id}`, {}, { "x-api-key": key })).status).toBe(200);
    return json.job_id;
  };
  const pending = async (namespace: string, queue: string): Promise<number | undefined> => {
    const { json } = await fresh.rest.get("queues", { "x-api-key": password, "x-corvo-namespace": namespace });
    return (json as { name: string; pending: number }[]).find(({ name }) => name === queue)?.pending;
  };

  beforeEach(async () => {
    fresh = await layout.serve({ ...withoutSearch, "admin-password": password });
    const target = targetOf(fresh.url);
    enqueue = async (key, access, chain) => {
      const headers = { "x-api-key": key };
      let leased: string | undefined;
      if (access.method.name === "Commit") {
        await fresh.rest.post("enqueue", { queue: "stepping" }, headers);
        leased = (await fresh.rest.post("fetch", { queues: ["stepping"], worker_id: "w", timeout: 5 }, headers)).json
          .job_id;
      }
      const answer = await callAny(target, transport, access, key, (field) => {
        if (field.message !== undefined)
          return ["chain", "agent", "usage", "flow", "limits"].includes(field.name) ? null : undefined;
        const names = namesOf(field, restExtensions);
        if (names === Names.json) return chain;
        if (names === Names.queue) return own;
        if (field.name === "cron") return "0 0 1 1 *";
        return field.name === "job_id" ? leased : undefined;
      });
      if (ofSchedules.includes(access.method.name)) {
        await fresh.rest.post(`schedules/${own}/run`, {}, headers);
        for (const kind of ["schedule-sets", "schedules"])
          await fresh.rest.call("DELETE", `${kind}/${own}`, undefined, headers);
      }
      return answer;
    };
  });
  afterEach(() => fresh.stop());

  it("a queue is the caller's own, however it is escaped", async () => {
    const another = String.raw`"acme\u003a\u003Amail"`;
    const chain = `{"steps":[{"queue":"own"},{"queue":${another}}],"on_exit":{"qu\\u0065ue":"x","queue":${another}},"on_failure":{"queue":${another}}}`;
    let steps = 0;
    // Only `default` has queues at the start.
    for (const namespace of ["default", "beta", "default"]) {
      const key = await keyOf(namespace);
      for (const access of methods) {
        await enqueue(key, access, chain);
        while (((await pending(namespace, own)) ?? 0) > 0) await complete(key, own);
        expect([access.method.name, await pending("acme", "mail")]).toEqual([access.method.name, undefined]);
      }
      steps += (await pending(namespace, "acme::mail")) ?? 0;
    }
    expect(steps).toBe(methods.length); // all of beta's: a queue of `default` cannot have such a name
  });

  it("a job of another namespace is one that never existed", async () => {
    const acme = await keyOf("acme");
    for (const namespace of ["default", "beta"]) {
      const key = await keyOf(namespace);
      // A job can only depend on earlier IDs, and each shard counts for itself, so the caller's shard has to be ahead.
      await fresh.rest.post("enqueue/batch", { jobs: Array(100).fill({ queue: "earlier" }) }, { "x-api-key": key });
      for (const access of methods.filter(({ method }) => ![...ofSchedules, "Commit"].includes(method.name))) {
        const theirs: string = (await fresh.rest.post("enqueue", { queue: "mail" }, { "x-api-key": acme })).json.job_id;
        const never = `job_${"0".repeat(16)}${theirs.slice(20)}`;
        const seen = [];
        for (const id of [theirs, never]) {
          const answer = await enqueue(key, access, `{"depends_on":[" \\u006a${id.slice(1)}"]}`);
          // A frame reports only its first error in words.
          const rejected = expect.stringMatching(/not found|ENQUEUE_OUTCOME_REFUSED/);
          expect([access.method.name, answer?.said]).toEqual([access.method.name, rejected]);
          if (id === theirs) expect(await complete(acme, "mail")).toBe(theirs);
          seen.push(JSON.stringify(answer).replaceAll(id, "ID"));
        }
        expect([access.method.name, seen[0]]).toEqual([access.method.name, seen[1]]);
      }
    }
  });
});
