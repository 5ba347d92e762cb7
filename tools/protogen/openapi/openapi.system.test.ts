import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { DescField, DescMessage, DescService } from "@bufbuild/protobuf";
import { create, ScalarType, toBinary } from "@bufbuild/protobuf";
import { restExtensions } from "@corvo/transport";
import { Ajv2020, type ErrorObject } from "ajv/dist/2020.js";
import { describe, expect, test } from "vitest";
import { restBindings } from "../../../packages/transport/src/descriptors/rest-rules.js";
import { ProtoToJson } from "../../../packages/transport/src/rest/encode.js";
import { planOf } from "../../../packages/transport/src/rest/plan.js";
import { operations as plainRoutes } from "./operations.mjs";

// Checks the committed document against OpenAPI's schema, the http rules, and the output of the transcoder.

type Json = Record<string, never> & { [key: string]: Json };
const document = JSON.parse(
  readFileSync(fileURLToPath(new URL("../../../gen/openapi/openapi.json", import.meta.url)), "utf8"),
) as Json;
const folder = fileURLToPath(new URL("../../../gen/ts/src/corvo/v1/", import.meta.url));
const modules = await Promise.all(
  readdirSync(folder)
    .filter((name) => name.endsWith("_pb.ts"))
    .map((name) => import(`${folder}${name}`)),
);
const services = modules
  .flatMap((module) => Object.values(module as object) as DescService[])
  .filter((each) => each.kind === "service");
const bindings = services.flatMap((s) => s.methods.flatMap((m) => restBindings(m, restExtensions)));

const ajv = new Ajv2020({
  strict: false,
  allErrors: true,
  formats: {
    "date-time": /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?Z$/,
    date: /^\d{4}-\d\d-\d\d$/,
    cron: true,
    timezone: true,
    int32: true,
    uint32: true,
    int64: true,
    uint64: true,
    double: true,
    float: true,
  },
});
ajv.addSchema({ $id: "corvo", components: document.components });

function faults(schema: unknown, value: unknown): unknown {
  const withBase = JSON.parse(JSON.stringify(schema).replaceAll('"#/components/', '"corvo#/components/'));
  const validate = ajv.compile(withBase);
  return validate(value) ? [] : validate.errors;
}

/** Resolves one reference. */
function resolve(item: Json): Json {
  const ref = item.$ref as string | undefined;
  return ref === undefined
    ? item
    : ref
        .slice(2)
        .split("/")
        .reduce<Json>((at, key) => at[key], document);
}

const operations = Object.entries(document.paths).flatMap(([path, item]) =>
  Object.entries(item).map(([verb, operation]) => ({
    path,
    verb,
    operation: operation as Json,
    name: `${verb.toUpperCase()} ${path}`,
  })),
);

describe("the document", () => {
  test("says who it is and comes from this version", () => {
    const { version } = JSON.parse(
      readFileSync(fileURLToPath(new URL("../../../package.json", import.meta.url)), "utf8"),
    );
    expect(document.openapi).toBe("3.1.0");
    expect(document.info).toMatchObject({ title: "Corvo", version, license: { identifier: "Apache-2.0" } });
    expect(Object.keys(document)).toEqual(["openapi", "info", "servers", "security", "tags", "paths", "components"]);
  });

  test("every reference leads somewhere", () => {
    const lost: string[] = [];
    const walk = (value: unknown): void => {
      if (Array.isArray(value)) value.forEach(walk);
      else if (typeof value === "object" && value !== null) {
        for (const [key, inner] of Object.entries(value)) {
          if (key === "$ref" && resolve({ $ref: inner } as unknown as Json) === undefined) lost.push(String(inner));
          walk(inner);
        }
      }
    };
    walk(document);
    expect(lost).toEqual([]);
  });

  test("every schema compiles and is described", () => {
    for (const [name, schema] of Object.entries(document.components.schemas)) {
      ajv.compile({ $ref: `corvo#/components/schemas/${name}` });
      expect(schema.description, name).toBeTruthy();
      for (const [field, inner] of Object.entries(schema.properties ?? {}))
        expect(inner.description, `${name}.${field}`).toBeTruthy();
    }
  });

  test("every security scheme that is named is declared, and so is every tag", () => {
    const schemes = Object.keys(document.components.securitySchemes);
    const tags = (document.tags as unknown as { name: string }[]).map((t) => t.name);
    for (const { operation } of operations) {
      for (const tag of operation.tags as unknown as string[]) expect(tags).toContain(tag);
      for (const one of (operation.security ?? document.security) as unknown as object[])
        for (const scheme of Object.keys(one)) expect(schemes).toContain(scheme);
    }
  });
});

describe("operations", () => {
  test("are exactly the http rules, beside probes and metrics", () => {
    const ruled = bindings.map((b) => `${b.verb} ${b.template}`);
    const plain = Object.entries(plainRoutes).flatMap(([path, verbs]) =>
      Object.keys(verbs).map((verb) => `${verb.toUpperCase()} ${path}`),
    );
    expect(operations.map((o) => o.name).sort()).toEqual([...ruled, ...plain].sort());
  });

  test("have ids of their own", () => {
    const ids = operations.map((o) => o.operation.operationId as unknown as string);
    expect(new Set(ids).size).toBe(ids.length);
    for (const id of ids) expect(id).toMatch(/^[a-z][A-Za-z]+$/);
  });

  test.each(operations.map((o) => [o.name, o] as const))("%s is whole", (_, { path, operation }) => {
    expect(operation.summary).toMatch(/\.$/);
    const parameters = ((operation.parameters ?? []) as unknown as Json[]).map(resolve);
    const inPath = parameters.filter((p) => (p.in as unknown) === "path");
    expect(inPath.map((p) => `{${p.name}}`)).toEqual(path.match(/\{\w+\}/g) ?? []);
    for (const p of parameters) {
      expect(p.description, `${p.name}`).toBeTruthy();
      expect(p.schema).toBeTypeOf("object");
      if ((p.in as unknown) === "path") expect(p.required).toBe(true);
    }
    for (const [status, answer] of Object.entries(operation.responses)) {
      expect(status).toMatch(/^[2-5]\d\d$/);
      const { description, content } = resolve(answer);
      expect(description).toBeTruthy();
      for (const { schema, example } of Object.values(content ?? {}))
        if (example !== undefined) expect(faults(schema, example), `${status}`).toEqual([]);
    }
    for (const { schema, example } of Object.values((operation.requestBody?.content ?? {}) as Record<string, Json>))
      if (example !== undefined) expect(faults(schema, example)).toEqual([]);
  });
});

describe("the document refuses what the server refuses", () => {
  const job = { queue: "q" };
  const hash = "0".repeat(64);
  const budget = { scope: "global", daily_usd: 1 };
  const schedule = { name: "s", cron: "@daily" };
  test.each<[string, object, object]>([
    ["SetBudgetRequest", { ...budget, namespace: "acme" }, { ...budget, namespace: "Acme" }],
    ["SetApprovalPolicyRequest", { name: "p", tags: { a: "1" } }, { name: "p", tags: { a: 1 } }],
    ["HeartbeatRequest", { jobs: { a: { progress: {} } } }, { jobs: { a: { progres: {} } } }],
    ["HeartbeatRequest", { jobs: [{ job_id: "a", progress: "x" }] }, { jobs: [{ job_id: "a", progres: "x" }] }],
    ["SetApiKeyRequest", { name: "k", queue_scope: ", a*" }, { name: "k", queue_scope: ", " }],
    ["DeleteApiKeyRequest", { by_name: "k", key_hash: hash }, { by_name: "k", key_hash: "text" }],
    ["CountJobsRequest", { by: ["tags.a"] }, { by: ["tags"] }],
    ["EnqueueRequest", { ...job, delay_ms: 1 }, { ...job, delay_ms: 1, scheduled_at: "2026-01-31T00:00:00Z" }],
    ["PutScheduleRequest", { ...schedule, job }, { ...schedule, job: { ...job, delay_ms: 1 } }],
    ["FailRequest", { final: true }, { final: true, retry_after_ms: 1 }],
    ["CommitRequest", { keep: true }, { keep: true, result: 1 }],
    ["RejectJobRequest", { revise: true, payload: null }, { payload: null }],
    ["RejectJobRequest", { revise: true, note: "n" }, { revise: true }],
    ["RetryJobRequest", { as_new: true, from_step: "a" }, { from_step: "a" }],
    [
      "BulkRequest",
      { action: "cancel", filter: { priority: "high" } },
      { action: "cancel", filter: { priority: "hi" } },
    ],
    ["BulkRequest", { action: "retry", unchanged: true, token: "t" }, { action: "retry", unchanged: true }],
  ])("%s %j", (name, valid, invalid) => {
    const schema = { $ref: `#/components/schemas/${name}` };
    expect(faults(schema, valid)).toEqual([]);
    expect(faults(schema, invalid)).not.toEqual([]);
  });

  test.each([
    ["post", "admin/restore", "state", "pending,dead", "pending,gone"],
    ["delete", "budgets/{scope}/{target}", "namespace", "acme", "acme-"],
    ["get", "audit-logs", "since", "2026-01-31", "yesterday"],
    ["get", "audit-logs", "until", "2026-01-31T00:00:00Z", "31"],
    ["delete", "auth/roles/{name}", "name", "auditor", "admin"],
  ])("%s %s: %s", (verb, path, name, valid, invalid) => {
    const parameters = document.paths[`/api/v1/${path}`][verb].parameters as unknown as Json[];
    const schema = parameters.find((p) => (p.name as unknown) === name)?.schema;
    expect(faults(schema, valid)).toEqual([]);
    expect(faults(schema, invalid)).not.toEqual([]);
  });
});

describe("what the transcoder writes is what the document says", () => {
  const encoder = new ProtoToJson();
  const written = (desc: DescMessage, init: object, body?: DescField): unknown => {
    const plan = planOf(desc);
    encoder.open(plan, toBinary(desc, create(desc, init as never)));
    encoder.write(plan, body && plan.fields.find((f) => f.desc === body));
    return JSON.parse(encoder.takeText());
  };

  test.each(bindings.map((b) => [`${b.verb} ${b.template}`, b] as const))("%s", (_, binding) => {
    const { method, rules } = binding;
    const operation = document.paths[binding.template][binding.verb.toLowerCase()];
    const { schema } = operation.responses[String(rules.successStatus || 200)].content["application/json"];
    if (rules.statusWord === "") {
      // A message that is the whole response is never absent.
      const inits = binding.responseBody?.fieldKind === "message" ? [] : [{}];
      for (const init of [...inits, filled(method.output)])
        expect(faults(schema, written(method.output, init, binding.responseBody))).toEqual([]);
    } else expect(faults(schema, { status: rules.statusWord })).toEqual([]);
    if (binding.body !== "json") return;
    const held = new Set(binding.segments.map((s) => (typeof s === "string" ? "" : s.name)));
    const request = written(method.input, filled(method.input)) as Record<string, unknown>;
    const body = Object.fromEntries(Object.entries(request).filter(([name]) => !held.has(name)));
    const bodySchema = operation.requestBody.content["application/json"].schema;
    // The values have the right types, but may violate limits. conformance/openapi sends valid ones.
    const wrongTypes = (faults(bodySchema, body) as ErrorObject[]).filter(
      ({ keyword, params }) => keyword === "type" && params.type !== "null",
    );
    expect(wrongTypes).toEqual([]);
    const whole = bodySchema.anyOf?.[0] ?? bodySchema;
    expect(Object.keys(resolve(whole).properties).sort()).toEqual(Object.keys(body).sort());
  });
});

/** A message in which every field has a non-zero value. */
function filled(desc: DescMessage): Record<string, unknown> {
  return Object.fromEntries(
    desc.fields.map((f) => [
      f.localName,
      f.fieldKind === "list" ? [one(f)] : f.fieldKind === "map" ? { k: one(f) } : one(f),
    ]),
  );
}

function one(f: DescField): unknown {
  if (f.message?.typeName === "google.protobuf.Timestamp") return { seconds: 1_767_323_045n, nanos: 5_000_000 };
  if (f.message !== undefined) return filled(f.message);
  if (f.enum !== undefined) return f.enum.values[1].number;
  if (f.scalar === ScalarType.STRING) return f.name.endsWith("_json") ? '{"a":"x"}' : "x";
  if (f.scalar === ScalarType.BOOL) return true;
  if (f.scalar === ScalarType.BYTES) return Uint8Array.of(1);
  return f.scalar === ScalarType.INT64 || f.scalar === ScalarType.UINT64 ? 5n : 5;
}
