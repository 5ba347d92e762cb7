// Lists the products and the loads of the comparison, with the targets that Corvo has for each load.
import type { PayloadKind } from "./payloads.js";

export const products = {
  corvo: { name: "Corvo", client: "corvo", server: "corvo" },
  /** The server and the SDKs of the checkout that `--against` names. */
  baseline: { name: "the other checkout", client: "corvo", server: "baseline" },
  plain: { name: "Corvo without a codec", client: "corvo", server: "corvo" },
  bullmq: { name: "BullMQ", client: "bullmq", server: "redis" },
  /** Redis can lose acknowledged jobs with this setting, so it is shown but never counts for a ratio. */
  everysec: { name: "BullMQ (everysec)", client: "bullmq", server: "redis-everysec" },
  asynq: { name: "Asynq", client: "asynq", server: "redis" },
  dramatiq: { name: "Dramatiq", client: "dramatiq", server: "redis" },
  celery: { name: "Celery", client: "celery", server: "redis" },
  rq: { name: "RQ", client: "rq", server: "redis" },
  nats: { name: "NATS", client: "nats", server: "nats" },
  graphile: { name: "graphile-worker", client: "graphile", server: "postgres" },
  dbos: { name: "DBOS", client: "dbos", server: "postgres" },
  restate: { name: "Restate", client: "restate", server: "restate" },
} as const;
export type Product = keyof typeof products;

const peersOf = { TypeScript: ["bullmq", "nats", "graphile"], Go: ["asynq", "nats"], Python: ["dramatiq"] } as const;
type Language = keyof typeof peersOf;

/** The load of a row. program.ts explains each kind of load, except `start`, which enqueues workflows for a worker. */
export interface Shape {
  name: string;
  load: "cycle" | "enqueue" | "work" | "latency" | "steps" | "read" | "cancel" | "call" | "start";
  language: Language;
  /** The number of concurrent callers, and of a worker's slots. */
  concurrency: number;
  /** If it is true, each caller has its own client and connection. */
  hasSeparateClients?: boolean;
  /** If it is true, Corvo is the broker of the same Celery worker that its peer uses. */
  usesCelery?: boolean;
  /** If it is true, the clients of Corvo encrypt their values. TypeScript only. */
  isEncrypted?: boolean;
  payload: PayloadKind;
  /** The number of jobs in one call. */
  batch: number;
  /** The number of durable steps in each job of a `call` or `start`. If there are any, the row counts steps. */
  steps: number;
  nodes: number;
  /** The rate at which jobs arrive, for a latency. */
  perSecond: number;
  /** How long a handler computes in a Python worker, which then uses a process pool. */
  handlerMs: number;
  /** The time that is added to each of the server's disk syncs. */
  syncDelayMs: number;
  /** The length of a turn, unless `--seconds` is given. */
  seconds: number;
  /** The number of rounds, unless `--runs` is given. */
  runs: number;
  /** The figure by which the products are compared. */
  figure: "perSecond" | "p50Ms" | "p99Ms";
  peers: readonly Product[];
  /** The peer to which the ratio and its targets refer. The default is the best peer of each round. */
  rival?: Product;
  must?: number;
  aim?: number;
  /** An additional row, which shows the highest resident memory of Corvo's server in megabytes. */
  memoryRow?: { name: string; must: number; aim: number };
}

function shape(title: string, load: Shape["load"], language: Language, c: number, more: Partial<Shape> = {}): Shape {
  const name = `${title}, ${language}, c=${c}`;
  const work = { payload: 200, batch: 1, steps: 0, nodes: 1, perSecond: 0, handlerMs: 0, syncDelayMs: 0 };
  const method = { seconds: 0.6, runs: 5, figure: load === "latency" ? "p50Ms" : "perSecond" } as const;
  return { name, load, language, concurrency: c, peers: peersOf[language], ...work, ...method, ...more };
}

const toBullMq = (must: number, aim: number) => ({ rival: "bullmq", must, aim }) as const;
const sustained = (seconds: number) =>
  ({ seconds, runs: 3, rival: "bullmq", peers: ["bullmq", "nats", "everysec"] }) as const;
const only = (peer: Product, must?: number, aim?: number) => ({ peers: [peer], seconds: 1, must, aim });

/** Restate and the clusters come last, because they use some CPU time even while they are idle. */
export const shapes: readonly Shape[] = [
  shape("cycle of webhooks", "cycle", "TypeScript", 100, {
    ...sustained(60),
    ...toBullMq(2.2, 3),
    payload: "webhooks",
    memoryRow: { name: "the server's memory in the cycle of webhooks", must: 450, aim: 300 },
  }),
  shape("cycle of 1 KB jobs", "cycle", "TypeScript", 100, { ...sustained(60), ...toBullMq(2.5, 4), payload: 1000 }),
  shape("enqueue from separate clients", "enqueue", "TypeScript", 200, {
    ...sustained(30),
    ...toBullMq(1.2, 2),
    hasSeparateClients: true,
  }),
  shape("p99 to the handler at 500 webhooks/s", "latency", "TypeScript", 10, {
    ...sustained(20),
    ...toBullMq(2, 5),
    payload: "webhooks",
    perSecond: 500,
    figure: "p99Ms",
  }),
  shape("enqueue to handler on a slow disk at 100 jobs/s", "latency", "TypeScript", 10, {
    ...sustained(5),
    ...toBullMq(1.5, 2),
    perSecond: 100,
    syncDelayMs: 2,
  }),
  shape("cycle of encrypted 1 KB jobs", "cycle", "TypeScript", 100, {
    ...only("plain", 0.6),
    seconds: 5,
    runs: 3,
    payload: 1000,
    isEncrypted: true,
  }),
  shape("enqueue", "enqueue", "TypeScript", 1, toBullMq(0.8, 1.1)),
  shape("enqueue", "enqueue", "TypeScript", 10, { must: 1.5, aim: 2 }),
  shape("enqueue", "enqueue", "TypeScript", 100, { must: 2.5, aim: 3.5 }),
  shape("enqueue", "enqueue", "Go", 1, { rival: "asynq", must: 0.7, aim: 1 }),
  shape("enqueue", "enqueue", "Go", 10, { must: 1.2, aim: 2 }),
  shape("enqueue", "enqueue", "Go", 100, { must: 1.5, aim: 3 }),
  shape("enqueue", "enqueue", "Python", 1, { must: 0.7, aim: 1 }),
  shape("enqueue 100 jobs a call", "enqueue", "TypeScript", 1, { batch: 100 }),
  shape("worker", "work", "TypeScript", 10, { must: 2, aim: 4 }),
  shape("worker", "work", "Go", 10, { must: 2, aim: 4 }),
  shape("worker", "work", "Python", 10, { must: 2, aim: 4 }),
  shape("CPU-bound jobs in a pool", "work", "Python", 2, { peers: ["celery"], handlerMs: 10, seconds: 3, must: 0.9 }),
  shape("Celery's own worker", "work", "Python", 2, {
    usesCelery: true,
    peers: ["celery"],
    seconds: 4,
    must: 0.8,
    aim: 1.5,
  }),
  shape("enqueue to handler at 100 jobs/s", "latency", "TypeScript", 10, { perSecond: 100, seconds: 2 }),
  shape("enqueue to handler at 2,000 jobs/s", "latency", "TypeScript", 10, { perSecond: 2000, must: 1.5, aim: 2 }),
  shape("enqueue with 10 KB", "enqueue", "TypeScript", 10, { payload: "webhooks", seconds: 2, ...toBullMq(0.8, 1.2) }),
  shape("worker with 10 KB", "work", "TypeScript", 10, { payload: "webhooks", must: 1, aim: 1.5 }),
  shape("enqueue with 100 KB", "enqueue", "TypeScript", 10, {
    payload: "ten webhooks",
    seconds: 2,
    ...toBullMq(0.55, 1),
  }),
  shape("worker with 100 KB", "work", "TypeScript", 10, { payload: "ten webhooks", must: 0.7, aim: 1 }),
  shape("read a waiting job", "read", "TypeScript", 32, only("bullmq", 1, 2)),
  shape("read a waiting job from separate clients", "read", "TypeScript", 32, {
    ...only("bullmq", 0.5, 1),
    hasSeparateClients: true,
  }),
  shape("read a waiting job", "read", "Go", 32, only("asynq", 1, 2)),
  shape("read a waiting job", "read", "Python", 32, only("rq")),
  shape("enqueue and cancel", "cancel", "TypeScript", 32, only("bullmq", 1, 2)),
  shape("enqueue and wait for the result", "call", "TypeScript", 32, only("bullmq", 2, 4)),
  shape("enqueue and wait for the result", "call", "TypeScript", 1, only("bullmq", 0.8, 1.2)),
  // Asynq cannot wait for a result, so the row would measure the interval at which we poll it.
  shape("enqueue and wait for the result", "call", "Go", 32, { peers: [], seconds: 1 }),
  shape("enqueue and wait for the result", "call", "Python", 32, only("dramatiq")),
  shape("workflows of ten steps", "steps", "TypeScript", 1000, { peers: ["dbos"], must: 10 }),
  shape("awaited workflows", "call", "TypeScript", 32, { ...only("restate", 1.8, 3), steps: 10 }),
  shape("awaited workflows", "call", "TypeScript", 1, { ...only("restate", 1, 1.5), steps: 10 }),
  shape("workflows that nobody awaits", "start", "TypeScript", 32, {
    ...only("restate", 2.4, 4),
    steps: 10,
    seconds: 2,
  }),
  shape("enqueue on three nodes", "enqueue", "TypeScript", 1, { peers: ["nats"], nodes: 3 }),
  shape("enqueue on three nodes", "enqueue", "TypeScript", 100, { peers: ["nats"], nodes: 3, must: 1.5, aim: 3 }),
];
