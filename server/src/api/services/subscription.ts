// Manages subscriptions, with which workers ask to be notified over HTTP when their queues have jobs.

import type { MessageInitShape } from "@bufbuild/protobuf";
import type { DocumentRecord } from "@corvo/engine";
import {
  CreateSubscriptionRequestSchema,
  type SubscriptionSchema,
  type SubscriptionService,
} from "@corvo/gen/corvo/v1/subscription_pb.js";
import { pageSize, refusalOf, urlViolation } from "@corvo/protocol";
import { type Call, rejected } from "@corvo/transport";
import { fullName } from "../../auth/names.js";
import { defaultNamespace, principalOf } from "../../auth/principal.js";
import { forbidden } from "../../auth/refusals.js";
import {
  addSubscription,
  deleteSubscription,
  queuesOf,
  renewSubscription,
  type SubscriptionSpec,
  subscriptionIn,
  subscriptionPrefix,
  tenantPrefix,
} from "../../features/subscriptions/store.js";
import { hostCheck } from "../../features/webhooks/addresses.js";
import { readsOf } from "../../rpc/context.js";
import type { RpcDeps } from "../../rpc/deps.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { timestamp, toRpcError } from "../../util/messages.js";
import { checkByteLimits } from "./auth-checks.js";

/**
 * The maximum page size of `ListSubscriptions`. A full page fits into one response even if every subscription has the
 * maximum size.
 */
const subscriptionsPerPageMax = 500;
const intervalSecondsDefault = 5;

export const subscriptionService = (deps: RpcDeps): Handlers<typeof SubscriptionService> => ({
  listSubscriptions({ limit, cursor }, context) {
    const count = pageSize(limit, 100, subscriptionsPerPageMax);
    const found = readsOf(deps, callOf(context)).documents(subscriptionPrefix, subscriptionPrefix + cursor, count + 1);
    const subscriptions = found.slice(0, count).map((record) => subscriptionMessage(deps, record));
    return { subscriptions, cursor: found.length > count ? subscriptions[count - 1].id : "" };
  },
  async createSubscription(request, context) {
    const call = callOf(context);
    const violation = urlViolation(request.url, "url", "INVALID_VALUE", hostCheck(deps.options));
    if (violation !== undefined) throw toRpcError(refusalOf(violation));
    checkByteLimits(CreateSubscriptionRequestSchema, request);
    const spec: SubscriptionSpec = {
      api: "corvo",
      url: request.url,
      queues: request.queues.map((queue) => inOwnNamespace(call, queue)),
      mode: (request.mode || "fanout") as SubscriptionSpec["mode"],
      groupId: request.group,
      minIntervalSeconds: request.minIntervalSeconds || intervalSecondsDefault,
      secret: request.secret,
    };
    const { id, expiresMs } = await addSubscription(deps, call, spec, request);
    return request.validateOnly ? {} : { id, expiresAt: timestamp(expiresMs) };
  },
  async renewSubscription(request, context) {
    const { id, validateOnly } = request;
    const expiresMs = await renewSubscription(deps, callOf(context), id, request);
    if (expiresMs === undefined) throw notFound(id);
    return validateOnly ? {} : { id, expiresAt: timestamp(expiresMs) };
  },
  async deleteSubscription({ id, validateOnly }, context) {
    if (!(await deleteSubscription(deps, callOf(context), id, validateOnly))) throw notFound(id);
    return validateOnly ? {} : { status: "deleted", id };
  },
});

const notFound = (id: string) => rejected("NOT_FOUND", `subscription "${id}" not found`, { field: "id" });

/**
 * Returns a queue name without its namespace prefix, and throws if the queue is not in the caller's namespace. A
 * subscription can cover only one namespace, even if an admin creates it.
 */
function inOwnNamespace(call: Call, queue: string): string {
  const who = principalOf(call);
  const prefix = who?.prefix ?? "";
  const full = fullName(who, queue);
  if (tenantPrefix(full) !== prefix) throw forbidden(`queue "${queue}" is in another namespace`);
  return full.slice(prefix.length);
}

function subscriptionMessage(
  { replica }: RpcDeps,
  record: DocumentRecord,
): MessageInitShape<typeof SubscriptionSchema> {
  const subscription = subscriptionIn(record);
  const { api, url, mode, groupId, minIntervalSeconds, createdBy, renewedBy } = subscription;
  return {
    id: record.name.slice(subscriptionPrefix.length),
    namespace: record.namespace === 0 ? defaultNamespace : replica.engine.namespaceName(record.namespace),
    url: withoutCredentials(url),
    queues: queuesOf(subscription),
    mode,
    group: groupId,
    minIntervalSeconds: Math.ceil(minIntervalSeconds),
    api,
    createdBy,
    renewedBy,
    createdAt: timestamp(record.createdMs),
    expiresAt: timestamp(record.expiresMs),
  };
}

/** Removes the user name and password from a URL. Subscriptions that were created through codeQ's API can have them. */
function withoutCredentials(text: string): string {
  const url = new URL(text);
  if (url.username === "" && url.password === "") return text;
  url.username = url.password = "";
  return url.href;
}
