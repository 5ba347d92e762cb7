import { create, type DescField, ScalarType, toBinary } from "@bufbuild/protobuf";
import { LimitService } from "@corvo/gen/corvo/v1/limit_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Access, Caller, methodPath, Names, namesOf, restExtensions, Scope } from "@corvo/transport";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { scaled } from "../../tools/scale.js";
import { accesses, fieldsThatName } from "./all-methods.js";
import {
  callAny,
  type Outcome,
  type Target,
  type TransportName,
  targetOf,
  transports,
  walkedTransports,
} from "./call-any.js";
import { steady } from "./everything.js";
import { serve, type TestServer } from "./harness.js";
import { withoutSearch } from "./small-files.js";
import { layouts } from "./tenant-layouts.js";

/**
 * Calls every method with every role, from its own namespace and from others. The methods come from the protos, so new
 * ones are tested automatically. In an ordinary run the protocols take turns; a proof makes each call over all of them, and
 * repeats the walk with four shards.
 */
const password = "the password of the walk";
const roles = ["readonly", "worker", "app", "on-call", "operator", "admin"] as const;
let server: TestServer;
let walkedServer: Target;
/** `role@namespace` to key. */
const keys = new Map<string, string>();

/** Methods with a handler. */
const served = new Set<string>();

const nothing = (): undefined => undefined;
let walks = 0;

/** Lists the methods that have a handler, each with a transport. Each walk starts with another transport. */
function walk(chosen: (access: Access) => boolean = () => true): [Access, TransportName][] {
  const first = walks++;
  return accesses
    .filter((access) => served.has(methodPath(access.method)) && chosen(access))
    .flatMap((access, i) => walkedTransports(access, first + i).map((one): [Access, TransportName] => [access, one]));
}

async function ask(
  transport: TransportName,
  access: Access,
  key: string | undefined,
  fill: (field: DescField) => unknown = nothing,
): Promise<Outcome> {
  // A profile of this length is rejected after the caller has been admitted, so none is recorded.
  const values = access.method.name === "CaptureProfile" ? ({ name }: DescField) => ({ seconds: 61 })[name] : fill;
  const outcome = (await callAny(walkedServer, transport, access, key, values))!;
  // A blocked caller sees nothing, whether or not the tenants are isolated.
  expect(outcome.said).not.toContain("too many invalid credentials");
  return outcome;
}

const rest = (method: string, path: string, key: string, body?: unknown) =>
  server.rest.call(method, path.slice(1), body, { "x-api-key": key });

/** The hash covers only shard 0, so the other shards are compared by the number of commands that they have applied. */
async function serverState(): Promise<unknown> {
  await server.idle();
  const { state_hash, groups = [] } = (await rest("GET", "/cluster/status", password)).json;
  return [state_hash, groups.slice(1).map(({ applied_total }: { applied_total: number }) => applied_total)];
}

describe.each(layouts)("$name", (layout) => {
  beforeAll(async () => {
    server = await layout.serve({
      "admin-password": password,
      "rate-limit-enabled": "false",
      "idle-fetch-sleep": "0s",
    });
    walkedServer = targetOf(server);
    const { capabilities } = (await rest("GET", "/auth/whoami", password)).json as {
      capabilities: { method: string }[];
    };
    for (const one of capabilities) served.add(one.method);
    for (const namespace of ["default", "acme", "umbrella"]) {
      for (const role of roles) {
        const { json } = await rest("POST", "/auth/keys", password, {
          name: `${role} of ${namespace}`,
          role,
          namespace,
        });
        keys.set(`${role}@${namespace}`, (json as { api_key: string }).api_key);
      }
    }
  });
  afterAll(async () => {
    await server.stop();
  });

  it("without a credential, or with a wrong one, only the methods for anybody can be called", async () => {
    for (const key of [undefined, "corvo_wrong"])
      for (const [access, transport] of walk()) {
        // An address is blocked if it keeps sending more than 20 wrong credentials a second.
        server.clock.advance(50);
        const { code } = await ask(transport, access, key);
        expect(code === "unauthenticated", `${access.method.name} over ${transport}`).toBe(
          access.caller !== Caller.anybody,
        );
      }
  });

  it.each(roles)("the role %s may call what the table says, and rejected calls change nothing", async (role) => {
    const namespace = layout.hasShards ? "umbrella" : "default";
    const key = keys.get(`${role}@${namespace}`)!;
    const mayCall = (one: Access) =>
      one.roles.includes(role) && (namespace === "default" || one.scope !== Scope.cluster);
    const denials = ["permission_denied", "unauthenticated"];
    for (const [access, transport] of walk(mayCall))
      expect(denials, `${access.method.name} over ${transport}`).not.toContain(
        (await ask(transport, access, key)).code,
      );
    const before = await serverState();
    for (const [access, transport] of walk((one) => !mayCall(one)))
      expect(denials, `${access.method.name} over ${transport}`).toContain((await ask(transport, access, key)).code);
    expect(await serverState()).toEqual(before);
  });

  it("what concerns the whole server is closed to other namespaces", async () => {
    const before = await serverState();
    for (const [access, transport] of walk((one) => one.scope === Scope.cluster)) {
      const { code } = await ask(transport, access, keys.get("admin@acme"));
      expect(code, `${access.method.name} over ${transport}`).toBe("permission_denied");
    }
    expect(await serverState()).toEqual(before);
  });

  describe("things of another namespace", () => {
    const marker = "zz-secret";
    const jobs: Record<string, string> = {};
    const entities: string[] = [];

    beforeAll(async () => {
      const admin = keys.get("admin@acme")!;
      const enqueue = async (queue: string, more = {}): Promise<string> => {
        const { json } = await rest("POST", "/enqueue", admin, {
          queue,
          payload: { marker },
          tags: { marker },
          ...more,
        });
        return (json as { job_id: string }).job_id;
      };
      jobs.held = await enqueue(`${marker}.held`);
      await rest("POST", `/jobs/${jobs.held}/hold`, admin);
      jobs.done = await enqueue(`${marker}.done`);
      await rest("POST", "/fetch", admin, { queues: [`${marker}.done`], timeout: 600 });
      await rest("POST", `/ack/${jobs.done}`, admin, { result: { marker } });
      jobs.active = await enqueue(`${marker}.active`);
      await rest("POST", "/fetch", admin, { queues: [`${marker}.active`], timeout: 600, worker_id: marker });
      await rest("POST", "/heartbeat", admin, { jobs: { [jobs.active]: { progress: { marker } } } });
      await rest("PUT", `/limits/${marker}`, admin, { queues: [marker], concurrency: 1 });
      await rest("POST", `/queues/${marker}/weight`, admin, { group: marker, weight: 2 });
      const flow = { group: marker, limits: [{ name: marker, key: marker }], sequence: { key: marker } };
      jobs.pending = await enqueue(marker, { flow });
      // Entities that may or may not belong to a namespace: created here, and requested below.
      for (const [path, body] of [
        ["/batch", { callback_queue: marker, callback_payload: { marker } }],
        ["/webhooks", { url: `http://192.0.2.1/${marker}`, enabled: false }],
        ["/approval-policies", { name: marker, queue: marker }],
        ["/schedules", { name: marker, cron: "0 0 1 1 *", job: { queue: marker, payload: { marker } } }],
        ["/budgets", { scope: "queue", target: marker, daily_usd: 5 }],
      ] as const) {
        const { status, json } = await rest("POST", path, admin, body);
        const { id, batch_id, schedule } = json as { id?: string; batch_id?: string; schedule?: { id?: string } };
        const made = id ?? batch_id ?? schedule?.id;
        if (status < 300 && made !== undefined) entities.push(made);
      }
    });

    const stateOf = async (): Promise<unknown> => {
      const admin = keys.get("admin@acme")!;
      const all = await Promise.all(Object.values(jobs).map((id) => rest("GET", `/jobs/${id}`, admin)));
      const lists = ["/queues", "/limits", `/limits/${marker}/keys`, `/queues/${marker}/groups`];
      all.push(...(await Promise.all(lists.map((path) => rest("GET", path, admin)))));
      return steady(all.map((one) => one.json));
    };

    it("are seen by their own namespace in streams, so the walks can find them there", async () => {
      for (const [access, transport] of walk(({ method }) => method === WorkerService.method.subscribe))
        expect((await ask(transport, access, keys.get("admin@acme"))).said).toContain(jobs.pending);
    });

    it.each(["admin@umbrella", "operator@default", ...scaled([], ["operator@umbrella", "readonly@default"])])(
      "are not seen and not touched by %s",
      async (who) => {
        const before = await stateOf();
        const prefix = who.endsWith("@default") ? "acme::" : "";
        for (const [access, transport] of walk()) {
          const entityFields = fieldsThatName(access.method.input, Names.entity);
          const jobFields = fieldsThatName(access.method.input, Names.job);
          const named = [
            ...(jobFields ? Object.values(jobs) : [jobs.pending]).map((one) => [one, "none_1"]),
            ...(entityFields ? entities.map((one) => [jobs.pending, one]) : []),
          ];
          const tryWith = async ([job, entity]: string[]): Promise<void> => {
            const outcome = await ask(transport, access, keys.get(who), (field) => {
              switch (namesOf(field, restExtensions)) {
                case Names.queue:
                  return access.method.input.fields.length > 0 ? `${prefix}${marker}` : undefined;
                case Names.job:
                  return job;
                case Names.entity:
                  return entity;
                case Names.namespace:
                  return undefined;
              }
              if (field.scalar === ScalarType.STRING && field.name === "error") return "x";
              if (field.name === "count" || field.name === "fetch_count") return 1;
              if (field.name === "timeout" || field.name === "lease_duration") return 1;
              return undefined;
            });
            if (access.resource === "audit-logs") return;
            // It may receive the name of its own queue and the IDs that it sent.
            const said = outcome.said.replaceAll(job, "").replaceAll(entity, "").replaceAll(`acme::${marker}`, "");
            if (who.endsWith("@umbrella"))
              expect([access.method.name, said.includes(`"marker"`), said.includes("acme")]).toEqual([
                access.method.name,
                false,
                false,
              ]);
            else expect([access.method.name, said.includes(marker)]).toEqual([access.method.name, false]);
            for (const other of [...Object.values(jobs), ...entities])
              expect([access.method.name, said.includes(other)]).toEqual([access.method.name, false]);
          };
          for (const one of named) await tryWith(one);
        }
        expect(await stateOf()).toEqual(before);
      },
    );

    it("include a limit, which other namespaces cannot reach by its name, and a queue's demand", async () => {
      const before = await stateOf();
      for (const who of ["admin@umbrella", "operator@default"]) {
        const key = keys.get(who)!;
        for (const [access, transport] of walk(({ method }) => method.parent === LimitService)) {
          if (/^(PutLimit|ListLimits)$/.test(access.method.name)) continue;
          const { said } = await ask(transport, access, key, ({ name }) => (name === "name" ? marker : undefined));
          expect(said, access.method.name).toContain("does not exist");
        }
        const job = { queue: marker, flow: { limits: [{ name: marker }] } };
        expect((await rest("POST", "/enqueue", key, job)).status).toBe(404);
        expect((await rest("GET", `/demand?queues=acme::${marker}.active`, key)).json.active ?? 0).toBe(0);
      }
      expect((await rest("GET", `/demand?queues=${marker}.active`, keys.get("admin@acme")!)).json.active).toBe(1);
      expect(await stateOf()).toEqual(before);
    });

    it("lists without a question show nothing of them", async () => {
      for (const who of ["admin@umbrella", "operator@default", "readonly@default"]) {
        // The calls of umbrella created objects with the same short names. Only objects of acme must not be visible.
        const secrets = [who.endsWith("@umbrella") ? `"marker"` : marker, ...Object.values(jobs), ...entities];
        for (const [access, transport] of walk((one) => one.action === "read")) {
          const outcome = await ask(transport, access, keys.get(who));
          if (access.resource === "audit-logs") {
            // Paths are the caller's own; rows belong to its namespace.
            const { auditLogs, audit_logs } = JSON.parse(outcome.said) as Record<string, { namespace: string }[]>;
            expect(new Set((auditLogs ?? audit_logs).map((row) => row.namespace))).toEqual(
              new Set([who.split("@")[1]]),
            );
            continue;
          }
          for (const secret of secrets)
            expect([who, access.method.name, secret, outcome.said.includes(secret)]).toEqual([
              who,
              access.method.name,
              secret,
              false,
            ]);
        }
      }
    });
  });
});

it("an open server takes no first key that would leave nobody who may make another, whatever the transport", async () => {
  const open = await serve(withoutSearch);
  const target = targetOf(open.url);
  const setKey = accesses.find(({ method }) => method.name === "SetApiKey")!;
  const key = (transport: TransportName, fields: Record<string, unknown>): Promise<Outcome | undefined> =>
    callAny(target, transport, setKey, undefined, (field) => ({ name: "first", ...fields })[field.name]);
  for (const transport of transports) {
    for (const [field, fields] of [
      ["role", {}],
      ["role", { role: "operator" }],
      ["role", { role: "no such role" }],
      ["namespace", { role: "admin", namespace: "acme" }],
      ["queue_scope", { role: "admin", queue_scope: "mail.*" }],
      ["expires_at", { role: "admin", expires_at: "2001-01-01T00:00:00Z" }],
    ] as const) {
      const outcome = await key(transport, fields);
      expect([transport, outcome?.code]).toEqual([transport, transport === "rest" ? "other" : "invalid_argument"]);
      expect(outcome?.said).toContain(`The first enabled key turns on authentication, so ${field} must be `);
    }
    expect((await key(transport, { role: "worker", enabled: false }))?.code).toBe("ok");
    expect((await open.rest.get("auth/status")).json).toMatchObject({ open: true });
  }
  expect((await key("grpc", { role: "admin" }))?.code).toBe("ok");
  expect((await open.rest.get("auth/status")).status).toBe(401);
});

it("the walk knows every method", () => {
  expect(served.size).toBeGreaterThan(40);
  // Creates a request for every method.
  for (const { method } of accesses) expect(toBinary(method.input, create(method.input)).length).toBe(0);
});
