// Manages webhooks and their deliveries. A server-wide webhook is copied to every shard, and each shard delivers its
// own events. The methods in this file combine the data from all of these copies.

import { fromBinary, toBinary } from "@bufbuild/protobuf";
import type { WebhookDeliveryRecord, WebhookRecord } from "@corvo/engine";
import {
  type RedeliverWebhookRequest,
  RedeliverWebhookRequestSchema,
  RedeliverWebhookResponseSchema,
  type SetWebhookRequest,
  type Webhook,
  type WebhookDelivery,
  WebhookDeliverySchema,
  WebhookSchema,
  WebhookService,
} from "@corvo/gen/corvo/v1/webhook_pb.js";
import { commandRule, isRefusal, limits, pageSize, toMessage, Verb } from "@corvo/protocol";
import { standardSpelling } from "@corvo/protocol/webhook-signature";
import { type Call, RpcError, rejected } from "@corvo/transport";
import { mayKnowQueue } from "../../auth/names.js";
import { principalOf } from "../../auth/principal.js";
import { forbidden } from "../../auth/refusals.js";
import { newSecret, plainQueue } from "../../features/webhooks/sign.js";
import { commands, validated } from "../../rpc/commands.js";
import { readsOf } from "../../rpc/context.js";
import type { Handlers } from "../../rpc/service.js";
import { type Shard, sumOver } from "../../shards/shard.js";
import { copiesOf, failingSinceMs, withCopies } from "../../shards/webhook-copies.js";
import { callOf } from "../../util/call-context.js";
import { toRpcError } from "../../util/messages.js";
import type { ServiceDeps } from "./deps.js";
import { inAllShards } from "./server-settings.js";
import { versionOf } from "./setting-values.js";

export const webhookService = (deps: ServiceDeps): Handlers<typeof WebhookService> => {
  const changes = commands(deps, WebhookService);
  const setWebhook = inAllShards(deps, changes.setWebhook);
  return {
    listWebhooks: (_request, context) => ({
      webhooks: readsOf(deps, callOf(context))
        .webhooks()
        .map((hook) => webhookMessage(deps, hook)),
    }),
    async setWebhook(request, context) {
      assertMayChange(deps, callOf(context), request.id);
      assertIdIsNotElsewhere(deps, request.id);
      if (!request.generateSecret) {
        const response = await setWebhook(request, context);
        if (request.validateOnly) return { ...response, sameSecret: hasSecret(deps, callOf(context), request) };
        return { ...response, standardSecret: differingSpelling(request) };
      }
      const withSecretOf = async (atMs: number) => {
        const secret = generateSecret(deps, callOf(context), request, atMs);
        const response = await setWebhook({ ...request, secret, generateSecret: false }, context);
        return request.validateOnly ? response : { ...response, secret };
      };
      const nowMs = deps.nowMs();
      return withSecretOf(nowMs).catch((error) => {
        // The generated secret depends on the current hour. If this is a retry and the first attempt arrived in the
        // previous hour, the secrets differ and the engine rejects the request. Try again with the previous hour's
        // secret.
        if (error instanceof RpcError && error.reason === "REQUEST_ID_REUSED")
          return withSecretOf(nowMs - limits.requestIdKeepMs);
        throw error;
      });
    },
    deleteWebhook(request, context) {
      assertMayChange(deps, callOf(context), request.id);
      return inAllShards(deps, changes.deleteWebhook)(request, context);
    },
    async redeliverWebhook(request, context) {
      const call = callOf(context);
      assertMayChange(deps, call, request.id);
      const response = await changes.redeliverWebhook(request, context);
      if (!request.validateOnly) response.redelivered += await redeliverCopies(deps, call, request);
      return response;
    },
    testWebhook(request, context) {
      assertMayChange(deps, callOf(context), request.id);
      return changes.testWebhook(request, context);
    },
    // Returns the secret that signs job callbacks. Each call proposes a new random secret, which the engine stores only
    // if none exists yet. We clear the request ID, because a retry proposes a different secret, and the engine rejects
    // a request ID that is reused with different content.
    async revealCallbackSecret(request, context) {
      const proposal = { ...request, initialSecret: newSecret(), requestId: "" };
      const { secret } = await changes.revealCallbackSecret(proposal, context);
      return { secret, standardSecret: secret && standardSpelling(secret) };
    },
    listWebhookDeliveries({ id, state, limit, offset }, context) {
      const hook = webhookOf(deps, callOf(context), id);
      const who = principalOf(callOf(context));
      const dead = state === "" ? undefined : state === "dead";
      const max = offset + pageSize(limit, 100);
      const isShown = (queue: string): boolean => who?.ownsServerSettings || queue === "" || mayKnowQueue(who, queue);
      const copies = copiesOf(deps.shards, hook);
      const all = [{ shard: deps.shard, hook }, ...copies].flatMap((one) =>
        one.shard.replica.engine.webhookDeliveries(one.hook.serial, dead, max, isShown),
      );
      if (copies.length > 0) all.sort((a, b) => a.atMs - b.atMs).splice(max);
      return { deliveries: all.slice(offset).map((delivery) => deliveryMessage(hook, delivery)) };
    },
  };
};

/**
 * Retries a server-wide webhook's permanently failed deliveries in all shards except shard 0. Returns how many
 * deliveries were retried.
 */
async function redeliverCopies(deps: ServiceDeps, call: Call, request: RedeliverWebhookRequest): Promise<number> {
  const copies = copiesOf(deps.shards, webhookOf(deps, call, request.id));
  if (copies.length === 0) return 0;
  const body = toBinary(RedeliverWebhookRequestSchema, request);
  const { command } = validated(deps, call, commandRule(Verb.REDELIVER_WEBHOOK), body);
  const outcomes = await Promise.all(copies.map(({ shard }) => shard.relay.call(command)));
  return sumOver(outcomes, (outcome) => {
    if (isRefusal(outcome)) throw toRpcError(outcome);
    return fromBinary(RedeliverWebhookResponseSchema, outcome).redelivered;
  });
}

/** Only a caller who could replace the secret learns this, because the dry run has succeeded. */
function hasSecret(deps: ServiceDeps, call: Call, { id, secret }: SetWebhookRequest): boolean {
  const hooks = readsOf(deps, call).webhooks();
  return Boolean(secret) && hooks.some((hook) => hook.id === id && hook.secret === secret);
}

/** Returns the standard spelling of a request's secret, or an empty string if the caller does not need it. */
function differingSpelling({ secret }: SetWebhookRequest): string {
  if (!secret) return "";
  const standard = standardSpelling(secret);
  return standard === secret ? "" : standard;
}

/** Builds the API message for a webhook. The message never includes the webhook's signing secret. */
export function webhookMessage({ shard, shards }: ServiceDeps, hook: WebhookRecord): Webhook {
  const { secret, lastStatus, lastMs, ...shown } = withCopies(shards, hook);
  const message = toMessage(WebhookSchema, {
    ...shown,
    version: undefined,
    hasSecret: secret !== "" || hook.url === "",
    failing: failingSinceMs(shards, shard, hook) !== undefined,
    lastStatusCode: lastStatus,
    lastDeliveryMs: lastMs,
  });
  // The revision rises whenever someone enables or disables the webhook, or changes its secret.
  message.version = versionOf(message, `${hook.id} ${hook.revision}`);
  return message;
}

function deliveryMessage(hook: WebhookRecord, delivery: WebhookDeliveryRecord): WebhookDelivery {
  return toMessage(WebhookDeliverySchema, {
    ...delivery,
    queue: plainQueue(hook, delivery.queue),
    state: delivery.dead ? "dead" : "pending",
    lastStatusCode: delivery.lastStatus,
  });
}

/**
 * Throws if a caller who is limited to one namespace tries to change a webhook that receives the events of all
 * namespaces.
 */
function assertMayChange(deps: ServiceDeps, call: Call, id: string): void {
  if (id === "" || principalOf(call)?.ownsServerSettings !== false) return;
  const isShared = readsOf(deps, call)
    .webhooks()
    .some((hook) => hook.id === id && hook.namespace === "");
  if (isShared)
    throw forbidden(
      `Webhook "${id}" receives the events of all namespaces, so only an admin of the default namespace can change it.`,
    );
}

/**
 * Throws if a webhook with this ID exists in another shard. This catches an admin who means to update a tenant's
 * webhook but forgets to select the tenant's namespace. Without the check, the request would create a second webhook
 * with that ID in `default`. The engine makes the same check within its own shard.
 */
function assertIdIsNotElsewhere({ shard, shards }: ServiceDeps, id: string): void {
  if (id === "" || shard.number !== 0) return;
  const hasIt = ({ replica }: Shard) => replica.engine.webhooks().some((one) => one.id === id && one.namespace !== "");
  if (shards.slice(1).some(hasIt)) throw rejected("NOT_FOUND", `webhook "${id}" not found`, { field: "id" });
}

function webhookOf(deps: ServiceDeps, call: Call, id: string): WebhookRecord {
  const hook = readsOf(deps, call)
    .webhooks()
    .find((one) => one.id === id);
  if (hook === undefined) throw rejected("NOT_FOUND", `webhook "${id}" not found`, { field: "id" });
  return hook;
}

/**
 * Generates a webhook's signing secret. The engine cannot do this, because it must be deterministic. If the request has
 * a request ID, the secret is derived from that ID, the caller and the hour of `atMs`. A retry then produces the same
 * command and returns the same secret.
 */
function generateSecret({ guard }: ServiceDeps, call: Call, request: SetWebhookRequest, atMs: number): string {
  const who = principalOf(call);
  const hour = Math.floor(atMs / limits.requestIdKeepMs);
  const source = [
    who?.identity.credential,
    who?.identity.keyHash,
    who?.namespace,
    hour,
    request.requestId,
    request.url,
  ];
  return request.requestId === "" ? newSecret() : newSecret(guard.signing.derive(JSON.stringify(source)));
}
