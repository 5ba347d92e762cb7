// Lists the methods that change settings, and reads the settings that a request is about. Each is read as the API
// would return it to the caller, so it has the version that the caller has seen.

import {
  create,
  type DescMessage,
  type DescMethod,
  type DescMethodUnary,
  fromBinary,
  type Message,
  type MessageInitShape,
  type MessageShape,
} from "@bufbuild/protobuf";
import type { Reads } from "@corvo/engine";
import { AgentService } from "@corvo/gen/corvo/v1/agent_pb.js";
import { AuthService, RoleSchema, SetSsoSettingsRequestSchema } from "@corvo/gen/corvo/v1/auth_pb.js";
import {
  BudgetSchema,
  BudgetService,
  type DeleteBudgetRequest,
  type SetBudgetRequest,
} from "@corvo/gen/corvo/v1/budget_pb.js";
import { LimitKeyState, LimitService } from "@corvo/gen/corvo/v1/limit_pb.js";
import { NamespaceService } from "@corvo/gen/corvo/v1/namespace_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { ScheduleSchema, ScheduleService } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { SchedulingService } from "@corvo/gen/corvo/v1/scheduling_pb.js";
import { StorageService } from "@corvo/gen/corvo/v1/storage_pb.js";
import { WebhookService } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { isRefusal, namespaceIn } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { defaultNamespace, type Principal } from "../../auth/principal.js";
import type { RpcDeps } from "../../rpc/deps.js";
import type { ServiceDeps } from "../services/deps.js";
import { queueMessage, queueRows } from "../services/queue.js";
import { versionOf as declaredVersion, scheduleMessage } from "../services/schedule.js";
import { hidden, type Values } from "../services/setting-values.js";
import { webhookMessage } from "../services/webhook.js";

/** A setting as it is now. It has neither `message` nor `values` if it does not exist. */
export interface Setting {
  /** What people call this kind of setting. */
  kind: string;
  namespace: string;
  /** The setting's name or ID. */
  subject: string;
  /** A name for people, if `subject` is not one. */
  subjectName?: string;
  /** The key of a limit, the group of a queue, or the schedule of a set. */
  part?: string;
  /** The setting as the API returns it, if it is of a kind that has a version. */
  message?: Message;
  /** Further values for the audit log, which are not part of the version. */
  values?: Values;
}

export interface Reader {
  /** The shard of the caller's namespace. */
  deps: ServiceDeps;
  /** Shard 0, which has the settings of the whole server. */
  ofServer: RpcDeps;
  call: Call;
  who: Principal;
  reads: Reads;
}

/**
 * Reads a request's settings. After the change it also gets the response, which has the ID of a new setting. It may
 * return undefined if the request will change nothing.
 */
type ReadSettings<Request, Response> = (reader: Reader, request: Request, response?: Response) => Setting[] | undefined;

function target<I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  read: ReadSettings<NoInfer<MessageShape<I>>, NoInfer<MessageShape<O>>>,
): [DescMethod, ReadSettings<Message, Message>] {
  return [method, read as ReadSettings<Message, Message>];
}

const access = AuthService.method;
const queues = QueueService.method;
const limits = LimitService.method;
const schedules = ScheduleService.method;
const scheduling = SchedulingService.method;
const storage = StorageService.method;

export const targets = new Map([
  target(access.setApiKey, (reader, { key }, response) => apiKeys(reader, response?.keyHash ?? "", key)),
  target(access.deleteApiKey, (reader, { keyHash }) => apiKeys(reader, keyHash, keyHash)),
  target(access.assignRole, (reader, { keyHash }) => apiKeys(reader, keyHash)),
  target(access.unassignRole, (reader, { keyHash }) => apiKeys(reader, keyHash)),
  target(access.setRole, role),
  target(access.deleteRole, role),
  target(access.setSsoSettings, singleSignOn),
  target(NamespaceService.method.setNamespaceRateLimit, namespaceLimits),
  target(NamespaceService.method.deleteNamespace, namespaceLimits),
  target(BudgetService.method.setBudget, budget),
  target(BudgetService.method.deleteBudget, budget),
  target(AgentService.method.setApprovalPolicy, (reader, _, response) => policy(reader, response?.policy?.id)),
  target(AgentService.method.deleteApprovalPolicy, (reader, { id }) => policy(reader, id)),
  target(limits.putLimit, limit),
  target(limits.deleteLimit, limit),
  target(limits.setLimitKey, limitKey),
  target(limits.pauseLimitKey, limitKey),
  target(limits.resumeLimitKey, limitKey),
  target(limits.probeLimitKey, limitKey),
  target(limits.resetLimitKey, limitKey),
  target(schedules.putSchedule, schedule),
  target(schedules.deleteSchedule, schedule),
  target(schedules.pauseSchedule, schedule),
  target(schedules.resumeSchedule, schedule),
  target(schedules.deleteScheduleSet, scheduleSet),
  target(schedules.declareSchedules, (reader, request, response) => {
    // Every worker repeats its declaration several times a minute.
    const isRepeated = !response && reader.reads.isScheduleSetAt(request.name, declaredVersion(request.schedules));
    return isRepeated ? undefined : scheduleSet(reader, request);
  }),
  target(WebhookService.method.setWebhook, (reader, { id }, response) => webhook(reader, response?.id ?? id)),
  target(WebhookService.method.deleteWebhook, (reader, { id }) => webhook(reader, id)),
  target(queues.pauseQueue, queue),
  target(queues.resumeQueue, queue),
  target(queues.drainQueue, queue),
  target(queues.clearQueue, queue),
  target(queues.destroyQueue, queue),
  target(queues.setConcurrency, queue),
  target(queues.setDepthLimit, queue),
  target(queues.setThrottle, queue),
  target(queues.removeThrottle, queue),
  target(scheduling.setGroupDepthLimit, queue),
  target(scheduling.setAgeing, queue),
  target(scheduling.setGroupWeight, group),
  target(storage.setRetention, queue),
  target(storage.removeRetention, queue),
  target(storage.setTextIndex, queue),
]);

interface Named {
  name: string;
}

/** An admin of the whole server reaches another namespace with a name like `acme::mail`. */
function named({ who }: Reader, kind: string, name: string): Setting {
  return { kind, namespace: (who.seesAll && namespaceIn(name)) || who.namespace, subject: name };
}

/** Returns the response to a read request, or undefined if it is rejected. */
function query<I extends DescMessage, O extends DescMessage>(
  { deps, reads }: Reader,
  method: DescMethodUnary<I, O>,
  request: MessageInitShape<I>,
): MessageShape<O> | undefined {
  const response = reads.query(method, create(method.input, request), deps.nowMs());
  return isRefusal(response) ? undefined : create(method.output, response as MessageInitShape<O>);
}

/** A request can name a key by its hash or by its secret. */
function apiKeys({ ofServer: { guard } }: Reader, keyHash: string, secret = ""): Setting[] {
  const { directory } = guard;
  const hashes = new Set([keyHash, secret !== "" && directory.hasSecret ? directory.hashOf(secret.trim()) : ""]);
  return [...hashes]
    .flatMap((hash) => directory.identityOf(hash) ?? [])
    .map((key) => ({
      kind: "key",
      namespace: key.namespace,
      subject: key.keyHash,
      subjectName: key.name,
      values: {
        name: key.name,
        roles: [key.role, ...key.roles].filter(Boolean).join(", "),
        queue_scope: key.queueScope,
        enabled: key.gone === undefined,
        expires_at: key.expiresAtMs === 0 ? undefined : new Date(key.expiresAtMs).toISOString(),
      },
    }));
}

function role({ ofServer }: Reader, { name }: Named): Setting[] {
  const stored = ofServer.guard.directory.roles.get(name)?.request;
  const message = stored && create(RoleSchema, { permissions: stored.permissions, hideData: stored.hideData });
  return [{ kind: "role", namespace: defaultNamespace, subject: name, message }];
}

function singleSignOn({ ofServer }: Reader): Setting[] {
  const stored = ofServer.replica.engine.ssoSettings();
  const settings = stored && fromBinary(SetSsoSettingsRequestSchema, stored.bytes);
  const values = settings && {
    provider: settings.provider,
    oidc_issuer_url: settings.oidcIssuerUrl,
    oidc_client_id: settings.oidcClientId,
    oidc_group_claim: settings.oidcGroupClaim,
    saml_enabled: settings.samlEnabled,
    group_role_mappings: settings.groupRoleMappingsJson,
  };
  return [{ kind: "single sign-on", namespace: defaultNamespace, subject: "", values }];
}

function namespaceLimits({ ofServer }: Reader, { name }: Named): Setting[] {
  const { readRps, readBurst, writeRps, writeBurst } = ofServer.replica.engine.namespace(name)?.limits ?? {};
  const values = { read_rps: readRps, read_burst: readBurst, write_rps: writeRps, write_burst: writeBurst };
  return [{ kind: "namespace", namespace: defaultNamespace, subject: name, values }];
}

function budget({ deps, reads }: Reader, request: SetBudgetRequest | DeleteBudgetRequest): Setting[] {
  const found = reads.requestedBudget(request, deps.nowMs());
  if (found === undefined) return [];
  const { scope, target: subject, namespace } = found.key;
  const covered = scope === "global" ? "all jobs" : `${scope} ${request.target}`;
  const { dailyUsd, perJobUsd, onExceed } = found.budget ?? {};
  return [
    {
      kind: "budget",
      namespace: namespace || defaultNamespace,
      subject,
      subjectName: namespace === "" ? `${covered} (whole server)` : covered,
      message: found.budget && create(BudgetSchema, { dailyUsd, perJobUsd, onExceed }),
    },
  ];
}

function policy({ reads }: Reader, id: string | undefined): Setting[] {
  return (id === undefined ? [] : reads.policies().filter((one) => one.id === id)).map((found) => ({
    kind: "approval policy",
    namespace: found.namespace || defaultNamespace,
    subject: found.id,
    subjectName: found.name,
    values: {
      mode: found.mode,
      enabled: found.enabled,
      queue: found.queue,
      tag_key: found.tagKey,
      tag_value: found.tagValue,
      tags: found.tagsJson,
      min_cost_usd: found.minCostUsd,
      min_iteration: found.minIteration || undefined,
      answer_within_seconds: found.answerWithinSeconds || undefined,
      all_namespaces: found.namespace === "" || undefined,
    },
  }));
}

function limit(reader: Reader, { name }: Named): Setting[] {
  return [{ ...named(reader, "limit", name), message: query(reader, limits.getLimit, { name })?.limit }];
}

function limitKey(reader: Reader, { name, key }: Named & { key: string }): Setting[] {
  const message = query(reader, limits.listLimitKeys, { name, key })?.keys[0];
  const values = {
    paused: message?.state === LimitKeyState.PAUSED,
    tripped: message?.breaker?.trippedAt !== undefined,
  };
  return [{ ...named(reader, "key of a limit", name), part: key, message, values }];
}

function schedule(reader: Reader, { name }: Named): Setting[] {
  const { reads } = reader;
  const found = reads.schedule(name);
  if (found === undefined) return [named(reader, "schedule", name)];
  const message = create(ScheduleSchema, scheduleMessage(reads, found));
  return [{ ...named(reader, "schedule", found.name), message, values: { paused: found.paused } }];
}

function scheduleSet(reader: Reader, { name }: Named): Setting[] {
  const set = named(reader, "schedule set", name);
  const members = reader.reads.schedulesOfSet(name).flatMap((member) => schedule(reader, { name: member }));
  return [set, ...members.map(({ subject, message }) => ({ ...set, part: subject, message }))];
}

function webhook({ deps, reads, who }: Reader, id: string): Setting[] {
  if (id === "") return [];
  const found = reads.webhooks().find((one) => one.id === id);
  const setting = { kind: "webhook", namespace: found?.namespace || who.namespace, subject: id };
  if (found === undefined) return [setting];
  const values = { secret: hidden(found.secret), all_namespaces: found.namespace === "" || undefined };
  return [{ ...setting, message: webhookMessage(deps, found), values }];
}

/** A queue that does not exist has the default settings. */
function queue(reader: Reader, { name }: Named): Setting[] {
  const [row] = queueRows(reader.deps, reader.call, new Map(), false, name);
  const values = row && { paused: row.pausedByName ?? row.paused };
  return [{ ...named(reader, "queue", name), message: row && queueMessage(row), values }];
}

function group(reader: Reader, request: Named & { group: string }): Setting[] {
  const message = query(reader, scheduling.listGroups, { name: request.name, group: request.group })?.groups[0];
  return [{ ...named(reader, "group", request.name), part: request.group, message }];
}
