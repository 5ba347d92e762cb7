import { beforeAll, describe, expect, test } from "vitest";
import { scaled } from "../../tools/scale.js";
import { workerScopes } from "../src/codeq/caller.js";
import { jobIdOf } from "../src/codeq/ids.js";
import { issuer } from "./codeq-issuer.js";
import { asCodeqServer, type CodeqServer, staticToken } from "./codeq-server.js";
import { transportTo } from "./codeq-stream.js";
import { type Answer, idempotencyKey, type Step, steps, type Target, topic, workerName } from "./codeq-walk-steps.js";
import { apart, type Layout, oneShard, together } from "./tenant-layouts.js";

/** Every endpoint and every event of a stream, with every kind of credential, from each tenant against the other. */

/** Stands in everything that the other tenant has. */
const secret = "top-secret";
const command = "shared-name";
const admin = { "x-api-key": "the password of an admin" };

/** The most that a tenant can have: its producer is an administrator, and its worker has all scopes. */
type Tokens = Record<"producer" | "worker", string>;
/** The tokens are in the order of the tenants. */
type Setup = [CodeqServer, Tokens[]];

const serve = async (layout: Layout, env: Record<string, string>) =>
  asCodeqServer(await layout.serve({ "webhook-allow-private": "true", "admin-password": admin["x-api-key"] }, { env }));
const claimsOf = (tenant: string) => ({ role: "ADMIN", ...(tenant !== "default" && { tid: tenant }) });
const tokensBy = (tenants: string[], make: (who: keyof Tokens, tenant: string) => Promise<string>): Promise<Tokens[]> =>
  Promise.all(
    tenants.map(async (one) => ({ producer: await make("producer", one), worker: await make("worker", one) })),
  );

async function withStaticTokens(layout: Layout, tenants: string[]): Promise<Setup> {
  const config = (who: string): string =>
    JSON.stringify({
      providers: tenants.map((one) => staticToken(`${who}-${one}`, { subject: workerName, raw: claimsOf(one) })),
    });
  const server = await serve(layout, {
    ...{ PRODUCER_AUTH_PROVIDER: "multi", PRODUCER_AUTH_CONFIG: config("producer") },
    ...{ WORKER_AUTH_PROVIDER: "multi", WORKER_AUTH_CONFIG: config("worker") },
  });
  return [server, await tokensBy(tenants, async (who, tenant) => `${who}-${tenant}`)];
}

async function withJwts(layout: Layout, tenants: string[]): Promise<Setup> {
  const { jwksUrl, name, sign } = await issuer("people");
  const server = await serve(layout, {
    ...{ IDENTITY_JWKS_URL: jwksUrl, IDENTITY_ISSUER: name, IDENTITY_AUDIENCE: "codeq-producer" },
    ...{ WORKER_JWKS_URL: jwksUrl, WORKER_ISSUER: name, ALLOW_PRODUCER_AS_WORKER: "true" },
  });
  const rights = { sub: workerName, scope: workerScopes.join(" "), eventTypes: ["*"] };
  return [
    server,
    await tokensBy(tenants, (who, tenant) => sign({ aud: `codeq-${who}`, ...rights, ...claimsOf(tenant) })),
  ];
}

async function withKeys(layout: Layout, tenants: string[]): Promise<Setup> {
  const server = await serve(layout, {});
  const key = async (who: string, namespace: string): Promise<string> => {
    const role = who === "worker" ? "worker" : "admin";
    return (await server.rest.post("auth/keys", { name: workerName, role, namespace }, admin)).json.api_key;
  };
  return [server, await tokensBy(tenants, key)];
}

/** One tenant, as it uses its own data. */
class Tenant {
  readonly producer;
  readonly worker;

  constructor(
    server: CodeqServer,
    readonly name: string,
    readonly tokens: Tokens,
  ) {
    this.producer = server.as(tokens.producer);
    this.worker = server.as(tokens.worker);
  }

  async heldTask(queue: string, payload: string): Promise<string> {
    await this.producer.add(queue, { payload, maxAttempts: 1 });
    return this.worker.take(queue, 3600);
  }

  /** Returns the IDs of a task in each state and of a subscription. There is also a topic, and a queue named `text`. */
  async fill(text: string): Promise<string[]> {
    const { producer, worker } = this;
    const done = await this.heldTask(command, text);
    await worker.post(`tasks/${done}/result`, { status: "COMPLETED", result: { text } });
    const dead = await this.heldTask(command, text);
    await worker.post(`tasks/${dead}/nack`, { reason: text });
    const held = await this.heldTask(command, text);
    const ready = await producer.add(command, { payload: text, idempotencyKey, priority: 9 });
    const delayed = await producer.add(text, { payload: text, delaySeconds: 3600 });
    await producer.call("PUT", `admin/topics/${topic}`, {
      priorityTiers: [1],
      maxAttempts: 1,
      deadLetterTopicRef: text,
    });
    const wish = { callbackUrl: `http://127.0.0.1:9/${text}`, eventTypes: [text], ttlSeconds: 200 };
    const { subscriptionId } = (await worker.post("workers/subscriptions", wish)).json;
    return [done, dead, held, jobIdOf(held), ready, delayed, subscriptionId];
  }

  async clear(): Promise<void> {
    await this.producer.post("admin/tasks/cleanup", { includeActive: true, before: "2999-01-01T00:00:00Z" });
  }

  async data(ids: string[]): Promise<unknown[]> {
    const paths = [
      "admin/queues",
      `admin/topics/${topic}`,
      ...ids.flatMap((id) => [`tasks/${id}`, `tasks/${id}/result`]),
    ];
    return Promise.all(paths.map(async (path) => (await this.producer.get(path)).json));
  }
}

const withDefault = ["default", "acme"];
/** The credential, how to set it up, the layout, both tenants, and those of them that call in an ordinary run. */
type Case = [string, typeof withKeys, Layout, string[], string[]];

describe.each<Case>([
  ["static tokens", withStaticTokens, oneShard, withDefault, ["default"]],
  ["JWTs", withJwts, oneShard, withDefault, ["acme"]],
  ["keys of Corvo", withKeys, oneShard, withDefault, withDefault],
  ...scaled<Case[]>(
    [],
    [
      ["static tokens of tenants that share shard 3", withStaticTokens, together, ["beta", "acme"], []],
      ["JWTs of tenants in different shards", withJwts, apart, ["beta", "acme"], []],
      ["keys of tenants in different shards", withKeys, apart, withDefault, []],
    ],
  ),
])("with %s", (_, setUp, layout, tenants, usual) => {
  const callers = scaled(usual, tenants);
  let server: CodeqServer;
  let transport: ReturnType<typeof transportTo>;
  let both: Tenant[];
  beforeAll(async () => {
    const [started, tokens] = await setUp(layout, tenants);
    server = started;
    transport = transportTo(server);
    both = tenants.map((name, i) => new Tenant(server, name, tokens[i]));
  });

  /** With each token of the tenant. `namespace`: what a header asks for. */
  async function send(step: Step, from: Tenant, target: Target, namespace?: string): Promise<Answer[]> {
    const headers: Record<string, string> = namespace === undefined ? {} : { "x-corvo-namespace": namespace };
    // The server's admins may choose any namespace in this way.
    const mayChoose = namespace !== undefined && setUp === withKeys && from.name === "default";
    const answers: Answer[] = [];
    for (const token of mayChoose ? [from.tokens.worker] : Object.values(from.tokens)) {
      // A Ready is answered only if there are tasks, and those for any command take some.
      if (step.name === "ready")
        await from.producer.post("tasks/batch", { tasks: Array(9).fill({ command: target.command || command }) });
      answers.push(...(await step.send({ server, transport, token, headers }, target)));
    }
    return answers;
  }
  const isAccepted = (answers: Answer[]): boolean => answers.some(({ ok }) => ok);

  test.each(callers)("%s reads and changes nothing of another tenant", async (name) => {
    const [own, other] = name === both[0].name ? both : [both[1], both[0]];
    await Promise.all([own.clear(), other.clear()]);
    await own.producer.call("DELETE", `admin/topics/${topic}?deletionPolicy=Delete`);
    const ids = await other.fill(secret);
    const before = await other.data(ids);
    expect(JSON.stringify(before)).toContain(secret);
    for (const step of steps) {
      const aimed = step.names === "command" ? [command, "", `${other.name}::${command}`] : [command];
      const sent = aimed.map((one) => send(step, own, { ids, command: one }));
      const answers = (await Promise.all([...sent, send(step, own, { ids: [ids[2]], command }, other.name)])).flat();
      const text = answers.map((answer) => answer.text).join("\n");
      // Refusals repeat the IDs of their request.
      if (step.names === "ids") expect(isAccepted(answers), `${step.name}: ${text}`).toBe(false);
      else for (const id of ids) expect(text, step.name).not.toContain(id);
      expect(text, step.name).not.toContain(secret);
      expect(text, step.name).not.toMatch(/"(dlq|replayed)":1/);
    }
    expect(await other.data(ids)).toEqual(before);
  });

  test.each(scaled(callers.slice(-1), callers))(
    "the same requests are accepted for the own data of %s, but not with a wrong token",
    async (name) => {
      const own = both[tenants.indexOf(name)];
      await own.clear();
      const [done, ...others] = await own.fill("own");
      // It deletes what the others need.
      const isLast = (step: Step): number => Number(step.name === "CleanUpTasks");
      for (const step of [...steps].sort((a, b) => isLast(a) - isLast(b))) {
        const held = step.names === "ids" ? [await own.heldTask(step.name, "own")] : [];
        const target = { ids: [...held, done, ...others.slice(-1)], command };
        const refused = await step.send({ server, transport, token: "wrong", headers: {} }, target);
        expect([step.name, isAccepted(refused), isAccepted(await send(step, own, target))]).toEqual([
          step.name,
          false,
          true,
        ]);
      }
    },
  );
});
