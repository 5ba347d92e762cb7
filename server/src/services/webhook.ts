import { randomBytes } from "node:crypto";
import type { MessageInitShape } from "@bufbuild/protobuf";
import type { ServiceImpl } from "@connectrpc/connect";
import type { WebhookDeliveryRecord, WebhookRecord } from "@corvo/engine";
import { type WebhookDeliverySchema, type WebhookSchema, WebhookService } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { Verb } from "@corvo/protocol";
import { type Call, refused } from "@corvo/transport";
import { mayKnowQueue } from "../auth/names.js";
import { principalOf } from "../auth/principal.js";
import { forbidden } from "../auth/refusals.js";
import type { Group } from "../group.js";
import { callOf } from "../rpc/call-context.js";
import { commands } from "../rpc/commands.js";
import { readsOf } from "../rpc/context.js";
import { timestamp } from "../rpc/messages.js";
import { plainQueue } from "../webhooks/sign.js";

export const webhookService = (group: Group): ServiceImpl<typeof WebhookService> => {
  const changes = commands(group, WebhookService, {
    setWebhook: Verb.SET_WEBHOOK,
    deleteWebhook: Verb.DELETE_WEBHOOK,
    redeliverWebhook: Verb.REDELIVER_WEBHOOK,
    testWebhook: Verb.TEST_WEBHOOK,
  });
  return {
    listWebhooks: (_request, context) => ({
      webhooks: readsOf(group, callOf(context)).webhooks().map(webhookMessage),
    }),
    async setWebhook(request, context) {
      mayChange(group, callOf(context), request.id);
      if (!request.generateSecret) return changes.setWebhook(request, context);
      // The engine is deterministic, so the secret is created here.
      const secret = `whsec_${randomBytes(24).toString("base64")}`;
      const response = await changes.setWebhook({ ...request, secret, generateSecret: false }, context);
      return request.validateOnly ? response : { ...response, secret };
    },
    deleteWebhook(request, context) {
      mayChange(group, callOf(context), request.id);
      return changes.deleteWebhook(request, context);
    },
    redeliverWebhook(request, context) {
      mayChange(group, callOf(context), request.id);
      return changes.redeliverWebhook(request, context);
    },
    testWebhook(request, context) {
      mayChange(group, callOf(context), request.id);
      return changes.testWebhook(request, context);
    },
    listWebhookDeliveries({ id, state, limit }, context) {
      const hook = webhookOf(group, callOf(context), id);
      const who = principalOf(callOf(context));
      const dead = state === "" ? undefined : state === "dead";
      const all = group.replica.engine.webhookDeliveries(hook.serial, dead, limit >= 1 && limit <= 1000 ? limit : 100);
      const shown = all.filter(({ queue }) => queue === "" || mayKnowQueue(who, queue));
      return { deliveries: shown.map((delivery) => deliveryMessage(hook, delivery)) };
    },
  };
};

/** Without the secret. */
function webhookMessage(hook: WebhookRecord): MessageInitShape<typeof WebhookSchema> {
  return {
    id: hook.id,
    url: hook.url,
    events: hook.events,
    queues: hook.queues,
    namespace: hook.namespace,
    hasSecret: hook.secret !== "",
    enabled: hook.enabled,
    retryLimit: hook.retryLimit,
    createdAt: timestamp(hook.createdMs),
    lastStatusCode: hook.lastStatus,
    lastError: hook.lastError,
    lastDeliveryAt: timestamp(hook.lastMs),
    delivered: BigInt(hook.delivered),
    pending: BigInt(hook.pending),
    dead: BigInt(hook.dead),
    dropped: BigInt(hook.dropped),
  };
}

function deliveryMessage(
  hook: WebhookRecord,
  d: WebhookDeliveryRecord,
): MessageInitShape<typeof WebhookDeliverySchema> {
  return {
    eventId: d.eventId,
    seq: BigInt(d.seq),
    type: d.type,
    jobId: d.jobId,
    queue: plainQueue(hook, d.queue),
    at: timestamp(d.atMs),
    state: d.dead ? "dead" : "pending",
    attempts: d.attempts,
    lastStatusCode: d.lastStatus,
    lastError: d.lastError,
    deadAt: timestamp(d.deadMs),
  };
}

/** Callers who cannot see other namespaces must not redirect, stop or repeat their events, also of namespaces to come. */
function mayChange(group: Group, call: Call, id: string): void {
  if (id === "" || principalOf(call)?.seesAll !== false) return;
  const isShared = readsOf(group, call)
    .webhooks()
    .some((hook) => hook.id === id && hook.namespace === "");
  if (isShared)
    throw forbidden(`webhook "${id}" receives the events of all namespaces; only an admin of default may change it`);
}

function webhookOf(group: Group, call: Call, id: string): WebhookRecord {
  const hook = readsOf(group, call)
    .webhooks()
    .find((one) => one.id === id);
  if (hook === undefined) throw refused("NOT_FOUND", `webhook "${id}" not found`, { field: "id" });
  return hook;
}
