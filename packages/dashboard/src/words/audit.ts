// Puts the entries of the audit log into words.
import type { AuditChange, AuditLog } from "@corvo/gen/corvo/v1/auth_pb.js";

export const settingText = ({ part, field }: AuditChange): string => (part === "" ? field : `${part} ${field}`);

export function valueText({ before, after }: AuditChange): string {
  return before === after ? "changed (hidden)" : `${before || "none"} → ${after || "none"}`;
}

/** Says in one line what a request has changed, and why. */
export function outcomeText({ decision, changes, note }: AuditLog): string {
  const values = changes.map((change) => `${settingText(change)}: ${valueText(change)}`);
  return [decision, ...values, note && `“${note}”`].filter(Boolean).join("; ");
}

/** The requests whose method names or routes do not make a plain phrase. A `*` stands for one segment of the path. */
const phrases: readonly (readonly [rpc: string, route: string, text: string])[] = [
  ["PurgeJobs", "POST admin/purge", "Purge finished jobs"],
  ["ForgetKeys", "POST admin/forget-keys", "Release idempotency keys"],
  ["RebuildView", "POST admin/rebuild-sqlite", "Rebuild search index"],
  ["FindMissingJobs", "POST admin/missing-jobs", "Find missing jobs"],
  ["UndeleteJobs", "POST admin/undelete", "Undelete jobs"],
  ["Backup", "GET admin/backup", "Download backup"],
  ["ImportJobs", "POST admin/restore", "Restore or import jobs"],
  ["SetApiKey", "POST auth/keys", "Set API key"],
  ["DeleteApiKey", "DELETE auth/keys", "Delete API key"],
  ["IssueSqsCredentials", "POST auth/keys/*/sqs-credentials", "Get SQS credentials"],
  ["SetRole", "POST auth/roles", "Set role"],
  ["AssignRole", "POST auth/keys/*/roles", "Assign role"],
  ["UnassignRole", "DELETE auth/keys/*/roles/*", "Unassign role"],
  ["SetSsoSettings", "POST settings/sso", "Configure single sign-on"],
  ["BeginProviderSignIn", "POST auth/provider/begin", "Start single sign-on"],
  ["FinishProviderSignIn", "POST auth/provider/finish", "Finish single sign-on"],
  ["SignIn", "POST auth/session", "Sign in"],
  ["SignOut", "DELETE auth/session", "Sign out"],
  ["SetApprovalPolicy", "POST approval-policies", "Add approval policy"],
  ["SetBudget", "POST budgets", "Set budget"],
  ["DeleteBudget", "DELETE budgets/*/*", "Delete budget"],
  ["Bulk", "POST jobs/bulk", "Bulk operation"],
  ["CancelBulkTask", "POST bulk/*/cancel", "Cancel bulk operation"],
  ["JoinCluster", "POST cluster/join", "Join cluster"],
  ["RemoveNode", "DELETE cluster/nodes/*", "Remove node"],
  ["TransferLeadership", "POST cluster/transfer", "Transfer leadership"],
  ["DrainNode", "POST cluster/nodes/*/drain", "Drain node"],
  ["UndrainNode", "DELETE cluster/nodes/*/drain", "Stop draining node"],
  ["AdvanceClock", "POST dev/clock", "Advance clock"],
  ["ChangeJob", "POST jobs/change", "Change job"],
  ["ChangeJobPriority", "POST jobs/*/priority", "Change job priority"],
  ["CreateJobToken", "POST jobs/*/tokens", "Create job token"],
  ["SignalJob", "POST signals", "Send signal"],
  ["DeleteSignals", "POST jobs/*/delete-signals", "Delete signals"],
  ["SetLimitKey", "POST limits/*/keys", "Override limit for one key"],
  ["PauseLimitKey", "POST limits/*/pause", "Pause one key of limit"],
  ["ResumeLimitKey", "POST limits/*/resume", "Resume one key of limit"],
  ["ProbeLimitKey", "POST limits/*/probe", "Probe one key of limit"],
  ["ResetLimitKey", "POST limits/*/reset", "Reset circuit breaker for one key of limit"],
  ["SetNamespaceRateLimit", "PUT namespaces/*/rate-limit", "Set namespace rate limit"],
  ["DestroyQueue", "DELETE queues/*", "Delete queue"],
  ["PauseQueues", "POST queues/-/patterns/*/pause", "Pause matching queues"],
  ["ResumeQueues", "POST queues/-/patterns/*/resume", "Resume matching queues"],
  ["ClearQueues", "POST queues/-/patterns/*/clear", "Clear matching queues"],
  ["DestroyQueues", "DELETE queues/-/patterns/*", "Delete matching queues"],
  ["SetConcurrency", "POST queues/*/concurrency", "Set concurrency limit"],
  ["SetDepthLimit", "POST queues/*/depth", "Set maximum queue size"],
  ["SetThrottle", "POST queues/*/throttle", "Set rate limit"],
  ["RemoveThrottle", "DELETE queues/*/throttle", "Remove rate limit"],
  ["SetGroupWeight", "POST queues/*/weight", "Set group weight"],
  ["SetGroupDepthLimit", "POST queues/*/group-depth", "Set maximum group size"],
  ["SetAgeing", "POST queues/*/ageing", "Set priority ageing"],
  ["SetRetention", "POST queues/*/retention", "Set retention"],
  ["RemoveRetention", "DELETE queues/*/retention", "Reset retention"],
  ["SetTextIndex", "POST queues/*/text-index", "Configure full-text search"],
  ["PutSchedule", "POST schedules", "Set schedule"],
  ["DeclareSchedules", "PUT schedule-sets/*", "Declare schedules"],
  ["SetErrorGroup", "POST errors/*", "Change status of error"],
  ["SetWebhook", "POST webhooks", "Set webhook"],
  ["RevealCallbackSecret", "POST webhooks/callback-secret/reveal", "Reveal callback secret"],
  ["SetCallbackSecret", "POST webhooks/callback-secret/set", "Set callback secret"],
  ["Enqueue", "POST enqueue", "Enqueue job"],
  ["EnqueueBatch", "POST enqueue/batch", "Enqueue jobs"],
  ["EnqueueWebhook", "POST webhooks/*", "Enqueue job from webhook"],
  ["Fetch", "POST fetch", "Fetch job"],
  ["FetchBatch", "POST fetch/batch", "Fetch jobs"],
  ["AckBatch", "POST ack/batch", "Acknowledge jobs"],
  ["Ack", "POST ack/*", "Acknowledge job"],
  ["Fail", "POST fail/*", "Fail job"],
  ["Release", "POST release/*", "Release job"],
  ["Commit", "POST jobs/*/commit", "Commit job"],
  ["Heartbeat", "POST heartbeat", "Send heartbeat"],
  ["WriteSteps", "POST steps", "Record steps"],
  ["AppendOutput", "POST output", "Append output"],
];
const routes = phrases.map(([rpc, route, text]) => ({
  rpc,
  text,
  pattern: new RegExp(`^${route.replace(" ", " /api/v1/").replaceAll("*", "[^/]+")}$`),
}));

/** Describes an audited request, like `Pause queue`. The object's name is shown separately. */
export function changeText(method: string, path: string): string {
  const rpc = /^\/corvo\.v1\.\w+\/(\w+)$/.exec(path);
  const known = routes.find((route) => route.rpc === rpc?.[1] || route.pattern.test(`${method} ${path}`));
  if (known) return known.text;
  if (rpc) return sentence(rpc[1].replace(/^Put/, "Set").replace(/(?<=[a-z])([A-Z])/g, " $1"));
  const rest = /^\/api\/v1\/(?:auth\/)?([\w-]+)(\/.*)?$/.exec(path);
  if (!rest) return `${method} ${path}`;
  const [thing, last] = [one(rest[1]), rest[2]?.split("/").slice(2).at(-1)];
  if (last === undefined) return sentence(`${verbs[method] ?? method} ${thing}`);
  return sentence(`${last} ${thing}`);
}

const verbs: Readonly<Record<string, string>> = {
  GET: "read",
  POST: "create",
  PUT: "set",
  PATCH: "change",
  DELETE: "delete",
};

/** Turns a path segment into a singular noun, for example `approval-policies` into `approval policy`. */
const one = (plural: string): string => plural.replace(/ies$/, "y").replace(/s$/, "").replaceAll("-", " ");

function sentence(words: string): string {
  const text = words.replaceAll("-", " ").toLowerCase();
  return text.charAt(0).toUpperCase() + text.slice(1);
}
