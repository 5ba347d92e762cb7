// Compares the server with its OpenAPI document. Each operation gets a generated request, which it must accept, and
// copies of that request with one invalid field each, which it must reject. A proof also runs Schemathesis.
import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "../../server/test/harness.js";
import type { Answer } from "../../server/test/rest.js";
import { seeds } from "../../tools/scale.js";
import { type Described, OpenApi } from "../rest/openapi.js";
import { fieldsOf, type Schema, validValues, valuesBeyondLimits } from "./generate.js";

const document = JSON.parse(readFileSync(new URL("../../gen/openapi/openapi.json", import.meta.url), "utf8"));
const api = new OpenApi(document);

type Fields = Record<string, unknown>;
interface Request {
  path: Fields;
  query: Fields;
  body?: unknown;
}

/** Some requests contain an address that the server connects to. The test uses a closed port instead of a random host. */
const closedPort = "127.0.0.1:1";
const overrides = {
  addr: closedPort,
  url: `https://${closedPort}/`,
  callback_url: `https://${closedPort}/`,
  oidc_issuer_url: `https://${closedPort}/`,
  // The server's manual clock would never end a wait for a random log index.
  min_index: 1,
  after_index: 1,
  creator: "", // No schema can say that this must be the caller's own ID.
  all_namespaces: false, // Whether it is allowed depends on the path, and on what earlier requests have created.
};

/** No schema can say that a search's cursor must come from an earlier response, or how many shards a server has. */
const overridesByRoute: Record<string, Fields> = {
  "/api/v1/jobs/search": { cursor: "" },
  "/api/v1/jobs/{job_id}/children": { cursor: "" },
  "/api/v1/namespaces": { shard: 0 },
  "/api/v1/jobs/bulk": { seen: [] }, // No schema can say that these jobs must also be in `job_ids`.
  "/api/v1/stats": { run_times: false }, // No schema can say that one parameter of a URL needs another.
  "/api/v1/admin/undelete": { copies: [] }, // Only `corvo undelete` can make a copy of a job.
  // Each of these requests gets a new running job. Other values would name somebody else's lease.
  "/api/v1/jobs/{job_id}/commit": { fence: 0, worker_id: "", attempt: 0 },
};

let server: TestServer;
let headers: Record<string, string>;
beforeAll(async () => {
  server = await serve({ "webhook-allow-private": "true" });
  headers = { "x-api-key": (await server.rest.post("auth/keys", { name: "tester", role: "admin" })).json.api_key };
  await server.rest.post("namespaces", { name: "running" }, headers);
});

test("the server serves the generated document", async () => {
  expect((await server.rest.get("/openapi.json")).json.paths).toEqual(document.paths);
});

test("the document describes the response to a URL that is too long", async () => {
  const path = `/api/v1/jobs/${"x".repeat(17_000)}`;
  const answer = await server.rest.get(path, headers);
  expect([answer.status, api.faults("GET", path, undefined, answer)]).toEqual([431, []]);
});

test.each([
  ["BackedUpJob", { job_id: `job_${"0".repeat(26)}` }, { state: "held" }, { state: null }],
  ["SetWebhookRequest", { url: "https://example.com" }, { events: ["*", "dead", "gap"] }, { events: ["faild"] }],
  ["StepFinish", { name: "a", run: 1, error: "", retry_after_ms: 1 }, { discard: false }, { discard: true }],
  ["StepStart", { name: "a", child: { queue: "q" } }, { kind: "call" }, { kind: "run" }],
  ["UndeleteJobsRequest", {}, { copies: ["AAE="] }, { copies: ["not base64"] }],
])("the document limits the values of a field in %s as the server does", (name, rest, valid, invalid) => {
  const accepts = (field: Fields) => api.accepts({ $ref: `#/components/schemas/${name}` }, { ...rest, ...field });
  expect([accepts(valid), accepts(invalid)]).toEqual([true, false]);
});

// The body of a restore is a backup, which has no schema.
const operations = api.operations.filter(({ template }) => template !== "/api/v1/admin/restore");

test.each(operations)("$method $template accepts a valid request and rejects invalid ones", async (described) => {
  // Seeds 1 and 599210511 found gaps in the document, and seed 2 a search that accepted an invalid `payload_jq`.
  for (const seed of seeds([1, 2, 599210511], 0.5 / operations.length)) await checkOperation(described, seed);
});

async function checkOperation(described: Described, seed: number): Promise<void> {
  const bodySchema = described.operation.requestBody?.content["application/json"]?.schema;
  const querySchema = parameters(described, "query");
  const fixed = { ...overrides, ...overridesByRoute[described.template] };
  const requests = fc.record({
    path: validValues(api, parameters(described, "path"), overrides).filter(isRoutable),
    query: validValues(api, querySchema, fixed),
    body: bodySchema ? validValues(api, bodySchema, fixed) : fc.constant(undefined),
  });
  const [valid] = (await fc.sample(requests, { seed: seed + operations.indexOf(described), numRuns: 1 })) as Request[];
  // Sampling can block for so long that the server closes the idle connection. This request finds that out.
  await send("GET", "/livez", undefined).catch(() => {});

  const faults: string[] = [];
  const check = async (request: Request, isExpected: (answer: Answer) => boolean, what: string): Promise<void> => {
    const needsJob = described.template === "/api/v1/jobs/{job_id}/commit";
    const path = pathOf(described, needsJob ? await withRunningJob(request) : request);
    const answer = await send(described.method, path, request.body);
    if (!isExpected(answer)) faults.push(`${what.slice(0, 200)} got ${answer.status} ${answer.text.slice(0, 200)}`);
    faults.push(...api.faults(described.method, path, request.body, answer));
  };
  await check(valid, (answer) => isAccepted(described, answer), "the valid request");
  for (const [part, schema] of [
    ["query", querySchema],
    ["body", bodySchema],
  ] as const)
    for (const [name, value] of schema ? invalidFields(schema, valid[part] as Fields, part) : []) {
      // A reused request ID would be reported before some invalid fields, such as `callback_url`.
      const request = { ...valid, [part]: { ...(valid[part] as Fields), request_id: undefined, [name]: value } };
      await check(request, ({ status }) => status === 400, `${name} = ${JSON.stringify(value)}`);
    }
  expect(faults, `CORVO_SEED=${seed} generated ${JSON.stringify(valid)}`).toEqual([]);
}

/**
 * Makes a request name a running job, because an unknown job is reported before the fields that conflict with `keep`.
 * The job has a namespace of its own, where the budgets of other requests cannot hold it.
 */
async function withRunningJob(request: Request): Promise<Request> {
  const rest = server.rest.with({ ...headers, "X-Corvo-Namespace": "running" });
  await rest.add("running");
  const { job_id } = await rest.take("running");
  return { ...request, path: { job_id } };
}

/** Returns the parameters of an operation as the schema of an object. */
function parameters({ operation }: Described, place: "path" | "query"): Schema {
  const all = (operation.parameters ?? []).filter((parameter) => parameter.in === place);
  return {
    type: "object",
    properties: Object.fromEntries(all.map(({ name, schema }) => [name, schema])),
    required: all.filter(({ required }) => required).map(({ name }) => name),
  };
}

/** These values of a path parameter would lead to another route. */
const isRoutable = (path: unknown): boolean =>
  Object.values(path as Fields).every((value) => !/^\.{0,2}$|\//.test(String(value)));

/** Yields each field with each value that makes the request invalid. Undefined leaves out a required field. */
function* invalidFields(schema: Schema, valid: Fields, part: "query" | "body"): Generator<[string, unknown]> {
  for (const [name, field] of Object.entries(fieldsOf(api, schema)))
    for (const value of [undefined, ...valuesBeyondLimits(api, field)]) {
      // A query has only strings, so it cannot hold a value of another type.
      if (part === "query" && (typeof value === "object" || value === true)) continue;
      if (!api.accepts(schema, { ...valid, [name]: value })) yield [name, value];
    }
}

function pathOf({ template }: Described, { path, query }: Request): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined);
  const search = new URLSearchParams(given.flatMap(([name, value]) => [value].flat().map((one) => [name, `${one}`])));
  return `${template.replaceAll(/\{(\w+)\}/g, (_, name) => encodeURIComponent(String(path[name])))}?${search}`;
}

/** Sends a request. If it is a fetch that waits for a job, this lets its wait expire. */
async function send(method: string, path: string, body: unknown): Promise<Answer> {
  const answer = server.rest.call(method, path, body === undefined ? undefined : JSON.stringify(body), headers);
  if (!path.startsWith("/api/v1/fetch")) return await answer;
  const waits = await Promise.race([answer.then(() => false), server.whenFetchesWait().then(() => true)]);
  if (waits) await server.advance(24 * 60 * 60 * 1000);
  return await answer;
}

/** Reports whether the server took a request as valid. It may still fail, for example because its job does not exist. */
function isAccepted({ template }: Described, { status, json }: Answer): boolean {
  // Sign-in checks the credential in the body, which is random.
  if (status === 401 || status === 403) return /^\/api\/v1\/auth\/(session|provider)/.test(template);
  if (status !== 400) return status < 500;
  // OpenAPI cannot say that one query parameter needs another.
  if (template.endsWith("/retry-preview") && /needs "as_new"/.test(json.error)) return true;
  return expectedErrors.some((pattern) => pattern.test(`${json.reason} ${json.error}`));
}

/** `hooks.py` reads the same list for Schemathesis. */
const expectedErrors = readFileSync(new URL("expected-errors.txt", import.meta.url), "utf8")
  .split("\n")
  .filter((line) => line !== "" && !line.startsWith("#"))
  .map((line) => new RegExp(line));
