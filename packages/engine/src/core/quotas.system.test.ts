import { create, toBinary } from "@bufbuild/protobuf";
import { SetApprovalPolicyRequestSchema } from "@corvo/gen/corvo/v1/agent_pb.js";
import { DeleteBudgetRequestSchema, SetBudgetRequestSchema } from "@corvo/gen/corvo/v1/budget_pb.js";
import { QuietWorkerRequestSchema } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { SetWebhookRequestSchema } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { limits, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { Bench } from "../../test/kit.js";
import { quotaExceeded } from "./quotas.js";

/** `namespace` undefined: an administrator of the whole server. */
const webhook = (namespace?: string) => ({
  verb: Verb.SET_WEBHOOK,
  namespace,
  body: toBinary(
    SetWebhookRequestSchema,
    create(SetWebhookRequestSchema, { url: "http://h", allNamespaces: !namespace }),
  ),
});
const policy = (namespace?: string) => ({
  verb: Verb.SET_POLICY,
  namespace,
  body: toBinary(
    SetApprovalPolicyRequestSchema,
    create(SetApprovalPolicyRequestSchema, { name: "p", allNamespaces: !namespace }),
  ),
});
const many = <T>(count: number, one: T): T[] => Array.from({ length: count }, () => one);

const budget = (namespace: string, target: string) => ({
  verb: Verb.SET_BUDGET,
  body: toBinary(
    SetBudgetRequestSchema,
    create(SetBudgetRequestSchema, { scope: "tag", target, dailyUsd: 1, namespace, allNamespaces: !namespace }),
  ),
});
const told = (bench: Bench, commands: readonly { verb: Verb; namespace?: string; body: Uint8Array }[]) =>
  bench.applyAll([...commands]).flatMap(({ refusal }) => refusal?.message ?? []);

test("a namespace that has all its webhooks takes none from others, and many namespaces take none from default", () => {
  const bench = new Bench();
  for (const namespace of ["a", "b0"]) {
    expect(told(bench, many(limits.webhooksMax + 1, webhook(namespace)))).toEqual([
      `This namespace already has ${limits.webhooksMax} webhooks, and the limit is ${limits.webhooksMax}. Delete the ones that you no longer need.`,
    ]);
  }
  for (let i = 1; i < 9; i++) expect(told(bench, many(limits.webhooksMax, webhook(`b${i}`)))).toEqual([]);
  expect(told(bench, [webhook("c")])).toEqual([
    `The namespaces of this server already have ${limits.webhooksTotalMax} webhooks in total, and the limit is ${limits.webhooksTotalMax}. Delete the ones that you no longer need.`,
  ]);
  for (const namespace of [undefined, "default"]) {
    expect(told(bench, many(limits.webhooksMax + 1, webhook(namespace)))).toEqual([
      `This namespace already has ${limits.webhooksMax} webhooks, and the limit is ${limits.webhooksMax}. Delete the ones that you no longer need.`,
    ]);
  }
});

test("a namespace that has all its approval policies takes none from others", () => {
  const bench = new Bench();
  expect(told(bench, many(1001, policy("a")))).toEqual([
    "This namespace already has 1000 policies, and the limit is 1000. Delete the ones that you no longer need.",
  ]);
  expect(told(bench, [policy()])).toEqual([]);
});

test("a namespace that has all its budgets takes none from others, and many namespaces take none from default", () => {
  const bench = new Bench();
  const all = (namespace: string, count: number) =>
    Array.from({ length: count }, (_, i) => budget(namespace, `n:${i}`));
  expect(told(bench, all("a", 1001))).toEqual([
    "This namespace already has 1000 budgets, and the limit is 1000. Delete the ones that you no longer need.",
  ]);
  for (let i = 0; i < 9; i++) expect(told(bench, all(`b${i}`, 1000))).toEqual([]);
  expect(told(bench, [budget("c", "n:1")])).toEqual([
    "The namespaces of this server already have 10000 budgets in total, and the limit is 10000. Delete the ones that you no longer need.",
  ]);
  expect(told(bench, [budget("a", "n:1")])).toEqual([]);
  expect(told(bench, all("default", 10_001))).toEqual([
    "This namespace already has 10000 budgets, and the limit is 10000. Delete the ones that you no longer need.",
  ]);
  expect(told(bench, all("", 1001))).toEqual([]);
  const remove = {
    verb: Verb.DELETE_BUDGET,
    body: toBinary(
      DeleteBudgetRequestSchema,
      create(DeleteBudgetRequestSchema, { scope: "tag", target: "n:1", namespace: "a" }),
    ),
  };
  expect(told(bench, [remove, remove, budget("b1", "x:1"), budget("c", "n:1"), budget("c", "n:2")])).toEqual([
    "This namespace already has 1000 budgets, and the limit is 1000. Delete the ones that you no longer need.",
    "The namespaces of this server already have 10000 budgets in total, and the limit is 10000. Delete the ones that you no longer need.",
  ]);
});

test("the own share is told of first, and default does not count what others have", () => {
  expect(quotaExceeded("things", "a", 5, 5, 10, 10)?.message).toBe(
    "This namespace already has 5 things, and the limit is 5. Delete the ones that you no longer need.",
  );
  expect(quotaExceeded("things", "a", 4, 5, 10, 10)?.message).toBe(
    "The namespaces of this server already have 10 things in total, and the limit is 10. Delete the ones that you no longer need.",
  );
  expect(quotaExceeded("things", "a", 4, 5, 9, 10)).toBeUndefined();
  for (const namespace of ["", "default"]) expect(quotaExceeded("things", namespace, 4, 5, 10, 10)).toBeUndefined();
});

test("no namespace takes the orders for workers of others", () => {
  const bench = new Bench();
  const order = (id: string, namespace?: string) => ({
    verb: Verb.QUIET_WORKER,
    namespace,
    body: toBinary(QuietWorkerRequestSchema, create(QuietWorkerRequestSchema, { id })),
  });
  const orders = (namespace: string, count: number) =>
    Array.from({ length: count }, (_, i) => order(`w${i}`, namespace));
  const full = { code: "resource_exhausted", reason: "QUOTA_EXCEEDED", field: "id" };
  const [refused] = bench.applyAll(orders("acme", 1002)).flatMap(({ refusal }) => refusal ?? []);
  expect(refused).toMatchObject(full);
  expect(refused.message).toBe(
    "This namespace already has 1000 quiet and stop commands for workers, and the limit is 1000. Delete the ones that you no longer need.",
  );
  expect(told(bench, [order("w1", "acme"), order("w1", "beta"), order("w1")])).toEqual([]);
  for (let i = 0; i < 9; i++) bench.applyAll(orders(`n${i}`, 1000));
  expect(told(bench, [order("w2", "beta")])).toHaveLength(1);
  expect(told(bench, orders("default", 10_000))).toEqual([]);
  expect(told(bench, [order("w10000")])).toHaveLength(1);
  bench.engine.checkInvariants();
});
